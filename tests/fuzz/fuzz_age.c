/* SPDX-License-Identifier: MIT */
/* An age file, above all its header: it decrypts or is refused with a reason, and the result
 * does not depend on how the input is split. */
#include <stdint.h>

#include "core/backup/age/age.h"
#include "core/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The specification's example key, to which the seeds are encrypted. */
#define IDENTITY                                                                         \
    "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"

static enum err add_to_checksum(void *arg, const void *data, size_t len, struct why *why)
{
    uint32_t *crc = arg;

    (void)why;
    *crc = crc32c(*crc, data, len);
    return ERR_OK;
}

/* Returns the error and the checksum of the output as one number. */
static uint64_t decrypt(const struct age_keys *keys, const uint8_t *data, size_t size,
                        size_t step)
{
    struct age_stream *s;
    struct why why = {0};
    uint32_t crc = 0;
    enum err e = age_decrypt(&s, keys, (struct age_sink){add_to_checksum, &crc}, &why);

    for (size_t at = 0; !e && at < size; at += step)
        e = age_write(s, data + at, size - at < step ? size - at : step, &why);
    if (!e) e = age_finish(s, &why);
    age_free(s);
    CHECK(!e || ((e == ERR_CORRUPT || e == ERR_UNSUPPORTED) && why.text[0] != '\0'));
    return (uint64_t)e << 32 | crc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct age_keys keys;

    if (keys.n_identities == 0) CHECK(!age_add_identities(&keys, IDENTITY, NULL));
    CHECK(decrypt(&keys, data, size, size) == decrypt(&keys, data, size, 1 + size % 23));
    return 0;
}
