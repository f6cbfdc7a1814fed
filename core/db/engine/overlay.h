/* SPDX-License-Identifier: MIT */
/*
 * Overlay: applies one client's connection settings to a shared SQLite connection, on top
 * of the cluster's settings (settings.c).
 *
 * The overlay stays until a request needs another, so consecutive requests with equal
 * settings keep their prepared statements and share a batch. Every request applies its
 * own first, so none can observe that of the previous one [E5].
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_ENGINE_OVERLAY_H
#define CORE_DB_ENGINE_OVERLAY_H

#include "core/base/conn_settings.h"
#include "core/db/conn/conn.h"

/* The value that applies to a connection that has not set its own. */
int overlay_cluster_value(struct db_conn *c, enum conn_setting which);

/* SQLite's own value, which these two leave out of c->overlay. -1 after an error. */
int overlay_read(struct db_conn *c, enum conn_setting which);
void overlay_set(struct db_conn *c, enum conn_setting which, int value);

/* Whether overlay_apply() would change SQLite's state. No transaction may be open then. */
bool overlay_differs(struct db_conn *c, uint64_t settings);
/* 0 restores the cluster's settings. Sets c->dirty if only reopening can undo the change.
 * Leaves out defer_foreign_keys, which SQLite resets at the end of each transaction. */
void overlay_apply(struct db_conn *c, uint64_t settings);

/* Whether the statement just prepared sets something that an overlay can hold. */
bool overlay_covers_pragma(const struct db_conn *c);
/* Record what that statement has set. False if it is not for the overlay. */
bool overlay_record_pragma(struct db_conn *c);
/* On a reader, after any attempt to prepare a statement. Records a setting so that the next
 * request can undo it, or else sets c->dirty. */
void overlay_absorb_pragma(struct db_conn *c);

/* Whether defer_foreign_keys is pending for the client's next transaction. */
bool overlay_defers(const struct db_conn *c);
void overlay_set_defers(struct db_conn *c, bool pending);

#endif
