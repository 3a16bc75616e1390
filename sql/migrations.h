/*
 * migrations.h - the files of sql/, compiled in by tools/sql2c.
 */
#ifndef PAYONCE_MIGRATIONS_H
#define PAYONCE_MIGRATIONS_H

#include <stddef.h>

/* The first of these migrations has the text of baseline.sql, the rest none. */
#define BASELINE_VERSION	16

struct migration {
	int		 version;	/* 1, 2, 3 ... without a gap */
	const char	*name;
	const char	*checksum;	/* SHA-256 of its file */
	const char	*text;		/* SQL, many statements */
};

struct sql_file {
	const char	*name;		/* NULL ends a list */
	const char	*text;
};

extern const struct migration	migrations[];
extern const size_t		nmigrations;
extern const struct sql_file	sql_functions[];	/* and comments.sql */
extern const char		sql_rights[];
extern const char		sql_checksum[];		/* of all the above */
extern const char		sql_strict[];

/* sql/upgrade/ */
extern const char		sql_lock[];
extern const char		sql_save_grants[];
extern const char		sql_restore_grants[];
extern const char		sql_retire_hosts[];
extern const char		sql_format1_detach[];
extern const char		sql_format1_copy[];
extern const char		sql_format1_attach[];

#endif
