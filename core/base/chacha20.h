/* SPDX-License-Identifier: MIT */
/*
 * The ChaCha20 block function of RFC 8439, section 2.3.
 *
 * Every node must be able to apply every entry. OpenSSL omits this cipher under a FIPS
 * configuration, and SQLite does not export its own. Pure; any thread.
 */
#ifndef CORE_BASE_CHACHA20_H
#define CORE_BASE_CHACHA20_H

#include <stdint.h>

enum { CHACHA20_INPUT_WORDS = 12, CHACHA20_BLOCK_BYTES = 64 };

/* input: eight words of the key, the block counter, and three words of the nonce. */
void chacha20_block(uint8_t out[CHACHA20_BLOCK_BYTES],
                    const uint32_t input[CHACHA20_INPUT_WORDS]);

#endif
