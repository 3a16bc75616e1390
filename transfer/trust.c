/*
 * trust.c - trusted certificates, parsed once for all connections of a process.
 *
 * libcurl parses the CA bundle for every new connection if it also has a CA
 * directory, which takes about 40 ms.  This cache holds the same certificates
 * with the same flags; libcurl and OpenSSL still verify the chain and the host
 * name.
 */
#include "transfer/trust.h"

#include <sys/stat.h>

#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/features.h"

struct trust {
	struct trust	*next;
	char		*ca_file;	/* "": the system's certificates */
	struct stat	 loaded;	/* the bundle, when it was parsed */
	X509_STORE	*store;		/* NULL: not loaded */
};

static struct trust	*trust_cache;

static struct trust *
trust_entry(const char *ca_file)
{
	const char *key = text_or_empty(ca_file);
	struct trust *t = NULL;

	for (t = trust_cache; t != NULL; t = t->next)
		if (strcmp(t->ca_file, key) == 0)
			return t;
	if ((t = mem_alloc(sizeof(*t))) == NULL)
		return NULL;
	if ((t->ca_file = mem_strdup(key)) == NULL) {
		mem_free(t);
		return NULL;
	}
	t->next = trust_cache;
	trust_cache = t;
	return t;
}

/* libcurl's SSL_CTX is usable only if both use the same OpenSSL. */
static bool
trust_is_same_library(const char *curls)
{
	const char *ours = OpenSSL_version(OPENSSL_VERSION);

	return curls != NULL && strncmp(curls, "OpenSSL/", 8) == 0 &&
	    strncmp(ours, "OpenSSL ", 8) == 0 &&
	    strncmp(curls + 8, ours + 8, strcspn(ours + 8, " ")) == 0;
}

static X509_STORE *
trust_parse(const char *bundle, const char *dir)
{
	X509_STORE *store = X509_STORE_new();

	if (store != NULL &&
	    X509_STORE_load_locations(store, bundle, dir) == 1 &&
	    X509_STORE_set_flags(store, X509_V_FLAG_TRUSTED_FIRST |
	    X509_V_FLAG_PARTIAL_CHAIN) == 1)
		return store;
	X509_STORE_free(store);
	ERR_clear_error();
	return NULL;
}

/* A bundle's libcurl was not built for the distribution that it runs on. */
static const char *
trust_host_file(const char *built_in)
{
	static const char *const paths[] = { FEATURE_CA_FILES };

	if (built_in == NULL || access(built_in, F_OK) == 0)
		return built_in;
	for (size_t i = 0; i < countof(paths); i++)
		if (access(paths[i], F_OK) == 0)
			return paths[i];
	return paths[0];	/* for the error message */
}

const char *
trust_system_file(void)
{
	return trust_host_file(curl_version_info(CURLVERSION_NOW)->cainfo);
}

CURLcode
trust_use_host(CURL *easy)
{
	const char *built_in = curl_version_info(CURLVERSION_NOW)->cainfo;
	const char *path = trust_host_file(built_in);
	CURLcode code = CURLE_OK;

	if (path != built_in &&
	    (code = curl_easy_setopt(easy, CURLOPT_CAINFO, path)) == CURLE_OK)
		code = curl_easy_setopt(easy, CURLOPT_PROXY_CAINFO, path);
	return code;
}

bool
trust_load(const char *ca_file)
{
	const curl_version_info_data *curl = curl_version_info(CURLVERSION_NOW);
	const char *bundle = ca_file;
	struct trust *t = NULL;
	struct stat st;

	if (bundle == NULL)
		bundle = trust_host_file(curl->cainfo);
	if (!trust_is_same_library(curl->ssl_version) || bundle == NULL ||
	    stat(bundle, &st) == -1 || (t = trust_entry(ca_file)) == NULL)
		return false;
	if (t->store == NULL || st.st_ino != t->loaded.st_ino ||
	    st.st_ctim.tv_sec != t->loaded.st_ctim.tv_sec ||
	    st.st_ctim.tv_nsec != t->loaded.st_ctim.tv_nsec) {
		X509_STORE_free(t->store);
		t->store = trust_parse(bundle,
		    ca_file != NULL ? NULL : curl->capath);
		t->loaded = st;
	}
	return t->store != NULL;
}

/* Failures are left for the first real connection to report. */
void
trust_warm_up(const char *ca_file)
{
	SSL_CTX *ctx = NULL;
	SSL *ssl = NULL;

	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return;
	/*
	 * A ClientHello, written to memory, loads the algorithms.  Each worker
	 * writes their reference counts, so they must not lie among the
	 * certificates, whose pages it only reads.
	 */
	if ((ctx = SSL_CTX_new(TLS_client_method())) != NULL &&
	    (ssl = SSL_new(ctx)) != NULL) {
		SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
		(void)SSL_connect(ssl);
	}
	SSL_free(ssl);
	SSL_CTX_free(ctx);
	ERR_clear_error();
	(void)trust_load(ca_file);
}

CURLcode
trust_install(CURL *easy, void *ssl_ctx, void *ca_file)
{
	const struct trust *t = trust_entry(ca_file);

	(void)easy;
	if (t == NULL || t->store == NULL ||
	    SSL_CTX_set1_verify_cert_store(ssl_ctx, t->store) != 1)
		return CURLE_SSL_CACERT_BADFILE;
	return CURLE_OK;
}
