/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/pages/report.h"

void ownership_describe(const char *path, char out[STORE_OWNERS_MAX])
{
    struct stat file, directory;

    if (stat(path, &file) || stat(dirname(strdupa(path)), &directory)) return;
    snprintf(out, STORE_OWNERS_MAX, "%u:%u:%o %u:%u:%o", file.st_uid, file.st_gid,
             file.st_mode & 0777, directory.st_uid, directory.st_gid,
             directory.st_mode & 07777);
}

/* Reads one UID:GID:MODE, and moves past it. */
static bool ownership_parse(const char **text, struct stat *out)
{
    char *end;

    out->st_uid = (uid_t)strtoul(*text, &end, 10);
    if (*end != ':') return false;
    out->st_gid = (gid_t)strtoul(end + 1, &end, 10);
    if (*end != ':') return false;
    out->st_mode = (mode_t)strtoul(end + 1, &end, 8) & 07777;
    *text = end;
    return true;
}

/* Can every user who may create files in `there` do so in `here`, which belongs to root? */
static bool ownership_admits(const struct stat *here, const struct stat *there,
                             gid_t users_group)
{
    bool has_group = here->st_mode & S_IWGRP;

    if (here->st_mode & S_IWOTH) return true;
    if (there->st_uid || there->st_mode & S_IWOTH)
        return has_group && here->st_gid && here->st_gid == users_group;
    return !(there->st_mode & S_IWGRP) || (has_group && (here->st_gid || !there->st_gid));
}

static bool ownership_is_launchers(const char *name)
{
    const char *suffix = strrchr(name, '-');

    return !strcmp(name, ".") || !strcmp(name, "..") || !strcmp(name, "lost+found") ||
           (suffix && (!strcmp(suffix, "-rqlite") || !strcmp(suffix, "-standby")));
}

bool ownership_set_mode(int fd, mode_t mode)
{
    struct stat info;

    if (!fchmod(fd, mode)) return true;
    if (errno != EPERM || geteuid() != 0 || fstat(fd, &info) || fchown(fd, 0, (gid_t)-1))
        return false;
    bool is_set = !fchmod(fd, mode);

    return !fchown(fd, info.st_uid, (gid_t)-1) && is_set;
}

/* Takes over a directory that the launcher has created, or a new volume. */
static bool ownership_adopt(const char *path, const struct stat *wanted)
{
    DIR *directory = opendir(path);
    bool is_unused = directory;

    for (struct dirent *entry; is_unused && (entry = readdir(directory));)
        is_unused = ownership_is_launchers(entry->d_name);
    bool adopted = is_unused &&
                   !fchown(dirfd(directory), wanted->st_uid, wanted->st_gid) &&
                   ownership_set_mode(dirfd(directory), wanted->st_mode);

    if (directory) closedir(directory);
    return adopted;
}

void ownership_apply(const char *owners, const char *path, int fd)
{
    const char *directory = dirname(strdupa(path));
    struct stat file = {0}, parent = {0}, here, copy;

    if (geteuid() != 0 || !ownership_parse(&owners, &file) ||
        !ownership_parse(&owners, &parent) || stat(directory, &here) || fstat(fd, &copy))
        return;
    /* Hosts may number a user differently. Then its directory, or its earlier file, decides. */
    if ((here.st_uid && here.st_uid != parent.st_uid) ||
        (copy.st_uid && copy.st_uid != here.st_uid))
        return;
    if (!file.st_uid) file.st_uid = here.st_uid;
    if (!file.st_gid || (here.st_gid && here.st_gid != parent.st_gid))
        file.st_gid = here.st_gid;
    if (fchown(fd, file.st_uid, file.st_gid))
        report("warning: cannot give %s to user %u, who owns it on the other host: %s; "
               "after "
               "a takeover, that user may be unable to write it",
               path, file.st_uid, strerror(errno));
    if (here.st_uid || ownership_admits(&here, &parent, file.st_gid) ||
        ownership_adopt(directory, &parent))
        return;
    report(
        "warning: %s belongs to root here, and to %u:%u with mode %o on the other host; "
        "after a takeover, a program that is not root may be unable to write %s; use "
        "chown and chmod",
        directory, parent.st_uid, parent.st_gid, parent.st_mode, path);
}
