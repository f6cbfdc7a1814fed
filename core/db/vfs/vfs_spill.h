/* SPDX-License-Identifier: MIT */
/*
 * Spill VFS: lets a private database grow beyond memory.
 *
 * Pages that SQLite writes go to a temporary file that overlays the read-only database of
 * the base VFS. Journals start in memory and continue in temporary files, so a small
 * transaction opens no file. The base VFS provides those files, with their checksums and
 * size limits (vfs_read.c).
 *
 * Thread: one connection, used within its allowance (allowance.h).
 */
#ifndef CORE_DB_VFS_VFS_SPILL_H
#define CORE_DB_VFS_VFS_SPILL_H

#include <sqlite3.h>

#include "core/base/err.h"

/* The result is not registered: another VFS wraps it. base is borrowed.
 * Each journal keeps its first journal_bytes in memory. */
MUST_USE enum err vfs_spill_new(sqlite3_vfs **out, sqlite3_vfs *base,
                                size_t journal_bytes, struct why *why);
void vfs_spill_free(sqlite3_vfs *vfs); /* NULL is allowed */

/* True once anything has spilled. The connection then cannot serve another transaction. */
bool vfs_spill_used(const sqlite3_vfs *vfs);
/* Call before closing the connection, to skip the replay of its journal. NULL is allowed. */
void vfs_spill_abandon(sqlite3_vfs *vfs);

#endif
