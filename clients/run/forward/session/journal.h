/* SPDX-License-Identifier: MIT */
/* Requests that can be sent again, with digests of their results. Starts zeroed. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_JOURNAL_H
#define CLIENTS_RUN_FORWARD_SESSION_JOURNAL_H

#include "clients/run/forward/session/remote.h"

struct journal_entry {
    struct journal_entry *next;
    uint64_t digest;
    bool writes, spares_main, is_control;
    bool differs;    /* a snapshot's read that is checked by its tables instead */
    bool is_rebound; /* see read_binding.h */
    uint64_t
        bound_schema; /* if so: the digest of the schema in which its SQL was right */
    const struct table_watch *watch; /* of a snapshot's read; may be NULL */
    size_t len;
    uint8_t request[];
};

struct journal {
    struct arena arena;
    struct journal_entry *first, *last;
    size_t n;
    bool incomplete; /* it exceeded 64 MiB or the memory, and cannot be replayed */
};

void journal_add(struct journal *journal, const struct query *q,
                 const Pb__RunRequest *request);
void journal_add_reads(struct journal *journal, const struct journal *from);
/* The outcome is left in q. */
void journal_resend(struct session *s, const struct journal_entry *entry,
                    struct query *q);
/* Returns NULL if there is no memory. */
const char *journal_sql(const struct journal_entry *entry, struct arena *arena);
void journal_clear(struct journal *journal);

#endif
