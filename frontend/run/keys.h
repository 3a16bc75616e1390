/*
 * keys.h - the rule for a run's keys, whether exported or adopted.
 */
#ifndef PAYONCE_CLI_RUN_KEYS_H
#define PAYONCE_CLI_RUN_KEYS_H

#include "frontend/run/run.h"

/* What the program gets in place of a key that it must not use. */
#define KEY_WITHHELD	"payonce-withheld"

/* Whether the report of "?keys" has the stored key of each of these vendors. */
bool	keys_are_loaded(const struct attempt *, const char *vendors);
/* Waits for that, and resumes the run's open tasks at this vendor. */
bool	keys_resume(struct attempt *, const char *vendor);
/* Whether calls that went directly to this vendor might be bought again. */
bool	keys_has_called(const struct attempt *, const char *vendor);
/* In the command's process, withholds the keys of held vendors; 0 or -1. */
int	keys_withhold(const struct attempt *);
/* Says that those calls are refused.  holder has the vendor, or is "". */
void	keys_print_refusal(const struct attempt *, const char *vendor,
	    const char *holder);
/* Refuses to start a run whose exported key is so refused; 0 or an exit code */
int	keys_check_exported(const struct attempt *);
/* Repeats those refusals with their advice; false if there was none. */
bool	keys_print_closing(const struct attempt *);

/* Keeps the keys that the environment now has out of all messages. */
void	keys_hide_exported(void);

#endif
