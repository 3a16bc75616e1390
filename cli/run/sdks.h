/*
 * sdks.h - the environment variables that the vendors' SDKs read.
 */
#ifndef PAYONCE_CLI_SDKS_H
#define PAYONCE_CLI_SDKS_H

/* Both lists end with NULL. */
struct sdk {
	const char	*vendor;	/* the name of its key file */
	const char	*keys[3];	/* by precedence */
	const char	*urls[4];	/* none: it cannot be redirected */
	const char	*path;		/* what the SDK appends to such a URL */
};

enum { SDKS = 128 };

/* At most SDKS entries, followed by one whose vendor is NULL. */
const struct sdk *sdks_list(void);
/* The first of these variables that is set and not empty, or NULL. */
const char	*sdk_variable(const char *const *names);
/* Its value, or NULL. */
const char	*sdk_value(const char *const *names);
/* Sets its variables.  Returns 0, or -1 without memory. */
int		 sdk_redirect(const struct sdk *, const char *url,
		    const char *key);

#endif
