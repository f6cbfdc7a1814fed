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

/* What ownership_apply() has left to ownership_grant(). Each includes the one before. */
enum ownership_deferred { DEFERRED_NOTHING, DEFERRED_FILE, DEFERRED_DIRECTORY };

/* Leaves `out` unchanged if the file does not exist. */
void ownership_describe(const char *path, char out[STORE_OWNERS_MAX]);
/*
 * Applies a description to `fd`, which is to become the file at `path`, and to a directory
 * that has only the launcher's files. Only a launcher that is root does so. A number may be
 * another account's here, so it changes nothing that the program can already write, and no
 * private directory unless the launcher created it. It warns if the file's user will lack access.
 */
enum ownership_deferred ownership_apply(const char *owners, const char *path, int fd,
                                        bool is_new_directory);
/*
 * The program is changing to this user. If that is the other host's, by name or by number, it
 * is no unrelated account, so what was deferred gets its owners. Returns whether it was.
 */
bool ownership_grant(const char *owners, const char *path, uid_t user,
                     enum ownership_deferred deferred);
/*
 * After DEFERRED_DIRECTORY, the program is joining this group. The group gets what it can write
 * on the other host. That host's user may still be unrelated, and gets nothing.
 */
void ownership_grant_group(const char *owners, const char *path, gid_t group);
/* As fchmod(), also for a root without CAP_FOWNER that has given the file away. */
bool ownership_set_mode(int fd, mode_t mode);

#endif
