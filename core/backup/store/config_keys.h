/* SPDX-License-Identifier: MIT */
/* The encryption settings of a backup configuration [backup#encryption]. Private to
 * config.c. */
#ifndef CORE_BACKUP_STORE_CONFIG_KEYS_H
#define CORE_BACKUP_STORE_CONFIG_KEYS_H

#include "core/backup/store/config.h"

/* Releases without encryption ignore unknown keys and would upload plaintext, but they
 * refuse this version. */
enum { CONFIG_KEYS_VERSION = 2 };

/* Whether a value is empty, or a spelling of "no". */
bool config_is_off(const struct doc *d);

/* Whether an unknown member is evidently an encryption setting: by its name, or because it
 * holds an age key or the path of an identity. */
bool config_asks_for_encryption(const struct doc *member);

/* Whether it, or a member within it, names server-side encryption or a managed key. */
bool config_asks_for_store_encryption(const struct doc *member);

/* Set c->store.keys from c->root and the identity file, once the other settings are read. */
MUST_USE enum err config_read_keys(struct archive_config *c, uint64_t version,
                                   enum archive_use use, struct why *why);

#endif
