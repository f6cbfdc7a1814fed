/* SPDX-License-Identifier: MIT */
/*
 * join: how this node becomes a member through others [membership].
 *
 * Threads: the one that starts the node; it waits.
 */
#ifndef CORE_MEMBERSHIP_JOIN_H
#define CORE_MEMBERSHIP_JOIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/logger.h"
#include "core/cluster/membership/address.h"
#include "core/cluster/membership/ask.h"

struct repeats;

struct join_options {
    const struct address *targets; /* in the order in which to ask; borrowed */
    size_t n;
    const char *id, *raft_addr; /* this node's */
    bool voter;
    uint64_t told_ms;  /* it asks by itself, having been told to so long ago; 0 = now */
    bool served;       /* and has been a member since */
    unsigned attempts; /* rounds over the targets */
    uint64_t interval_ns; /* between rounds */
    struct asker asker;
    bool encrypted;        /* Raft ports are: passwords never go in clear text instead */
    bool http_no_verify;   /* don't check https:// certificates */
    const char *ca_file;   /* that they must be signed by; NULL = the system's */
    const char *source_ip; /* of HTTP requests; NULL = any */
    struct logger *logger; /* may be NULL */
    struct repeats *said;  /* what it has been told; borrowed, may be NULL */
};

/* A line for the log, unless it was there lately: every round finds the same for as long as
 * somebody takes to start the others. */
void join_say(const struct join_options *o, enum logger_level level,
              const char *component, const char *fmt, ...) PRINTF_LIKE(4, 5);

/* Rounds until one succeeds.  ERR_CANCELLED; ERR_UNREACHABLE when they are used up, after
 * which the log has the reasons. */
MUST_USE enum err join_cluster(const struct join_options *o, struct why *why);

/* The same for one round, from 0.  Where there are several targets, one that is silent
 * must not hold up the others: none has more than two seconds to connect at first, and
 * each round twice as long, up to the limit that was set. */
struct join_options join_in_round(const struct join_options *o, unsigned round);

/* One round: the first target that lets us in.  via gets its address.  ERR_CANCELLED; else
 * why is what a target said: ERR_NO_LEADER if it knows why there is none, or what the last
 * one said, ERR_UNREACHABLE.  With told_ms: ERR_NOT_FOUND, a leader has said that this node
 * was removed for good. */
MUST_USE enum err join_round(const struct join_options *o, char via[ADDRESS_URL_MAX],
                             struct why *why);

/* The Raft address to ask for a target: its own, or what it says over HTTP.  The last one
 * is found by join_round() as well. */
MUST_USE enum err join_raft_address(const struct join_options *o, const struct address *t,
                                    char out[ASK_ADDR_MAX], struct why *why);

/* "[A B]", as long as it fits. */
void join_list(const struct join_options *o, char *out, size_t cap);

/* Wait; false if cancel_fd became readable. */
bool join_pause(const struct asker *a, uint64_t ms);

#endif
