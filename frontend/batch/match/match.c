/*
 * match.c - asks payonce.batch_match() which earlier row and result each row
 * continues, and passes that on to payonce.batch_add().
 *
 * sql/functions/batch/match.sql has the rules.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/signed_url.h"
#include "common/text.h"
#include "frontend/batch/match/model.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/lib/db/execute.h"

/*
 * The counter is apart from those of other files; see key_count().
 */
enum { UNSIGNED_COUNTER = -1, LIST_BYTES_MAX = 1000 << 20 };

/* An unsigned print is inverted, so that no URL without a signature has it. */
static int
note_bare(struct batch *b, const struct slot *s,
    const struct buf *const forms[2], int (*strip)(const char *, struct buf *),
    uint64_t ret[2])
{
	const char *name = text_if(s->number == 0, s->name);

	for (int i = 0; i < 2 && buf_left(forms[i]) > 0; i++) {
		SCOPED_BUF struct buf bare = { .max = 2 * INPUT_BYTES_MAX };
		const int rc = strip(buf_text(forms[i]), &bare);

		if (rc <= 0)
			return rc;
		ret[i] = ~key_fingerprint(key_hash(b, jtext_of(&bare)),
		    text_if(i == 0, name));
	}
	return 0;
}

int
match_note_forms(struct batch *b, struct slot *s, const struct buf *keyed,
    const struct buf *trimmed)
{
	/* Without --prompt nothing is trimmed but the name. */
	const bool drops_name = s->number == 0 && !b->request.has_steps;
	const struct buf *forms[] = { keyed, drops_name ? keyed : trimmed };
	int rc;

	if (buf_left(forms[1]) > 0)
		s->trimmed_print = key_hash(b, jtext_of(forms[1]));
	rc = note_bare(b, s, forms, signed_url_strip, s->bare_prints);
	if (rc != 0)
		return rc;
	if (!b->request.has_steps)
		rc = note_bare(b, s, forms, signed_url_strip_within,
		    s->loose_prints);
	b->match.has_links_within |= s->loose_prints[0] != 0;
	if (rc != 0 || s->bare_prints[0] == 0)
		return rc;
	b->match.has_signed_urls = true;
	rc = note_bare(b, s, forms, signed_url_strip_0_15, s->bare_0_15);
	if (rc != 0)
		return rc;
	return note_bare(b, s, forms, signed_url_strip_0_13, s->bare_0_13);
}

/* A job keeps the unsigned form with which it began, and so its row format. */
static int
choose_format(struct batch *b)
{
	int64_t	 oldest;

	b->match.format = ROW_FORMAT;
	if (b->job.id[0] == '\0' || !b->match.has_signed_urls)
		return 0;
	if (legacy_rows_oldest_format(b, &oldest) != 0)
		return EXIT_CODE_FAILED;
	if (oldest < ROW_FORMAT_0_15)
		b->match.format = ROW_FORMAT_0_13;
	else if (oldest < ROW_FORMAT)
		b->match.format = ROW_FORMAT_0_15;
	return 0;
}

/* Numbers the rows that are equal without their signatures. */
static void
number_unsigned(struct batch *b)
{
	for (struct slot *s = b->slots; s < b->slots + b->nrows; s++) {
		if (s->bare_prints[0] == 0)
			continue;
		if (b->match.format != ROW_FORMAT)
			memcpy(s->bare_prints, s->bare_0_15,
			    sizeof(s->bare_prints));
		if (s->loose_prints[0] == s->bare_prints[0])
			memset(s->loose_prints, 0, sizeof(s->loose_prints));
		s->drops_words = b->match.format == ROW_FORMAT_0_13 &&
		    s->bare_0_13[0] != 0 &&
		    s->bare_0_13[0] != s->bare_prints[0];
		if (s->drops_words) {
			memcpy(s->bare_prints, s->bare_0_13,
			    sizeof(s->bare_prints));
			memset(s->loose_prints, 0, sizeof(s->loose_prints));
		}
		s->bare_number = (uint32_t)++*key_count(b, s->bare_prints[0],
		    UNSIGNED_COUNTER);
	}
}

/* A member that is 0 is left out.  SQL reads 1 as true. */
static void
put(struct buf *out, const char *member, int64_t value)
{
	if (value != 0)
		jout_int(out, member, value);
}

/* Prints that are 0 are left out. */
static void
put_list(const struct batch *b, const char *member, const uint64_t *prints,
    size_t count, struct buf *out)
{
	jout_array(out, member);
	for (size_t i = 0; i < count; i++)
		if (prints[i] != 0)
			jout_int(out, NULL, source_stored_print(b, prints[i]));
	jout_end_array(out);
}

/* The most general form comes last. */
static void
put_prints(const struct batch *b, const struct slot *s, bool has_bare,
    struct buf *out)
{
	const uint64_t prints[] = { s->print, s->trimmed_print,
	    s->bare_prints[0], s->bare_prints[1],
	    s->loose_prints[0], s->loose_prints[1] };

	if (prints[1] != 0 || prints[2] != 0 || prints[4] != 0)
		put_list(b, "prints", prints, has_bare ? 6 : 2, out);
}

/* A row as payonce.batch_match() takes it. */
static void
put_candidate(const struct batch *b, size_t row, bool ignores_signatures,
    struct buf *out)
{
	const struct slot *s = &b->slots[row];

