/*
 * xlsx_format.c - parses a number format, and chooses its section for a value.
 *
 * The syntax is that of ECMA-376, part 1, 18.8.30 and 18.8.31.
 */
#include <ctype.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#include "frontend/batch/xlsx/xlsx_parts.h"

enum { SECTIONS_MAX = 4, SHIFT_MAX = 12 };

/* One section while it is read. */
struct parser {
	struct xlsx_section	*section;
	size_t			 len;		/* of its pattern */
	bool			 has_places, has_point, has_month;
	bool			 is_after_place;
	bool			 has_era;	/* or the name of a weekday */
	bool			 has_word;	/* another unquoted letter */
	bool			 has_unknown;	/* in brackets */
};

struct format {
	struct xlsx_section	 sections[SECTIONS_MAX];
	size_t			 count;
	size_t			 numeric;	/* all but that for text */
};

static const char *
builtin_number(int64_t id)
{
	if (id == 9 || id == 67)
		return "0%";
	if (id == 10 || id == 68)
		return "0.00%";
	/* Excel stores the code too.  The programs that do not mean dollars. */
	if (id == 5 || id == 6 || id == 42)
		return "$0;($0)";
	if (id == 7 || id == 8 || id == 44)
		return "$0.00;($0.00)";
	if (id == 37 || id == 38 || id == 41)
		return "0;(0)";
	if (id == 39 || id == 40 || id == 43)
		return "0.00;(0.00)";
	return id > 81 ? "[not defined in the workbook]" : "";
}

const char *
xlsx_builtin_format(int64_t id)
{
	static const char *const	 times[] = { "h:mm AM/PM",
	    "h:mm:ss AM/PM", "h:mm", "h:mm:ss", "m/d/yy h:mm" };
	static const char *const	 spans[] = { "mm:ss", "[h]:mm:ss",
	    "mmss.0" };

	if (id >= 14 && id <= 22)
		return id < 18 ? "mm-dd-yy" : times[id - 18];
	if (id >= 45 && id <= 47)
		return spans[id - 45];
	/* The others are East Asian and Thai. */
	if (id == 32 || id == 33 || id == 75 || id == 76 || id == 78)
		return "h:mm";
	if (id == 79)
		return spans[1];
	if ((id >= 27 && id <= 36) || (id >= 50 && id <= 58) ||
	    (id >= 71 && id <= 81))
		return "mm-dd-yy";
	return builtin_number(id);
}

size_t
xlsx_character_len(const char *s)
{
	size_t	 len = *s != '\0';

	while (len > 0 && (s[len] & 0xc0) == 0x80)
		len++;
	return len;
}

/* The pattern is never longer than the code. */
static void
add(struct parser *p, const char *s, size_t len)
{
	memcpy(p->section->pattern + p->len, s, len);
	p->section->pattern[p->len += len] = '\0';
}

static bool
is_place(char c)
{
	return c == '0' || c == '#' || c == '?';
}

static bool
take_condition(struct xlsx_section *section, const char *s)
{
	const size_t	 len = strspn(s, "<=>");

	section->if_less = memchr(s, '<', len) != NULL;
	section->if_equal = memchr(s, '=', len) != NULL;
	section->if_greater = memchr(s, '>', len) != NULL;
	return len <= 2 && xlsx_parse_number(s + len + strspn(s + len, " "),
	    &section->limit);
}

static void
take_bracket(struct parser *p, const char *s, size_t len)
{
	struct xlsx_clock	*clock = &p->section->clock;
	char			 word[XLSX_NUMBER_MAX];

	(void)snprintf(word, sizeof(word), "%.*s", (int)len, s);
	if (*s == '$') {
		add(p, s + 1, strcspn(s + 1, "-]"));
	} else if (len > 0 && strspn(s, "hHmMsS") == len) {
		clock->is_elapsed = clock->has_time = true;
		clock->has_seconds |= tolower((unsigned char)*s) == 's';
	} else if (strspn(s, "<=>") > 0) {
		p->section->is_invalid |= !take_condition(p->section, word);
	} else {
		p->has_unknown |= fnmatch("@(black|blue|cyan|green|magenta|red|"
		    "white|yellow|color*( )+([0-9]))", word,
		    FNM_EXTMATCH | FNM_CASEFOLD) != 0;
	}
}

static void
take_place(struct parser *p, char c)
{
	struct xlsx_clock	*clock = &p->section->clock;

	if (clock->has_seconds && p->has_point && !p->has_places) {
		clock->has_milliseconds = true;
		return;
	}
	add(p, c == '0' ? XLSX_ZERO : XLSX_DIGIT, 1);
	p->has_places = p->is_after_place = true;
}

