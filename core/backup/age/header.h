/* SPDX-License-Identifier: MIT */
/*
 * The text header of an age file, which wraps a file key for each recipient. Private to
 * this module.
 *
 *   age-encryption.org/v1
 *   -> X25519 SHARE          one stanza per recipient: arguments,
 *   BODY                     then base64 up to a line of fewer than 64 characters
 *   --- MAC
 *
 * Thread: any.
 */
#ifndef CORE_BACKUP_AGE_HEADER_H
#define CORE_BACKUP_AGE_HEADER_H

#include "core/backup/age/keys.h"
#include "core/base/buf.h"

#define AGE_MAC_MARK "---"

enum { AGE_FILE_KEY_BYTES = 16 };

/* Write the header into out, which must be empty. */
MUST_USE enum err age_header_write(struct buf *out,
                                   const uint8_t file_key[AGE_FILE_KEY_BYTES],
                                   const struct age_keys *keys, struct why *why);

/* Parse and authenticate a complete header. ERR_CORRUPT; ERR_UNSUPPORTED if it is well
 * formed but no identity matches. */
MUST_USE enum err age_header_read(uint8_t file_key[AGE_FILE_KEY_BYTES], const char *text,
                                  size_t len, const struct age_keys *keys,
                                  struct why *why);

#endif
