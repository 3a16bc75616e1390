# tests/provider: tests of the mock provider
EXTRA_DIST += tests/provider/check_markdb.sh

EXTRA_PROGRAMS += tests/provider/check_mock
CI_TESTS += tests/provider/check_markdb.sh tests/provider/check_mock
tests_provider_check_mock_SOURCES = \
	tests/provider/check_mock.c \
	tests/provider/check_mock.h \
	tests/provider/check_mock_file.c \
	tests/provider/check_mock_ledger.c \
	tests/provider/check_mock_life.c \
	tests/provider/check_mock_openai.c \
	tests/provider/check_mock_submit.c
