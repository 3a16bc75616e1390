/*
 * encoding.c - decodes a batch's rows and prompts, or asks for --encoding.
 */
#include "common/process/exitcodes.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/command/input.h"

#define EXAMPLES	"windows-1250 (Central European), windows-1251 " \
			"(Cyrillic), windows-1252 (Western), windows-1254 " \
			"(Turkish), cp932 (Japanese), gb18030 or macintosh"

int
encoding_check(const struct batch *b)
{
	if (b->sheet.encoding == NULL || decode_has_encoding(b->sheet.encoding))
		return 0;
	return cli_usage(b->cli, "--encoding: there is no such encoding; try "
	    EXAMPLES);
}

static void
refuse(const struct batch *b, const char *what, const struct decoding *d,
    const char *error)
{
	const char	*next = NULL;

	if (d->fault == DECODE_HAS_NUL)
		next = "if it is UTF-16 without a byte order mark, add "
		    "--encoding utf-16le or utf-16be";
	/* Another encoding would garble the rows that are UTF-8. */
	if (d->fault == DECODE_PARTLY_UTF8)
		next = "correct that line, since the text before it is UTF-8. "
		    "Only if all of it is in another encoding, name that, as "
		    "in --encoding windows-1252";
	cli_fail(b->cli, next, "%s: %s", what, error);
	if (d->fault != DECODE_NOT_UTF8)
		return;
	term_wrap(b->cli, stderr, "  ", "  ", "Or name its encoding, such as "
	    EXAMPLES ". For Excel's plain CSV in a Western language, that is "
	    "usually:");
	again_print(stderr, &(struct again){ .option = "--encoding",
	    .value = "windows-1252", .is_whole = true, .may_ask = true });
}

FILE *
encoding_open(struct batch *b)
{
	struct decoding	 d = { .name = b->sheet.encoding };
	char		 error[DECODE_ERROR_MAX];
	FILE		*out = decode_open_as(b->path, &d, error);

	if (out == NULL)
		refuse(b, b->path, &d, error);
	return out;
}

int
encoding_decode(struct batch *b, const char *what, char **text, size_t *len)
{
	struct decoding	 d = { .name = b->sheet.encoding };
	char		 error[DECODE_ERROR_MAX];

	if (decode_text_as(text, len, &d, error) == 0)
		return 0;
	refuse(b, what, &d, error);
	return EXIT_CODE_FAILED;
}

int
encoding_read_json(struct batch *b, const char *word, const char *next,
    char **ret)
{
	const char	*path = word + (word[0] == '@');
	size_t		 len;

	if (word[0] == '{' || *path == '\0')
		return input_read(b->cli, word, ret);
	if (input_read_bytes(b->cli, path, next, ret, &len) != 0 ||
	    encoding_decode(b, path, ret, &len) != 0)
		return EXIT_CODE_FAILED;
	return input_check(b->cli, path, next, *ret, len);
}
