/*
 * installation.c - the installation that a state directory belongs to.
 *
 * Owns <state_dir>/installation.  Receipts and result files are named by task
 * number.  Another installation's database would take the receipts for its own
 * lost orders, and have the files renamed or purged.
 */
#include "common/scope.h"
#include "common/statedir/installation.h"

#include <stdio.h>
#include <string.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/text.h"

#define FILE_NAME	"installation"

const char *
installation_parse(const char *text, char id[INSTALLATION_ID_SIZE])
{
	if (strspn(text, "0123456789abcdef-") != INSTALLATION_ID_SIZE - 1)
		return NULL;
	(void)strlcpy(id, text, INSTALLATION_ID_SIZE);
	return id;
}

const char *
installation_read(const char *state_dir, char id[INSTALLATION_ID_SIZE])
{
	SCOPED_TEXT char *path = mem_printf("%s/" FILE_NAME, state_dir);
	SCOPED_TEXT char *text = NULL;

	id[0] = '\0';
	if (path == NULL ||
	    fd_read_file(path, INSTALLATION_ID_SIZE, &text, NULL) != 0)
		return NULL;
	return installation_parse(text, id);
}

void
installation_record(const char *state_dir, const char *id)
{
	char	 old[INSTALLATION_ID_SIZE];

	if (id[0] == '\0' ||
	    text_is_same(installation_read(state_dir, old), id))
		return;
	if (fd_replace_file(state_dir, FILE_NAME, id) != 0)
		log_warn("cannot write %s/" FILE_NAME, state_dir);
}

const char *
installation_refusal(const char *state_dir, char text[INSTALLATION_TEXT_SIZE])
{
	(void)snprintf(text, INSTALLATION_TEXT_SIZE, "this host's receipts and "
	    "results belong to another installation's database; correct "
	    "`database`, or start with an empty `state_dir`.  Only if this "
	    "database replaces a lost one, delete %s/" FILE_NAME, state_dir);
	return text;
}
