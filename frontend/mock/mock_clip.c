/*
 * mock_clip.c - a second of a moving number and a hum, as an MP4 for browsers.
 *
 * The video is H.264 with uncompressed (I_PCM) macroblocks, which needs no
 * encoder.  No sample is 0, so no start code can appear in the data.  The
 * sound is one AAC frame, repeated.
 */
#include "frontend/mock/mock.h"

enum {
	WIDTH = 128, HEIGHT = 72, FRAMES = 12, SCALE = 4,
	BLOCK = 16, COLUMNS = WIDTH / BLOCK, ROWS = 5, DEPTH_MAX = 12,
	HUM_RATE = 48000, HUM_SAMPLES = 1024, HUM_FRAMES = 46
};

/* Baseline profile, level 3; 8 by 5 macroblocks, of which 8 lines are cut. */
#define SEQUENCE	"01100111 01000010 11000000 00011110 1 1 011 010 0 " \
			"0001000 00101 1 1 1 1 1 1 00101 0 1"
#define PICTURE		"01101000 1 1 0 0 1 1 1 0 00 1 1 1 0 0 0 1"
/* A key frame's header.  Two in a row must have different ids. */
#define SLICE(id)	"01100101 1 0001000 1 0000 " id " 00 1 "
#define RAW_BLOCK	"000011010"
/*
 * One channel with gain 188 and a long window, of which two bands use codebook
 * 1.  One coefficient of the second band is set, which gives a tone below
 * 200 Hz.  The tones of mock_sound.c are higher.
 */
#define HUM		"000 0000 10111100 0 00 0 000010 0 0001 00010 0 0 " \
			"0 0 0 0 10000 111"

struct writer {
	struct buf	*out;
	size_t		 open[DEPTH_MAX];	/* where the boxes begin */
	int		 depth;
};

/* A track is one chunk of frames of equal size. */
struct track {
	bool		 is_sound;
	uint32_t	 rate;		/* ticks per second */
	uint32_t	 frames, ticks;	/* ticks of each frame */
	size_t		 size_at, offset_at;	/* filled in with the chunk */
};

static void
put_number(struct writer *w, uint32_t n, int bytes)
{
	while (bytes-- > 0)
		buf_putc(w->out, (char)(bytes < 4 ? n >> 8 * bytes : 0));
}

static void
set_number(struct writer *w, size_t at, size_t n, int bytes)
{
	if (buf_status(w->out) != 0)
		return;
	while (bytes-- > 0)
		w->out->data[at++] = (uint8_t)(n >> 8 * bytes);
}

/* Writes binary digits, and fills the last byte with zeros. */
static void
put_bits(struct writer *w, const char *digits)
{
	unsigned int	 byte = 0, count = 0;

	for (; *digits != '\0' || count > 0; digits += *digits != '\0') {
		if (*digits == ' ')
			continue;
		byte = byte << 1 | (*digits == '1');
		if (++count == 8) {
			put_number(w, byte, 1);
			byte = count = 0;
		}
	}
}

/* A box's content follows zeros of that length. */
static void
begin(struct writer *w, const char *type, int zeros)
{
	w->open[w->depth++] = w->out->len;
	put_number(w, 0, 4);
	buf_puts(w->out, type);
	put_number(w, 0, zeros);
}

static void
end(struct writer *w, int boxes)
{
	while (boxes-- > 0) {
		const size_t	 at = w->open[--w->depth];

		set_number(w, at, w->out->len - at, 4);
	}
}

static void
put_words(struct writer *w, const uint32_t *words, size_t count)
{
	for (size_t i = 0; i < count; i++)
		put_number(w, words[i], 4);
}

#define PUT_WORDS(w, ...)						\
	put_words(w, (const uint32_t[]){ __VA_ARGS__ },			\
	    sizeof((const uint32_t[]){ __VA_ARGS__ }) / sizeof(uint32_t))
#define IDENTITY	1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 1 << 30

static void
put_parameters(struct writer *w, const char *bits)
{
	const size_t	 at = w->out->len;

	put_number(w, 0, 2);
	put_bits(w, bits);
	set_number(w, at, w->out->len - at - 2, 2);
}

static void
put_description(struct writer *w)
{
	begin(w, "stsd", 4);
	PUT_WORDS(w, 1);
	begin(w, "avc1", 4);
	PUT_WORDS(w, 1, 0, 0, 0, 0, WIDTH << 16 | HEIGHT, 72 << 16, 72 << 16,
	    0);
	put_number(w, 1, 2);
	put_number(w, 0, 32);
	PUT_WORDS(w, 24 << 16 | 0xffff);
	begin(w, "avcC", 0);
	PUT_WORDS(w, 0x0142c01e);
	put_number(w, 0xffe1, 2);
	put_parameters(w, SEQUENCE);
	put_number(w, 1, 1);
	put_parameters(w, PICTURE);
	end(w, 3);
}

/* AAC-LC at 48 kHz with one channel, in MPEG-4's nested descriptors. */
static void
put_hum_description(struct writer *w)
{
	begin(w, "stsd", 4);
	PUT_WORDS(w, 1);
	begin(w, "mp4a", 4);
	PUT_WORDS(w, 1, 0, 0, 1 << 16 | 16, 0, (uint32_t)HUM_RATE << 16);
	begin(w, "esds", 4);
	put_number(w, 0x0319, 2);	/* the stream */
	put_number(w, 0, 3);
	PUT_WORDS(w, 0x04114015);	/* its decoder */
	put_number(w, 0, 11);
	PUT_WORDS(w, 0x05021188);	/* profile, rate and channels */
	put_number(w, 0x060102, 3);	/* the packets of an MP4 file */
	end(w, 3);
}

