/* SPDX-License-Identifier: MIT */
/* Times that users write. Pure; any thread. */
#ifndef CORE_BASE_TIMESTAMP_H
#define CORE_BASE_TIMESTAMP_H

#include <stdbool.h>
#include <time.h>

/* RFC 3339, such as "2027-03-01T12:00:00.5+01:00". With or_date, also "2027-03-01" for its start
 * in UTC. */
bool timestamp_parse(const char *text, bool or_date, struct timespec *out);

#endif
