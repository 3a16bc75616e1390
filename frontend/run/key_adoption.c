/*
 * key_adoption.c - adopts the keys that the program sends to a vendor for which
 * the run has none (DESIGN.md 9).
 *
 * The watcher reads the modules' questions one at a time, so simultaneous first
 * calls adopt one key.  preload/README.md has the protocol.
 */
#include <sys/stat.h>

#include <fcntl.h>
#include <poll.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/codec.h"
#include "common/fdutil.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/command/request.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/run/keyring.h"
#include "frontend/run/keys.h"
#include "frontend/run/preload.h"
#include "frontend/run/protected_host.h"
#include "frontend/run/run_instance.h"
#include "provider/protected_host.h"
#include "provider/unlisted_api.h"

/* The modules cut a question at LINE_CUT bytes, so that it is written whole. */
enum { LINE_CUT = 4000, BUSY_MS = 25000, TICK_MS = 100 };

struct question {
	const char	*id, *vendor, *base_from, *header, *origin;
	const char	*key;		/* NULL: it has none that lasts */
};

static int	questions_fd = -1;

bool
key_adoption_open(const struct attempt *a)
{
	char path[PATH_MAX + 8];

	(void)snprintf(path, sizeof(path), "%s/.ask", a->notes);
	/* With a writer of our own, the FIFO never reaches its end. */
	if (mkfifo(path, 0600) == 0)
		questions_fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	return questions_fd != -1;
}

int
key_adoption_fd(void)
{
	return questions_fd;
}

/* ---- what can be adopted ------------------------------------------------- */

/* MiniMax's lasting keys are JWTs too, but their claims have no expiry. */
static bool
is_expiring_jwt(const char *key)
{
	const char *dot = strchr(key, '.');
	char letters[LINE_CUT] = "", claims[LINE_CUT] = "";
	size_t len = 0;

	if (strncmp(key, "eyJ", 3) != 0 || dot == NULL)
		return false;
	for (const char *c = dot + 1; *c != '.' && *c != '\0'; c++) {
		if (*c == '-')
			letters[len++] = '+';
		else if (*c == '_')
			letters[len++] = '/';
		else
			letters[len++] = *c;
	}
	return codec_decode_base64(letters, len, (uint8_t *)claims, &len) !=
	    0 || claims[0] != '{' || strstr(claims, "\"exp\"") != NULL;
}

/* The key in a header's value; NULL for a signature, a token, or no key. */
static const char *
lasting_key(const char *value)
{
	static const char *const schemes[] = { "bearer ", "key ", "token " };
	static const char *const tokens[] = { "ya29.", "auth_tokens/", "ek_",
				    "sk-ant-oat", "bedrock-api-key-" };
	static const char *const unset[] = { "bearer", "key", "token", "none",
				    "null", "undefined" };
	const char *key = value;

	for (size_t i = 0; i < countof(schemes); i++)
		if (strncasecmp(value, schemes[i], strlen(schemes[i])) == 0)
			key = value + strlen(schemes[i]);
	for (size_t i = 0; i < countof(tokens); i++)
		if (strncmp(key, tokens[i], strlen(tokens[i])) == 0)
			return NULL;
	for (size_t i = 0; i < countof(unset); i++)
		if (strcasecmp(key, unset[i]) == 0)
			return NULL;
	if (strchr(key, ' ') != NULL || is_expiring_jwt(key))
		return NULL;
	return key;
}

/* Of several keys, that in the vendor's own header counts. */
static bool
parse(char *line, struct question *ret)
{
	const bool is_cut = strlen(line) >= LINE_CUT;
	const char *name, *value, *chosen = NULL;

	ret->id = strsep(&line, "\t");
	ret->vendor = strsep(&line, "\t");
	ret->base_from = strsep(&line, "\t");
	ret->header = strsep(&line, "\t");
	ret->origin = strsep(&line, "\t");
	while ((name = strsep(&line, "\t")) != NULL &&
	    (value = strsep(&line, "\t")) != NULL)
		if (chosen == NULL || strcmp(name, ret->header) == 0)
			chosen = value;
	ret->key = NULL;
	if (chosen != NULL && !is_cut)
		ret->key = lasting_key(chosen);
	return ret->origin != NULL && ret->id[0] != '\0' &&
	    ret->id[strspn(ret->id, "0123456789abcdef")] == '\0';
}

/* ---- adoption ------------------------------------------------------------ */

/* The modules wait for a minute, of which the reload may take a half. */
static enum late_result
add_key(struct attempt *a, const struct late_key *key,
    char ret_holder[HOLDER_SIZE])
{
	enum late_result	 result;
	const struct mono	 deadline = mono_add_ms(mono_now(), BUSY_MS);

	for (int n = 0; (result = instance_add_key(&a->own->options, key,
	    ret_holder)) == LATE_BUSY && mono_left_ms(deadline) > 0; n++) {
		if (n == 0)
			cli_fail(a->cli, NULL, "waiting to adopt the key for "
			    "%s: %s", key->sdk->vendor, ret_holder);
		(void)poll(NULL, 0, TICK_MS);
	}
	return result;
}

