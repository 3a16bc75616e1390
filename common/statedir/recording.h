/*
 * recording.h - a provider's response in a file that can be read while it is
 * written.
 *
 * The file has a status line of fixed size, which the writer updates in place,
 * the response headers, one on each line, and the body.  It is not synced: the
 * receipt and the row keep what was paid for.
 *
 * It is written to state_dir/artifacts, which gateways watch, and an hour after
 * its end moves to a directory below that has at most 10,000 tasks.
 */
#ifndef PAYONCE_RECORDING_H
#define PAYONCE_RECORDING_H

#include <stdint.h>

#include "common/buf.h"

#define RECORDING_LINE		512
#define RECORDING_SUFFIX	".response"
#define RECORDING_TOKEN		33
#define RECORDING_OBJECT	256

enum recording_state {
	RECORDING_PENDING,	/* not to be sent yet */
	RECORDING_LIVE,		/* to be sent while it grows */
	RECORDING_COMPLETE,
	RECORDING_UNKNOWN,	/* complete, but the task's outcome is not */
	RECORDING_CUT		/* the response ended early */
};

#define RECORDING_FILE	"|"	/* in object, before the id of each file */

struct recording_info {
	enum recording_state	 state;
	int			 status;
	int64_t			 body_at;
	int64_t			 size;		/* of the file, once ended */
	int64_t			 stop_at;	/* its stop reason */
	char			 token[RECORDING_TOKEN];
	char			 object[RECORDING_OBJECT];	/* its id */
	bool			 has_credential; /* it is not kept */
};

/* What a reader has last found in the status line.  It starts as zeros. */
struct recording_seen {
	char			 line[RECORDING_LINE];
	struct recording_info	 info;
};

/* After an error the writer does nothing more, and the file never ends. */
struct recording {
	int			 fd;
	struct recording_info	 info;
	struct buf		 unwritten;
	bool			 is_changed;	/* info, since it was written */
};

char	*recording_path(const char *state_dir, uint64_t task, uint64_t attempt);
/* The directory to which a task's recordings move; the caller frees. */
char	*recording_archive_dir(const char *state_dir, uint64_t task);
/* Where the recording is now, or recording_path() if it does not exist. */
char	*recording_find(const char *state_dir, uint64_t task, uint64_t attempt);
/* Opens it for reading, also while it moves; -1 if it does not exist. */
int	 recording_open(const char *state_dir, uint64_t task, uint64_t attempt);
/* Moves those that are due.  It may take long. */
void	 recording_archive(const char *state_dir);
/* Deletes those that have a credential. */
void	 recording_remove_credentials(const char *state_dir);

/* Takes fd.  headers is "Name: value\0" ... */
void	recording_begin(struct recording *, int fd, const char *token,
	    int status, const struct buf *headers);
void	recording_set_object(struct recording *, const char *id);
/* Appends RECORDING_FILE and the id of a file that the response links to. */
void	recording_add_file(struct recording *, const char *id);
/* Says whether the bytes so far end with a stream's stop reason. */
void	recording_set_stopped(struct recording *, bool);
/* Notes that the body is a credential, so it is deleted and not archived. */
void	recording_set_credential(struct recording *);
void	recording_put(struct recording *, const void *, size_t);
/* Makes the state and all bytes visible to readers. */
void	recording_publish(struct recording *, enum recording_state);
void	recording_close(struct recording *);

/* Whether the file can still grow: its writer holds a lock. */
bool	recording_has_writer(int fd);
/* False while there is no valid status line. */
bool	recording_read(int fd, struct recording_info *ret);
/* The same into seen->info, at less cost while the line stays as it was. */
bool	recording_reread(int fd, struct recording_seen *seen);

#endif