static void
take_letter(struct parser *p, const char *s)
{
	struct xlsx_clock	*clock = &p->section->clock;
	const int		 c = tolower((unsigned char)*s);

	add(p, s, 1);
	clock->has_date |= c == 'd' || c == 'y';
	clock->has_time |= c == 'h' || c == 's';
	clock->has_seconds |= c == 's';
	p->has_month |= c == 'm';
	if (strchr("abegr", c) != NULL)
		p->has_era = true;
	else if (c >= 'a' && c <= 'z')
		p->has_word = true;
	p->has_unknown |= c == 'y' && tolower((unsigned char)s[1]) == 'y';
}

/* The length of a word that stands for the value as it is, or 0. */
static size_t
general_len(const char *s)
{
	static const char *const words[] = { "General", "Standard", "G/標準",
				    "G/通用格式", "G/표준", "@" };

	for (size_t i = 0; i < countof(words); i++)
		if (strncasecmp(s, words[i], strlen(words[i])) == 0)
			return strlen(words[i]);
	return 0;
}

/* s is outside quotes and brackets.  Returns the bytes that it takes. */
static size_t
take_symbol(struct parser *p, const char *s)
{
	struct xlsx_section *section = p->section;
	const bool is_after_place = p->is_after_place;
	size_t len;

	p->is_after_place = false;
	if ((len = general_len(s)) > 0) {
		add(p, XLSX_DIGIT, 1);
		section->is_text |= *s == '@';
		section->is_free = p->has_places = true;
		return len;
	}
	if (strncasecmp(s, "AM/PM", 5) == 0 || strncasecmp(s, "A/P", 3) == 0) {
		section->clock.is_12_hours = true;
		return s[1] == '/' ? 3 : 5;
	}
	/* A fraction or an exponent would round the value. */
	if (is_after_place && (fnmatch("/[0-9#?]*", s, 0) == 0 ||
	    fnmatch("[eE][-+][0#?]*", s, 0) == 0)) {
		section->is_invalid |= section->is_free;
		section->is_free = p->is_after_place = true;
		len = *s == '/' ? 1 : 2;
		return len + strspn(s + len, "0123456789#?");
	}
	if (is_after_place && *s == ',') {
		len = strspn(s, ",");
		if (!is_place(s[len]))
			section->shift -= 3 * (int)len;
		p->is_after_place = true;
		return len;
	}
	if (is_place(*s)) {
		take_place(p, *s);
	} else if (*s == '.' && (is_after_place || is_place(s[1]))) {
		section->is_invalid |= p->has_point;
		p->has_point = true;
		p->is_after_place = is_after_place;
		add(p, XLSX_POINT, 1);
	} else {
		if (*s == '%')
			section->shift += 2;
		take_letter(p, s);
	}
	return 1;
}

static void
end_section(struct parser *p)
{
	struct xlsx_section	*section = p->section;
	struct xlsx_clock	*clock = &section->clock;

	/* Beside hours or seconds, "m" means minutes. */
	clock->has_date |= !clock->has_time &&
	    (p->has_month || (p->has_era && !p->has_word));
	/* Beside digits, such letters are a unit that lacks its quotes. */
	if (p->has_places)
		clock->has_date = clock->has_time = false;
	if (!clock->has_date && !clock->has_time)
		section->is_invalid |= p->has_unknown ||
		    (p->has_word && !p->has_places) ||
		    section->shift > SHIFT_MAX || section->shift < -SHIFT_MAX;
}

/* Returns the end of the section, or NULL if a quote or bracket is open. */
static const char *
read_section(const char *s, struct xlsx_section *section)
{
	struct parser p = { .section = section };
	size_t len;

	memset(section, 0, offsetof(struct xlsx_section, pattern) + 1);
	for (; *s != '\0' && *s != ';'; s += len) {
		if (*s == '"' || *s == '[') {
			len = strcspn(s + 1, *s == '"' ? "\"" : "]");
			if (s[len + 1] == '\0')
				return NULL;
			if (*s == '"')
				add(&p, s + 1, len);
			else
				take_bracket(&p, s + 1, len);
			len += 2;
			p.is_after_place = false;
		} else if (strchr("\\_*", *s) != NULL) {
			/* The other two make room, and show nothing. */
			len = xlsx_character_len(s + 1);
			add(&p, s + 1, *s == '\\' ? len : 0);
			len++;
			p.is_after_place = false;
		} else {
			len = take_symbol(&p, s);
		}
	}
	end_section(&p);
	return s;
}

