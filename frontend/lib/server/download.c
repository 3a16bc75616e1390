/*
 * download.c - file responses and byte ranges (RFC 9110, section 14).
 *
 * Generated HTML or SVG could run scripts in the server's origin, so only
 * passive media is served inline.
 */
#include <sys/stat.h>

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/fdutil.h"
#include "common/num.h"
#include "frontend/lib/server/download.h"

const char *
download_tag(const char *type)
{
	static const char *const types[] = { "image/png", "image/jpeg",
	    "image/webp", "image/gif", "image/avif", "video/mp4", "video/webm",
	    "audio/mpeg", "audio/mp3", "audio/wav", "audio/x-wav", "audio/ogg",
	    "audio/flac", "audio/aac" };

	for (size_t i = 0; type != NULL && i < countof(types); i++) {
		if (strcmp(types[i], type) != 0)
			continue;
		if (*type == 'i')
			return "img";
		return *type == 'v' ? "video" : "audio";
	}
	return NULL;
}

/* Narrows [*first, *last].  Malformed and multiple ranges are ignored. */
static int
apply_range(const char *header, int64_t *first, int64_t *last)
{
	char	 from[48], *to;
	int64_t	 a = 0, b = INT64_MAX;

	if (header == NULL || strncasecmp(header, "bytes=", 6) != 0 ||
	    strlcpy(from, header + 6, sizeof(from)) >= sizeof(from) ||
	    strcmp(from, "-") == 0 || (to = strchr(from, '-')) == NULL)
		return 200;
	*to++ = '\0';
	if ((*from != '\0' && num_parse_i64(from, 0, INT64_MAX, &a) != 0) ||
	    (*to != '\0' && num_parse_i64(to, a, INT64_MAX, &b) != 0))
		return 200;
	if (*from == '\0')
		a = b > *last ? 0 : *last + 1 - b;
	else if (b < *last)
		*last = b;
	*first = a;
	return *first <= *last ? 206 : 416;
}

static void
set_header(struct evkeyvalq *headers, const char *name, const char *value)
{
	(void)evhttp_remove_header(headers, name);
	(void)evhttp_add_header(headers, name, value);
}

static void
describe(struct evkeyvalq *headers, const char *type, const char *filename)
{
	const bool	 is_inline = download_tag(type) != NULL;
	char		 name[256], value[320];

	(void)strlcpy(name, filename, sizeof(name));
	for (char *p = name; *p != '\0'; p++)
		if ((unsigned char)*p < ' ' || strchr("\"\\/%;", *p) != NULL)
			*p = '_';
	(void)snprintf(value, sizeof(value), "%s; filename=\"%s\"", is_inline ?
	    "inline" : "attachment", name);
	set_header(headers, "Content-Disposition", value);
	set_header(headers, "Content-Type", is_inline ? type :
	    "application/octet-stream");
	set_header(headers, "X-Content-Type-Options", "nosniff");
	set_header(headers, "Accept-Ranges", "bytes");
}

static bool
add_range(struct evbuffer *body, int *fd, int64_t first, int64_t last)
{
	struct evbuffer_file_segment	*segment =
	    evbuffer_file_segment_new(*fd, 0, last + 1,
					    EVBUF_FS_CLOSE_ON_FREE);

	if (segment == NULL)
		return false;
	*fd = -1;
	/* On failure libevent releases the segment. */
	if (evbuffer_add_file_segment(body, segment, first,
	    last + 1 - first) != 0)
		return false;
	evbuffer_file_segment_free(segment);
	return true;
}

int
download_prepare(const struct evkeyvalq *request_headers,
    struct evkeyvalq *headers, struct evbuffer *body, int fd, const char *type,
    const char *filename)
{
	const char	*if_range = evhttp_find_header(request_headers,
			    "If-Range");
	struct stat	 st = { .st_size = 0 };
	char		 etag[48], range[80];
	int		 status = fstat(fd, &st) == 0 ? 200 : 503;
	int64_t		 first = 0, last = st.st_size - 1;

	(void)snprintf(etag, sizeof(etag), "\"%lld-%lld\"",
	    (long long)st.st_mtime, (long long)st.st_size);
	if (status == 200 && (if_range == NULL || strcmp(if_range, etag) == 0))
		status = apply_range(evhttp_find_header(request_headers,
		    "Range"), &first, &last);
	if (first <= last && !add_range(body, &fd, first, last))
		status = 503;
	fd_close(&fd);
	if (status == 416)
		(void)snprintf(range, sizeof(range), "bytes */%lld",
		    (long long)st.st_size);
	else
		(void)snprintf(range, sizeof(range), "bytes %lld-%lld/%lld",
		    (long long)first, (long long)last, (long long)st.st_size);
	if (status == 206 || status == 416)
		set_header(headers, "Content-Range", range);
	if (status < 300) {
		set_header(headers, "ETag", etag);
		describe(headers, type, filename);
	}
	return status;
}
