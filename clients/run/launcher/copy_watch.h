/* SPDX-License-Identifier: MIT */
/* Warns when a program reads the placeholder, as a backup that copies the file does. */
#ifndef CLIENTS_RUN_LAUNCHER_COPY_WATCH_H
#define CLIENTS_RUN_LAUNCHER_COPY_WATCH_H

/* The path is absolute, and need not exist yet. Returns a descriptor, or -1. */
int copy_watch_start(const char *path);
/* Print the warning if there was a read since the last call. Never blocks. */
void copy_watch_check(int watch, const char *path);

#endif
