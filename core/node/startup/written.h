/* SPDX-License-Identifier: MIT */
/* Checks the log for writes, which an automatic restore must not replace. Before the threads start. */
#ifndef CORE_NODE_STARTUP_WRITTEN_H
#define CORE_NODE_STARTUP_WRITTEN_H

#include <stdbool.h>

struct blame;
struct wal;

/* A load counts only once it is complete and committed. An unreadable log counts. blame may be NULL. */
bool written_log_has_writes(struct wal *wal, struct blame *blame);

#endif
