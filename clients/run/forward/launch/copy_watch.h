/* SPDX-License-Identifier: MIT */
/*
 * Warns when a program reads the placeholder, as a backup that copies the file does.
 *
 * The sqlite3 shell reads the header before each open. The library then reads the witness
 * file, which cancels one read of the placeholder. Other programs get no such allowance,
 * because inotify names no process: it would hide a copy that precedes their start.
 */
#ifndef CLIENTS_RUN_FORWARD_LAUNCH_COPY_WATCH_H
#define CLIENTS_RUN_FORWARD_LAUNCH_COPY_WATCH_H

#include <stdbool.h>

struct copy_watch {
    const char *path;
    int fd, witness_watch;
    unsigned reads;  /* that are neither reported nor cancelled */
    bool is_reading; /* the last one's file is still open */
};

/* The path is absolute, need not exist yet, and must outlive the watch. */
void copy_watch_start(struct copy_watch *watch, const char *path, const char *witness);
/* Print the warning for reads. Unless it is the last call, a new read waits for the next
 * one. Never blocks. */
void copy_watch_check(struct copy_watch *watch, bool is_last);

#endif
