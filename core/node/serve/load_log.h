/* SPDX-License-Identifier: MIT */
/* Writes a load to the Raft log in chunks, with flow control. These functions block. */
#ifndef CORE_NODE_SERVE_LOAD_LOG_H
#define CORE_NODE_SERVE_LOAD_LOG_H

#include <pthread.h>

#include "core/node/serve/load_input.h"

struct serve;

/* A load in progress: the reader thread proposes chunk after chunk and waits here for
 * room. */
struct loading {
    struct request_load *request;
    struct serve *serve;
    struct load_input input;
    pthread_mutex_t lock; /* chunks end on other threads */
    pthread_cond_t room;
    unsigned under_way, allowed;
    uint64_t fastest_ns; /* of any chunk, from its proposal until it was applied */
    struct why why;      /* of the first chunk that failed */
    uint64_t raft_index;
    uint32_t
        sqlite; /* the number of the SQLite that checked a file; 0: every node checks its indexes */
    uint64_t bytes; /* of the whole, if it becomes the database, until the first chunk */
    bool begun;     /* a chunk has been applied */
    bool given_up;  /* the next one tells the nodes so */
};

void load_log_init(struct loading *l, struct request_load *c);

/* Propose one message, after waiting if too many are in flight. False: the load failed. */
bool load_log_propose(struct loading *l, const ProtobufCMessage *m, uint8_t type,
                      struct row_sink *sink);

/* script: the options of SQL text; NULL for a SQLite file. */
void load_log_chunks(struct loading *l, int fd, uint64_t size,
                     Rqlite__ScriptRequest *script);

/* Propose the only entry of a staged load, and wait for it. False: it was not proposed. */
bool load_log_staged(struct loading *l, const Rqlite__LoadChunk *m);

/* Wait for the entries in flight, then settle the request. */
void load_log_finish(struct loading *l);

#endif
