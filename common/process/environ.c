/*
 * environ.c - secrets in the environment; see environ.h.
 *
 * They become files in secrets_dir, which the sandbox already protects.
 */
#include "common/process/environ.h"

#include <sys/stat.h>

#include <ctype.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"

#define PREFIX	"PAYONCE_SECRET_"
#define LOWER	"abcdefghijklmnopqrstuvwxyz"
#define LETTERS	LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

static bool
is_secret(const char *entry)
{
	return fnmatch(PREFIX "*=?*", entry, 0) == 0;
}

static bool
is_unneeded(const char *entry)
{
	static const char *const needed[] = { "PATH=*", "HOME=*", "TZ=*",
	    "KRB5*", "OPENSSL_CONF=*", "SSL_CERT_*", "PAYONCE_LOG=*",
	    "JOURNAL_STREAM=*", "PAYONCE_INJECT_DIR=*" };

	for (size_t i = 0; i < countof(needed); i++)
		if (fnmatch(needed[i], entry, 0) == 0)
			return false;
	return true;
}

/* unsetenv(3) would leave the bytes in memory. */
static void
erase_if(bool (*matches)(const char *))
{
	char **to = environ;

	for (char **e = environ; *e != NULL; e++)
		if (matches(*e))
			explicit_bzero(*e, strlen(*e));
		else
			*to++ = *e;
	*to = NULL;
}

void
environ_erase(void)
{
	erase_if(is_unneeded);
}

char **
environ_take_secrets(void)
{
	char **list = NULL;
	size_t n = 0;

	for (char **e = environ; *e != NULL; e++) {
		if (!is_secret(*e))
			continue;
		list = mem_grow(list, n + 2, sizeof(*list));
		if (list == NULL || (list[n] = mem_strdup(*e)) == NULL)
			fatalx("out of memory at startup");
		list[++n] = NULL;
	}
	erase_if(is_secret);
	return list;
}

/* FAL is fal, GATEWAY_USERS is gateway.users, and myVendor stays as it is. */
static void
to_file_name(char *name)
{
	static const char *const dotted[] = { "gateway_users", "gateway_login",
	    "console_users", "console_login" };

	if (strpbrk(name, LOWER) != NULL)
		return;
	for (char *p = name; *p != '\0'; p++)
		*p = (char)tolower((unsigned char)*p);
	for (size_t i = 0; i < countof(dotted); i++)
		if (strcmp(name, dotted[i]) == 0)
			name[strcspn(name, "_")] = '.';
}

static void
save(const char *entry, const char *directory)
{
	const int len = (int)strcspn(entry, "=");
	char name[NAME_MAX], path[PATH_MAX];
	struct stat st;

	if (len == 0 || entry[strspn(entry, LETTERS)] != '=')
		fatalx(PREFIX "%.*s: expected a name of letters, digits, _ and "
		    "-, as in " PREFIX "FAL", len, entry);
	(void)snprintf(name, sizeof(name), "%.*s", len, entry);
	to_file_name(name);
	(void)snprintf(path, sizeof(path), "%s/%s", directory, name);
	if (fd_mkdir_p(directory, 0700) != 0 ||
	    fd_replace_file(directory, name, entry + len + 1) != 0)
		fatal(PREFIX "%.*s needs a writable secrets_dir, such as a "
		    "tmpfs; cannot write %s", len, entry, path);
	if (geteuid() == 0 && stat(directory, &st) == 0 && st.st_uid != 0 &&
	    lchown(path, st.st_uid, st.st_gid) != 0)
		log_warn("%s still belongs to root", path);
	log_info("wrote " PREFIX "%.*s to %s", len, entry, path);
}

void
environ_save_secrets(char *const *secrets, const char *directory)
{
	const mode_t mask = umask(077);

	for (; secrets != NULL && *secrets != NULL; secrets++)
		save(*secrets + strlen(PREFIX), directory);
	(void)umask(mask);
}

void
environ_free_secrets(char **secrets)
{
	for (char **s = secrets; s != NULL && *s != NULL; s++)
		mem_free_secret(*s, strlen(*s));
	mem_free(secrets);
}
