/* SPDX-License-Identifier: MIT */
/*
 * Timeline: rings of a node's recent samples and events, about 2 MB [samples].
 *
 * An entry is the line "SERIES TIME_NS USER JSON", in memory, in the file and between nodes. So
 * a release can serve the entries of another, whatever metrics that has.
 *
 * Thread: any.
 */
#ifndef CORE_DB_STATS_TIMELINE_H
#define CORE_DB_STATS_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/arena.h"
#include "core/base/buf.h"

/* The numbers are stored. TIMELINE_FULL is TIMELINE_RECENT with /debug/vars. The series from
 * TIMELINE_EVENTS on have separate limits, and are read together. */
enum timeline_series {
    TIMELINE_RECENT,
    TIMELINE_FULL,
    TIMELINE_DAY,
    TIMELINE_EVENTS,
    TIMELINE_SERIES = TIMELINE_EVENTS + 9
};

struct timeline_entry {
    unsigned series;
    uint64_t time_ns, user; /* a hash of the name; 0 = none */
    const char *json;       /* in the line */
};

struct timeline *timeline_new(void); /* NULL when out of memory */
void timeline_free(struct timeline *t);

bool timeline_parse(struct timeline_entry *out, const char *line);

/* Copies e, or drops it when out of memory. It replaces the entries of its series from
 * replaces_ns on, and the oldest of a full series. */
void timeline_add(struct timeline *t, struct timeline_entry e, uint64_t replaces_ns);

/* Copies the lines that have not expired, oldest first. Failures are left in the arena. */
size_t timeline_lines(struct timeline *t, enum timeline_series series,
                      struct arena *arena, char ***out);

MUST_USE enum err timeline_save(struct timeline *t, const char *dir, struct why *why);
/* After a failure, nothing is restored. ERR_NOT_FOUND: there is no file. */
MUST_USE enum err timeline_load(struct timeline *t, const char *dir, struct why *why);

#endif
