/*
 * provider_files.c - copies the provider files and prices of --settings.
 *
 * The shipped files fill in, since a service's own may be on another machine.
 */
#include <sys/stat.h>

#include <errno.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/parse.h"
#include "frontend/lib/command/settings_file.h"
#include "frontend/lib/report/report.h"
#include "frontend/sandbox/sandbox.h"

#define COPIES	"providers.copy"

static const char *
base_name(const char *path)
{
	const char	*slash = strrchr(path, '/');

	return slash != NULL ? slash + 1 : path;
}

static void
resolve(const char *settings, const char *path, char ret[SITE_PATH_MAX])
{
	int	 len = (int)(base_name(settings) - settings);

	if (path[0] == '/')
		len = 0;
	(void)snprintf(ret, SITE_PATH_MAX, "%.*s%s", len, settings, path);
}

static int
read_one(const struct cli *cli, const char *path, struct sandbox_settings *own)
{
	struct buf *files = &own->providers;
	char error[DECODE_ERROR_MAX];
	char *text = settings_file_read(path, error);

	if (text == NULL) {
		cli_fail(cli, NULL, "%s: %s", path, error);
		return EXIT_CODE_FAILED;
	}
	buf_put(files, base_name(path), strlen(base_name(path)) + 1);
	buf_put(files, text, strlen(text) + 1);
	buf_puts(&own->original, text);
	settings_file_free(text);
	if (buf_status(files) != 0 || buf_status(&own->original) != 0)
		return EXIT_CODE_FAILED;
	return 0;
}

static int
read_pattern(const struct cli *cli, const char *pattern,
    struct sandbox_settings *own)
{
	char path[SITE_PATH_MAX];
	SCOPED(globfree) glob_t found = {};

	resolve(own->path, pattern, path);
	(void)glob(path, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		if (read_one(cli, found.gl_pathv[i], own) != 0)
			return EXIT_CODE_FAILED;
	return 0;
}

int
provider_files_read(const struct cli *cli, const struct parse *p,
    struct sandbox_settings *own)
{
	const unsigned int count = cfg_size(p->cfg, "providers");
	char path[SITE_PATH_MAX];

	for (unsigned int i = 0; i < count; i++)
		if (read_pattern(cli, cfg_getnstr(p->cfg, "providers", i),
		    own) != 0)
			return EXIT_CODE_FAILED;
	if (own->is_service && buf_left(&own->providers) == 0 &&
	    read_pattern(cli, "providers.d/*.conf", own) != 0)
		return EXIT_CODE_FAILED;
	resolve(own->path, CONF_PRICES, path);

	const int rc = fd_read_file(path, CONF_PRICES_MAX, &own->prices, NULL);

	if (rc == 0 || (rc == PO_EIO && errno == ENOENT))
		return 0;
	cli_fail(cli, NULL, "%s: %s", path, po_strerrno(rc));
	return EXIT_CODE_FAILED;
}

static const char *
next_text(const char *text)
{
	return text + strlen(text) + 1;
}

/* A shipped file is named after its provider. */
static bool
is_replaced(const struct buf *files, const char *shipped)
{
	const char		*end = buf_text(files) + buf_left(files), *text;
	char			 name[NAME_MAX];
	struct statement	 section;

	(void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(shipped, "."),
	    shipped);
	for (const char *at = buf_text(files); at < end; at = next_text(text)) {
		text = next_text(at);
		if (strstr(text, name) != NULL &&
		    statement_find(text, "provider", name, &section) == 0)
			return true;
	}
	return false;
}

/* These all return false with errno. */
static bool
link_shipped(const char *from, const char *to, const struct buf *files)
{
	char path[SITE_PATH_MAX + NAME_MAX];
	SCOPED(globfree) glob_t found = {};

	(void)snprintf(path, sizeof(path), "%s/*.conf", from);
	(void)glob(path, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *name = base_name(found.gl_pathv[i]);

		(void)snprintf(path, sizeof(path), "%s/shipped-%s", to, name);
		if (!is_replaced(files, name) &&
		    symlink(found.gl_pathv[i], path) != 0)
			return false;
	}
	return true;
}

/* They are written at each start, and so need no fsync. */
static bool
write_copies(const char *to, const struct buf *files)
{
	const char *end = buf_text(files) + buf_left(files), *text;
	char path[SITE_PATH_MAX + NAME_MAX];
	int n = 0;

	for (const char *at = buf_text(files); at < end; at = next_text(text)) {
		text = next_text(at);
		(void)snprintf(path, sizeof(path), "%s/%03d-%.*s.conf", to, n++,
		    (int)strcspn(at, "."), at);

		FILE *file = fopen(path, "we");

		if (file == NULL)
			return false;

		const bool is_ok = fputs(text, file) != EOF;

		if (fclose(file) != 0 || !is_ok)
			return false;
	}
	return true;
}

int
provider_files_write(struct site *s, const struct sandbox_settings *own)
{
	char copies[SITE_PATH_MAX];

	if (own->prices != NULL &&
	    directory_write(s, CONF_PRICES, own->prices) != 0)
		return EXIT_CODE_FAILED;
	if (buf_left(&own->providers) == 0)
		return 0;
	(void)directory_path(s, COPIES, copies);
	if (fd_remove_tree(copies) != 0 || mkdir(copies, 0700) != 0 ||
	    !write_copies(copies, &own->providers) ||
	    !link_shipped(s->place.providers, copies, &own->providers)) {
		cli_fail(s->cli, NULL, "%s: %s", copies, strerror(errno));
		return EXIT_CODE_FAILED;
	}
	mem_free(s->place.providers);
	s->place.providers = mem_strdup(copies);
	return 0;
}
