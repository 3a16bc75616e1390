/*
 * identity.c - which requests are the same.
 *
 * A call has two digests.  Its identity decides among the calls of this
 * release: it ignores the order of members outside schemas, and within a run
 * the provider's labels.  Its print is the digest of earlier releases, by which
 * their calls, keys and receipts are found, so it must never change.
 *
 * Neither covers a form's boundary, or headers such as the retry count.
 */
#include <sys/param.h>

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <event2/keyvalq_struct.h>

#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/signed_url.h"
#include "common/timestamp.h"
#include "frontend/gateway/call.h"
#include "provider/identity.h"
#include "provider/protected_host.h"
#include "provider/unlisted_api.h"

enum { LABEL_MAX = 128, FEW_MEMBERS = 16, PENDING_MAX = 512 };
enum { TIMES_MAX = 1 << 20 };

/* Which headers of a protected host count.  Each release had its own rule. */
enum choices { CHOICES_0_8, CHOICES_0_9, CHOICES_NOW };

struct member {
	struct jtext	 key, value;
};

/* A keyed call in a run has two identities, which one walk makes together. */
struct walk {
	struct evp_md_ctx_st	*sum;		/* NULL: not wanted */
	struct evp_md_ctx_st	*run_sum;	/* likewise; it omits labels */
	const struct provider	*provider;	/* has labels and headers */
	const char		*url;
	bool			 is_batch;	/* has labels of its own */
	enum choices		 choices;
	struct buf		*times;		/* takes the timestamps */
	bool			 has_lost_times;
	bool			 is_in_label;
	bool			 is_in_conversation;
	size_t			 pending_len;
	char			 pending[PENDING_MAX];
};

static void
digest(const struct walk *w, const char *data, size_t len)
{
	if (w->sum != NULL)
		sha256_add(w->sum, data, len);
	if (w->run_sum != NULL && !w->is_in_label)
		sha256_add(w->run_sum, data, len);
}

static void
flush(struct walk *w)
{
	digest(w, w->pending, w->pending_len);
	w->pending_len = 0;
}

/* Most pieces have a few bytes, and a call of libcrypto costs more. */
static void
add(struct walk *w, const char *data, size_t len)
{
	if (len > PENDING_MAX - w->pending_len) {
		flush(w);
		digest(w, data, len);
	} else if (len > 0) {
		memcpy(w->pending + w->pending_len, data, len);
		w->pending_len += len;
	}
}

static void
add_text(struct walk *w, const char *text)
{
	add(w, text, strlen(text) + 1);
}

/* payonce.run_read_times() reads the list. */
static void
add_json(struct walk *w, struct jtext v)
{
	struct timestamp	 t;

	while (w->times != NULL && timestamp_find(v.at, v.len, &t)) {
		w->has_lost_times |= buf_printf(w->times, ";%.*s,%lld,",
		    (int)t.len, t.at, (long long)t.local_s) != 0 ||
		    (t.has_offset && buf_printf(w->times, "%d", t.offset_s) !=
		    0);
		add(w, v.at, (size_t)(t.at - v.at));
		add_text(w, "");
		v.len -= (size_t)(t.at - v.at) + t.len;
		v.at = t.at + t.len;
	}
	add(w, v.at, v.len);
}

/* Repeated keys keep their order. */
static int
compare_members(const void *x, const void *y)
{
	const struct jtext	 a = ((const struct member *)x)->key;
	const struct jtext	 b = ((const struct member *)y)->key;
	const int		 order = memcmp(a.at, b.at, MIN(a.len, b.len));

	return order != 0 ? order : (a.at > b.at) - (a.at < b.at);
}

/*
 * An agent sends each response back in its next request.  One that is rebuilt
 * from the row has its members in another order, so nothing in a conversation
 * is taken for a schema.
 */
static bool
is_conversation(struct member m)
{
	return jtext_type(m.value) == JTEXT_ARRAY && (jtext_is(m.key,
	    "messages") || jtext_is(m.key, "input") || jtext_is(m.key,
	    "contents"));
}

