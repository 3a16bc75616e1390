/*
 * message.h - what a command and the keeper say to each other.
 *
 * A message is a list of "name=value" strings, each ended by a NUL.  On the
 * socket its length comes first.  buf_done() erases the keys in it.  A command
 * sends
 *
 *   version, role     always; a request without a role leaves
 *   machine           see lock_owner_machine()
 *   usual             the prefix of the default states, if this is one
 *   guest             the name of the guest whose keeper it is
 *   provider, model, concurrency, estimate, wants, listen     its options
 *   key, settings, decision     the texts of its files and of its answer
 *   settings_path     of that file, for advice
 *   prices            the text of the user's price list
 *   certificates      those that its environment names, in PEM format
 *   vendor            for each key: name, key and base URL, separated by 0x1f
 *   env               for each variable of its environment
 *   adopts            if it is a run, which needs no key to begin with
 *   run               the name of that run
 *   adopted_at        the origin at which a run's program has used a key; a
 *                     member sends that later, with one vendor
 *
 * A member may also send
 *
 *   keys_ms           for how much longer it wants its keys on disk
 *   leaves_jobs       as it leaves: the open jobs are not to be polled
 *   is_final          as it leaves: the instance is to stop, unless others use
 *                     it; a reply says that the keys are deleted
 *
 * A reply has
 *
 *   status            an exit code, or "wait": ask again
 *   said              text for the command's stderr
 *   origin, key, vendors, console, serving, draining     as in struct instance
 *   holder.VENDOR     another command that uses that vendor, in words
 *   version           of the keeper
 *   conninfo          of the database
 */
#ifndef PAYONCE_INSTANCE_MESSAGE_H
#define PAYONCE_INSTANCE_MESSAGE_H

#include "common/buf.h"

#define MESSAGE_SOCKET	"instance.sock"		/* in run/ */
#define MESSAGE_MAX	(8u << 20)
#define MESSAGE_HOLDER	"holder."
#define MESSAGE_WAIT	"wait"
/* Why a keeper says "wait". */
#define MESSAGE_RELEASE	"an earlier installation of payonce runs there"
#define VENDORS_NONE	"the environment has no vendor's key that can be " \
			"served; set OPENAI_API_KEY, ANTHROPIC_API_KEY, ..."

/* Adds nothing if value is NULL.  False if the message is too long. */
bool	 message_add(struct buf *, const char *name, const char *value);
/* Adds the name with an empty value, if the flag is set. */
void	 message_add_flag(struct buf *, const char *name, bool is_set);
/* The first value of that name after the value `after`, or from the start. */
char	*message_next(const struct buf *, const char *name, const char *after);
const char	*message_get(const struct buf *, const char *name);
/* Both are false if the peer is gone, or the socket's timeout has passed. */
bool	 message_send(int fd, const struct buf *);
bool	 message_receive(int fd, struct buf *ret);
void	 message_set_timeout(int fd, int seconds);

#endif
