# transfer/: HTTP requests and result files, for workers, gateway and command
noinst_LIBRARIES += libtransfer.a
libtransfer_a_SOURCES = \
	transfer/artifact.c \
	transfer/artifact.h \
	transfer/attempt.h \
	transfer/body.c \
	transfer/body.h \
	transfer/divert.c \
	transfer/divert.h \
	transfer/failure.c \
	transfer/failure.h \
	transfer/fetch.c \
	transfer/fetch.h \
	transfer/flush.c \
	transfer/flush.h \
	transfer/gate.c \
	transfer/http.c \
	transfer/http.h \
	transfer/key_filter.c \
	transfer/key_filter.h \
	transfer/outcome.c \
	transfer/outcome.h \
	transfer/peer.c \
	transfer/proxy.c \
	transfer/proxy.h \
	transfer/result.c \
	transfer/result.h \
	transfer/reuse.c \
	transfer/reuse.h \
	transfer/spare.c \
	transfer/spare.h \
	transfer/spare_limit.c \
	transfer/spare_limit.h \
	transfer/store.c \
	transfer/store.h \
	transfer/trust.c \
	transfer/trust.h \
	transfer/wait.c \
	transfer/wait.h
LIBS_TRANSFER = libtransfer.a $(LIBS_PROVIDER) $(LIBS_COMMON) $(CURL_LIBS) \
	$(EVENT_LIBS)
