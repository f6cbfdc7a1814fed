/* SPDX-License-Identifier: MIT */
/*
 * Keeps a snapshot's reads tied to their tables across the connection's own DDL.
 *
 * The checks of a read resolve its SQL when they run. After ALTER, DROP or CREATE TEMP, that
 * text may mean other tables. Such a read is "rebound": a query that names its original tables
 * takes its place, and it is repeated only if the schema has become the same again.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_READ_BINDING_H
#define CLIENTS_RUN_FORWARD_SESSION_READ_BINDING_H

#include "clients/run/forward/session/session.h"
#include "core/base/map.h"

struct read_bindings { /* starts zeroed */
    struct arena arena;
    struct map by_sql;
    uint64_t schema_before; /* a digest; 0 if unknown */
};

/* Call these before and after the mirror runs the DDL. The second also frees the bindings.
 * Without memory, the reads become incomplete, so that no later check of them passes. */
void read_bindings_note(struct session *s, struct read_bindings *bindings);
void read_bindings_follow(struct session *s, struct read_bindings *bindings);
/* Does the read's SQL mean on the server what it meant at first? */
bool read_binding_holds(struct session *s, const struct journal_entry *read);

#endif
