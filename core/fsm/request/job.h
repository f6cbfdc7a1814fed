/* SPDX-License-Identifier: MIT */
/*
 * job: something for a reader's thread to do (core/node/replica/readers.h).  A request has one in
 * it, so that giving it to a reader takes no memory.
 */
#ifndef CORE_ASK_JOB_H
#define CORE_ASK_JOB_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct db_reader;
struct reader;
struct readers;

enum reader_kind {
    READER_READ,  /* what a client asks, which may take long */
    READER_FILE,  /* a backup or a load: takes long, and does not end early */
    READER_FIRST, /* the node's own work, or short: no client's job holds it up */
};

struct reader_job {
    enum reader_kind kind;
    uint64_t who; /* stands for its user; 0: all who have no name */
    /* The job is the callee's.  r is NULL if no connection could be opened. */
    void (*run)(struct reader_job *j, struct db_reader *r);
    /* Instead of run(), if it has waited too long; NULL: it waits.  why: for what. */
    void (*refuse)(struct reader_job *j, const char *why);
    /* May be NULL. Once set, the job ends at once, so it bypasses the queue. */
    const atomic_bool *interrupted;

    /* readers.c's */
    struct readers *pool;
    struct reader_job *next;
    uint64_t since_ns;
    bool waited;        /* no thread was idle when it came */
    uint8_t cost_class; /* see read_classes.h */
    uint32_t shape;     /* a hash of its SQL without literals; 0 = not computed */
    /* While it runs, as struct db_stop has them. */
    const atomic_bool *awaited;
    const atomic_uint *in_the_way;
    struct reader *reader; /* its thread */
};

#endif