static enum late_result
bring(struct attempt *a, const struct question *q, char ret_holder[HOLDER_SIZE])
{
	struct late_key	 k = { sdks_list(), q->key, q->origin, NULL };

	while (k.sdk->vendor != NULL && strcmp(k.sdk->vendor, q->vendor) != 0)
		k.sdk++;
	if (k.sdk->vendor == NULL)
		return LATE_FAILED;
	if (strcmp(q->base_from, BASE_VARIABLE) == 0)
		k.base = sdk_value(k.sdk->urls);
	else if (strcmp(q->base_from, BASE_ORIGIN) == 0)
		k.base = q->origin;
	return add_key(a, &k, ret_holder);
}

/* False if the request must fail; otherwise the other rules apply to it. */
static bool
decide(struct attempt *a, const struct question *q)
{
	static bool is_published;
	struct ring_key *k = keyring_find(q->vendor);
	char holder[HOLDER_SIZE] = "";

	hidden_keys_add(q->key, NULL);
	if (k->state != RING_NONE)
		return is_published || (is_published = preload_publish(a));
	if (q->key == NULL || strstr(q->key, a->key) != NULL)
		return true;
	if (strcmp(q->key, KEY_WITHHELD) == 0) {
		k->was_refused |= keyring_is_taken(a, q->vendor, k->holder);
		return false;
	}
	if (keyring_digest(q->key, k->digest) != 0)
		return false;

	const enum late_result result = bring(a, q, holder);

	if (result == LATE_FAILED)
		return false;
	if (result == LATE_STORED && !keys_resume(a, q->vendor))
		return false;
	if (result == LATE_TAKEN)
		memcpy(k->holder, holder, sizeof(holder));
	/* The state stays, so that a later request asks again. */
	if (result != LATE_STORED) {
		if (!k->was_refused)
			keys_print_refusal(a, q->vendor, k->holder);
		k->was_refused = true;
		return false;
	}
	k->state = RING_ADOPTED;
	if (!a->cli->is_json)
		(void)fprintf(stderr, "payonce: run %s: adopted the program's "
		    "key for %s; it is stored until the calls have ended.\n",
		    a->name, q->vendor);
	return (is_published = preload_publish(a));
}

static bool
is_free_at(const struct provider *p, const char *path)
{
	SCOPED_TEXT char *uploads = NULL;

	if (unlisted_api_classify(p, "POST", path) != UNLISTED_PAID)
		return true;
	return unlisted_api_find_uploads(p, "POST", path, &uploads) == 0 &&
	    uploads != NULL;
}

/* As at the gateway, a path that a provider file serves comes first. */
static bool
is_free(const struct attempt *a, char *question)
{
	static struct conf	*conf;
	const char		*vendor = strsep(&question, "\t");
	struct served_url	 url;
	bool			 is_found = false;

	if (conf == NULL)
		conf = instance_load_conf(&a->own->options, NULL);
	if (conf == NULL || question == NULL)
		return false;
	for (size_t i = 0; i < conf->nproviders; i++) {
		const struct provider	*p = conf->providers[i].provider;

		if (strcmp(provider_secret_name(p), vendor) != 0)
			continue;
		if (!provider_read_url(p, "POST", question, &url))
			is_found |= is_free_at(p, question);
		else if (url.what == SERVED_SUBMIT)
			return false;
		else
			is_found = true;
	}
	return is_found;
}

static bool
is_whole(const struct attempt *a, const char *line)
{
	if (strlen(line) >= LINE_CUT)
		cli_fail(a->cli, "leave out --protect for that host", "a "
		    "request's credentials are too long to be stored");
	return strlen(line) < LINE_CUT;
}

/* The reply is an empty file, which a full disk can still take. */
static void
respond(struct attempt *a, char *line)
{
	struct question	 q;
	char		 path[PATH_MAX + TEXT_MAX];
	char		*rest = strchr(line, '\t');
	bool		 is_done;
	int		 fd;

	if (rest == NULL)
		return;
	if (strncmp(rest + 1, ASK_IS_FREE "\t", sizeof(ASK_IS_FREE)) == 0)
		is_done = is_free(a, rest + 1 + sizeof(ASK_IS_FREE));
	else if (protected_host_is_name(rest + 1))
		is_done = is_whole(a, line) &&
		    protected_host_adopt(a, rest + 1);
	else if (parse(line, &q))
		is_done = decide(a, &q);
	else
		return;
	line[strspn(line, "0123456789abcdef")] = '\0';
	(void)snprintf(path, sizeof(path), "%s/.%.64s.%s", a->notes, line,
	    is_done ? "done" : "failed");
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	fd_close(&fd);
}

void
key_adoption_serve(struct attempt *a)
{
	static char text[2 * PIPE_BUF];
	static size_t len;
	const ssize_t n = read(questions_fd, text + len, sizeof(text) - len);
	char *end;

	if (n > 0)
		len += (size_t)n;
	while ((end = memchr(text, '\n', len)) != NULL) {
		*end++ = '\0';
		respond(a, text);
		len -= (size_t)(end - text);
		memmove(text, end, len);
	}
	if (len == sizeof(text))
		len = 0;
	explicit_bzero(text + len, sizeof(text) - len);
}
