/*
 * choice.h - names for the choices between two texts that recur everywhere.
 *
 * Unlike ?:, a function evaluates all of its arguments, so each must be valid
 * whichever is chosen.  For numbers, <sys/param.h> has MIN() and MAX().
 */
#ifndef PAYONCE_CHOICE_H
#define PAYONCE_CHOICE_H

#include <stddef.h>
#include <stdint.h>

static inline const char *
text_or(const char *text, const char *if_null)
{
	return text != NULL ? text : if_null;
}

static inline const char *
text_or_empty(const char *text)
{
	return text_or(text, "");
}

/* The text, unless it is NULL or empty. */
static inline const char *
text_filled_or(const char *text, const char *otherwise)
{
	return text != NULL && text[0] != '\0' ? text : otherwise;
}

/* An optional part of a message: the text, or "". */
static inline const char *
text_if(bool is_wanted, const char *text)
{
	return is_wanted ? text : "";
}

/* The ending of a regular noun after this number. */
static inline const char *
plural_s(int64_t count)
{
	return text_if(count != 1, "s");
}

static inline const char *
plural(int64_t count, const char *one, const char *several)
{
	return count == 1 ? one : several;
}

static inline const char *
bool_text(bool value)
{
	return value ? "true" : "false";
}

/* A boolean as the parameter of a query. */
static inline const char *
bool_param(bool value)
{
	return value ? "t" : "f";
}

#endif