/*
 * A model writes its fields in the order of the schema.  OpenAI's json_schema
 * only wraps one.
 */
static bool
is_schema(struct jtext key)
{
	return jtext_is(key, "properties") || jtext_is(key, "parameters") ||
	    (key.len >= 8 && !jtext_is(key, "json_schema") &&
	    strncasecmp(key.at + key.len - 7, "schema", 6) == 0);
}

static const char *
label_at(const struct walk *w, size_t i)
{
	static const char *const of_batch[] = { "metadata", "batch.displayName",
	    "batch.display_name", NULL };

	return w->is_batch ? of_batch[i] : provider_label(w->provider, i);
}

/*
 * Whether a member is a label, or an object of nothing but labels.  path is
 * that of its parent, and ret gets its own if a label lies below it.
 */
static bool
is_label(const struct walk *w, const char *path, struct member m,
    char ret[LABEL_MAX])
{
	const size_t		 len = (size_t)snprintf(ret, LABEL_MAX,
				    "%s%.*s.", path, (int)m.key.len - 2,
				    m.key.at + 1) - 1;
	const char		*label;
	struct jtext_iter	 it;
	char			 below[LABEL_MAX];
	bool			 is_parent = false;

	for (size_t i = 0; len + 1 < LABEL_MAX &&
	    (label = label_at(w, i)) != NULL; i++) {
		if (strncmp(label, ret, len) != 0)
			continue;
		if (label[len] == '\0')
			return true;
		is_parent |= label[len] == '.';
	}
	if (!is_parent || jtext_type(m.value) != JTEXT_OBJECT) {
		ret[0] = '\0';
		return false;
	}
	for (jtext_iter_init(&it, m.value); jtext_iter_next(&it, &m.key,
	    &m.value);)
		if (!is_label(w, ret, m, below))
			return false;
	return true;
}

static int	add_sorted(struct walk *, struct jtext, const char *path,
		    bool is_top);

static int
add_member(struct walk *w, struct member m, const char *path, bool is_top)
{
	char	 own[LABEL_MAX];
	int	 rc = 0;

	own[0] = '\0';
	if (path != NULL && is_label(w, path, m, own)) {
		flush(w);
		w->is_in_label = true;
		if (w->sum != NULL)
			rc = add_member(w, m, NULL, is_top);
		flush(w);
		w->is_in_label = false;
		return rc;
	}
	if (is_top)
		w->is_in_conversation = is_conversation(m);
	add_json(w, m.key);
	if (w->is_in_conversation || !is_schema(m.key))
		return add_sorted(w, m.value, own[0] != '\0' ? own : NULL,
		    false);
	add_json(w, m.value);
	return 0;
}

/* Returns the number of members, also if the list has space for fewer. */
static size_t
list_members(struct jtext object, struct member *list, size_t max)
{
	struct jtext_iter	 it;
	struct member		 m;
	size_t			 n = 0;

	for (jtext_iter_init(&it, object); jtext_iter_next(&it, &m.key,
	    &m.value); n++)
		if (n < max)
			list[n] = m;
	return n;
}

static int
add_object(struct walk *w, struct jtext object, const char *path, bool is_top)
{
	struct member	 few[FEW_MEMBERS], *list = few;
	const size_t	 n = list_members(object, few, FEW_MEMBERS);
	int		 rc = 0;

	if (n > FEW_MEMBERS) {
		if ((list = mem_array(n, sizeof(*list))) == NULL)
			return PO_ENOMEM;
		(void)list_members(object, list, n);
	}
	qsort(list, n, sizeof(*list), compare_members);
	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = add_member(w, list[i], path, is_top);
	if (list != few)
		mem_free(list);
	return rc;
}

/*
 * The text is only hashed, so each value ends with a comma.  path is NULL where
 * no label can be.
 */
