/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "clients/run/pages/report.h"

enum { ACCOUNT_NAME_MAX = 32, LOOKUP_BYTES = 16384 };

/* Appends " USER:GROUP:". A name is empty if this host has none, or if it is too long. */
static void ownership_add_names(const struct stat *info, char out[STORE_OWNERS_MAX])
{
    char user_text[LOOKUP_BYTES], group_text[LOOKUP_BYTES];
    struct passwd user, *has_user = NULL;
    struct group group, *has_group = NULL;
    size_t len = strlen(out);

    getpwuid_r(info->st_uid, &user, user_text, sizeof user_text, &has_user);
    getgrgid_r(info->st_gid, &group, group_text, sizeof group_text, &has_group);
    snprintf(out + len, STORE_OWNERS_MAX - len, " %s:%s:",
             has_user && strlen(user.pw_name) <= ACCOUNT_NAME_MAX ? user.pw_name : "",
             has_group && strlen(group.gr_name) <= ACCOUNT_NAME_MAX ? group.gr_name : "");
}

void ownership_describe(const char *path, char out[STORE_OWNERS_MAX])
{
    struct stat file, directory;
    char numbers[STORE_OWNERS_MAX];

    if (stat(path, &file) || stat(dirname(strdupa(path)), &directory)) return;
    size_t len =
        (size_t)snprintf(numbers, sizeof numbers, "%u:%u:%o %u:%u:%o", file.st_uid,
                         file.st_gid, file.st_mode & 0777, directory.st_uid,
                         directory.st_gid, directory.st_mode & 07777);

    /* This runs at every commit, and looking up a name can be slow. */
    if (!strncmp(out, numbers, len) && out[len] == ' ') return;
    memcpy(out, numbers, len + 1);
    ownership_add_names(&file, out);
    ownership_add_names(&directory, out);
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

/* Reads one " USER:GROUP:", and takes this host's numbers for the names that it knows. */
static void ownership_translate(char **names, struct stat *info)
{
    char text[LOOKUP_BYTES];
    const char *user_name = strsep(names, ":"), *group_name = strsep(names, ":");
    struct passwd user, *has_user = NULL;
    struct group group, *has_group = NULL;

    if (!*names || *user_name++ != ' ') return;
    if (*user_name) getpwnam_r(user_name, &user, text, sizeof text, &has_user);
    if (*group_name) getgrnam_r(group_name, &group, text, sizeof text, &has_group);
    if (has_user && info->st_uid) info->st_uid = user.pw_uid;
    if (has_group && info->st_gid) info->st_gid = group.gr_gid;
}

static bool ownership_is_member(uid_t uid, gid_t gid)
{
    char user_text[LOOKUP_BYTES], group_text[LOOKUP_BYTES];
    struct passwd user, *has_user = NULL;
    struct group group, *has_group = NULL;

    getpwuid_r(uid, &user, user_text, sizeof user_text, &has_user);
    getgrgid_r(gid, &group, group_text, sizeof group_text, &has_group);
    for (char **name = has_user && has_group ? group.gr_mem : NULL; name && *name; name++)
        if (!strcmp(*name, user.pw_name)) return true;
    return has_user && user.pw_gid == gid;
}

struct ownership {
    const char *directory;
    struct stat file, parent; /* on the other host */
    struct stat here;         /* the directory on this one */
};

/* Has an operator prepared the directory for a group, or for the users of an ACL? */
static bool ownership_is_shared(const struct ownership *o)
{
    return o->here.st_mode & S_IWGRP &&
           (o->here.st_gid ||
            getxattr(o->directory, "system.posix_acl_access", NULL, 0) > 0);
}

/* Can the program write a file that has the directory's user and group? */
static bool ownership_suffices(const struct ownership *o)
{
    bool is_public = o->here.st_mode & S_IWOTH;
    bool has_same_group = o->here.st_gid == o->parent.st_gid;

    if (o->file.st_mode & S_IWOTH && (is_public || ownership_is_shared(o))) return true;
    if (!(o->file.st_mode & S_IWGRP)) return false;
    if (is_public && has_same_group) return o->file.st_gid == o->here.st_gid;
    return ownership_is_shared(o) ||
           (has_same_group && !o->parent.st_uid &&
            o->here.st_mode & o->parent.st_mode & S_IWGRP && !o->file.st_gid);
}

/* Can the file's user create files in the directory, which belongs to root? */
static bool ownership_admits(const struct ownership *o)
{
    const struct stat *here = &o->here, *there = &o->parent;
    bool was_roots = !there->st_uid && !(there->st_mode & S_IWOTH);

    if (here->st_mode & S_IWOTH || (was_roots && !(there->st_mode & S_IWGRP)))
        return true;
    if (!(here->st_mode & S_IWGRP)) return false;
    return (was_roots && here->st_gid == there->st_gid) ||
           (here->st_gid && (here->st_gid == o->file.st_gid || !o->file.st_uid ||
                             ownership_is_member(o->file.st_uid, here->st_gid)));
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
static bool ownership_adopt(const struct ownership *o, bool is_new)
{
    const struct stat *wanted = &o->parent;

    if (!is_new && (!(o->here.st_mode & S_IROTH) || ownership_is_shared(o))) return false;
    DIR *directory = opendir(o->directory);
    bool is_unused = directory;

    for (struct dirent *entry; is_unused && (entry = readdir(directory));)
        is_unused = ownership_is_launchers(entry->d_name);
    bool adopted = is_unused &&
                   !fchown(dirfd(directory), wanted->st_uid, wanted->st_gid) &&
                   ownership_set_mode(dirfd(directory), wanted->st_mode);

    if (directory) closedir(directory);
    if (adopted)
        report(
            "changed the owner of %s to %u:%u, and its mode to %o, as on the other host",
            o->directory, wanted->st_uid, wanted->st_gid, wanted->st_mode);
    return adopted;
}

static void ownership_give(int fd, const char *path, const struct stat *copy, uid_t user,
                           gid_t group)
{
    if (copy->st_uid == user && copy->st_gid == group) return;
    if (!fchown(fd, user, group))
        report("changed the owner of %s to %u:%u, so that the program can write it", path,
               user, group);
    else
        report("warning: cannot give %s to user %u, who owns it on the other host: %s; "
               "after a takeover, that user may be unable to write it",
               path, user, strerror(errno));
}

void ownership_apply(const char *owners, const char *path, int fd, bool is_new_directory)
{
    struct ownership o = {.directory = dirname(strdupa(path))};
    const struct stat *here = &o.here;
    struct stat copy;

    if (geteuid() != 0 || !ownership_parse(&owners, &o.file) ||
        !ownership_parse(&owners, &o.parent) || stat(o.directory, &o.here) ||
        fstat(fd, &copy) || (copy.st_uid && copy.st_uid != here->st_uid))
        return;
    char *names = strdupa(owners);

    ownership_translate(&names, &o.file);
    ownership_translate(&names, &o.parent);
    /* Hosts may number a user differently. Then its directory decides. */
    if ((here->st_uid && here->st_uid != o.parent.st_uid) || ownership_suffices(&o)) {
        ownership_give(fd, path, &copy, here->st_uid, here->st_gid);
        return;
    }
    bool is_usable = here->st_uid || ownership_admits(&o);

    if (!is_usable && !ownership_adopt(&o, is_new_directory)) {
        report(
            "warning: %s belongs to root here, and to %u:%u with mode %o on the other "
            "host; after a takeover, a program that is not root may be unable to write "
            "%s; use chown and chmod",
            o.directory, o.parent.st_uid, o.parent.st_gid, o.parent.st_mode, path);
        return;
    }
    if (!o.file.st_gid || (is_usable && here->st_gid && here->st_gid != o.parent.st_gid))
        o.file.st_gid = here->st_gid;
    ownership_give(fd, path, &copy, o.file.st_uid ? o.file.st_uid : here->st_uid,
                   o.file.st_gid);
}
