/* SPDX-License-Identifier: MIT */
#include "core/base/arena.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ALIGN = alignof(max_align_t),
    CHUNK_MIN = 4096, /* the first chunk, header included; each next one doubles ... */
    CHUNK_MAX = 64 * 1024 /* ... up to this */
};

struct arena_chunk {
    struct arena_chunk *older;
    size_t size; /* of data */
    alignas(max_align_t) char data[];
};

void arena_init(struct arena *a, size_t limit)
{
    *a = (struct arena){.limit = limit};
}

static size_t arena_first_chunk(const struct arena *a)
{
    return a->first > CHUNK_MIN ? a->first : CHUNK_MIN;
}

static void *arena_fail(struct arena *a)
{
    a->failed = true;
    return NULL;
}

static struct arena_chunk *arena_chunk_new(struct arena *a, size_t size)
{
    struct arena_chunk *c;

    if (a->afford && (a->chunks || size >= arena_first_chunk(a)) && !a->afford(a, size))
        return NULL;
    c = malloc(sizeof *c + size);
    if (c) c->size = size;
    return c;
}

/* A chunk of its own for something large.  It goes behind the newest one, whose free rest
 * stays in use. */
static void *arena_alloc_large(struct arena *a, size_t size)
{
    struct arena_chunk *c = arena_chunk_new(a, size);

    if (!c) return arena_fail(a);
    if (a->chunks) {
        c->older = a->chunks->older;
        a->chunks->older = c;
    } else {
        c->older = NULL;
        a->chunks = c;
        a->next = a->end = c->data + size;
    }
    a->used += size;
    return c->data;
}

static bool arena_add_chunk(struct arena *a)
{
    size_t size = arena_first_chunk(a) - sizeof(struct arena_chunk);
    struct arena_chunk *c;

    if (a->chunks && a->chunks->size >= size) size = a->chunks->size * 2;
    if (size > CHUNK_MAX) size = CHUNK_MAX;
    c = arena_chunk_new(a, size);
    if (!c) return false;
    c->older = a->chunks;
    a->chunks = c;
    a->next = c->data;
    a->end = c->data + size;
    return true;
}

static void *arena_take(struct arena *a, size_t size)
{
    void *p = a->next;

    a->next += size;
    a->used += size;
    return p;
}

/* Not inlined, so that arena_alloc() needs no stack frame. */
__attribute__((noinline)) static void *arena_grow(struct arena *a, size_t size)
{
    size_t most = a->chunks ? CHUNK_MIN / 4 : arena_first_chunk(a) - sizeof *a->chunks;

    if (size > most) return arena_alloc_large(a, size);
    return arena_add_chunk(a) ? arena_take(a, size) : arena_fail(a);
}

void *arena_alloc(struct arena *a, size_t size)
{
    if (size == 0) size = 1;
    if (size > SIZE_MAX / 2) return arena_fail(a);
    size = (size + ALIGN - 1) / ALIGN * ALIGN;
    if (a->limit > 0 && (a->used > a->limit || size > a->limit - a->used))
        return arena_fail(a);
    return size > (size_t)(a->end - a->next) ? arena_grow(a, size) : arena_take(a, size);
}

void *arena_calloc(struct arena *a, size_t n, size_t size)
{
    size_t total;
    void *p;

    if (ckd_mul(&total, n, size)) return arena_fail(a);
    p = arena_alloc(a, total);
    if (p) memset(p, 0, total);
    return p;
}

void *arena_dup(struct arena *a, const void *data, size_t len)
{
    void *p = arena_alloc(a, len);

    if (p && len > 0) memcpy(p, data, len);
    return p;
}

char *arena_strdup(struct arena *a, const char *s)
{
    return arena_dup(a, s, strlen(s) + 1);
}

char *arena_strndup(struct arena *a, const char *s, size_t len)
{
    char *p;

    if (len == SIZE_MAX) return arena_fail(a);
    p = arena_alloc(a, len + 1);
    if (!p) return NULL;
    if (len > 0) memcpy(p, s, len);
    p[len] = '\0';
    return p;
}

char *arena_printf(struct arena *a, const char *fmt, ...)
{
    char small[128], *p;
    va_list args;
    int n;

    va_start(args, fmt);
    n = vsnprintf(small, sizeof small, fmt, args);
    va_end(args);
    if (n < 0) return arena_fail(a);
    if ((size_t)n < sizeof small) return arena_dup(a, small, (size_t)n + 1);

    p = arena_alloc(a, (size_t)n + 1);
    if (!p) return NULL;
    va_start(args, fmt);
    vsnprintf(p, (size_t)n + 1, fmt, args);
    va_end(args);
    return p;
}

bool arena_failed(const struct arena *a)
{
    return a->failed;
}

void arena_reset(struct arena *a)
{
    struct arena_chunk *c = a->chunks, *older;

    for (; c && c->older; c = older) {
        older = c->older;
        /* Large allocations may be listed behind the first chunk, which is the one to keep. */
        if (c->size == arena_first_chunk(a) - sizeof *c) {
            c->older = older->older;
            free(older);
            older = c;
        } else {
            free(c);
        }
    }
    if (c && c->size > CHUNK_MAX) { /* made for one large thing, not worth keeping */
        free(c);
        c = NULL;
    }
    *a = (struct arena){
        .limit = a->limit, .first = a->first, .chunks = c, .afford = a->afford};
    if (c) {
        a->next = c->data;
        a->end = c->data + c->size;
    }
}

void arena_fini(struct arena *a)
{
    struct arena_chunk *c, *older;

    for (c = a->chunks; c; c = older) {
        older = c->older;
        free(c);
    }
    *a = (struct arena){.limit = a->limit, .afford = a->afford};
}