static int
add_sorted(struct walk *w, struct jtext v, const char *path, bool is_top)
{
	struct jtext_iter	 it;
	int			 rc = 0;

	if (jtext_type(v) == JTEXT_OBJECT) {
		add(w, "{", 1);
		rc = add_object(w, v, path, is_top);
	} else if (jtext_type(v) == JTEXT_ARRAY) {
		add(w, "[", 1);
		for (jtext_iter_init(&it, v); rc == 0 &&
		    jtext_iter_next(&it, NULL, &v);)
			rc = add_sorted(w, v, NULL, false);
	} else
		add_json(w, v);
	add(w, ",", 1);
	return rc;
}

/* Beta headers change what the body means. */
static bool
always_counts(const char *name)
{
	const size_t	 len = strlen(name);

	return strcasecmp(name, "x-payonce-kind") == 0 ||
	    (len > 5 && strcasecmp(name + len - 5, "-beta") == 0);
}

/* A protected host has no provider file, so a header's name must tell. */
static bool
is_choice(const char *name, enum choices rule)
{
	static const char *const words[] = { "voice", "model", "language",
				    "format" };

	if (rule == CHOICES_0_8 || (rule == CHOICES_NOW &&
	    strcasecmp(name, "X-Fern-Language") == 0))
		return false;
	for (size_t i = 0; i < countof(words); i++)
		if (strcasestr(name, words[i]) != NULL)
			return true;
	return strcasestr(name, "version") != NULL && (rule == CHOICES_0_9 ||
	    fnmatch("*@(sdk|package|runtime)?([-_])version", name,
	    FNM_EXTMATCH | FNM_CASEFOLD) != 0);
}

static int
compare_headers(const void *x, const void *y)
{
	const struct evkeyval	*a = *(const struct evkeyval *const *)x;
	const struct evkeyval	*b = *(const struct evkeyval *const *)y;
	const int		 order = strcasecmp(a->key, b->key);

	return order != 0 ? order : strcmp(a->value, b->value);
}

static int
add_headers(struct walk *w, const struct call *c)
{
	const struct evkeyvalq	 *all = evhttp_request_get_input_headers(
				    c->caller.request);
	const struct evkeyval	 *h, **list;
	size_t			  n = 0;

	TAILQ_FOREACH(h, all, next)
		n++;
	if ((list = mem_array(n + 1, sizeof(void *))) == NULL)
		return PO_ENOMEM;
	n = 0;
	TAILQ_FOREACH(h, all, next)
		if (always_counts(h->key) || provider_counts_header(
		    w->provider, h->key, h->value) ||
		    is_choice(h->key, w->choices))
			list[n++] = h;
	/* The identity of release 0.8 must find only what that has recorded. */
	if (w->choices != CHOICES_0_8)
		add_text(w, "choices");
	qsort((void *)list, n, sizeof(void *), compare_headers);
	for (size_t i = 0; i < n; i++) {
		for (const char *at = list[i]->key; *at != '\0'; at++)
			add(w, &(char){ (char)(*at | 0x20) }, 1);
		add(w, ":", 1);
		add_text(w, list[i]->value);
	}
	mem_free((void *)list);
	return 0;
}

/* protected_host_strip() has taken these parameters out of the URL. */
static void
add_hidden_inputs(struct walk *w, const struct call *c)
{
	const char	*at = provider_is_protected(c->route.provider) ?
			    header_find(c->caller.request, PROTECTED_HEADER) :
			    NULL;

	for (; at != NULL && *at != '\0'; at += strspn(at, " ")) {
		if (protected_host_may_be_input(at))
			add(w, at, strcspn(at, " "));
		at += strcspn(at, " ");
	}
}

static int
begin(struct walk *w, const struct call *c, bool has_sum, bool has_run_sum)
{
	int	 rc = has_sum ? sha256_new(&w->sum) : 0;

	if (rc == 0 && has_run_sum)
		rc = sha256_new(&w->run_sum);
	add_text(w, c->client);
	add_text(w, w->url);
	add_hidden_inputs(w, c);
	return rc;
}

static int
end(struct walk *w, int rc, char *ret, char *ret_run)
{
	flush(w);
	if (rc == 0 && ret != NULL)
		rc = sha256_end(&w->sum, ret);
	if (rc == 0 && ret_run != NULL)
		rc = sha256_end(&w->run_sum, ret_run);
	sha256_free(&w->sum);
	sha256_free(&w->run_sum);
	return rc;
}

