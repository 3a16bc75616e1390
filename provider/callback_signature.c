/*
 * callback_signature.c - verifies a provider's callback as its file describes.
 */
#include <string.h>

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/callback.h"
#include "provider/parts.h"
#include "common/scope.h"
#include "common/text.h"

enum { TOLERANCE_S = 300, HEADERS_ROOM = 1 << 16 };

bool
callback_signature_decode(const char *text, size_t len, const char *prefix,
    bool is_hex, struct signature_bytes *ret)
{
	const size_t	 skip = strlen(text_or_empty(prefix));
	char		 copy[SIGNATURE_TEXT_MAX + 1] = "";

	if (len <= skip || len > SIGNATURE_TEXT_MAX ||
	    (skip > 0 && strncmp(text, prefix, skip) != 0))
		return false;
	if (!is_hex)
		return codec_decode_base64(text + skip, len - skip, ret->at,
		    &ret->len) == 0 && ret->len > 0;
	memcpy(copy, text + skip, len - skip);
	copy[strcspn(copy, "=")] = '\0';
	return OPENSSL_hexstr2buf_ex(ret->at, sizeof(ret->at), &ret->len, copy,
	    '\0') == 1;
}

/* Whether all parts of the signed text could be appended. */
static bool
put_signed(const struct words *parts, const struct answer *a, struct buf *out)
{
	for (size_t i = 0; i < parts->count; i++) {
		const char *part = parts->v[i];
		char hash[SHA256_TEXT];

		if (strcmp(part, "body") == 0) {
			buf_put(out, a->body, a->body_len);
		} else if (strcmp(part, "body:sha256") == 0) {
			if (sha256_text(a->body, a->body_len, hash) != 0)
				return false;
			buf_puts(out, hash);
		} else if (strncmp(part, "header:", 7) == 0) {
			const char *value = answer_header(a, part + 7);

			if (value == NULL)
				return false;
			buf_puts(out, value);
		} else if (strcmp(part, "newline") == 0) {
			buf_putc(out, '\n');
		} else {
			buf_puts(out, part);
		}
	}
	return buf_status(out) == 0;
}

static bool
verify(const char *algorithm, const struct signature_bytes *key,
    const struct buf *text, const struct signature_bytes *signature)
{
	const unsigned char	*data = (const void *)buf_head(text);
	unsigned char		 mac[SHA256_DIGEST_LENGTH];
	EVP_MD_CTX		*ctx;
	EVP_PKEY		*pkey;
	bool			 is_valid;

	if (strcmp(algorithm, "hmac-sha256") == 0)
		return signature->len == sizeof(mac) && HMAC(EVP_sha256(),
		    key->at, (int)key->len, data, buf_left(text), mac, NULL) !=
		    NULL && CRYPTO_memcmp(mac, signature->at, sizeof(mac)) == 0;
	ctx = EVP_MD_CTX_new();
	pkey = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, key->at,
	    key->len);
	is_valid = ctx != NULL && pkey != NULL &&
	    EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, pkey) == 1 &&
	    EVP_DigestVerify(ctx, signature->at, signature->len, data,
	    buf_left(text)) == 1;
	EVP_MD_CTX_free(ctx);
	EVP_PKEY_free(pkey);
	return is_valid;
}

/* While keys are rotated, a header has several signatures. */
static bool
is_signed_by(const struct callback_rules *c, const struct signature_bytes *key,
    const struct buf *text, const char *list)
{
	struct signature_bytes	 signature;
	size_t			 len;

	for (; *list != '\0'; list += len + (list[len] != '\0')) {
		len = strcspn(list, " ");
		if (callback_signature_decode(list, len, c->prefix,
		    text_is_same(c->encoding, "hex"), &signature) &&
		    verify(c->algorithm, key, text, &signature))
			return true;
	}
	return false;
}

static bool
is_signed_by_any(const struct callback_rules *c, const struct answer *keys,
    const struct buf *text, const char *list)
{
	SCOPED_BUF struct buf clean = {};
	struct selector_walk walk;
	struct jtext value;
	struct view view;
	bool is_header;

	if (view_open(&view, keys, &clean) != 0 || c->key.count == 0)
		return false;
	selector_walk_init(&walk, c->key.v, &view);
	while (selector_next(&walk, &value, &is_header) && !is_header) {
		SCOPED_TEXT char *encoded = NULL;
		struct signature_bytes key;

		if (jtext_dup_text(value, &encoded) != 0)
			return false;
		if (callback_signature_decode(encoded, strlen(encoded),
		    c->key_prefix, false, &key) &&
		    is_signed_by(c, &key, text, list))
			return true;
	}
	return false;
}

static bool
is_recent(const char *timestamp, int64_t now_s)
{
	int64_t sent_s;

	return timestamp != NULL && num_parse_i64(timestamp,
	    now_s - TOLERANCE_S, now_s + TOLERANCE_S, &sent_s) == 0;
}

bool
callback_is_authentic(const struct provider *p, const struct answer *a,
    const struct answer *keys, const char *secret, int64_t now_s)
{
	const struct callback_rules *c = &p->callback;

	if (c->signature == NULL)
		return true;

	const char *list = answer_header(a, c->signature);
	SCOPED_BUF struct buf text = { .max = a->body_len + HEADERS_ROOM };

	if (list == NULL)
		return false;
	if (c->timestamp != NULL &&
	    !is_recent(answer_header(a, c->timestamp), now_s))
		return false;
	if (!put_signed(&c->parts, a, &text))
		return false;
	if (keys != NULL)
		return is_signed_by_any(c, keys, &text, list);

	struct signature_bytes key = { .len = strnlen(secret, sizeof(key.at)) };

	memcpy(key.at, secret, key.len);
	return is_signed_by(c, &key, &text, list);
}