	jout_object(out, NULL);
	put(out, "line", s->line);
	put(out, "is_numbered", s->is_numbered);
	put(out, "is_hidden", s->source.is_hidden);
	put(out, "has_holder", s->holder != 0);
	put(out, "is_redone", s->is_redone);
	if (!legacy_rows_differ(b, row))
		put(out, "take", s->take);
	put(out, "print", source_stored_print(b, s->print));
	if (s->trimmed_print != 0)
		put(out, "trimmed", source_stored_print(b, s->trimmed_print));
	put_prints(b, s, ignores_signatures, out);
	if (s->loose_prints[0] != 0)
		put_list(b, "loose", s->loose_prints, 2, out);
	jout_string(out, "name", s->name);
	jout_end_object(out);
}

static PGresult *
query(struct batch *b, bool ignores_signatures)
{
	SCOPED_BUF struct buf list = { .max = LIST_BYTES_MAX };
	char target[24] = "";

	if (b->prompt.text == NULL && !b->request.has_steps)
		(void)snprintf(target, sizeof(target), "%lld",
		    (long long)b->match.target);
	jout_array(&list, NULL);
	for (size_t i = 0; i < b->nrows; i++)
		put_candidate(b, i, ignores_signatures, &list);
	jout_end_array(&list);
	if (buf_status(&list) != 0) {
		(void)batch_fail_memory(b);
		return NULL;
	}
	return db_query(b->cli, "SELECT * FROM payonce.batch_match($1, $2, $3, "
	    "$4, nullif($5, '')::bigint)", 5, (const char *[]){ b->job.id,
	    buf_text(&list), b->match.shifts, bool_text(ignores_signatures),
	    target });
}

/* Steps are bought one by one, and a misread row's key hashes other cells. */
static bool
goes_by_keys(const struct batch *b, const struct slot *s)
{
	return b->request.has_steps || s->has_former_number;
}

static int
take_match(struct batch *b, struct slot *s, const PGresult *res, int i)
{
	const char *move = db_text(res, i, "move");

	s->row_id = db_i64(res, i, "row_id", 0);
	s->holder = db_i64(res, i, "holder", 0);
	s->drops_choice = db_bool(res, i, "drops_choice");
	b->match.moved += db_bool(res, i, "has_moved");
	if (db_bool(res, i, "is_stale"))
		return takes_refuse_stale(b, s);
	if (goes_by_keys(b, s))
		return 0;
	s->number = (uint32_t)db_i64(res, i, "number", s->number);
	if (move == NULL)
		return 0;
	jout_raw(&b->match.moves, NULL, move);
	if (buf_status(&b->match.moves) != 0)
		return output_fail(b);
	return 0;
}

/* If the earlier order has failed or was never sent, nothing is paid twice. */
static int
note_signed_anew(struct batch *b, struct slot *s, const PGresult *res, int i)
{
	(void)b;
	/* Without its words, an edit would look like a new signature. */
	if (s->is_redone || s->drops_words)
		return 0;
	if (s->holder == 0 && db_bool(res, i, "is_bought"))
		doubts_note(s, DOUBT_SIGNED, NULL, NULL);
	return 0;
}

static int
visit(struct batch *b, bool ignores_signatures,
    int (*take)(struct batch *, struct slot *, const PGresult *, int))
{
	SCOPED_ROWS PGresult *res = query(b, ignores_signatures);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		struct slot *s = rows_find(b, db_i64(res, i, "line", 0));

		if (s != NULL && take(b, s, res, i) != 0)
			return EXIT_CODE_FAILED;
	}
	return 0;
}

int
match_rows(struct batch *b)
{
	if (choose_format(b) != 0)
		return EXIT_CODE_FAILED;
	number_unsigned(b);
	if (b->job.id[0] == '\0')
		return 0;
	if (takes_number(b) != 0 || legacy_rows_read(b) != 0)
		return EXIT_CODE_FAILED;
	if (model_find_predecessors(b) != 0)
		return EXIT_CODE_FAILED;
	if (visit(b, b->match.ignores_signatures, take_match) != 0)
		return EXIT_CODE_FAILED;
	if (b->match.ignores_signatures || b->match.buys_changed)
		return 0;
	if (!b->match.has_signed_urls && !b->match.has_links_within)
		return 0;
	return visit(b, true, note_signed_anew);
}

/* SQL appends the salt, so this print is without it. */
static void
put_unsigned(const struct batch *b, const struct slot *s, struct buf *out)
{
	const uint64_t print = ~s->bare_prints[0] ^ b->match.salt;
	char text[40];

	(void)snprintf(text, sizeof(text), "%lld/%u",
	    (long long)source_stored_print(b, print), s->bare_number);
	jout_string(out, "unsigned", text);
}

void
match_put(const struct batch *b, size_t row, struct buf *out)
{
	const struct slot *s = &b->slots[row];
	const bool is_signed = s->bare_prints[0] != 0;

	put(out, "is_numbered", s->is_numbered);
	put(out, "format", b->match.format);
	if (is_signed)
		put_unsigned(b, s, out);
	put_prints(b, s, true, out);
	jout_int(out, "row_id", s->row_id);
	if (goes_by_keys(b, s)) {
		put(out, "any_signature", b->match.ignores_signatures &&
		    is_signed);
	} else {
		put(out, "holder", s->holder);
		put(out, "drops_choice", s->drops_choice);
	}
	if (b->match.predecessors != NULL) {
		jout_array(out, "predecessors");
		buf_puts(out, b->match.predecessors);
		jout_end_array(out);
	}
}

int
match_commit(struct batch *b)
{
	return db_execute(b->cli,
	    "SELECT payonce.move_takes($1, ('[' || $2 || ']')::json)", 2,
	    (const char *[]){ b->job.id, buf_text(&b->match.moves) });
}
