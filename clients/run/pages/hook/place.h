/* SPDX-License-Identifier: MIT */
/*
 * The directory entry that a path of a trapped call names. It is resolved as the kernel
 * will resolve it for the caller, whose root, mounts and /proc/self are not the launcher's.
 *
 * One owner. Functions fail with errno set, and the call must then fail too.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_PLACE_H
#define CLIENTS_RUN_PAGES_HOOK_PLACE_H

#include <sys/stat.h>

#include "clients/run/pages/hook/identity.h"

struct place {
    int directory; /* O_PATH */
    struct stat directory_info;
    char name[NAME_MAX + 1];
    bool exists;
    struct stat info; /* zero unless it exists */
    bool is_nameless; /* a file that only a link in /proc leads to */
    bool has_links;   /* on the way to it */
    bool has_slash;   /* after its name, which must then be a directory's */
};

enum place_result {
    PLACE_FOUND,
    PLACE_INVALID,   /* the call would fail with the same error */
    PLACE_UNREADABLE /* the launcher may not inspect the process */
};

/* If the call follows a final symbolic link, so does this. The target need not exist. It may
 * search directories that the caller cannot. */
enum place_result place_find(struct place *out, const struct trap *trap, int which);
/* May the caller itself reach what place_find() has found? ESTALE: its path has changed. */
bool place_check(const struct place *place, const struct identity *caller, int which);
/* Another name in the same directory. A symbolic link is followed. */
enum place_result place_find_beside(struct place *out, const struct trap *trap,
                                    const struct place *other, const char *name);
/* After PLACE_FOUND. */
void place_close(struct place *place);

/* A path that works in this process while the place is open. */
enum { PLACE_PATH_MAX = NAME_MAX + 32 };
const char *place_path(const struct place *place, char out[PLACE_PATH_MAX]);
/* Its absolute path, for messages. */
const char *place_describe(const struct place *place, char out[PATH_MAX]);

#endif
