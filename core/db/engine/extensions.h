/* SPDX-License-Identifier: MIT */
/*
 * Loadable extensions on the database's connections.
 *
 * An entry point runs whenever a connection opens, which each node does at other times. So
 * what it writes is discarded. For the same reason connections are reopened after an entry
 * that changes a table which an entry point reads, or that registers a function [E5].
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_ENGINE_EXTENSIONS_H
#define CORE_DB_ENGINE_EXTENSIONS_H

#include "core/base/buf.h"
#include "core/db/conn/conn.h"
#include "core/db/sql/extension_inputs.h"

struct extensions_state { /* of the write connection */
    struct extension_inputs inputs;
    struct buf tables; /* that entry points read; each name ends with a NUL */
    bool tables_changed;
    bool logged; /* that writes were discarded */
};

/* A recursive lock around entry points, which often set up global state without locking. They
 * may read a transaction's view, so take it before db_keep_views() if a connection opens there. */
void extensions_lock(void);
void extensions_unlock(void);

/* Load them into a new connection, and clear its authorizer. Returns SQLite's code. */
int extensions_attach(struct db_conn *c, struct why *why);

/* Has an extension registered a function since the connection was opened? */
bool extensions_added_function(const struct db_conn *c);

/* Around each run of a write statement, after functions_next(). */
void extensions_begin_statement(struct db *d);
void extensions_end_statement(const struct db *d);

/* text is the name of a table with a changed row, or a statement that may change tables. */
void extensions_note_change(struct db *d, const char *text, size_t len);

/* After an entry: reopen all connections if the extensions' state is out of date. */
MUST_USE enum err extensions_refresh(struct db *d, struct why *why);

#endif
