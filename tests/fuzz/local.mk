# tests/fuzz: each target with our driver, or with libFuzzer.
# A new target: a line in fuzz_programs, and its two lines below.
if FUZZ
fuzz_main = tests/fuzz/fuzz.c tests/fuzz/fuzz.h tests/fuzz/libfuzzer.c
fuzz_ldflags = $(AM_LDFLAGS) -fsanitize=fuzzer
else
fuzz_main = tests/fuzz/fuzz.c tests/fuzz/fuzz.h tests/fuzz/driver.c
fuzz_ldflags = $(AM_LDFLAGS)
endif
fuzz_programs = \
	tests/fuzz/fuzz_abridge \
	tests/fuzz/fuzz_answer \
	tests/fuzz/fuzz_chan \
	tests/fuzz/fuzz_chunks \
	tests/fuzz/fuzz_conf \
	tests/fuzz/fuzz_desc \
	tests/fuzz/fuzz_form \
	tests/fuzz/fuzz_intake \
	tests/fuzz/fuzz_json \
	tests/fuzz/fuzz_messages \
	tests/fuzz/fuzz_money \
	tests/fuzz/fuzz_receipt \
	tests/fuzz/fuzz_request \
	tests/fuzz/fuzz_retry \
	tests/fuzz/fuzz_stream \
	tests/fuzz/fuzz_token \
	tests/fuzz/fuzz_url \
	tests/fuzz/fuzz_xlsx
EXTRA_PROGRAMS += $(fuzz_programs)
CI_TESTS += $(fuzz_programs)
EXTRA_DIST += tests/fuzz/driver.c tests/fuzz/libfuzzer.c \
	tests/fuzz/README.md
tests_fuzz_fuzz_abridge_SOURCES = tests/fuzz/fuzz_abridge.c $(fuzz_main)
tests_fuzz_fuzz_abridge_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_abridge_LDADD = libgateway.a $(LDADD)
tests_fuzz_fuzz_answer_SOURCES = tests/fuzz/fuzz_answer.c $(fuzz_main)
tests_fuzz_fuzz_answer_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_chan_SOURCES = tests/fuzz/fuzz_chan.c $(fuzz_main)
tests_fuzz_fuzz_chan_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_chunks_SOURCES = tests/fuzz/fuzz_chunks.c $(fuzz_main)
tests_fuzz_fuzz_chunks_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_chunks_LDADD = libgateway.a $(LDADD)
tests_fuzz_fuzz_conf_SOURCES = tests/fuzz/fuzz_conf.c $(fuzz_main)
tests_fuzz_fuzz_conf_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_desc_SOURCES = tests/fuzz/fuzz_desc.c $(fuzz_main) \
	tests/fuzz/items.c tests/fuzz/items.h
tests_fuzz_fuzz_desc_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_form_SOURCES = tests/fuzz/fuzz_form.c $(fuzz_main)
tests_fuzz_fuzz_form_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_intake_SOURCES = tests/fuzz/fuzz_intake.c $(fuzz_main)
tests_fuzz_fuzz_intake_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_intake_LDADD = $(payonce_gateway_LDADD) $(LDADD)
tests_fuzz_fuzz_json_SOURCES = tests/fuzz/fuzz_json.c $(fuzz_main)
tests_fuzz_fuzz_json_LDFLAGS = $(fuzz_ldflags)
# Jansson's names collide with those of json-c and of provider/.
tests_fuzz_fuzz_json_LDADD = $(LIBS_COMMON) -ljansson
tests_fuzz_fuzz_messages_SOURCES = tests/fuzz/fuzz_messages.c $(fuzz_main)
tests_fuzz_fuzz_messages_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_money_SOURCES = tests/fuzz/fuzz_money.c $(fuzz_main) \
	tests/fuzz/items.c tests/fuzz/items.h
tests_fuzz_fuzz_money_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_receipt_SOURCES = tests/fuzz/fuzz_receipt.c $(fuzz_main)
tests_fuzz_fuzz_receipt_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_request_SOURCES = tests/fuzz/fuzz_request.c $(fuzz_main)
tests_fuzz_fuzz_request_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_retry_SOURCES = tests/fuzz/fuzz_retry.c $(fuzz_main)
tests_fuzz_fuzz_retry_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_stream_SOURCES = tests/fuzz/fuzz_stream.c $(fuzz_main)
tests_fuzz_fuzz_stream_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_token_SOURCES = tests/fuzz/fuzz_token.c $(fuzz_main)
tests_fuzz_fuzz_token_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_url_SOURCES = tests/fuzz/fuzz_url.c $(fuzz_main) \
	tests/fuzz/items.c tests/fuzz/items.h
tests_fuzz_fuzz_url_LDFLAGS = $(fuzz_ldflags)
tests_fuzz_fuzz_xlsx_SOURCES = tests/fuzz/fuzz_xlsx.c $(fuzz_main)
tests_fuzz_fuzz_xlsx_LDFLAGS = $(fuzz_ldflags)

clean-local: clean-fuzz
clean-fuzz:
	-rm -rf fuzz_*.corpus
	-rm -f fuzz_*.crash
