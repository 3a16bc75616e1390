/*
 * hidden_keys.c - keeps the API keys on the command line out of messages.
 *
 * A run's watcher adopts keys and its parent prints the advice, so they share
 * the table.  It points into the command line, and so holds no copy of a key.
 */
#include "frontend/lib/advice/hidden_keys.h"

#include <sys/mman.h>

#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/lib/opts/opts.h"
#include "frontend/lib/report/report.h"

#define NAME_LETTERS \
	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

constexpr size_t KEYS_MAX = 256;
/* A shorter one is a local server's dummy, and may be part of any word. */
constexpr size_t KEY_LEN_MIN = 8;
constexpr size_t QUOTED_MAX = 16 << 20;

struct hidden_key {
	const char *at;
	size_t len;
	const char *entry;	/* NAME=KEY in the environment, or NULL */
};

static struct table {
	size_t count;
	struct hidden_key keys[KEYS_MAX];
} *table;
static char **user_environment;

bool
hidden_keys_begin(void)
{
	void *shared = mmap(NULL, sizeof(*table), PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	size_t count = 0;

	if (shared == MAP_FAILED)
		return false;
	table = shared;
	while (environ[count] != NULL)
		count++;
	user_environment = (char **)mem_array(count + 1, sizeof(char *));
	for (size_t i = 0; i < count; i++)
		user_environment[i] = environ[i];
	return true;
}

static const char *
find_in_arguments(const char *key)
{
	for (size_t i = 0; i < opts_line.count; i++) {
		const struct arg *a = &opts_line.args[i];
		const char *at = strstr(a->word, key);

		if (at == NULL && a->value != NULL)
			at = strstr(a->value, key);
		if (at != NULL)
			return at;
	}
	return NULL;
}

static const char *
find_entry(const char *key, const char *variable)
{
	const char *found = NULL;

	for (char **entry = user_environment; *entry != NULL; entry++) {
		const size_t len = strspn(*entry, NAME_LETTERS);

		/* A shell sets "_" anew for each command. */
		if ((*entry)[len] != '=' || strncmp(*entry, "_=", 2) == 0 ||
		    strcmp(*entry + len + 1, key) != 0)
			continue;
		if (found == NULL || (variable != NULL &&
		    strlen(variable) == len &&
		    strncmp(*entry, variable, len) == 0))
			found = *entry;
	}
	return found;
}

void
hidden_keys_add(const char *key, const char *variable)
{
	if (table == NULL || key == NULL || strlen(key) < KEY_LEN_MIN)
		return;

	const struct hidden_key k = { find_in_arguments(key), strlen(key),
	    find_entry(key, variable) };

	if (k.at == NULL || table->count == KEYS_MAX)
		return;
	for (size_t i = 0; i < table->count; i++)
		if (table->keys[i].at == k.at && table->keys[i].len == k.len)
			return;
	table->keys[table->count] = k;
	table->count++;
}

/* The longest key with which the text begins, or NULL. */
static const struct hidden_key *
find_key(const char *text)
{
	const struct hidden_key *found = NULL;

	for (size_t i = 0; table != NULL && i < table->count; i++) {
		const struct hidden_key *k = &table->keys[i];

		if (strncmp(text, k->at, k->len) == 0 &&
		    (found == NULL || k->len > found->len))
			found = k;
	}
	return found;
}

static void
put_quoted(const char *text, size_t len, struct buf *out)
{
	if (len == 0)
		return;

	SCOPED_TEXT char *piece = mem_strndup(text, len);
	SCOPED_TEXT char *quoted = words_quote(piece);

	buf_puts(out, text_or(quoted, "<out of memory>"));
}

char *
hidden_keys_quote(const char *word)
{
	SCOPED_BUF struct buf out = { .max = QUOTED_MAX };
	const char *done = word;

	for (const char *at = word; *at != '\0';) {
		const struct hidden_key *k = find_key(at);

		if (k == NULL) {
			at++;
			continue;
		}
		put_quoted(done, (size_t)(at - done), &out);
		if (k->entry != NULL)
			buf_printf(&out, "\"$%.*s\"",
			    (int)strcspn(k->entry, "="), k->entry);
		else
			buf_puts(&out, "'<YOUR KEY>'");
		at += k->len;
		done = at;
	}
	if (done == word)
		return words_quote(word);
	put_quoted(done, strlen(done), &out);
	return buf_status(&out) == 0 ? buf_steal(&out, NULL) : NULL;
}
