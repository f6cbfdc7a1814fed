/* SPDX-License-Identifier: MIT */
#include "clients/run/common/placeholder.h"
#include "clients/run/pages/copies/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "clients/run/pages/report.h"
#include "clients/run/pages/tree/acl.h"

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
                             acl_is_member(o->file.st_uid, here->st_gid, false)));
}

static bool ownership_is_launchers(const char *name)
{
    const char *suffix = strrchr(name, '-');

    return !strcmp(name, ".") || !strcmp(name, "..") || !strcmp(name, "lost+found") ||
           strstr(name, CLUSTER_RECORD_SUFFIX) ||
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

static bool ownership_is_unused(const char *path)
{
    DIR *directory = opendir(path);
    bool is_unused = directory;

    for (struct dirent *entry; is_unused && (entry = readdir(directory));)
        is_unused = ownership_is_launchers(entry->d_name);
    if (directory) closedir(directory);
    return is_unused;
}

/* Gives the directory the owners and the mode that it has on the other host. */
static bool ownership_adopt(const struct ownership *o)
{
    const struct stat *wanted = &o->parent;

    if (o->here.st_uid == wanted->st_uid && o->here.st_gid == wanted->st_gid &&
        (o->here.st_mode & 07777) == wanted->st_mode)
        return true;
    int fd = open(o->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool adopted = fd >= 0 && !fchown(fd, wanted->st_uid, wanted->st_gid) &&
                   ownership_set_mode(fd, wanted->st_mode);

    if (fd >= 0) close(fd);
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
    if (!fchownat(fd, "", user, group, AT_EMPTY_PATH))
        report("changed the owner of %s to %u:%u, so that the program can write it", path,
               user, group);
    else
        report("warning: cannot give %s to user %u, its owner on the other host: %s; "
               "after a takeover, that user may be unable to write it",
               path, user, strerror(errno));
}

/* Fills in all but the directory's path. */
static bool ownership_read(struct ownership *o, const char *owners, bool uses_names)
{
    if (geteuid() != 0 || !ownership_parse(&owners, &o->file) ||
        !ownership_parse(&owners, &o->parent) || stat(o->directory, &o->here))
        return false;
    char *names = strdupa(uses_names ? owners : "");

    ownership_translate(&names, &o->file);
    ownership_translate(&names, &o->parent);
    return true;
}

/* Gives the file its owners, in a directory that keeps its own. */
static void ownership_give_file(const struct ownership *o, int fd, const char *path,
                                const struct stat *copy)
{
    const struct stat *here = &o->here;
    bool keeps_group =
        !o->file.st_gid || (here->st_gid && here->st_gid != o->parent.st_gid);

    ownership_give(fd, path, copy, o->file.st_uid ? o->file.st_uid : here->st_uid,
                   keeps_group ? here->st_gid : o->file.st_gid);
}

static void ownership_warn(const struct ownership *o, const char *path, bool awaits_user)
{
    const struct stat *parent = &o->parent;

    report("warning: %s belongs to root here, and to %u:%u with mode %o on the other "
           "host; after a takeover, a program that is %s may be unable to write %s; "
           "use chown and chmod",
           o->directory, parent->st_uid, parent->st_gid, parent->st_mode,
           awaits_user ? "neither root nor that user" : "not root", path);
    report("left the directory and the file to root; if the other host's owners are "
           "right for this host, run: chown %u:%u '%s'; chmod %o '%s'; "
           "chown -f %u:%u '%s'",
           parent->st_uid, parent->st_gid, o->directory, parent->st_mode, o->directory,
           o->file.st_uid, o->file.st_gid, path);
}

enum ownership_deferred ownership_apply(const char *owners, const char *path, int fd,
                                        bool is_new_directory)
{
    struct ownership o = {.directory = dirname(strdupa(path))}, numbered = o;
    const struct stat *here = &o.here;
    struct stat copy;

    if (!ownership_read(&o, owners, true) || !ownership_read(&numbered, owners, false) ||
        fstat(fd, &copy) || (copy.st_uid && copy.st_uid != here->st_uid))
        return DEFERRED_NOTHING;
    /* Hosts may number a user differently. Then its directory decides. */
    if (here->st_uid && here->st_uid != o.parent.st_uid) {
        ownership_give(fd, path, &copy, here->st_uid, here->st_gid);
        return DEFERRED_NOTHING;
    }
    bool is_usable = here->st_uid || ownership_admits(&o);
    /* The program may be in the directory's group, although /etc/group does not say so. */
    bool is_prepared =
        here->st_gid && here->st_gid != o.parent.st_gid && ownership_is_shared(&o);
    bool is_unused = !is_usable && (is_new_directory || !is_prepared) &&
                     ownership_is_unused(o.directory);
    bool is_volume =
        is_new_directory || (here->st_mode & S_IROTH && !ownership_is_shared(&o));
    enum ownership_deferred deferred = is_unused ? DEFERRED_DIRECTORY : DEFERRED_FILE;

    /* A directory with the same user and group shows that the hosts agree on accounts. */
    bool has_same_owners = here->st_uid && here->st_gid == o.parent.st_gid;

    if (!has_same_owners && ownership_suffices(&o)) {
        ownership_give(fd, path, &copy, here->st_uid, here->st_gid);
        return here->st_uid || (!is_unused && !o.file.st_uid) ? DEFERRED_NOTHING
                                                              : deferred;
    }
    if (!is_usable && !(is_unused && is_volume && ownership_adopt(&o))) {
        ownership_warn(&o, path, is_unused && !is_volume);
        return deferred;
    }
    if (!is_usable && o.file.st_gid) o.here.st_gid = o.parent.st_gid; /* it was adopted */
    ownership_give_file(&o, fd, path, &copy);
    /* The program may choose its user by number, although the name has another one here. */
    return numbered.file.st_uid != o.file.st_uid ? deferred : DEFERRED_NOTHING;
}

/* If root owns both the file and its directory, the program's user is unknown. */
static bool ownership_is_of(const struct ownership *o, uid_t user)
{
    return user == o->file.st_uid || user == o->parent.st_uid ||
           (!o->file.st_uid && !o->parent.st_uid);
}

/* Returns -1 unless it is a regular file with one name. */
static int ownership_open_plain(const char *path, struct stat *info)
{
    /* Closing an O_PATH descriptor keeps locks. */
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0 || (!fstat(fd, info) && S_ISREG(info->st_mode) && info->st_nlink == 1))
        return fd;
    close(fd);
    return -1;
}

static void ownership_share(const struct ownership *o, const char *path, gid_t group)
{
    const mode_t mode =
        (o->here.st_mode & 07777) | (o->parent.st_mode & (S_IRWXG | S_ISGID));
    struct stat copy;
    int fd = ownership_open_plain(path, &copy);

    if (fd < 0) return;
    if (group == o->file.st_gid && o->file.st_mode & S_IWGRP && !copy.st_uid)
        ownership_give(fd, path, &copy, 0, group);
    close(fd);
    if (group == o->parent.st_gid && o->parent.st_mode & S_IWGRP && !o->here.st_uid &&
        !ownership_is_shared(o) && !chown(o->directory, 0, group) &&
        !chmod(o->directory, mode))
        report("changed the group of %s to %u, and its mode to %o, so that the program "
               "can write it",
               o->directory, group, mode);
}

void ownership_grant_group(const char *owners, const char *path, gid_t group)
{
    struct ownership o = {.directory = dirname(strdupa(path))};

    if (group == 0 || group == (gid_t)-1) return;
    if (ownership_read(&o, owners, true)) ownership_share(&o, path, group);
    if (ownership_read(&o, owners, false)) ownership_share(&o, path, group);
}

bool ownership_grant(const char *owners, const char *path, uid_t user,
                     enum ownership_deferred deferred)
{
    struct ownership o = {.directory = dirname(strdupa(path))};
    struct stat copy;

    if (user == 0 || user == (uid_t)-1 || !ownership_read(&o, owners, true)) return false;
    uid_t named_user = o.file.st_uid;

    if (!ownership_is_of(&o, user) &&
        !(ownership_read(&o, owners, false) && ownership_is_of(&o, user)))
        return false;
    int fd = ownership_open_plain(path, &copy);

    if (fd >= 0 && deferred == DEFERRED_DIRECTORY)
        ownership_give(fd, path, &copy, o.file.st_uid, o.file.st_gid);
    else if (fd >= 0 && (!copy.st_uid || copy.st_uid == named_user))
        ownership_give_file(&o, fd, path, &copy); /* the program has chosen no owner */
    if (fd >= 0) close(fd);
    if (deferred == DEFERRED_DIRECTORY) ownership_adopt(&o);
    return true;
}
