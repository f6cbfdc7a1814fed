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

/* For numbers whose squares overflow a float. NaN if the distance does too. */
static float vector_distance_of_large(enum vector_metric metric, struct vector a,
                                      struct vector b)
{
    double ab = 0, aa = 0, bb = 0, differences = 0;

    for (size_t at = 0; at < (size_t)a.dimensions * sizeof(float); at += sizeof(float)) {
        float x, y;

        __builtin_memcpy(&x, a.data + at, sizeof x);
        __builtin_memcpy(&y, b.data + at, sizeof y);
        ab += (double)x * y;
        aa += (double)x * x;
        bb += (double)y * y;
        differences += ((double)x - y) * ((double)x - y);
    }
    double distance = metric == VECTOR_L2 ? sqrt(differences) : 1 - ab / sqrt(aa * bb);

    return distance <= FLT_MAX ? (float)distance : NAN;
}

/* The dimensions must be equal. NaN if one vector is all zeros, or is not finite. */
static float vector_cosine(struct vector a, struct vector b, float b_squared_length)
{
    struct vector_sums sums = vector_add_all(VECTOR_COSINE, a, b);
    double lengths = sqrt((double)vector_total(sums.squares) * b_squared_length);

    if (!(lengths > 0)) return NAN;
    float distance = lengths > FLT_MAX
                         ? vector_distance_of_large(VECTOR_COSINE, a, b)
                         : (float)(1 - vector_total(sums.products) / lengths);

    return distance < 0 ? 0 : distance > 2 ? 2 : distance; /* by rounding */
}

/* NaN if it is not finite. */
static float vector_l2(struct vector a, struct vector b)
{
    struct vector_sums sums = vector_add_all(VECTOR_L2, a, b);
    float squared = vector_total(sums.squares);

    return squared > FLT_MAX ? vector_distance_of_large(VECTOR_L2, a, b) : sqrtf(squared);
}
