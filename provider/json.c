/*
 * json.c - strings and counts at a path in clean JSON.
 */
#include "provider/json.h"

#include <string.h>

#include "common/jtext.h"
#include "common/num.h"
#include "provider/price/pricelist.h"

struct jtext
json_at(struct jtext v, const char *path)
{
	char	 name[64];
	size_t	 len;

	for (; v.at != NULL && *path != '\0'; path += len + (path[len] != 0)) {
		if ((len = strcspn(path, "/")) >= sizeof(name))
			return (struct jtext){ 0 };
		memcpy(name, path, len);
		name[len] = '\0';
		v = jtext_child(v, name);
	}
	return v;
}

void
json_copy(struct jtext v, char *ret, size_t cap)
{
	size_t	 i, n = 0;

	if (jtext_type(v) != JTEXT_STRING)
		return;
	for (i = 1; i + 1 < v.len && n + 1 < cap; i++)
		if (v.at[i] != '\\' || v.at[i + 1] != '/')
			ret[n++] = v.at[i];
	ret[n] = '\0';
}

int64_t
json_count(struct jtext v)
{
	char	 text[DECIMAL_MAX] = "", *point;
	int64_t	 n;
	bool	 has_fraction;

	if (v.at == NULL || v.len >= sizeof(text))
		return -1;
	memcpy(text, v.at, v.len);
	json_copy(v, text, sizeof(text));
	if (num_decimal_mul(text, "1", text, sizeof(text)) != 0)
		return -1;
	point = text + strcspn(text, ".");
	has_fraction = strpbrk(point, "123456789") != NULL;
	*point = '\0';
	if (num_parse_i64(text, 0, JSON_COUNT_MAX, &n) != 0)
		return -1;
	return n + has_fraction;
}

bool
json_is_among(struct jtext v, const char *const *names)
{
	while (*names != NULL && !jtext_is(v, *names))
		names++;
	return *names != NULL;
}