/* ret gets the identity outside a run, ret_run that in one; one may be NULL. */
static int
make_identities(const struct call *c, struct walk w, char *ret, char *ret_run)
{
	int	 rc = begin(&w, c, ret != NULL, ret_run != NULL);

	if (rc == 0 && (rc = add_sorted(&w, jtext_of(&c->order.body),
	    ret_run != NULL ? "" : NULL, true)) == 0)
		rc = add_headers(&w, c);
	if (w.has_lost_times)
		buf_reset(w.times);
	return end(&w, rc, ret, ret_run);
}

/* A run's print sorts the conversation, and nothing else. */
static int
add_run_body(struct walk *w, struct jtext body)
{
	struct jtext_iter	 it;
	struct member		 m;
	int			 rc = 0;

	w->is_in_conversation = true;
	jtext_iter_init(&it, body);
	while (rc == 0 && jtext_iter_next(&it, &m.key, &m.value)) {
		add_json(w, m.key);
		if (is_conversation(m))
			rc = add_sorted(w, m.value, NULL, false);
		else
			add_json(w, m.value);
	}
	return rc;
}

static int
make_print(const struct call *c, bool is_of_run, char ret[SHA256_TEXT])
{
	const struct jtext	 body = jtext_of(&c->order.body);
	const struct evkeyval	*h;
	struct walk		 w = { .url = c->route.bare };
	int			 rc = begin(&w, c, true, false);

	if (rc != 0)
		return rc;
	if (is_of_run)
		rc = add_run_body(&w, body);
	else
		add_json(&w, body);
	TAILQ_FOREACH(h, evhttp_request_get_input_headers(c->caller.request),
	    next)
		if (always_counts(h->key))
			add_text(&w, h->value);
	return end(&w, rc, ret, NULL);
}

static struct walk
walk_of(const struct call *c, const char *url)
{
	return (struct walk){ .provider = c->route.provider, .url = url,
	    .is_batch = c->route.is_unlisted && unlisted_api_is_batch(url),
	    .choices = provider_is_protected(c->route.provider) ? CHOICES_NOW :
	    CHOICES_0_8 };
}

/* A run's identity at a protected host, as an earlier release computed it. */
static int
make_former(const struct call *c, enum choices rule, char ret[SHA256_TEXT])
{
	struct walk	 w = walk_of(c, c->route.bare);

	w.choices = rule;
	return make_identities(c, w, NULL, ret);
}

static void
put_alias(struct run_call *r, const char *alias)
{
	if (strstr(r->aliases, alias) != NULL)
		return;
	(void)strlcat(r->aliases, alias, sizeof(r->aliases));
	(void)strlcat(r->aliases, " ", sizeof(r->aliases));
}

/*
 * Adds the identities at a URL: as an unlisted call of 0.6, and as today.  The
 * first may omit a header that counts, so a "u" restricts it to such calls.
 */
static int
add_aliases(struct call *c, const char *url)
{
	const struct conf_kind	*k = unlisted_path_kind(c);
	const struct walk	 unlisted = { .url = url, .provider = k !=
				    NULL ? k->api : c->route.provider };
	char			 old[1 + SHA256_TEXT] = "u", one[SHA256_TEXT];
	int			 rc;

	if ((rc = make_identities(c, unlisted, NULL, old + 1)) != 0 ||
	    (rc = make_identities(c, walk_of(c, url), NULL, one)) != 0)
		return rc;
	if (strcmp(old + 1, one) != 0)
		put_alias(&c->run, old);
	put_alias(&c->run, one);
	return 0;
}

