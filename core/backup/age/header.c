/* SPDX-License-Identifier: MIT */
#include "core/backup/age/header.h"

#include "core/backup/age/age.h"
#include "core/backup/age/primitives.h"
#include "core/base/base64.h"

#define VERSION_LINE AGE_MAGIC "v1"
#define STANZA_MARK  "-> "
#define X25519_TYPE  "X25519"

enum {
    WRAPPED_BYTES = AGE_FILE_KEY_BYTES + AGE_TAG_BYTES,
    BODY_COLUMNS = 64,
    BODY_LINE_BYTES = BODY_COLUMNS / 4 * 3
};

/* Each wrapping key is used once, so its nonce is constant. */
static const uint8_t wrap_nonce[AGE_NONCE_BYTES];

struct stanza {
    struct age_key share; /* the sender's ephemeral public key */
    uint8_t wrapped[WRAPPED_BYTES];
};

/* The sender passes its ephemeral secret and the recipient, the receiver its identity and
 * the share. */
static enum err header_wrapping_key(struct age_key *out, const struct age_key *secret,
                                    const struct age_key *peer,
                                    const struct age_key *share,
                                    const struct age_key *recipient, struct why *why)
{
    uint8_t salt[2 * AGE_KEY_BYTES];
    struct age_key shared;
    enum err e = age_shared_secret(&shared, secret, peer, why);

    memcpy(salt, share->bytes, AGE_KEY_BYTES);
    memcpy(salt + AGE_KEY_BYTES, recipient->bytes, AGE_KEY_BYTES);
    if (!e)
        e = age_derive(out, shared.bytes, AGE_KEY_BYTES, salt, sizeof salt,
                       VERSION_LINE "/" X25519_TYPE, why);
    age_wipe(&shared, sizeof shared);
    return e;
}

static enum err header_mac(uint8_t out[AGE_MAC_BYTES],
                           const uint8_t file_key[AGE_FILE_KEY_BYTES], const void *text,
                           size_t len, struct why *why)
{
    struct age_key key;
    enum err e = age_derive(&key, file_key, AGE_FILE_KEY_BYTES, NULL, 0, "header", why);

    if (!e) e = age_mac(out, &key, text, len, why);
    age_wipe(&key, sizeof key);
    return e;
}

/* --- writing ------------------------------------------------------------------------ */

static void header_put_line(struct buf *out, const char *prefix, const uint8_t *data,
                            size_t len)
{
    buf_append_str(out, prefix);
    base64_encode(out, data, len, BASE64_NO_PADDING);
    buf_append_u8(out, '\n');
}

static enum err header_put_stanza(struct buf *out,
                                  const uint8_t file_key[AGE_FILE_KEY_BYTES],
                                  const struct age_key *recipient, struct why *why)
{
    struct age_key secret, key;
    struct stanza s;
    enum err e = age_random(secret.bytes, AGE_KEY_BYTES, why);

    memcpy(s.wrapped, file_key, AGE_FILE_KEY_BYTES);
    if (!e) e = age_public_key(&s.share, &secret, why);
    if (!e) e = header_wrapping_key(&key, &secret, recipient, &s.share, recipient, why);
    if (!e) e = age_seal(s.wrapped, AGE_FILE_KEY_BYTES, &key, wrap_nonce, why);
    age_wipe(&secret, sizeof secret);
    age_wipe(&key, sizeof key);
    if (e) return e;
    header_put_line(out, STANZA_MARK X25519_TYPE " ", s.share.bytes, AGE_KEY_BYTES);
    header_put_line(out, "", s.wrapped, WRAPPED_BYTES);
    return ERR_OK;
}

