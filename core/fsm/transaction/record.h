/* SPDX-License-Identifier: MIT */
/*
 * record: the entry of a transaction, as it grows.  Packed messages that stand in a row are one
 * message, so each statement is packed once, when it has run.  Pure; any thread.
 */
#ifndef CORE_TRANSACTION_RECORD_H
#define CORE_TRANSACTION_RECORD_H

#include "core/base/buf.h"
#include "core/db/engine/step_list.h"
#include "core/fsm/transaction/order.h"

enum { RECORD_TEMPLATES = 64 };

struct record { /* all zeros: empty */
    struct buf fields;
    struct step_list steps;
    struct buf commit_ids; /* as in db_request */
    size_t n_templates;
    /* Where the latest templates are in fields, by index. An older one is recorded again. */
    struct record_template {
        size_t offset, len;
    } *recent; /* owned; a ring of RECORD_TEMPLATES */
};

struct record_mark {
    size_t fields_len, steps_len, n_steps, n_templates;
    struct step_previous previous;
};

/* Remember its end, and drop the steps that were added since. */
struct record_mark record_mark(const struct record *record);
void record_truncate(struct record *record, const struct record_mark *mark);

/* Returns how many bytes count towards the limit of the transaction. */
uint64_t record_add(struct record *record, const struct db_stmt *s,
                    const struct db_step *step);

/* The payload for o, a COMMIT of that user (NULL: none), with REQUEST_SPARE behind it.  record
 * NULL: it only asks what has become of the transaction.  NULL when out of memory. */
struct blob *record_entry(const struct record *record, uint64_t settings,
                          const struct order *o, const Rqlite__QueryRequest *q,
                          const char *user);

/* key_hash() of the COMMIT of the transaction with this token; 0 if the token is too short. */
uint64_t record_key_hash(const char *user, const char *token);

/* Before the first step: the settings and counters with which the transaction begins. */
void record_begin(struct record *record, const Rqlite__QueryRequest *q);
void record_clear(struct record *record);
bool record_lacks_memory(const struct record *record);
/* At any time: the TEMP database with which it began. Returns the bytes added. */
size_t record_temp(struct record *record, struct blob *image);
/* Append any message, which merges with those before it. Returns its size. */
size_t record_append(struct buf *record, const ProtobufCMessage *m);

#endif
