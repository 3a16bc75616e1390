/*
 * units.c - parses durations and sizes.
 */
#include <sys/param.h>

#include <ctype.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/units.h"

struct unit {
	const char	*names;		/* each between spaces */
	int64_t		 factor;
};

static const struct unit	durations[] = {
	{ " ms msec millisecond milliseconds ", 1 },
	{ " s sec secs second seconds ", 1000 },
	{ " m min mins minute minutes ", 60000 },
	{ " h hr hrs hour hours ", 3600000 },
	{ " d day days ", 86400000 },
	{ " w week weeks ", 604800000 },
	{ NULL, 0 }
};

static const struct unit	sizes[] = {
	{ " b byte bytes ", 1 },
	{ " k kb kib ", INT64_C(1) << 10 },
	{ " m mb mib ", INT64_C(1) << 20 },
	{ " g gb gib ", INT64_C(1) << 30 },
	{ " t tb tib ", INT64_C(1) << 40 },
	{ NULL, 0 }
};

/* Reads one number and its unit, and advances *text. */
static int
parse_term(const char **text, const struct unit *unit, int64_t *ret)
{
	const char	*s = *text;
	int64_t		 n = 0, scale = 0;
	char		 name[24];
	int		 len = 0;

	if (!isdigit((unsigned char)*s))
		return PO_EINVAL;
	for (; isdigit((unsigned char)*s) || (*s == '.' && scale == 0); s++) {
		if (s - *text >= 18)
			return PO_ERANGE;
		if (*s == '.') {
			scale = 1;
		} else {
			scale *= 10;
			n = n * 10 + (*s - '0');
		}
	}
	s += strspn(s, " ");
	while (isalpha((unsigned char)s[len]) && len < 16)
		len++;
	(void)snprintf(name, sizeof(name), " %.*s ", len, s);
	while (unit->names != NULL && strcasestr(unit->names, name) == NULL)
		unit++;
	if (unit->names == NULL)
		return PO_EINVAL;
	if (ckd_mul(&n, n, unit->factor))
		return PO_ERANGE;
	*ret = n / MAX(scale, 1);
	*text = s + len + strspn(s + len, " ");
	return 0;
}

static int
parse_sum(const char *s, const struct unit *units, int64_t *ret)
{
	int64_t	 sum = 0, term;
	int	 rc;

	do {
		if ((rc = parse_term(&s, units, &term)) != 0)
			return rc;
		if (ckd_add(&sum, sum, term))
			return PO_ERANGE;
	} while (*s != '\0');
	*ret = sum;
	return 0;
}

int
units_duration_ms(const char *s, int64_t *ret)
{
	return parse_sum(s, durations, ret);
}

int
units_bytes(const char *s, int64_t *ret)
{
	return parse_sum(s, sizes, ret);
}
