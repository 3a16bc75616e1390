/*
 * purge_local.c - retain { local }: removes this host's copies of the files
 * that the object store still has.  No row changes, and `payonce fetch` brings
 * a file back when it is needed.
 */
#include <sys/stat.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/process/secret.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/cmd/cmd.h"
#include "transfer/store.h"

enum { BATCH_DIRS = 500, BATCH_BYTES = BATCH_DIRS * 300 };

static constexpr int	KEPT_SHOWN = 20;
static constexpr size_t	FILES_BYTES = 1 << 30;

struct removal {
	struct cli	*cli;
	DIR		*artifacts;
	PGresult	*files;		/* of one batch */
	char		*key;		/* the store's */
	size_t		 key_len;
	bool		 is_trial;
	int64_t		 count;
	int64_t		 kept;		/* since the store lacks them */
};

/* A fetch renews the directory's time, so a file that is in use stays. */
static bool
is_old_directory(const struct removal *r, const char *name)
{
	struct stat	 st;

	if (name[0] == '.' || name[strspn(name, "0123456789.")] != '\0')
		return false;
	if (fstatat(dirfd(r->artifacts), name, &st, AT_SYMLINK_NOFOLLOW) == -1)
		return false;
	return S_ISDIR(st.st_mode) &&
	    st.st_mtime < time(NULL) - r->cli->conf->retain.local_s;
}

/* Lists the next old directories, with blanks.  Returns how many, or -1. */
static int
list_batch(const struct removal *r, struct buf *names)
{
	int	 count = 0;

	buf_reset(names);
	while (count < BATCH_DIRS) {
		const struct dirent	*e;

		errno = 0;
		e = readdir(r->artifacts);
		if (e == NULL)
			return errno == 0 ? count : -1;
		if (!is_old_directory(r, e->d_name))
			continue;
		if (buf_printf(names, "%s ", e->d_name) != 0)
			return -1;
		count++;
	}
	return count;
}

/* A directory goes with its last file. */
static int
remove_files(const struct removal *r)
{
	const int	 top = dirfd(r->artifacts);

	for (int row = 0; row < PQntuples(r->files); row++) {
		char	*name = PQgetvalue(r->files, row, 0), *slash;

		if (unlinkat(top, name, 0) == -1 && errno != ENOENT) {
			cli_fail(r->cli, "run it as root or as the service's "
			    "user", "cannot remove artifacts/%s: %s", name,
			    strerror(errno));
			return EXIT_CODE_FAILED;
		}
		while ((slash = strrchr(name, '/')) != NULL) {
			*slash = '\0';
			(void)unlinkat(top, name, AT_REMOVEDIR);
		}
	}
	return 0;
}

/* The files that may go.  With `among`, only those of that list. */
static PGresult *
lock_files(const struct removal *r, const char *names, const char *among)
{
	const struct conf	*conf = r->cli->conf;
	char			 age[16];

	(void)snprintf(age, sizeof(age), "%d", conf->retain.local_s);
	return db_query(r->cli, "SELECT f FROM payonce.lock_stored_files("
	    "string_to_array(btrim($1), ' '), $2, $3) f WHERE $4::jsonb IS "
	    "NULL OR f IN (SELECT jsonb_array_elements_text($4))", 4,
	    (const char *[]){ names, conf->store.url, age, among });
}

/* Lists the local files that the store has, and reports the others. */
static int
ask_store(struct removal *r, const PGresult *files, struct buf *stored)
{
	const struct conf_store		*conf = &r->cli->conf->store;
	const struct store_access	 store = { conf->url, conf->region,
					    conf->proxy, r->key };

	for (int row = 0; row < PQntuples(files); row++) {
		const char	*name = PQgetvalue(files, row, 0);
		char		 why[STORE_WHY];
		struct stat	 st;

		if (fstatat(dirfd(r->artifacts), name, &st, 0) == -1)
			continue;

		SCOPED_TEXT char *shown = term_clean(name);

		switch (store_check_copy(&store, name, st.st_size, why)) {
		case STORE_COPY_WHOLE:
			jout_string(stored, NULL, name);
			break;
		case STORE_COPY_LACKING:
			if (r->kept++ < KEPT_SHOWN)
				(void)fprintf(stderr, "artifacts/%s is kept: "
				    "%s\n", shown, why);
			break;
		case STORE_COPY_UNKNOWN:
			cli_fail(r->cli, "check that the store is up, then run "
			    "this command again", "artifacts/%s is kept, since "
			    "the store cannot be asked: %s", shown, why);
			return EXIT_CODE_FAILED;
		}
	}
	return 0;
}

/*
 * The store is asked first, without locks.  From the second query until the
 * commit, no new step can begin to depend on these tasks.
 */
static int
remove_batch(struct removal *r, const char *names)
{
	SCOPED_ROWS PGresult *files = lock_files(r, names, NULL);
	SCOPED_BUF struct buf stored = { .max = FILES_BYTES };

	if (files == NULL)
		return EXIT_CODE_FAILED;
	jout_array(&stored, NULL);

	int rc = ask_store(r, files, &stored);

	jout_end_array(&stored);
	PQclear(PQexec(r->cli->db, "BEGIN ISOLATION LEVEL READ COMMITTED"));
	r->files = lock_files(r, names, buf_text(&stored));
	if (r->files == NULL || (!r->is_trial && remove_files(r) != 0))
		rc = EXIT_CODE_FAILED;
	r->count += PQntuples(r->files);
	PQclear(r->files);
	PQclear(PQexec(r->cli->db, "COMMIT"));
	return rc;
}

/* Root neither talks to the store nor removes the service's files. */
static bool
read_key(struct removal *r)
{
	SCOPED_TEXT char *path = conf_store_secret(r->cli->conf);

	if (confine_read_secret(path, &r->key, &r->key_len) == 0 &&
	    priv_drop(r->cli->conf->user) == 0)
		return true;
	cli_fail(r->cli, "`payonce doctor` checks it; then run this command "
	    "again", "cannot use the store's key, so no local copy is removed");
	return false;
}

int
purge_local(struct cli *cli, bool is_trial, int64_t *ret_count)
{
	struct removal r = { .cli = cli, .is_trial = is_trial };
	SCOPED_BUF struct buf names = { .max = BATCH_BYTES };
	SCOPED_TEXT char *path = mem_printf("%s/artifacts",
	    cli->conf->state_dir);
	int rc = 0, listed = -1;

	if (!read_key(&r)) {
		mem_free_secret(r.key, r.key_len);
		return EXIT_CODE_FAILED;
	}
	r.artifacts = opendir(path);
	while (r.artifacts != NULL && rc == 0) {
		listed = list_batch(&r, &names);
		if (listed <= 0)
			break;
		rc = remove_batch(&r, buf_text(&names));
	}
	/* A host that has never had a result lacks the directory. */
	if (listed == -1 && errno != ENOENT) {
		cli_fail(cli, "run it as root or as the service's user",
		    "cannot read %s: %s", path, strerror(errno));
		rc = EXIT_CODE_FAILED;
	}
	if (r.kept > 0) {
		cli_fail(cli, "check the bucket's lifecycle rules, and that "
		    "the key may read; then restore those objects, or upload "
		    "the files under the same names", "local files that are "
		    "kept, since the store cannot give them: %lld",
		    (long long)r.kept);
		rc = EXIT_CODE_FAILED;
	}
	mem_free_secret(r.key, r.key_len);
	if (r.artifacts != NULL)
		(void)closedir(r.artifacts);
	*ret_count = r.count;
	return rc;
}
