/* SPDX-License-Identifier: MIT */
/*
 * settings: what a node is started with that decides what a log entry does.
 *
 * Members that differ here would come to hold different data.  So every hello shows the
 * settings, and nodes that do not fit refuse each other, whoever dials, before one joins
 * the other's cluster or takes part in it.
 *
 * SQLite's version is shown, too.  Builds with different pins refuse each other (variant.h).
 */
#ifndef CORE_START_SETTINGS_H
#define CORE_START_SETTINGS_H

#include "core/base/err.h"
#include "core/net/rpc/frame.h"

struct node_options;
struct wal;

/* Of log entries: raised when there are entries that older versions do not understand. */
enum { SETTINGS_FORMAT = 1 };

/* Those of this node; reads its extensions.  ERR_IO, ERR_NOMEM. */
MUST_USE enum err settings_read(struct net_settings *out, const struct node_options *o,
                                struct why *why);

/*
 * At a start: what the log holds beyond the newest snapshot, which is at index, is
 * applied again, and must come to the same.  So ERR_INVALID, and how to go on, if there
 * are writes that other settings were there for; else the settings are kept for the next
 * start.  *since is the last entry that was applied with others, 0 for none: it and those
 * before it are in a snapshot here, and are not for nodes that have the settings of
 * today.  ERR_CORRUPT: they should be in one, but are not, and nobody knows the settings.
 */
MUST_USE enum err settings_keep(const struct net_settings *s,
                                const struct node_options *o, struct wal *wal,
                                uint64_t index, uint64_t *since, struct why *why);

/*
 * At a start, the same: is the newest write that the log holds beyond the newest snapshot one
 * that this version can apply?  ERR_UNSUPPORTED: a newer one has acknowledged it, and has to
 * be started again.
 */
MUST_USE enum err settings_know_log(const struct node_options *o, struct wal *wal,
                                    uint64_t index, struct why *why);

/* Pure: may this node, me, with its settings and that peer be members of one cluster?
 * ERR_INVALID, and why names both values and what to do. */
MUST_USE enum err settings_fit(const char *me, const struct net_settings *mine,
                               const struct net_hello *peer, struct why *why);

/* Pure: whether the one with the later SQLite has switched to it at a barrier. */
bool settings_span_barrier(const struct net_settings *a, const struct net_settings *b);

#endif
