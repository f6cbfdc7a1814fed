/* SPDX-License-Identifier: MIT */
/*
 * Read-only survey of a stopped node's data directory, for decisions that must come before
 * any file changes. Opening the log or the snapshot store would repair and convert them.
 */
#ifndef CORE_NODE_STARTUP_SURVEY_H
#define CORE_NODE_STARTUP_SURVEY_H

#include <stdbool.h>
#include <stdint.h>

struct survey {
    uint64_t snapshot_index; /* of the newest snapshot; 0 if there is none */
    uint32_t meter;  /* of a write in the tail (verdict_table.h); 0 if none has one */
    bool has_tail;   /* the log has writes after the newest snapshot, or is unreadable */
    uint32_t sqlite; /* version number of the SQLite that took it; 0 if unknown */
    bool has_users;  /* it has stored users, or had some */
};

struct survey survey_directory(const char *dir);

#endif