/* A run replays a request that it has made under another of the versions. */
static int
add_versions(struct call *c)
{
	const struct provider	*p = c->route.provider;
	const char		*url = c->route.bare, *at = url, *other;
	size_t			 len = 0;
	int			 rc = 0;

	for (; *at == '/'; at += len) {
		len = strcspn(++at, "/?");
		if (provider_is_version(p, at, len))
			break;
	}
	for (size_t i = 0; rc == 0 && *at != '\0' && *at != '?' && len > 0 &&
	    (other = provider_version(p, i)) != NULL; i++) {
		SCOPED_TEXT char *alias = mem_printf("%.*s%s%s",
		    (int)(at - url), url, other, at + len);

		if (alias == NULL)
			return PO_ENOMEM;
		if (strcmp(alias, url) != 0)
			rc = add_aliases(c, alias);
	}
	return rc;
}

static int
make_aliases(struct call *c)
{
	const char	*former = c->run.former, *url = c->route.bare;
	char		 old[SHA256_TEXT];
	int		 rc = 0;

	if (provider_is_protected(c->route.provider)) {
		if ((rc = make_former(c, CHOICES_0_9, old)) != 0)
			return rc;
		put_alias(&c->run, old);
		put_alias(&c->run, c->run.identity);
		if ((rc = make_former(c, CHOICES_0_8, old)) == 0)
			put_alias(&c->run, old);
		return rc;
	}
	if (former == NULL && !walk_of(c, url).is_batch &&
	    provider_version(c->route.provider, 0) == NULL)
		return 0;
	if (former != NULL && strcmp(former, url) != 0 &&
	    (rc = add_aliases(c, former)) != 0)
		return rc;
	if ((rc = add_aliases(c, url)) != 0)
		return rc;
	return add_versions(c);
}

int
identity_add_fallback(struct call *c)
{
	char	 one[SHA256_TEXT];
	int	 rc;

	put_alias(&c->run, c->run.identity);
	if ((rc = make_aliases(c)) == 0 && (rc = make_identities(c, walk_of(c,
	    c->route.bare), NULL, one)) == 0)
		put_alias(&c->run, one);
	return rc;
}

/* The identity without timestamps.  times gets them, or stays empty. */
static int
make_timeless(const struct call *c, struct buf *times, char ret[SHA256_TEXT])
{
	const struct buf	*body = &c->order.body;
	struct walk		 w = walk_of(c, c->route.bare);

	buf_reset(w.times = times);
	if (!timestamp_find(buf_text(body), buf_left(body),
	    &(struct timestamp){}))
		return 0;
	return make_identities(c, w, NULL, ret);
}

/* Appends the identities of the body, which has no signatures now. */
static int
add_unsigned(struct call *c)
{
	char	*all = strchr(c->run.unsigned_identity, '\0');
	int	 rc = make_identities(c, walk_of(c, c->route.bare), NULL, all);

	if (rc == 0 && provider_is_protected(c->route.provider) &&
	    (rc = make_former(c, CHOICES_0_9, strchr(all, '\0'))) == 0)
		rc = make_former(c, CHOICES_0_8, strchr(all, '\0'));
	return rc;
}

/* If the form of 0.13 differs, it becomes the body and adds its identities. */
static int
add_unsigned_0_13(struct call *c, const char *sent)
{
	struct buf	*body = &c->order.body;
	struct buf	 former;
	int		 rc;

	buf_init(&former, body->max);
	rc = signed_url_strip_0_13(sent, &former);
	if (rc <= 0 || buf_left(&former) == buf_left(body)) {
		buf_done(&former);
		return rc < 0 ? rc : 0;
	}
	buf_done(body);
	*body = former;
	(void)strlcat(c->run.unsigned_identity, " ",
	    sizeof(c->run.unsigned_identity));
	return add_unsigned(c);
}

/* Appends the identities with all words after a link, which others lack. */
static int
add_worded(struct call *c, const char *sent)
{
	char *all = c->run.unsigned_identity;
	SCOPED_BUF struct buf times = { .max = TIMES_MAX };

	buf_reset(&c->order.body);
	int rc = signed_url_strip(sent, &c->order.body);

	if (rc <= 0)
		return rc;
	(void)strlcat(all, ";", sizeof(c->run.unsigned_identity));
	rc = make_identities(c, walk_of(c, c->route.bare), NULL,
	    strchr(all, '\0'));
	if (rc != 0)
		return rc;
	return make_timeless(c, &times, strchr(all, '\0'));
}

