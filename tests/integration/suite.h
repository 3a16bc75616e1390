/*
 * suite.h - a Check program whose tests each get their own rig.
 */
#ifndef PAYONCE_TEST_SUITE_H
#define PAYONCE_TEST_SUITE_H

#include <check.h>

#include "tests/lib/rig.h"
#include "tests/lib/skip.h"

extern struct rig	*rig;	/* of the running test */
extern const char	*suite_before;	/* a command before each, or NULL */
extern int		 suite_lease_s;	/* where tests wait for its end */

/*
 * suite_run() runs the tests and returns the exit code of main().  By hand,
 * an argument chooses the tests whose names hold it.
 */
int	suite_run(int argc, char **argv, const char *name,
	    const TTest *const *, size_t count, int timeout_s);

/*
 * suite_cli() runs payonce with two words (the second may be NULL) on the
 * rig's database, demands exit 0 and returns what it printed (rig_printf).
 */
char	*suite_cli(const char *verb, const char *word);

/*
 * A hold is normally probed with a task after three seconds.  A test that
 * counts the requests of a held kind first postpones that by a day.
 */
void	suite_postpone_probes(void);

#define SUITE_COUNT(tests)	(sizeof(tests) / sizeof((tests)[0]))

/* Kinds whose breaker does not trip over scripted trouble. */
#define KIND_FAL(name, concurrency, more)				\
	"kind " name " { provider = fal model = \"fal-ai/flux/dev\" "	\
	"concurrency = " #concurrency " breaker = 1000 " more " }\n"
/* The answer to the POST is the picture. */
#define KIND_PICTURE(more)						\
	"kind picture { provider = openai_image model = "		\
	"\"gpt-image-2\" concurrency = 4 breaker = 1000 " more " }\n"

#endif
