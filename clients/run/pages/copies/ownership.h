/* SPDX-License-Identifier: MIT */
/*
 * Gives a standby's files the owners that they have on the application's owner, so that a
 * program that drops root can still write them. The cluster stores them as the text
 * "UID:GID:MODE UID:GID:MODE USER:GROUP: USER:GROUP:", for a file and its directory. Version 1.2
 * writes and reads only the numbers. Any thread.
 */
#ifndef CLIENTS_RUN_PAGES_OWNERSHIP_H
#define CLIENTS_RUN_PAGES_OWNERSHIP_H

#include "clients/run/pages/cluster/store.h"

/* Leaves `out` unchanged if the file does not exist. */
void ownership_describe(const char *path, char out[STORE_OWNERS_MAX]);
/*
 * Applies a description to `fd`, which is to become the file at `path`, and to a directory
 * that has only the launcher's files. Only a launcher that is root does so. A number may be
 * another account's here, so it changes nothing that the program can already write, and no
 * private directory unless the launcher created it. It warns if the file's user will lack access.
 */
void ownership_apply(const char *owners, const char *path, int fd, bool is_new_directory);
/* As fchmod(), also for a root without CAP_FOWNER that has given the file away. */
bool ownership_set_mode(int fd, mode_t mode);

#endif
