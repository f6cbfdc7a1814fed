/* SPDX-License-Identifier: MIT */
/* events: the change events that rqlite had queued but not delivered, in its fifo.db. Each voter
 * of rqlite has such a queue. Blocks; any thread. */
#ifndef CORE_ADOPTION_EVENTS_H
#define CORE_ADOPTION_EVENTS_H

#include "gateway/cdc/cdc.h"

/* A cdc_backlog, for a directory that may have been adopted. */
MUST_USE enum err events_each(const char *data_dir, struct cdc_backlog_reader *reader,
                              struct why *why);

#endif