enum err age_header_write(struct buf *out, const uint8_t file_key[AGE_FILE_KEY_BYTES],
                          const struct age_keys *keys, struct why *why)
{
    uint8_t mac[AGE_MAC_BYTES];
    enum err e = ERR_OK;

    buf_append_str(out, VERSION_LINE "\n");
    for (size_t i = 0; !e && i < keys->n_recipients; i++)
        e = header_put_stanza(out, file_key, &keys->recipients[i], why);
    buf_append_str(out, AGE_MAC_MARK);
    if (!e) e = header_mac(mac, file_key, out->data, out->len, why);
    if (e) return e;
    header_put_line(out, " ", mac, sizeof mac);
    return buf_error(out) ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

/* --- reading ------------------------------------------------------------------------ */

struct span {
    const char *text;
    size_t len;
};

/* Remove prefix from the front of s, if it is there. */
static bool header_skip(struct span *s, const char *prefix)
{
    size_t n = strlen(prefix);

    if (s->len < n || memcmp(s->text, prefix, n) != 0) return false;
    *s = (struct span){s->text + n, s->len - n};
    return true;
}

static bool header_take_line(struct span *rest, struct span *line)
{
    const char *end = memchr(rest->text, '\n', rest->len);

    if (!end) return false;
    *line = (struct span){rest->text, (size_t)(end - rest->text)};
    *rest = (struct span){end + 1, rest->len - line->len - 1};
    return true;
}

/* As base64_decode(), but only for canonical text: no padding, and no stray final bits. */
static ptrdiff_t header_decode(uint8_t *out, size_t cap, struct span s)
{
    static const char *const final_digits[] = {NULL, NULL, "AQgw", "AEIMQUYcgkosw048"};
    const char *allowed = final_digits[s.len % 4];

    if (memchr(s.text, '=', s.len) || (allowed && !strchr(allowed, s.text[s.len - 1])))
        return -1;
    return base64_decode(out, cap, s.text, s.len, 0);
}

/* Printable ASCII words, separated by single spaces. */
static bool header_arguments_are_valid(struct span s)
{
    char previous = ' ';

    for (size_t i = 0; i < s.len; previous = s.text[i++])
        if (s.text[i] == ' ' ? previous == ' ' : s.text[i] < '!' || s.text[i] > '~')
            return false;
    return previous != ' ';
}

/* Parse what follows STANZA_MARK. Stanzas of other types are only checked for syntax. */
static bool header_take_stanza(struct span *rest, struct stanza *out, bool *is_x25519)
{
    uint8_t ignored[BODY_LINE_BYTES];
    struct span arguments, body, after_type;

    if (!header_take_line(rest, &arguments) || !header_arguments_are_valid(arguments))
        return false;
    after_type = arguments;
    *is_x25519 = header_skip(&after_type, X25519_TYPE) &&
                 (after_type.len == 0 || header_skip(&after_type, " "));
    if (*is_x25519)
        return header_decode(out->share.bytes, AGE_KEY_BYTES, after_type) ==
                   AGE_KEY_BYTES &&
               header_take_line(rest, &body) &&
               header_decode(out->wrapped, WRAPPED_BYTES, body) == WRAPPED_BYTES;
    do {
        if (!header_take_line(rest, &body) ||
            header_decode(ignored, sizeof ignored, body) < 0)
            return false;
    } while (body.len == BODY_COLUMNS);
    return true;
}

/* Try each identity, and set *found if one matches. */
static enum err header_unwrap(uint8_t file_key[AGE_FILE_KEY_BYTES], bool *found,
                              const struct stanza *s, const struct age_keys *keys,
                              struct why *why)
{
    for (size_t i = 0; !*found && i < keys->n_identities; i++) {
        const struct age_identity *identity = &keys->identities[i];
        uint8_t body[WRAPPED_BYTES];
        struct age_key key;
        struct why attempt;
        enum err e = header_wrapping_key(&key, &identity->secret, &s->share, &s->share,
                                         &identity->recipient, why);

        if (e) return e;
        memcpy(body, s->wrapped, sizeof body);
        e = age_open(body, AGE_FILE_KEY_BYTES, &key, wrap_nonce, &attempt);
        *found = !e;
        if (*found) memcpy(file_key, body, AGE_FILE_KEY_BYTES);
        age_wipe(body, sizeof body);
        age_wipe(&key, sizeof key);
        if (e && e != ERR_CORRUPT) return why_set(why, e, "%s", attempt.text);
    }
    return ERR_OK;
}

static enum err header_malformed(struct why *why)
{
    return why_set(why, ERR_CORRUPT, "the age header is malformed");
}

enum err age_header_read(uint8_t file_key[AGE_FILE_KEY_BYTES], const char *text,
                         size_t len, const struct age_keys *keys, struct why *why)
{
    uint8_t stated[AGE_MAC_BYTES], computed[AGE_MAC_BYTES];
    struct span rest = {text, len}, line;
    size_t n_stanzas = 0, signed_len;
    bool found = false;
    enum err e;

    if (!header_skip(&rest, VERSION_LINE "\n"))
        return why_set(why, ERR_CORRUPT, "the age header is not of version 1");
    for (; header_skip(&rest, STANZA_MARK); n_stanzas++) {
        struct stanza s;
        bool is_x25519;

        if (!header_take_stanza(&rest, &s, &is_x25519)) return header_malformed(why);
        e = is_x25519 ? header_unwrap(file_key, &found, &s, keys, why) : ERR_OK;
        if (e) return e;
    }
    signed_len = len - rest.len + strlen(AGE_MAC_MARK);
    if (n_stanzas == 0 || !header_skip(&rest, AGE_MAC_MARK " ") ||
        !header_take_line(&rest, &line) || rest.len > 0 ||
        header_decode(stated, sizeof stated, line) != AGE_MAC_BYTES)
        return header_malformed(why);
    if (!found) return why_set(why, ERR_UNSUPPORTED, "it is encrypted to another key");
    e = header_mac(computed, file_key, text, signed_len, why);
    if (e || age_mac_equal(stated, computed)) return e;
    return why_set(why, ERR_CORRUPT, "the age header fails authentication");
}
