/* SPDX-License-Identifier: MIT */
/* Maps failures to Hrana's error codes. The results borrow the message. Pure. */
#ifndef GATEWAY_HRANA_ERRORS_H
#define GATEWAY_HRANA_ERRORS_H

#include "gateway/hrana/statement.h"

/* Applications retry on either the code SQLITE_BUSY or these words. */
#define HRANA_LOCKED "database is locked"

/* From an extended result code; 0 if unknown. */
struct hrana_error hrana_error_of_sqlite(int code, const char *message);

/* From a failed request. unknown: it may have changed the database. The code is
 * SQLITE_BUSY only if it certainly did not. May extend the text of why. */
struct hrana_error hrana_error_of_request(struct why *why, bool unknown);

#endif
