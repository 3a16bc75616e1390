/*
 * environment.c - keeps the user's PG* variables from a private database.
 *
 * They are meant for another server.  A connection string cannot override all
 * of them, so they leave the environment until the user's program starts.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/statedir/markers.h"
#include "sql/connect.h"

static char	**hidden;
static size_t	  nhidden;

bool
connect_names_private(const char *conninfo)
{
	PQconninfoOption	*options = PQconninfoParse(conninfo, NULL);
	char			 lock[PATH_MAX] = "";
	bool			 has_user = false;

	for (PQconninfoOption *o = options; o != NULL && o->keyword != NULL;
	    o++) {
		if (o->val == NULL)
			continue;
		has_user |= strcmp(o->keyword, "user") == 0;
		if (strcmp(o->keyword, "host") == 0 && o->val[0] == '/')
			(void)snprintf(lock, sizeof(lock), "%s/../" SITE_LOCK,
			    o->val);
	}
	PQconninfoFree(options);
	return has_user && access(lock, F_OK) == 0;
}

/* None of libpq's names has an underscore, unlike a vendor's PGEN_API_KEY. */
static bool
is_for_libpq(const char *variable)
{
	return strncmp(variable, "PG", 2) == 0 &&
	    variable[strcspn(variable, "_=")] == '=';
}

void
connect_make_private(void)
{
	char	**to = environ, **more;

	for (char **from = environ; from != NULL && *from != NULL; from++) {
		if (is_for_libpq(*from) && (more = mem_grow(hidden,
		    nhidden + 1, sizeof(*hidden))) != NULL) {
			hidden = more;
			hidden[nhidden++] = *from;
		} else
			*to++ = *from;
	}
	if (to != NULL)
		*to = NULL;
}

void
connect_restore_environment(void)
{
	while (nhidden > 0)
		(void)putenv(hidden[--nhidden]);
}
