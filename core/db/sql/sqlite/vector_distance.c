/* SPDX-License-Identifier: MIT */
/*
 * Distances of float32 vectors, with the same bits on every processor [E1].
 *
 * Element i is added to partial sum i % 16, and the partial sums are added in a fixed tree.
 * The build forbids fused multiply-add. The file uses nothing of SQLite.
 */
#include <float.h>
#include <math.h>
#include <stddef.h>

#if FLT_EVAL_METHOD != 0 || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "vectors need little-endian floats without excess precision"
#endif

typedef float vector_lanes __attribute__((vector_size(16)));

enum { VECTOR_BLOCK_BYTES = 4 * sizeof(vector_lanes) };

enum vector_metric { VECTOR_COSINE, VECTOR_L2 };

struct vector {
    const unsigned char *data; /* need not be aligned */
    int dimensions;
};

struct vector_sums {
    vector_lanes products[4], squares[4];
};

#define VECTOR_INLINE static inline __attribute__((always_inline))

VECTOR_INLINE void vector_add_block(struct vector_sums *sums, enum vector_metric metric,
                                    const unsigned char *a, const unsigned char *b)
{
#pragma GCC unroll 4
    for (int i = 0; i < 4; i++) {
        vector_lanes x, y;

        __builtin_memcpy(&x, a + i * sizeof x, sizeof x);
        __builtin_memcpy(&y, b + i * sizeof y, sizeof y);
        if (metric == VECTOR_COSINE)
            sums->products[i] += x * y;
        else
            x -= y;
        sums->squares[i] += x * x;
    }
}

/* The cosine gets the sums of a*b and a*a, and L2 that of (a-b)*(a-b). */
VECTOR_INLINE struct vector_sums vector_add_all(enum vector_metric metric,
                                                struct vector a, struct vector b)
{
    struct vector_sums sums = {0};
    size_t bytes = (size_t)a.dimensions * sizeof(float), at = 0;

    for (; at + VECTOR_BLOCK_BYTES <= bytes; at += VECTOR_BLOCK_BYTES)
        vector_add_block(&sums, metric, a.data + at, b.data + at);
    if (at < bytes) {
        unsigned char padded[2][VECTOR_BLOCK_BYTES] = {0};

        __builtin_memcpy(padded[0], a.data + at, bytes - at);
        __builtin_memcpy(padded[1], b.data + at, bytes - at);
        vector_add_block(&sums, metric, padded[0], padded[1]);
    }
    return sums;
}

VECTOR_INLINE float vector_total(const vector_lanes partial[4])
{
    vector_lanes sum = (partial[0] + partial[1]) + (partial[2] + partial[3]);

    return (sum[0] + sum[1]) + (sum[2] + sum[3]);
}

static float vector_squared_length(struct vector v)
{
    struct vector_sums sums = vector_add_all(VECTOR_COSINE, v, v);

    return vector_total(sums.squares);
}

/* The dimensions must be equal. NaN if one vector is all zeros. */
static float vector_cosine(struct vector a, struct vector b, float b_squared_length)
{
    struct vector_sums sums = vector_add_all(VECTOR_COSINE, a, b);
    double lengths = sqrt((double)vector_total(sums.squares) * b_squared_length);

    return lengths > 0 ? (float)(1 - vector_total(sums.products) / lengths) : NAN;
}

static float vector_l2(struct vector a, struct vector b)
{
    struct vector_sums sums = vector_add_all(VECTOR_L2, a, b);

    return sqrtf(vector_total(sums.squares));
}