static bool
read_format(const char *s, struct format *f)
{
	/* A code of this length was cut. */
	if (strlen(s) >= XLSX_CODE_MAX - 1)
		return false;
	for (f->count = 0; f->count < SECTIONS_MAX; s++) {
		if ((s = read_section(s, &f->sections[f->count++])) == NULL)
			return false;
		if (*s != '\0')
			continue;
		f->numeric = f->count - (f->count == SECTIONS_MAX ||
		    f->sections[f->count - 1].is_text);
		return true;
	}
	return false;
}

static bool
has_condition(const struct xlsx_section *s)
{
	return s->if_less || s->if_equal || s->if_greater;
}

static bool
is_for_value(const struct format *f, size_t i, double value)
{
	const struct xlsx_section *s = &f->sections[i];

	if (has_condition(s) && value < s->limit)
		return s->if_less;
	if (has_condition(s))
		return value > s->limit ? s->if_greater : s->if_equal;
	if (i + 1 == f->numeric)
		return true;
	if (i == 1)
		return value < 0;
	return value > 0 || (value == 0 && f->numeric == 2);
}

/* Returns f->numeric if no section applies. */
static size_t
choose(const struct format *f, double value)
{
	size_t i = 0;

	while (i < f->numeric && !is_for_value(f, i, value))
		i++;
	return i;
}

/* Zero, the limits and a value beyond each are all the cases there are. */
static bool
is_for_negatives(const struct format *f, size_t index)
{
	for (size_t i = 0; i < f->numeric; i++) {
		const double	 limit = f->sections[i].limit;

		if (limit >= 0 && (choose(f, limit) == index ||
		    choose(f, limit * (1 + 1e-12) + 1e-300) == index))
			return false;
	}
	return choose(f, 0) != index && choose(f, 1e-300) != index;
}

static bool
has_same_literals(const char *a, const char *b)
{
	for (;; a++, b++) {
		a += strspn(a, " " XLSX_PLACES XLSX_POINT);
		b += strspn(b, " " XLSX_PLACES XLSX_POINT);
		/* NOLINTNEXTLINE(*ArrayBound): strspn() stays in the string. */
		if (*a != *b || *a == '\0')
			return *a == *b;
	}
}

/* If only a color tells a section from those for positive values, it is not. */
static bool
is_distinct(const struct format *f, size_t index)
{
	const char	*own = f->sections[index].pattern;

	for (size_t i = 0; i < f->numeric; i++)
		if (i != index && has_same_literals(own,
		    f->sections[i].pattern) && !is_for_negatives(f, i) &&
		    (i < 2 || choose(f, 1e-300) == i || choose(f, 1e300) == i))
			return false;
	return !has_same_literals(own, "");
}

static bool
is_blank(const struct xlsx_section *s)
{
	return s->pattern[strspn(s->pattern, " ")] == '\0' && !s->is_invalid &&
	    !s->clock.has_time;
}

bool
xlsx_choose_section(const char *code, double value, struct xlsx_section *ret)
{
	const struct xlsx_section	*s;
	struct format			 f;
	size_t				 i;

	(void)read_section("General", ret);
	if (!read_format(code, &f))
		return false;
	for (i = 0; i < f.numeric; i++)
		if (f.sections[i].is_invalid && has_condition(&f.sections[i]))
			return false;
	if ((i = choose(&f, value)) == f.numeric)
		return true;
	/* A value that the format hides is read all the same. */
	s = &f.sections[is_blank(&f.sections[i]) ? 0 : i];
	if (s->is_invalid || is_blank(s) ||
	    (s != &f.sections[i] && !s->clock.has_date && !s->clock.has_time &&
	    strpbrk(s->pattern, XLSX_PLACES) == NULL))
		return !s->is_invalid;
	*ret = *s;
	ret->is_first = s == f.sections;
	ret->has_own_sign = value < 0 && s == &f.sections[i] &&
	    is_for_negatives(&f, i) && is_distinct(&f, i);
	return true;
}

bool
xlsx_text_section(const char *code, struct xlsx_section *ret)
{
	struct format	 f;

	if (strpbrk(code, "@;") == NULL || !read_format(code, &f) ||
	    f.numeric == f.count)
		return false;
	*ret = f.sections[f.numeric];
	return !is_blank(ret) && !ret->is_invalid &&
	    (ret->is_text || strpbrk(ret->pattern, XLSX_PLACES) == NULL);
}
