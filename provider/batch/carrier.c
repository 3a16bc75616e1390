/*
 * carrier.c - the provider of carriers, and the requests of a vendor batch.
 */
#include "provider/batch/carrier.h"

#include <stdcountof.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/parts.h"

#define ORIGIN		"{origin}"
#define VALUES_MAX	64
#define SCHEMA_GROWTH	(4u << 20)

/* The carrier's key, and the provider's from which it is copied. */
static const char *const copies[][2] = {
	{ "vars", "vars" }, { "base", "base" }, { "header", "header" },
	{ "key_life", "key_life" }, { "key_hosts", "key_hosts" },
	{ "hosts", "hosts" }, { "tls_groups", "tls_groups" },
	{ "ca_file", "ca_file" }, { "proxy", "proxy" },
	{ "no_proxy", "no_proxy" }, { "account_header", "account_header" },
	{ "key_check", "key_check" }, { "submit.trace", "submit.trace" },
	{ "submit.retry_after", "submit.retry_after" },
	{ "submit.account_if", "submit.account_if" },
	{ "submit.throttled_if", "batch.retry_if" },
	{ "submit.url", "batch.url" }, { "submit.body", "batch.body" },
	{ "submit.id", "batch.id" }, { "poll.id", "batch.id" },
	{ "find.id", "batch.id" }, { "poll.url", "batch.poll" },
	{ "poll.interval", "batch.interval" }, { "poll.status", "batch.state" },
	{ "poll.pending", "batch.pending" }, { "poll.done", "batch.ended" },
	{ "result.url", "batch.results" }, { "cancel.url", "batch.cancel" },
	{ "upload.url", "batch.upload" },
	{ "upload.body", "batch.upload_body" },
	{ "upload.header", "batch.upload_header" },
	{ "upload.address", "batch.file_id" }, { "find.url", "batch.list" },
	{ "find.rows", "batch.list_rows" }, { "find.match", "batch.label" },
	{ "find.more_if", "batch.list_more_if" },
	{ "find.next", "batch.list_next" },
	{ "find.page_param", "batch.list_param" },
	{ "find.by_page", "batch.list_by_page" },
	{ "find.retry_for", "batch.find_for" }
};

static int
copy_key(const struct provider *p, const struct desc_item *from,
    const char *key, struct desc *to)
{
	const char	*values[VALUES_MAX];
	char		*made[VALUES_MAX] = { NULL };
	size_t		 n = 0;
	int		 rc = 0;

	for (size_t i = 0; i < from->nvalues && n < VALUES_MAX; i++) {
		const char	*value = from->values[i];

		/* A 5xx that is free for one request may hide a whole batch. */
		if (strncmp(key, "submit.", 7) == 0 &&
		    strstr(key, "_if") != NULL && value[0] != '4')
			continue;
		if (strncmp(value, ORIGIN, strlen(ORIGIN)) == 0) {
			made[n] = mem_printf("%.*s%s",
			    (int)url_origin_len(p->base), p->base,
			    value + strlen(ORIGIN));
			value = made[n];
		}
		if (value == NULL)
			rc = PO_ENOMEM;
		values[n++] = value;
	}
	if (rc == 0 && (n > 0 || from->nvalues == 0))
		rc = desc_set(to, key, values, n, from->file, from->line);
	while (n > 0)
		mem_free(made[--n]);
	return rc;
}

int
carrier_describe(const struct provider *p, const struct desc *from,
    struct desc **ret)
{
	const char *const fixed[][2] = {
		{ "key", provider_secret_name(p) },
		{ "submit.refusals", "usual" }, { "submit.rejected", "400" },
		{ "submit.timeout", "300" }, { "find.keep", "2419200" },
		{ "poll.interval", "10" }, { "poll.interval_max", "60" },
		{ "result.timeout", "1800" }, { "hosts", "*" },
		{ "upload.form", p->batch.upload_to.count > 0 ? "no" : "yes" }
	};
	SCOPED_TEXT char *name = mem_printf("%s" CARRIER_PROVIDER, from->name);

	if (name == NULL)
		return PO_ENOMEM;

	int rc = desc_new(name, ret);

	for (size_t i = 0; rc == 0 && i < countof(fixed); i++)
		rc = desc_set(*ret, fixed[i][0], &fixed[i][1], 1, NULL, 0);
	for (size_t i = 0; rc == 0 && i < countof(copies); i++) {
		const struct desc_item *item = desc_find(from, copies[i][1]);

		if (item != NULL)
			rc = copy_key(p, item, copies[i][0], *ret);
	}
	return rc;
}

struct provider *
provider_carrier(const struct provider *p)
{
	return p != NULL ? p->carrier : NULL;
}

bool
provider_is_carrier(const struct provider *p)
{
	return p != NULL && p->rows != NULL;
}

const struct carrier_limits *
carrier_limits(const struct provider *p)
{
	return &p->rows->batch.limits;
}

