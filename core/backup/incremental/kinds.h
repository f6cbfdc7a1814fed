/* SPDX-License-Identifier: MIT */
/*
 * kinds: one path can have a plain backup, some with a time in their names, and incremental
 * ones.  A restore looks for one kind, which may be that of long ago [restore#automatic-restore].
 *
 * Blocks, as the store does.
 */
#ifndef CORE_HISTORY_KINDS_H
#define CORE_HISTORY_KINDS_H

#include "core/backup/incremental/catalog.h"
#include "core/backup/store/config.h"

struct logger;

/* ERR_CONFLICT: another kind than c's has a newer backup; why names it, and what to set.
 * A store that cannot be listed gets a warning.  ERR_CANCELLED.
 * For an incremental restore the objects found are added to listed, which the caller frees. */
MUST_USE enum err kinds_check(struct store *s, const struct archive_config *c,
                              struct catalog *listed, struct logger *logger,
                              struct why *why);

#endif
