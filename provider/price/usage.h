/*
 * usage.h - token counts in the responses and requests of language model APIs.
 */
#ifndef PAYONCE_PROVIDER_PRICE_USAGE_H
#define PAYONCE_PROVIDER_PRICE_USAGE_H

#include "provider/json.h"
#include "provider/price/pricelist.h"

/* Typical output tokens of one image, by its quality. */
enum {
	IMAGE_TOKENS_LOW = 408,
	IMAGE_TOKENS_MEDIUM = 1584,
	IMAGE_TOKENS_HIGH = 6240
};

/* A meter's count includes those of its parts, which follow it here. */
enum meter {
	METER_IN, METER_IN_AUDIO, METER_IN_IMAGE, METER_IN_VIDEO,
	METER_CACHED, METER_CACHED_AUDIO, METER_CACHED_IMAGE,
	METER_CACHED_VIDEO, METER_WRITE, METER_WRITE_1H, METER_WRITE_12H,
	METER_OUT, METER_OUT_AUDIO, METER_OUT_IMAGE, METER_OUT_VIDEO,
	METER_REASONING, METER_CITATIONS,
	METER_SECONDS, METER_REQUESTS,
	METER_MAX
};

struct usage {
	int64_t	 counts[METER_MAX];
	bool	 is_reported;
	char	 model[256];	/* "": not named */
	char	 tier[32];
	bool	 is_regional;	/* Anthropic's inference_geo is "us" */
};

/* The factor on all token rates for that. */
#define REGIONAL_FACTOR	"1.1"

struct token_limits {
	int64_t	 in, out;	/* as far as the request states them */
	int64_t	 typical_in;
	int64_t	 stored;	/* the part of in from an earlier response */
	int64_t	 choices;
	bool	 is_in_open;	/* media, stored context or tools add to in */
	bool	 is_out_open;
	bool	 has_tools;	/* that run at the vendor */
	bool	 has_long_cache, has_12h_cache, is_regional;
	char	 tier[32];
};

/* usage.c */

/* format is a value of cost.format. */
void		usage_read(const char *format, struct jtext response,
		    struct usage *ret);
/* Reads one entry of Anthropic's usage.iterations. */
void		usage_read_iteration(struct jtext, struct usage *ret);
/* Reads what the image tool has used, in a response of the Responses API. */
void		usage_read_image_tool(struct jtext, struct usage *ret);

/* token_price.c */

/* Adds their cost to sum.  PO_ENOENT: the rates do not cover them. */
int		tokens_price(const struct usage *, const struct rates *,
		    char sum[DECIMAL_MAX]);
/* The price of a token with this meter's name; it may be that of its parent. */
bool		tokens_rate(const struct rates *, const char *name,
		    char ret[DECIMAL_MAX]);
/* sum += count * each */
int		decimal_add_times(char sum[DECIMAL_MAX], int64_t count,
		    const char *each);

/* token_limits.c */

/* The members that limit the output; NULL ends the list. */
extern const char *const	token_limits_maxima[];

/* stored_tokens: as in struct task_context. */
void		token_limits_read(const char *format, struct jtext request,
		    int64_t stored_tokens, struct token_limits *ret);
/* Opens the input, and counts this value as a file instead of text. */
void		token_limits_add_media(struct token_limits *, struct jtext);
/* Whether a list has a tool that the vendor runs itself. */
bool		token_limits_has_vendor_tools(struct jtext tools);

/* content.c */

/* Opens the input unless each part of its content is known to be text. */
void		content_scan(struct jtext request, struct token_limits *);

/* model_limits.c */

/* Each is 0 if it is unknown. */
struct model_maxima {
	int64_t	 context, output;
};

struct provider;

void		model_maxima_find(const struct provider *, const char *model,
		    struct model_maxima *ret);
/* Raises in and out to the model's maxima where the request is open. */
void		token_limits_widen(struct token_limits *,
		    const struct provider *, const char *model,
		    const struct rates *);
/*
 * Sets out to the usual tokens of one picture for each choice.  False if the
 * request states a maximum, or the model makes no pictures.
 */
bool		token_limits_guess_picture(struct token_limits *,
		    const char *format, const char *model, const struct rates *,
		    struct jtext request);
/* The most output tokens of one image that the request can get. */
int64_t		image_maximum(const char *model, struct jtext request);
/* token_limits_widen() for a request to the Images API. */
void		token_limits_widen_image(struct token_limits *,
		    const char *model, struct jtext request);

#endif
