/*
 * pcm.c - speech as bare samples; see pcm.h.
 */
#include "common/pcm.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { RATE_MIN = 1000, CHANNELS_MAX = 8, SAMPLE_BYTES = 2, DIGITS_MAX = 7 };

static bool
is_known(struct pcm p)
{
	return p.rate >= RATE_MIN && p.rate <= PCM_RATE_MAX && p.channels > 0 &&
	    p.channels <= CHANNELS_MAX;
}

/* A number that is too long stays out of range. */
static int64_t
take_number(const char **at)
{
	int64_t	 n = 0;

	for (int i = 0; i < DIGITS_MAX && **at >= '0' && **at <= '9'; i++)
		n = n * 10 + (*(*at)++ - '0');
	return n;
}

static int64_t
parameter(const char *type, const char *name, int64_t usual)
{
	const char	*at = strcasestr(type, name);

	if (at == NULL)
		return usual;
	at += strlen(name);
	at += *at == '"';
	return take_number(&at);
}

/* RFC 2586 makes L16 big-endian, but speech APIs send little-endian. */
bool
pcm_from_type(const char *type, struct pcm *ret)
{
	static const char *const names[] = { PCM_TYPE, "audio/L16",
	    "audio/x-pcm" };

	for (size_t i = 0; type != NULL && i < countof(names); i++)
		if (strcspn(type, "; \t") == strlen(names[i]) &&
		    strncasecmp(type, names[i], strlen(names[i])) == 0) {
			*ret = (struct pcm){ parameter(type, "rate=", 0),
			    parameter(type, "channels=", 1) };
			return true;
		}
	return false;
}

void
pcm_to_type(struct pcm p, char *ret, size_t cap)
{
	if (is_known(p))
		(void)snprintf(ret, cap, PCM_TYPE ";rate=%d;channels=%d",
		    (int)p.rate, (int)p.channels);
	else
		(void)snprintf(ret, cap, PCM_TYPE);
}

bool
pcm_from_path(const char *path, struct pcm *ret)
{
	const char	*at = strrchr(path, '.');

	if (at == NULL || strncmp(at, ".pcm", 4) != 0)
		return false;
	at += 4;
	*ret = (struct pcm){ take_number(&at), 1 };
	if (*at == 'x') {
		at++;
		ret->channels = take_number(&at);
	}
	return *at == '\0' && (ret->rate == 0 || is_known(*ret));
}

void
pcm_to_extension(struct pcm p, char ret[PCM_EXTENSION_MAX])
{
	if (!is_known(p))
		(void)snprintf(ret, PCM_EXTENSION_MAX, "pcm");
	else if (p.channels == 1)
		(void)snprintf(ret, PCM_EXTENSION_MAX, "pcm%d", (int)p.rate);
	else
		(void)snprintf(ret, PCM_EXTENSION_MAX, "pcm%dx%d", (int)p.rate,
		    (int)p.channels);
}

static void
put_le(uint8_t *at, uint64_t value, int bytes)
{
	for (int i = 0; i < bytes; i++)
		at[i] = (uint8_t)(value >> (8 * i));
}

bool
pcm_wav_header(struct pcm p, size_t len, uint8_t ret[PCM_WAV_HEADER])
{
	static const char	 form[PCM_WAV_HEADER + 1] =
	    "RIFF....WAVEfmt \x10\0\0\0\1\0............\x10\0data....";
	const uint64_t		 frame = (uint64_t)p.channels * SAMPLE_BYTES;

	if (!is_known(p) || len > UINT32_MAX - PCM_WAV_HEADER)
		return false;
	memcpy(ret, form, PCM_WAV_HEADER);
	put_le(ret + 4, len + PCM_WAV_HEADER - 8, 4);
	put_le(ret + 22, (uint64_t)p.channels, 2);
	put_le(ret + 24, (uint64_t)p.rate, 4);
	put_le(ret + 28, (uint64_t)p.rate * frame, 4);
	put_le(ret + 32, frame, 2);
	put_le(ret + 40, len, 4);
	return true;
}
