/* SPDX-License-Identifier: MIT */
/*
 * Read classes: decides how many reads compute at once, and whether the newest goes first.
 *
 * More threads than cores do not finish equal reads sooner, but they let a short read pass long
 * ones. So reads are classed by the CPU time that their shape of SQL took before, each class four
 * times as much as the previous one. A class may have one computing thread per core, and the kernel
 * shares the CPU between classes. Blocked threads do not count, and long reads have no such limit.
 *
 * While the clients of a class give up, its oldest read would finish too late. The newest then goes
 * first, except that reads which have outlasted those clients get every second turn.
 *
 * Pure. The caller maintains the counts, and begins with a struct that is zero but for cores.
 */
#ifndef CORE_NODE_REPLICA_READ_CLASSES_H
#define CORE_NODE_REPLICA_READ_CLASSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/departures.h"

enum {
    READ_QUICK = 0,     /* under 2 ms, or unknown */
    READ_LONG = 4,      /* from 128 ms: limited only while clients give up */
    READ_UNLIMITED = 6, /* from 2 s, and file transfers */
    READ_CLASSES,
    READ_SHAPES = 1021
};

struct read_classes {
    unsigned cores;
    struct read_class {
        size_t queued;
        unsigned computing, turn;
        struct departures departures;
    } of[READ_CLASSES];
    struct read_shape {
        uint32_t hash;
        uint8_t cost_class;
    } shapes[READ_SHAPES];
};

/* Extends a hash by the SQL, without its strings and with only the length of each number. Never 0. */
uint32_t read_classes_shape(uint32_t hash, const char *sql);

uint8_t read_classes_of_cost(uint64_t cpu_us);
uint8_t read_classes_predict(const struct read_classes *c, uint32_t shape);
/* A prediction rises at once, and falls by one class per read. Returns whether it has changed. */
bool read_classes_learn(struct read_classes *c, uint32_t shape, uint8_t cost_class);

void read_classes_note_departure(struct read_classes *c, unsigned cost_class,
                                 uint64_t waited_ms, uint64_t now_ms);
bool read_classes_is_limited(const struct read_classes *c, unsigned cost_class,
                             uint64_t now_ms);

/* A bit for each class with a queued read that may begin, on an idle thread or on a new one. */
unsigned read_classes_open(const struct read_classes *c, bool new_thread,
                           uint64_t now_ms);
/* Takes a turn of that class, whose oldest read has waited this long. */
bool read_classes_prefer_newest(struct read_classes *c, unsigned cost_class,
                                uint64_t oldest_ms, uint64_t now_ms);

#endif
