/* SPDX-License-Identifier: MIT */
#include "cli/text/json_pool.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/mman.h>

enum {
    CHUNK_BYTES = 2 << 20,
    CHUNK_WORDS = CHUNK_BYTES / sizeof(void *) - 2,
    SMALL_BYTES = 256
};

/* A value follows a word that points to its chunk, or is NULL if malloc() made the value. */
struct chunk {
    size_t n_values, n_used;
    void *words[CHUNK_WORDS];
};

static struct chunk *current; /* jansson passes no context to its allocator */

static bool json_pool_grow(void)
{
    struct chunk *chunk = aligned_alloc(CHUNK_BYTES, sizeof *chunk);

    if (!chunk) return false;
    /* Only a large result fills a chunk. One huge page then saves 511 page faults. */
    if (current) (void)madvise(chunk, sizeof *chunk, MADV_HUGEPAGE);
    chunk->n_values = chunk->n_used = 0;
    current = chunk;
    return true;
}

static void *json_pool_alloc(size_t size)
{
    void **header;

    if (size > SMALL_BYTES) {
        if (ckd_add(&size, size, sizeof *header) || !(header = malloc(size))) return NULL;
        *header = NULL;
        return header + 1;
    }
    const size_t n = 1 + (size + sizeof *header - 1) / sizeof *header;

    if ((!current || current->n_used + n > CHUNK_WORDS) && !json_pool_grow()) return NULL;
    header = &current->words[current->n_used];
    current->n_used += n;
    current->n_values++;
    *header = current;
    return header + 1;
}

static void json_pool_free(void *value)
{
    void **header = (void **)value - 1;
    struct chunk *chunk = *header;

    if (!chunk)
        free((void *)header);
    else if (--chunk->n_values > 0)
        return;
    else if (chunk == current)
        chunk->n_used = 0;
    else
        free(chunk);
}

void json_pool_install(void)
{
#ifdef __SANITIZE_ADDRESS__
    const bool is_checked = true;
#else
    const bool is_checked = false;
#endif

    if (!is_checked) json_set_alloc_funcs(json_pool_alloc, json_pool_free);
}
