/* SPDX-License-Identifier: MIT */
/*
 * serve: requests of other nodes while this one carries them out.  Internal to core/cluster/router;
 * see serve.c.
 */
#ifndef CORE_REQUEST_SERVE_H
#define CORE_REQUEST_SERVE_H

#include "core/cluster/connection/audit.h"
#include "core/cluster/router/internal.h"
#include "core/cluster/router/spool.h"
#include "core/fsm/apply/results.h"

enum { READ_HERE_BYTES = 16 << 10 }; /* of a message: it takes a millisecond at most */

struct work {         /* from the start of a request until it is done */
    struct list link; /* of a load: router->loads */
    struct router *router;
    struct answer *answer;
    union {
        struct request base;
        struct request_execute execute;
        struct request_query query;
        struct request_load load; /* fd: owned */
    } u;
    struct caller caller;
    struct arena arena;          /* what u points to */
    struct blob *packed;         /* owned; the message, also in u.execute */
    struct share asked;          /* covers the two: they stay when the caller has left */
    struct share disk;           /* covers the file of a load */
    struct hold hold;            /* and its descriptor */
    struct list decoding;        /* router->decoding, or nowhere */
    const struct net_peer *peer; /* identifies its connection; only compared */
    struct spool_job reading;    /* of the message, as the next two */
    uint32_t granted;            /* to the caller */
    const char *own_keys;        /* the user whose idempotency keys it may name; "" */
    bool any_key;                /* everybody's */
    bool refused;                /* it had no effect */
    bool is_run;                 /* of Database.Run */
    bool run_started;            /* until then, run may belong to the spool thread */
    struct serve_run *run;       /* in the arena */
    uint64_t received_ms;
    uint64_t received_ns; /* from a client; 0 if a node has forwarded it */
    char client[AUDIT_CLIENT_MAX];
    uint64_t life_ms; /* of a load: when the caller was last told that it goes on */
    struct results_writer writer; /* whoever runs the statements, as the next */
    struct share memory;          /* of router->results */

    /* Guards all below: whoever runs the statements waits here for the wire. */
    pthread_mutex_t lock;
    pthread_cond_t room;
    struct mail mail;
    struct blob **pieces; /* owned, and each one reference */
    size_t n, cap;
    size_t bytes;  /* of all pieces so far */
    size_t unsent; /* of those in pieces */
    bool posted;   /* the mail is on its way */
    bool streams;  /* pieces are sent as they come: certainly a read */
    bool unwanted; /* nobody takes them */
    bool finished;
};

struct answer {       /* until it has been sent, and is kept no more */
    struct list link; /* router->served */
    struct answers_entry entry;
    struct router *router;
    struct work *work;     /* owned; NULL when done */
    struct net_call *call; /* who waits for it; NULL: nobody ... */
    uint64_t left_ms;      /* ... since then */
    struct list untaken;   /* router->untaken, while the call takes no more ... */
    uint64_t until_ms;     /* ... which it may until then */
    size_t last_bytes;     /* of the piece that was sent last */
    struct blob **pieces;  /* owned, and each one reference */
    size_t n, sent;
    struct share memory; /* of router->results, for them */
    char *text;          /* owned; of a failure; may be NULL */
    enum err code;
    bool not_run; /* it certainly had no effect: the caller may go elsewhere */
};

/* Begin a load that came from another node: the call, the file, its share of the disk
 * and its hold pass to it.  load->base is ignored. */
void serve_load(struct router *router, struct net_call *c,
                const struct request_load *load, const struct share *disk,
                struct hold hold);

/* Node thread, with no statement running: drop unsent results and reset the writer. */
void serve_discard_results(struct work *w);
/* Node thread: q, a request on behalf of w, is done. */
void serve_update_presence(struct work *w, const struct request *q);
/* Any thread: w is done. call is that of a Database.Run, or NULL. */
void serve_audit(struct work *w, const struct connection_call *call);
/* Why the writer has failed. */
const char *serve_words_of(enum err e);

/* serve_run.c: Database.Run. */

/* Validate and authorize u.query.request. Any thread. */
MUST_USE enum err serve_run_prepare(struct work *w, struct why *why);
/* Node thread, like the next. Calls u.base.done() at the end. */
void serve_run_start(struct work *w);
void serve_run_cancel(struct serve_run *run);

#endif
