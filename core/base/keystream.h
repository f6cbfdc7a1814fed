/* SPDX-License-Identifier: MIT */
/*
 * Keystream: reproducible random bytes, of which none reveals another or the key.
 *
 * The stream is ChaCha20's. Its 256-bit key is the 128-bit key, the seed and eight zero
 * bytes; the counter has 64 bits, and the rest of the nonce is zero. Stored data depends on that.
 *
 * Log entries before DB_RULES_KEYED_RANDOM have no key. They get the generator of rand.h,
 * which is predictable.
 *
 * Thread: the stream's owner.
 */
#ifndef CORE_BASE_KEYSTREAM_H
#define CORE_BASE_KEYSTREAM_H

#include <stdbool.h>

#include "core/base/chacha20.h"
#include "core/base/rand.h"

enum { KEYSTREAM_KEY_BYTES = 16 };

struct keystream_key { /* all zeros: none */
    uint8_t bytes[KEYSTREAM_KEY_BYTES];
};

struct keystream {
    bool has_key;
    size_t left; /* unused bytes at the end of block */
    union {
        uint32_t input[CHACHA20_INPUT_WORDS];
        struct rand rand;
    };
    uint8_t block[CHACHA20_BLOCK_BYTES];
};

/* A key from the kernel. */
struct keystream_key keystream_new_key(void);
bool keystream_is_key(struct keystream_key key);

/* Streams with one key and different seeds are independent. */
void keystream_init(struct keystream *s, struct keystream_key key, uint64_t seed);
void keystream_fill(struct keystream *s, void *out, size_t len);
uint64_t keystream_u64(struct keystream *s);

#endif