static void
put_track_head(struct writer *w, const struct track *t)
{
	begin(w, "tkhd", 0);
	if (t->is_sound)
		PUT_WORDS(w, 3, 0, 0, 2, 0, FRAMES, 0, 0, 0, 1 << 24, IDENTITY,
		    0, 0);
	else
		PUT_WORDS(w, 3, 0, 0, 1, 0, FRAMES, 0, 0, 0, 0, IDENTITY,
		    WIDTH << 16, HEIGHT << 16);
	end(w, 1);
	begin(w, "mdia", 0);
	begin(w, "mdhd", 12);
	PUT_WORDS(w, t->rate, t->frames * t->ticks);
	PUT_WORDS(w, 0x55c4 << 16);	/* no language */
	end(w, 1);
	begin(w, "hdlr", 8);
	buf_puts(w->out, t->is_sound ? "soun" : "vide");
	put_number(w, 0, 13);
	end(w, 1);
	begin(w, "minf", 0);
	if (t->is_sound)
		begin(w, "smhd", 8);
	else {
		begin(w, "vmhd", 0);
		PUT_WORDS(w, 1, 0, 0);
	}
	end(w, 1);
	begin(w, "dinf", 0);
	begin(w, "dref", 4);
	PUT_WORDS(w, 1);
	begin(w, "url ", 0);
	PUT_WORDS(w, 1);
	end(w, 3);
}

static void
put_track(struct writer *w, struct track *t)
{
	begin(w, "trak", 0);
	put_track_head(w, t);
	begin(w, "stbl", 0);
	if (t->is_sound)
		put_hum_description(w);
	else
		put_description(w);
	begin(w, "stts", 4);
	PUT_WORDS(w, 1, t->frames, t->ticks);
	end(w, 1);
	begin(w, "stsc", 4);
	PUT_WORDS(w, 1, 1, t->frames, 1);
	end(w, 1);
	begin(w, "stsz", 4);
	t->size_at = w->out->len;
	PUT_WORDS(w, 0, t->frames);
	end(w, 1);
	begin(w, "stco", 4);
	PUT_WORDS(w, 1);
	t->offset_at = w->out->len;
	PUT_WORDS(w, 0);
	end(w, 5);
}

static uint32_t
luma_at(uint64_t number, unsigned int shift, unsigned int x, unsigned int y)
{
	const bool is_in_line = x >= shift && y >= 24 && y < 24 + 5 * SCALE;

	if (is_in_line && png_is_ink(number, x - shift, y - 24, SCALE))
		return 235;
	return 32 + (x + y + 2 * shift) % 96;
}

static void
put_frame(struct writer *w, uint64_t number, unsigned int frame)
{
	const uint32_t hue = (uint32_t)(number * 2654435761u);
	const size_t at = w->out->len;
	const char *first_block = frame % 2 == 0 ? SLICE("1") RAW_BLOCK :
	    SLICE("010") RAW_BLOCK;

	put_number(w, 0, 4);
	for (unsigned int n = 0; n < COLUMNS * ROWS; n++) {
		put_bits(w, n == 0 ? first_block : RAW_BLOCK);
		for (unsigned int i = 0; i < BLOCK * BLOCK; i++)
			put_number(w, luma_at(number, 3 * frame, n % COLUMNS *
			    BLOCK + i % BLOCK, n / COLUMNS * BLOCK + i / BLOCK),
			    1);
		for (unsigned int i = 0; i < BLOCK * BLOCK / 4; i++)
			put_number(w, 64 + (hue >> 24 & 255) / 2, 1);
		for (unsigned int i = 0; i < BLOCK * BLOCK / 4; i++)
			put_number(w, 64 + (hue >> 16 & 255) / 2, 1);
	}
	put_bits(w, "1");
	set_number(w, at, w->out->len - at - 4, 4);
}

static void
put_chunk(struct writer *w, const struct track *t, uint64_t number)
{
	const size_t	 first = w->out->len;

	for (unsigned int frame = 0; frame < t->frames; frame++) {
		if (t->is_sound)
			put_bits(w, HUM);
		else
			put_frame(w, number, frame);
	}
	set_number(w, t->offset_at, first, 4);
	set_number(w, t->size_at, (w->out->len - first) / t->frames, 4);
}

int
clip_put(struct buf *out, uint64_t number)
{
	struct writer w = { .out = out };
	struct track video = { .rate = FRAMES, .frames = FRAMES, .ticks = 1 };
	struct track sound = { .rate = HUM_RATE, .frames = HUM_FRAMES,
	    .ticks = HUM_SAMPLES, .is_sound = true };

	begin(&w, "ftyp", 0);
	buf_puts(out, "isom");
	PUT_WORDS(&w, 0);
	buf_puts(out, "isomavc1");
	end(&w, 1);
	begin(&w, "moov", 0);
	begin(&w, "mvhd", 12);
	PUT_WORDS(&w, FRAMES, FRAMES, 1 << 16, 1 << 24, 0, 0, IDENTITY, 0, 0, 0,
	    0, 0, 0, 3);
	end(&w, 1);
	put_track(&w, &video);
	put_track(&w, &sound);
	end(&w, 1);
	begin(&w, "mdat", 0);
	put_chunk(&w, &video, number);
	put_chunk(&w, &sound, number);
	end(&w, 1);
	return buf_status(out);
}
