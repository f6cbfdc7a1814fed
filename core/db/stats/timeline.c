/* SPDX-License-Identifier: MIT */
#include "core/db/stats/timeline.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/smallfile.h"

#define FILE_NAME "samples"
#define FILE_HEAD "rqlited samples 1\n"

enum { LINES_MAX = 900, FILE_MAX = 16 << 20, RINGS = TIMELINE_EVENTS + 1 };

static const struct {
    size_t lines;
    uint64_t seconds;
} limits[RINGS] = {{180, 1800},
                   {180, 1800},
                   {LINES_MAX, 86400},
                   {LINES_MAX / (TIMELINE_SERIES - TIMELINE_EVENTS), 86400}};

struct timeline {
    pthread_mutex_t lock;
    struct ring {
        size_t n;
        struct line {
            unsigned series;
            uint64_t time_ns;
            char *text;
        } lines[LINES_MAX]; /* oldest first */
    } rings[RINGS];
};

struct timeline *timeline_new(void)
{
    struct timeline *t = calloc(1, sizeof *t);

    if (t) pthread_mutex_init(&t->lock, NULL);
    return t;
}

void timeline_free(struct timeline *t)
{
    if (!t) return;
    for (struct ring *r = t->rings; r < t->rings + RINGS; r++)
        while (r->n > 0) free(r->lines[--r->n].text);
    pthread_mutex_destroy(&t->lock);
    free(t);
}

bool timeline_parse(struct timeline_entry *out, const char *line)
{
    char *p;

    out->series = (unsigned)strtoul(line, &p, 10);
    out->time_ns = strtoull(p, &p, 10);
    out->user = strtoull(p, &p, 10);
    out->json = p + (*p == ' ');
    return out->series < TIMELINE_SERIES && *out->json == '{';
}

void timeline_add(struct timeline *t, struct timeline_entry e, uint64_t replaces_ns)
{
    const unsigned ring = e.series < RINGS ? e.series : TIMELINE_EVENTS;
    struct ring *r = &t->rings[ring];
    char *text;

    if (asprintf(&text, "%u %" PRIu64 " %" PRIu64 " %s", e.series, e.time_ns, e.user,
                 e.json) < 0)
        return;
    pthread_mutex_lock(&t->lock);
    while (r->n > 0 && r->lines[r->n - 1].time_ns >= replaces_ns)
        free(r->lines[--r->n].text);
    for (size_t i = r->n, newer = 0; i-- > 0;) {
        if (r->lines[i].series != e.series || ++newer < limits[ring].lines) continue;
        free(r->lines[i].text);
        memmove(r->lines + i, r->lines + i + 1, (--r->n - i) * sizeof *r->lines);
    }
    r->lines[r->n++] = (struct line){e.series, e.time_ns, text};
    pthread_mutex_unlock(&t->lock);
}

size_t timeline_lines(struct timeline *t, enum timeline_series series,
                      struct arena *arena, char ***out)
{
    const uint64_t now_ns = clock_wall_ns(clock_real());
    const struct ring *r = &t->rings[series];
    size_t n = 0;

    *out = arena_calloc(arena, LINES_MAX, sizeof **out);
    pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < r->n && *out; i++)
        if (r->lines[i].time_ns + limits[series].seconds * 1000000000 >= now_ns)
            (*out)[n++] = arena_strdup(arena, r->lines[i].text);
    pthread_mutex_unlock(&t->lock);
    return arena_failed(arena) ? 0 : n;
}

enum err timeline_save(struct timeline *t, const char *dir, struct why *why)
{
    struct buf text = {};

    buf_append_str(&text, FILE_HEAD);
    pthread_mutex_lock(&t->lock);
    for (const struct ring *r = t->rings; r < t->rings + RINGS; r++)
        for (size_t i = 0; i < r->n; i++) buf_printf(&text, "%s\n", r->lines[i].text);
    pthread_mutex_unlock(&t->lock);
    buf_append_u8(&text, 0);
    enum err e = buf_error(&text)
                     ? why_set(why, ERR_NOMEM, "out of memory")
                     : smallfile_save(io_real(), dir, FILE_NAME, (char *)text.data, why);

    buf_clear(&text);
    buf_printf(&text, "%s/" FILE_NAME ".tmp%c", dir,
               0); /* it would keep a full disk full */
    if (e && !buf_error(&text)) (void)remove((char *)text.data);
    buf_fini(&text);
    return e;
}

enum err timeline_load(struct timeline *t, const char *dir, struct why *why)
{
    struct smallfile f = {.text = malloc(FILE_MAX), .size = FILE_MAX};
    struct timeline_entry entry;

    if (!f.text) return why_set(why, ERR_NOMEM, "out of memory");
    enum err e = smallfile_load(&f, io_real(), dir, FILE_NAME, why);

    if (!e && (f.bare || strncmp(f.text, FILE_HEAD, strlen(FILE_HEAD)) != 0))
        e = why_set(why, ERR_CORRUPT, "%.300s/" FILE_NAME " has an unknown format", dir);
    for (char *rest = f.text, *line; !e && (line = strsep(&rest, "\n"));)
        if (timeline_parse(&entry, line)) timeline_add(t, entry, UINT64_MAX);
    free(f.text);
    return e;
}
