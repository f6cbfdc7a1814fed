/* SPDX-License-Identifier: MIT */
/*
 * Reading objects that may be encrypted [backup#encryption]. The first bytes tell whether
 * one is, and the store's options whether that is acceptable.
 *
 * Blocks, as the store does, on the store's thread.
 */
#ifndef CORE_BACKUP_STORE_ENCRYPTION_H
#define CORE_BACKUP_STORE_ENCRYPTION_H

#include "core/backup/store/store.h"

enum encryption_fault {
    ENCRYPTION_NO_FAULT,     /* success, or an error of the transfer or the sink */
    ENCRYPTION_KEY_MISMATCH, /* ERR_UNSUPPORTED: wrong or no key, or refused plaintext */
    ENCRYPTION_CORRUPT       /* ERR_CORRUPT: the ciphertext is modified or truncated */
};

struct encryption_object { /* as it is in the store */
    uint64_t bytes;
    uint32_t crc32c;
    bool encrypted;
};

/* As store_get(), but the sink gets plaintext, which is complete only on ERR_OK. out may
 * be NULL. */
MUST_USE enum err encryption_get(struct store *s, const char *name,
                                 const struct store_sink *sink,
                                 struct encryption_object *out, struct why *why);

/* Why the store's latest encryption_get() failed. The error code alone cannot tell,
 * because the transfer and the sink use the same codes. */
enum encryption_fault encryption_last_fault(const struct store *s);

#endif