/* Only one timeless identity is stored, so that keeps the form of 0.13. */
static int
make_unsigned(struct call *c, const char *sent)
{
	int	 rc = add_unsigned(c);

	if (rc != 0)
		return rc;
	if ((rc = add_unsigned_0_13(c, sent)) != 0)
		return rc;
	rc = make_timeless(c, &c->run.times,
	    strchr(c->run.timeless_identity, '\0'));
	if (rc != 0)
		return rc;
	return add_worded(c, sent);
}

/* The identities without the signatures of any link, even inside a text. */
static int
make_inner(struct call *c, const char *sent)
{
	SCOPED_BUF struct buf times = { .max = TIMES_MAX };
	char identity[SHA256_TEXT], timeless[SHA256_TEXT] = "";

	buf_reset(&c->order.body);
	int rc = signed_url_strip_within(sent, &c->order.body);

	if (rc <= 0)
		return rc;
	rc = make_identities(c, walk_of(c, c->route.bare), NULL, identity);
	if (rc != 0)
		return rc;
	if ((rc = make_timeless(c, &times, timeless)) != 0)
		return rc;
	return buf_printf(&c->run.inner, "%s%s%s", identity, timeless,
	    buf_text(&times));
}

/* What --ignore-signatures and --ignore-clock go by. */
static int
make_loose(struct call *c)
{
	const struct buf	 sent = c->order.body;
	struct buf		*body = &c->order.body;
	struct run_call		*r = &c->run;
	int			 rc;

	r->unsigned_identity[0] = r->timeless_identity[0] = '\0';
	buf_done(&r->times);
	buf_init(&r->times, TIMES_MAX);
	buf_done(&r->inner);
	buf_init(&r->inner, 2 * TIMES_MAX);
	if ((rc = make_timeless(c, &r->times, r->timeless_identity)) != 0)
		return rc;
	buf_init(body, 2 * sent.max);
	if ((rc = signed_url_strip_0_15(buf_text(&sent), body)) > 0)
		rc = make_unsigned(c, buf_text(&sent));
	if (rc == 0)
		rc = make_inner(c, buf_text(&sent));
	buf_done(body);
	*body = sent;
	return rc;
}

int
identity_of_free(const struct call *c, char ret[SHA256_TEXT])
{
	struct evbuffer	*in = evhttp_request_get_input_buffer(
			    c->caller.request);
	const char	*body = (const char *)evbuffer_pullup(in, -1);
	struct walk	 w = walk_of(c, c->route.bare);
	int		 rc = begin(&w, c, true, false);

	add_text(&w, gateway_method(c->caller.request));
	add_text(&w, c->order.digest);
	if (buf_left(&c->order.body) > 0)
		add_json(&w, jtext_of(&c->order.body));
	else if (body != NULL)
		add(&w, body, evbuffer_get_length(in));
	if (rc == 0 && w.choices != CHOICES_0_8)
		rc = add_headers(&w, c);
	return end(&w, rc, ret, NULL);
}

int
identity_compute(struct call *c)
{
	struct order	*o = &c->order;
	struct run_call	*r = &c->run;
	const bool	 is_of_run = r->name[0] != '\0';
	/* A caller's own key must still match outside the run. */
	const bool	 is_plain = !is_of_run || o->key != NULL;
	int		 rc = make_identities(c, walk_of(c, c->route.bare),
			    is_plain ? o->identity : NULL,
			    is_of_run ? r->identity : NULL);

	r->aliases[0] = '\0';
	if (rc == 0 && is_of_run && (rc = make_aliases(c)) == 0 &&
	    (rc = make_loose(c)) == 0)
		rc = make_print(c, true, r->print);
	if (is_plain)
		return rc != 0 ? rc : make_print(c, false, o->print);
	memcpy(o->print, r->print, sizeof(o->print));
	memcpy(o->identity, r->identity, sizeof(o->identity));
	return rc;
}
