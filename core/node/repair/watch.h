/* SPDX-License-Identifier: MIT */
/*
 * watch: says which entry holds up all others.
 *
 * Entries are applied one after the other, so a write that takes minutes stops all that
 * come after it, on every node.  It is told of in the log, in /status and in /readyz after
 * 5 s, and again when it ends.
 *
 * Owner: the node thread.
 */
#ifndef CORE_HEAL_WATCH_H
#define CORE_HEAL_WATCH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct applier;
struct blame;
struct db;
struct doc;
struct lane;
struct logger;
struct raft;

struct watch {
    /* What it looks at is the owner's to set; all borrowed. */
    struct raft *raft;
    struct db *db;
    struct applier *applier;
    const struct lane *lane;             /* that applies */
    const _Atomic uint64_t *applying_ns; /* it is at work since then; 0 = it waits */
    int64_t write_time_ns;               /* as request_max_steps() takes it */
    struct logger *logger;
    /* An entry does not end: start the process anew, at once.  NULL, as blame: it is left
     * to it. */
    void (*on_endless)(void *arg);
    void *on_endless_arg;
    struct blame *blame;

    /* The entry that is being applied, from here on. */
    uint64_t index, since_ms, looked_ms;
    uint64_t run_ns;        /* applying_ns, back then */
    uint64_t cpu_ns, steps; /* of the thread, at the last sign that it goes on */
    uint64_t begun_ns;      /* the same time, when it was found to take long */
    char what[400];         /* "" = not told of yet */
};

/* After each turn: look what is being applied.  disk_waits: that is told of already.  And
 * when to look again. */
void watch_entry(struct watch *w, bool disk_waits, uint64_t now_ms);
uint64_t watch_deadline_ms(const struct watch *w);

/* A sentence about that entry; "": there is none. */
void watch_explain(const struct watch *w, uint64_t now_ms, char *out, size_t size);
/* "applying" in the "store" object of /status, if there is such an entry. */
void watch_status(const struct watch *w, uint64_t now_ms, struct doc *store);

#endif
