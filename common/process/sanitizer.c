/*
 * sanitizer.c - where a sanitizer build writes its reports.
 *
 * Owns a copy of the sanitizers' options.  GCC's UBSan reads them from
 * /proc/self/environ at the first error.  By then a process may have erased
 * that memory, or lost the right to read it.
 */
#include "common/process/sanitizer.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char	*report_dir;

#ifdef PAYONCE_SANITIZED
#define LOG_PATH	"log_path="

static char	 ubsan_options[PATH_MAX], log_path[PATH_MAX];

static void	 save_options(void) __attribute__((constructor));
const char	*__ubsan_default_options(void);

static void
save_options(void)
{
	const char	*at = getenv("UBSAN_OPTIONS");

	if (at != NULL)
		(void)snprintf(ubsan_options, sizeof(ubsan_options), "%s", at);
	/* If an option is repeated, the last one applies. */
	at = getenv("ASAN_OPTIONS");
	while (at != NULL && (at = strstr(at, LOG_PATH)) != NULL) {
		at += strlen(LOG_PATH);
		(void)snprintf(log_path, sizeof(log_path), "%.*s",
		    (int)strcspn(at, ":, "), at);
	}
	if (log_path[0] == '/')
		report_dir = dirname(log_path);
}

const char *
__ubsan_default_options(void)
{
	return ubsan_options;
}
#endif

const char *
sanitizer_report_dir(void)
{
	return report_dir;
}
