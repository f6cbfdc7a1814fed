/* SPDX-License-Identifier: MIT */
#include "core/base/chacha20.h"

#include <string.h>

#include "core/base/bytes.h"

/* One row of the state. The four quarter rounds of a round run in its four lanes. */
typedef uint32_t chacha20_row __attribute__((vector_size(16)));

static inline chacha20_row chacha20_rotate(chacha20_row row, int bits)
{
    return row << bits | row >> (32 - bits);
}

static inline chacha20_row chacha20_shift(chacha20_row row, int lanes)
{
    return (chacha20_row){row[lanes], row[(lanes + 1) % 4], row[(lanes + 2) % 4],
                          row[(lanes + 3) % 4]};
}

static inline void chacha20_round(chacha20_row x[4])
{
    x[0] += x[1];
    x[3] = chacha20_rotate(x[3] ^ x[0], 16);
    x[2] += x[3];
    x[1] = chacha20_rotate(x[1] ^ x[2], 12);
    x[0] += x[1];
    x[3] = chacha20_rotate(x[3] ^ x[0], 8);
    x[2] += x[3];
    x[1] = chacha20_rotate(x[1] ^ x[2], 7);
}

void chacha20_block(uint8_t out[CHACHA20_BLOCK_BYTES],
                    const uint32_t input[CHACHA20_INPUT_WORDS])
{
    chacha20_row start[4] = {{0x61707865, 0x3320646e, 0x79622d32, 0x6b206574}};

    memcpy(start + 1, input, CHACHA20_INPUT_WORDS * sizeof *input);
    chacha20_row x[4] = {start[0], start[1], start[2], start[3]};

    for (int i = 0; i < 10; i++) {
        chacha20_round(x);
        /* Turn the diagonals into columns, and back. */
        x[1] = chacha20_shift(x[1], 1);
        x[2] = chacha20_shift(x[2], 2);
        x[3] = chacha20_shift(x[3], 3);
        chacha20_round(x);
        x[1] = chacha20_shift(x[1], 3);
        x[2] = chacha20_shift(x[2], 2);
        x[3] = chacha20_shift(x[3], 1);
    }
    for (size_t i = 0; i < 4; i++) x[i] += start[i];
    for (size_t i = 0; i < 16; i++) put_le32(out + 4 * i, x[i / 4][i % 4]);
}
