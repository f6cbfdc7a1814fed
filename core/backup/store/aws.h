/* SPDX-License-Identifier: MIT */
/*
 * aws: the keys that requests to S3 are signed with, from where Amazon's own programs take
 * them [backup-config#s3].  Owner: that of the store.
 */
#ifndef CORE_ARCHIVE_AWS_H
#define CORE_ARCHIVE_AWS_H

#include "core/backup/store/bucket.h"

struct aws_keys { /* all zero: none yet */
    char id[256], secret[512], token[16 << 10];
    uint64_t until_ns; /* then they are looked for again */
    bool overdue;      /* kept because their source was unreachable */
};

/* Have k hold keys that are good now.  While their source is unreachable the previous keys
 * stay, until the caller clears id.  ERR_UNAUTHORIZED: there are none. */
MUST_USE enum err aws_find_keys(struct aws_keys *k, struct bucket *b, const char *region,
                                struct why *why);

/* Whether AWS says to retry a request that failed with this error code, whatever its status. */
bool aws_is_transient(const char *code);

#endif
