/* SPDX-License-Identifier: MIT */
#include "core/base/keystream.h"

#include <string.h>
#include <sys/param.h>

#include "core/base/bytes.h"
#include "core/base/rand.h"

enum { WORD_SEED = 4, WORD_COUNTER = 8 };

struct keystream_key keystream_new_key(void)
{
    struct keystream_key key;

    put_le64(key.bytes, rand_entropy());
    put_le64(key.bytes + 8, rand_entropy());
    return key;
}

void keystream_init(struct keystream *s, struct keystream_key key, uint64_t seed)
{
    s->left = 0;
    memset(s->input, 0, sizeof s->input);
    for (size_t i = 0; i < WORD_SEED; i++) s->input[i] = get_le32(key.bytes + 4 * i);
    s->input[WORD_SEED] = (uint32_t)seed;
    s->input[WORD_SEED + 1] = (uint32_t)(seed >> 32);
}

void keystream_init_at(struct keystream *s, const uint8_t key[KEYSTREAM_WHOLE_KEY_BYTES],
                       uint64_t offset)
{
    const uint64_t block = offset / CHACHA20_BLOCK_BYTES;
    uint8_t skipped[CHACHA20_BLOCK_BYTES];

    *s = (struct keystream){};
    for (size_t i = 0; i < WORD_COUNTER; i++) s->input[i] = get_le32(key + 4 * i);
    s->input[WORD_COUNTER] = (uint32_t)block;
    s->input[WORD_COUNTER + 1] = (uint32_t)(block >> 32);
    keystream_fill(s, skipped, offset % CHACHA20_BLOCK_BYTES);
}

void keystream_fill(struct keystream *s, void *out, size_t len)
{
    for (uint8_t *to = out; len > 0;) {
        if (s->left == 0) {
            chacha20_block(s->block, s->input);
            if (++s->input[WORD_COUNTER] == 0) s->input[WORD_COUNTER + 1]++;
            s->left = sizeof s->block;
        }
        size_t n = MIN(len, s->left);

        to = mempcpy(to, s->block + sizeof s->block - s->left, n);
        len -= n;
        s->left -= n;
    }
}

uint64_t keystream_u64(struct keystream *s)
{
    uint8_t bytes[8];

    keystream_fill(s, bytes, sizeof bytes);
    return get_le64(bytes);
}
