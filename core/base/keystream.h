/* SPDX-License-Identifier: MIT */
/*
 * Keystream: reproducible random bytes, of which none reveals another or the key.
 *
 * The stream is ChaCha20's. Its 256-bit key is the 128-bit key, the seed and eight zero
 * bytes; the counter has 64 bits, and the rest of the nonce is zero. Stored data depends on that.
 *
 * Thread: the stream's owner.
 */
#ifndef CORE_BASE_KEYSTREAM_H
#define CORE_BASE_KEYSTREAM_H

#include <stddef.h>

#include "core/base/chacha20.h"

enum { KEYSTREAM_KEY_BYTES = 16, KEYSTREAM_WHOLE_KEY_BYTES = 32 };

struct keystream_key {
    uint8_t bytes[KEYSTREAM_KEY_BYTES];
};

struct keystream {
    size_t left; /* unused bytes at the end of block */
    uint32_t input[CHACHA20_INPUT_WORDS];
    uint8_t block[CHACHA20_BLOCK_BYTES];
};

/* A key from the kernel. */
struct keystream_key keystream_new_key(void);

/* Streams with one key and different seeds are independent. */
void keystream_init(struct keystream *s, struct keystream_key key, uint64_t seed);
/* The stream of a whole ChaCha20 key, from the byte at this offset on. */
void keystream_init_at(struct keystream *s, const uint8_t key[KEYSTREAM_WHOLE_KEY_BYTES],
                       uint64_t offset);
void keystream_fill(struct keystream *s, void *out, size_t len);
uint64_t keystream_u64(struct keystream *s);

#endif
