/*
 * own.h - the database of a command that changes files in state_dir.
 */
#ifndef PAYONCE_CLI_OWN_H
#define PAYONCE_CLI_OWN_H

struct cli;

/* As db_open(), but it refuses another installation's database. */
int	db_open_own(struct cli *);

#endif