int
carrier_deadline_s(const struct provider *p)
{
	return (int)(carrier_limits(p)->wait_ms / 1000) + 86400;
}

static int
bound_row(struct provider *rows, const struct task_context *row,
    struct bound *ret)
{
	char	*own = rows->cost.tier, tier[] = "batch";
	int	 rc;

	rows->cost.tier = tier;
	rc = provider_bound(rows, row, ret);
	rows->cost.tier = own;
	return rc;
}

static int
expand_row(struct scope *scope, struct buf *out)
{
	const struct batch_rules *rules = &scope->provider->batch;
	const struct task_context *row = scope->task;
	SCOPED_BUF struct buf input = { .max = 6 * row->input_len + 64 };
	SCOPED_BUF struct buf converted = {
		.max = 6 * row->input_len + SCHEMA_GROWTH };
	int rc = jtext_clean(row->input, row->input_len, &input);

	if (rc != 0)
		return rc;
	scope->input = jtext_of(&input);
	if (rules->has_openapi_schema) {
		rc = gemini_schema_convert(scope->input, &converted);
		if (rc == 0)
			scope->input = jtext_of(&converted);
		else if (rc != PO_ENOENT)
			return rc;
	}
	return body_expand(rules->line.body, scope, out);
}

int
carrier_put_row(const struct provider *p, const struct task_context *row,
    struct buf *out, struct bound *ret_bound, char **ret_error)
{
	struct scope scope = { .provider = p->rows, .task = row };
	const int rc = expand_row(&scope, out);

	*ret_error = scope.error;
	if (rc == 0)
		return bound_row(p->rows, row, ret_bound);
	return rc == PO_ENOMEM ? rc : PO_EINVAL;
}

bool
carrier_uploads_later(const struct provider *p)
{
	return p->rows->batch.upload_to.count > 0;
}

static int
build_quietly(const struct provider *p, const struct call *call,
    const struct task_context *task, struct request *ret)
{
	SCOPED_TEXT char *error = NULL;
	const int rc = request_build(p, call, task, ret, &error);

	return rc == PO_EINVAL ? PO_ENOENT : rc;
}

/* The bytes go with the key, and so only to the origin of the first step. */
int
carrier_build_bytes(const struct provider *p, const struct task_context *task,
    const struct answer *first, struct request *ret)
{
	const struct view view = { .answer = first };
	struct call call = p->upload;
	SCOPED_TEXT char *url = NULL;
	int rc = selectors_text(&p->rows->batch.upload_to, &view, &url);

	if (rc != 0)
		return rc;
	call.body = NULL;
	call.headers = p->rows->batch.upload_to_headers;
	if ((rc = build_quietly(p, &call, task, ret)) != 0)
		return rc;
	if (strncmp(url, ret->url, url_origin_len(ret->url) + 1) != 0)
		return PO_EPERM;
	mem_free(ret->url);
	ret->url = scope_take(&url);
	return 0;
}

int
carrier_build_results(const struct provider *p, const struct task_context *task,
    size_t nth, struct request *ret)
{
	struct call	 call = p->result;

	if (nth >= call.urls.count)
		return PO_ERANGE;
	call.urls = (struct templates){ &call.urls.v[nth], 1 };
	return build_quietly(p, &call, task, ret);
}

/* Only the hosts of base and key_hosts get the provider's headers. */
static int
build_download(const struct provider *p, const struct task_context *task,
    char *url, struct request *ret)
{
	struct template_part text = { .place = PLACE_TEXT, .text = url };
	struct call call = p->result;
	SCOPED_TEXT char *error = NULL;
	bool is_keyed = false;
	int rc = provider_check_download(p, url, &is_keyed);

	if (rc != 0)
		return rc;
	call.urls = (struct templates){ &(struct template){ &text, 1 }, 1 };
	if (is_keyed)
		rc = request_build(p, &call, task, ret, &error);
	else
		rc = provider_build_download(p, task, url, ret, &error);
	ret->timeout_ms = call.timeout_ms;
	return rc;
}

int
carrier_build_redirect(const struct provider *p,
    const struct task_context *task, const char *from, const char *location,
    struct request *ret)
{
	SCOPED_TEXT char *resolved = NULL;
	int rc = url_resolve(from, location, &resolved);

	if (rc == 0) {
		SCOPED_TEXT char *url = url_escape(resolved);

		if (url == NULL)
			return PO_ENOMEM;
		rc = build_download(p, task, url, ret);
	}
	return rc == 0 || rc == PO_ENOMEM ? rc : PO_EPERM;
}

int
carrier_build_remove(const struct provider *p, const struct task_context *task,
    struct request *ret)
{
	struct call	 call = p->cancel;
	char		 method[] = "DELETE";

	call.method = method;
	call.urls = p->rows->batch.remove;
	return build_quietly(p, &call, task, ret);
}
