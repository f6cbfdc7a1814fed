/* SPDX-License-Identifier: MIT */
/* names: what full backups are called.  With "timestamp", "backups/db.gz" becomes
 * "backups/20261121054552_db.gz" [backup-config#keys]. */
#ifndef CORE_ARCHIVE_NAMES_H
#define CORE_ARCHIVE_NAMES_H

#include "core/backup/store/config.h"

/* Of one that is made at this time.  Whatever that is, it comes after the name newest,
 * which may be "".  Pure. */
MUST_USE enum err names_now(const struct archive_config *c, uint64_t wall_ns,
                            const char *newest, char name[STORE_NAME_MAX + 1],
                            struct why *why);

/* The time in name, if that is plain with one; else 0.  All such begin with the prefix.  Pure. */
uint64_t names_time_ns(const char *plain, const char *name);
void names_prefix(const char *plain, char prefix[STORE_NAME_MAX + 1]);

/* Without any time; asks a directory if c names nothing. */
MUST_USE enum err names_plain(struct store *s, const struct archive_config *c,
                              char plain[STORE_NAME_MAX + 1], struct why *why);

/* Of the last that was made; may ask the store.  Timestamped names up to after, which may be
 * "", are not listed.  ERR_NOT_FOUND. */
MUST_USE enum err names_newest(struct store *s, const struct archive_config *c,
                               const char *after, char name[STORE_NAME_MAX + 1],
                               struct why *why);

#endif
