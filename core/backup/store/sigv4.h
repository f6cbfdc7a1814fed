/* SPDX-License-Identifier: MIT */
/*
 * AWS Signature Version 4 for S3 requests. Pure.
 *
 * libcurl's signer is not used because its canonical form varies between versions: 8.14
 * signs "%2B" in a query as "%20", and S3's continuation tokens contain "+".
 */
#ifndef CORE_BACKUP_STORE_SIGV4_H
#define CORE_BACKUP_STORE_SIGV4_H

#include <time.h>

#include "core/backup/store/aws.h"

/* Add Host, x-amz-date and Authorization to c, signing all of its headers, which must
 * include x-amz-content-sha256. The URL must be canonical already: percent-encoded, with
 * sorted parameters that each have a "=". */
MUST_USE enum err sigv4_sign(struct bucket_call *c, const struct aws_keys *keys,
                             const char *region, time_t now, struct why *why);

#endif
