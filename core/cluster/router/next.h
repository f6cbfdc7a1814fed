/* SPDX-License-Identifier: MIT */
/*
 * next: where a request goes from here.  Decided by what is known of it, of who leads and of
 * the time, and by nothing else.  Internal to core/cluster/router.
 *
 *     begin -> here -> answer
 *       |       |  ^
 *       v       v  |  leadership came to this node
 *       +--->  on its way  <-> wait
 *               |  ^
 *               v  |  refused, not run, or to be repeated
 *              there -> answer
 *
 * What certainly had no effect is tried again, where the leader is by then, as often as the
 * request's retries say; without counting, when the node that was asked does not lead any
 * more.  What may have had an effect is only repeated if it is a write with an id
 * (answers.h), and only with the same leader, or with any if it has an idempotency key.
 */
#ifndef CORE_REQUEST_NEXT_H
#define CORE_REQUEST_NEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "core/cluster/router/kinds.h"

enum {
    NEXT_MOVES_MAX = 4
}; /* from other nodes to this one, should leadership not rest */

struct next_facts {
    enum next_step {
        STEP_BEGIN,  /* it has been submitted */
        STEP_HERE,   /* this node has done it, or refused it */
        STEP_ON_WAY, /* it is for the leader */
        STEP_THERE   /* an exchange with the leader has failed */
    } step;
    const struct request_row *kind;
    bool stays;    /* it may not leave this node */
    bool anywhere; /* BEGIN: if it reads, this node's data will do */
    bool redirect, once;
    unsigned moves;   /* how often it came back to this node */
    int retries_left; /* of the tries that the client asked for */

    enum err code; /* how the latest step ended; ERR_OK: well, or there was none */
    bool not_run;  /* THERE: and it certainly had no effect */
    bool up; /* THERE: the connection has not broken, so it was the leader that said so */
    bool told;    /* THERE: results have been passed on, which cannot be taken back */
    bool is_read; /* THERE: certainly */
    bool repeat;  /* an exchange before the latest may have had an effect */

    /* Who leads, as this node knows it. */
    bool known, is_here;
    bool moved;      /* another than the one that was asked */
    bool led_lately; /* nobody, but a moment ago somebody did */
    bool heard;      /* the leader has been heard as often as it should */

    uint64_t now_ms;
    uint64_t patience_ms; /* until then the next leader is waited for */
    uint64_t until_ms;    /* of the exchange */
};

enum next {
    NEXT_ANSWER,      /* with what came of it */
    NEXT_NO_LEADER,   /* answer: nobody leads */
    NEXT_UNREACHABLE, /* answer: who leads cannot be reached */
    NEXT_UNKNOWN,     /* answer: nobody can know whether it was carried out */
    NEXT_REDIRECT,    /* answer: somebody else leads */
    NEXT_HERE,        /* this node does it */
    NEXT_LEADER,      /* it is sent to who leads */
    NEXT_REPEAT,      /* whoever was asked is asked again, by the same id */
    NEXT_WAIT,        /* look again in a moment; it had no effect */
    NEXT_RETRY,       /* the same, and it is one of the client's tries */
    NEXT_WAIT_REPEAT  /* look again in a moment, to repeat it */
};

/* Pure. */
enum next router_next(const struct next_facts *s);

/* THERE: the time for the exchange is up. */
bool next_timed_out(const struct next_facts *s);

#endif
