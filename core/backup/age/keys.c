/* SPDX-License-Identifier: MIT */
#include "core/backup/age/keys.h"

#include <ctype.h>
#include <string.h>

#include "core/backup/age/primitives.h"
#include "core/base/crc32c.h"

/* A key is Bech32 (BIP 173): a prefix, "1", and digits of five bits each. */
enum { KEY_DIGITS = 52, CHECKSUM_DIGITS = 6 };

static uint32_t keys_checksum_step(uint32_t sum, unsigned digit)
{
    static const uint32_t generator[] = {0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd,
                                         0x2a1462b3};
    uint32_t next = (sum & 0x1ffffff) << 5 ^ digit;

    for (unsigned i = 0; i < 5; i++)
        if (sum >> (25 + i) & 1) next ^= generator[i];
    return next;
}

static uint32_t keys_checksum_prefix(const char *prefix)
{
    uint32_t sum = 1;

    for (const char *p = prefix; *p; p++)
        sum = keys_checksum_step(sum, (unsigned)tolower(*p) >> 5);
    sum = keys_checksum_step(sum, 0);
    for (const char *p = prefix; *p; p++)
        sum = keys_checksum_step(sum, (unsigned)tolower(*p) & 31);
    return sum;
}

/* The digits must have the case of the prefix. */
static bool keys_decode(struct age_key *out, const char *prefix, const char *text,
                        size_t len)
{
    const char *alphabet = isupper(*prefix) ? "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L"
                                            : "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    size_t start = strlen(prefix) + 1, n = 0;
    uint32_t sum = keys_checksum_prefix(prefix);
    unsigned bits = 0, n_bits = 0;

    if (len != start + KEY_DIGITS + CHECKSUM_DIGITS ||
        memcmp(text, prefix, start - 1) != 0 || text[start - 1] != '1')
        return false;
    for (size_t i = start; i < len; i++) {
        const char *digit = memchr(alphabet, text[i], 32);

        if (!digit) return false;
        sum = keys_checksum_step(sum, (unsigned)(digit - alphabet));
        if (i >= start + KEY_DIGITS) continue;
        bits = bits << 5 | (unsigned)(digit - alphabet);
        n_bits += 5;
        if (n_bits < 8) continue;
        n_bits -= 8;
        out->bytes[n++] = (uint8_t)(bits >> n_bits);
        bits &= (1U << n_bits) - 1;
    }
    return sum == 1 && bits == 0;
}

static enum err keys_too_many(struct why *why)
{
    return why_set(why, ERR_INVALID, "at most %d keys are supported", AGE_KEYS_MAX);
}

enum err age_add_recipient(struct age_keys *keys, const char *text, struct why *why)
{
    struct age_key key, shared;
    enum err e;

    if (keys->n_recipients == AGE_KEYS_MAX) return keys_too_many(why);
    if (!keys_decode(&key, "age", text, strlen(text)))
        return why_set(why, ERR_INVALID,
                       "not an X25519 public key (age1...), as age-keygen -y prints it");
    /* Reject a low-order point now, not at the first upload. Any secret reveals one. */
    e = age_shared_secret(&shared, &key, &key, why);
    if (e) return err_wrap(why, e == ERR_CORRUPT ? ERR_INVALID : e, "unusable key");
    keys->recipients[keys->n_recipients++] = key;
    return ERR_OK;
}

static enum err keys_add_identity(struct age_keys *keys, const char *text, size_t len,
                                  struct why *why)
{
    struct age_identity *identity = &keys->identities[keys->n_identities];
    enum err e;

    if (keys->n_identities == AGE_KEYS_MAX) return keys_too_many(why);
    if (!keys_decode(&identity->secret, AGE_IDENTITY_PREFIX, text, len))
        return why_set(why, ERR_INVALID,
                       "not an X25519 private key, as age-keygen writes it");
    e = age_public_key(&identity->recipient, &identity->secret, why);
    if (!e) keys->n_identities++;
    return e;
}

enum err age_add_identities(struct age_keys *keys, const char *text, struct why *why)
{
    for (unsigned line = 1; *text; line++) {
        const char *start = text + strspn(text, " \t"), *end = strchrnul(start, '\n');
        enum err e;

        text = *end ? end + 1 : end;
        /* An appended key file brings its own byte-order mark. */
        if (strncmp(start, "\xef\xbb\xbf", 3) == 0) start += 3;
        while (end > start && isspace((unsigned char)end[-1])) end--;
        if (end == start || *start == '#') continue;
        e = keys_add_identity(keys, start, (size_t)(end - start), why);
        if (e) return err_wrap(why, e, "line %u", line);
    }
    return keys->n_identities ? ERR_OK : why_set(why, ERR_INVALID, "it contains no key");
}

bool age_can_decrypt_own(const struct age_keys *keys)
{
    for (size_t i = 0; i < keys->n_identities; i++)
        for (size_t r = 0; r < keys->n_recipients; r++)
            if (memcmp(keys->identities[i].recipient.bytes, keys->recipients[r].bytes,
                       AGE_KEY_BYTES) == 0)
                return true;
    return false;
}

uint32_t age_recipients_checksum(const struct age_keys *keys)
{
    uint32_t sum = 0;

    for (size_t i = 0; i < keys->n_recipients; i++)
        sum += crc32c(0, keys->recipients[i].bytes, AGE_KEY_BYTES);
    return keys->n_recipients && sum == 0 ? 1 : sum;
}
