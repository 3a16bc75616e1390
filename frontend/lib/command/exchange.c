/*
 * exchange.c - one blocking HTTP request; see exchange.h.
 */
#include "frontend/lib/command/exchange.h"

#include <stdio.h>

#include "transfer/trust.h"

static size_t
on_data(char *data, size_t size, size_t count, void *response)
{
	if (buf_put(response, data, size * count) != 0)
		return 0;
	return size * count;
}

static CURLcode
perform(CURL *c, struct exchange *x, struct buf *response)
{
	(void)curl_easy_setopt(c, CURLOPT_URL, x->url);
	(void)curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, x->method);
	(void)curl_easy_setopt(c, CURLOPT_PROXY, x->proxy);
	(void)curl_easy_setopt(c, CURLOPT_TIMEOUT, x->timeout_s);
	(void)curl_easy_setopt(c, CURLOPT_FOLLOWLOCATION,
	    (long)x->may_redirect);
	(void)curl_easy_setopt(c, CURLOPT_MAXREDIRS, 5L);
	(void)curl_easy_setopt(c, CURLOPT_ERRORBUFFER, x->error);
	(void)curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_data);
	(void)curl_easy_setopt(c, CURLOPT_WRITEDATA, response);
	if (x->body != NULL)
		(void)curl_easy_setopt(c, CURLOPT_POSTFIELDS, x->body);
	(void)trust_use_host(c);
	if (x->ca_file != NULL)
		(void)curl_easy_setopt(c, CURLOPT_CAINFO, x->ca_file);
	if (x->is_download) {
		(void)curl_easy_setopt(c, CURLOPT_ACCEPT_ENCODING, "");
		(void)curl_easy_setopt(c, CURLOPT_FAILONERROR, 1L);
	}
	return curl_easy_perform(c);
}

CURLcode
exchange_run(struct exchange *x, struct buf *response)
{
	CURL			*c = curl_easy_init();
	struct curl_slist	*list = NULL;
	CURLcode		 code = CURLE_OUT_OF_MEMORY;
	bool			 is_ready = c != NULL && x->url != NULL;

	x->status = 0;
	x->error[0] = '\0';
	for (char *const *h = x->headers; is_ready && h != NULL && *h != NULL;
	    h++) {
		struct curl_slist	*longer = curl_slist_append(list, *h);

		if ((is_ready = longer != NULL))
			list = longer;
	}
	if (is_ready) {
		(void)curl_easy_setopt(c, CURLOPT_HTTPHEADER, list);
		code = perform(c, x, response);
		(void)curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &x->status);
	}
	curl_easy_cleanup(c);
	curl_slist_free_all(list);
	if (code != CURLE_OK && x->error[0] == '\0')
		(void)snprintf(x->error, sizeof(x->error), "%s",
		    curl_easy_strerror(code));
	return code;
}
