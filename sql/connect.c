/*
 * connect.c - the defaults of a database connection; see connect.h.
 */
#include "sql/connect.h"

#include <string.h>

enum { KEYS_MAX = 24 };

/* The positions of the options that have a default of ours. */
enum { TARGET, TIMEOUT, IDLE, INTERVAL, USER_TIMEOUT, DEFAULTS };

/*
 * A machine that has lost power sends no reset, and the kernel would wait for
 * it for 15 minutes, or for hours on an idle connection.  A live server's
 * kernel answers the probes, so a statement may still wait long for a lock.
 */
static const struct {
	const char	*key;
	const char	*value;
} defaults[DEFAULTS] = {
	[TARGET] = { "target_session_attrs", "primary" },
	[TIMEOUT] = { "connect_timeout", "10" },	/* for each address */
	[IDLE] = { "keepalives_idle", "15" },
	[INTERVAL] = { "keepalives_interval", "5" },
	[USER_TIMEOUT] = { "tcp_user_timeout", "30000" }
};

/* The value of an option, or "". */
static const char *
option(const PQconninfoOption *o, const char *key)
{
	for (; o != NULL && o->keyword != NULL; o++)
		if (o->val != NULL && strcmp(o->keyword, key) == 0)
			return o->val;
	return "";
}

/* Whether the options of the user leave room for that default. */
static bool
needs_default(const PQconninfoOption *options, size_t which)
{
	const char	*given = option(options, defaults[which].key);

	/* The string follows the defaults, so its own "any" still wins. */
	if (which == TARGET)
		return strcmp(given, "any") == 0 &&
		    (strchr(option(options, "host"), ',') != NULL ||
		    strchr(option(options, "hostaddr"), ',') != NULL);
	/* Linux ignores the number of probes if there is such a timeout. */
	if (which == USER_TIMEOUT &&
	    *option(options, "keepalives_count") != '\0')
		return false;
	return *given == '\0';
}

PGconn *
connect_database(const char *const *given_keys, const char *const *given_values)
{
	const char		*keys[KEYS_MAX] = { NULL };
	const char		*values[KEYS_MAX] = { NULL };
	PQconninfoOption	*options;
	PGconn			*probe;
	size_t			 n = 0;

	for (; n < DEFAULTS; n++)
		keys[n] = defaults[n].key;
	for (; *given_keys != NULL && n < KEYS_MAX - 2; n++) {
		keys[n] = *given_keys++;
		values[n] = *given_values++;
	}
	/*
	 * Only a PGconn shows what the environment and a service file add to
	 * the string.  An invalid sslmode keeps this one from connecting.
	 */
	keys[n] = "sslmode";
	values[n] = "invalid";
	probe = PQconnectStartParams(keys, values, 1);
	options = PQconninfo(probe);
	keys[n] = NULL;
	for (size_t i = 0; i < DEFAULTS; i++)
		if (needs_default(options, i))
			values[i] = defaults[i].value;
	PQconninfoFree(options);
	PQfinish(probe);
	return PQconnectdbParams(keys, values, 1);
}

bool
connect_is_read_only(const PGconn *db)
{
	const char	*value = PQparameterStatus(db,
			    "default_transaction_read_only");

	return value != NULL && strcmp(value, "on") == 0;
}
