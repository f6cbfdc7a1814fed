/* SPDX-License-Identifier: MIT */
/*
 * words: what people read when a system call or a request failed.  Pure; any thread.
 */
#ifndef CLI_WORDS_H
#define CLI_WORDS_H

#include <stddef.h>

enum { WORDS_ERRNO_MAX = 96, WORDS_STATUS_MAX = 48 };

/* The words for an errno, as the tools of the reference print them: first letter small.
 */
const char *words_errno(int e, char out[WORDS_ERRNO_MAX]);

/* libcurl's words for a failure, or better ones: OpenSSL calls an answer in clear text a "wrong
 * version number". */
const char *words_transfer(const char *error);

/* What to do about an error of the server, as a line; "" if its words say all. */
const char *words_advice(const char *error);

/* "503 Service Unavailable"; an unknown status gives the number alone. */
const char *words_status(int status, char out[WORDS_STATUS_MAX]);

#endif
