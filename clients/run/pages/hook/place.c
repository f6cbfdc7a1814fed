/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/place.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { LINKS_MAX = 40, PROC_ROOT_INODE = 1, MOUNT_NO_SYMLINKS = 0x2000 };

struct place_walk {
    const struct trap *trap;
    const struct identity *caller; /* NULL while it uses the launcher's credentials */
    struct place *place;           /* its directory is the current one */
    const char *path;
    int start; /* the directory of a relative path */
    int root;  /* -1 until it is needed */
    int links, error;
    bool follow, is_found, is_unreadable;
    bool has_descriptor; /* the rest is the path of a file that a link in /proc led to */
    char rest[2 * PATH_MAX];
};

static bool place_enter(struct place *place, int directory)
{
    if (directory < 0) return false;
    if (place->directory >= 0) close(place->directory);
    place->directory = directory;
    return true;
}

static int place_open_proc(struct place_walk *walk, const char *name)
{
    identity_drop();
    int fd = trap_open_proc(walk->trap, name, O_PATH);

    walk->is_unreadable |= fd < 0;
    return fd;
}

static int place_root(struct place_walk *walk)
{
    if (walk->root < 0) walk->root = place_open_proc(walk, "root");
    return walk->root;
}

static bool place_go_up(struct place_walk *walk)
{
    struct place *place = walk->place;
    struct stat here, root;

    if (place_root(walk) < 0 || fstat(walk->root, &root) ||
        fstat(place->directory, &here))
        return false;
    return (here.st_ino == root.st_ino && here.st_dev == root.st_dev) ||
           place_enter(place, openat(place->directory, "..", O_PATH | O_CLOEXEC));
}

static bool place_prepend(struct place_walk *walk, const char *text, const char *rest)
{
    size_t len = strlen(text), rest_len = strlen(rest);

    errno = ++walk->links > LINKS_MAX ? ELOOP : ENAMETOOLONG;
    if (walk->links > LINKS_MAX || len + rest_len >= sizeof walk->rest) return false;
    memmove(walk->rest + len, rest, rest_len + 1);
    memcpy(walk->rest, text, len);
    return true;
}

/* A link such as /proc/PID/fd/3 leads to a file, whatever its text says. */
static bool place_follow_descriptor(struct place_walk *walk, const char *text,
                                    const char *rest)
{
    struct place *place = walk->place;
    struct stat named;

    if (fstatat(place->directory, place->name, &place->info, 0)) return false;
    if (*rest || S_ISDIR(place->info.st_mode))
        return place_enter(place,
                           openat(place->directory, place->name, O_PATH | O_CLOEXEC)) &&
               place_prepend(walk, ".", rest);
    walk->has_descriptor = true;
    identity_drop();
    place->is_nameless = *text != '/' || lstat(text, &named) ||
                         named.st_ino != place->info.st_ino ||
                         named.st_dev != place->info.st_dev;
    return place->is_nameless || (place_enter(place, open("/", O_PATH | O_CLOEXEC)) &&
                                  place_prepend(walk, text + 1, ""));
}

/* fs.protected_symlinks forbids some links in sticky directories. */
static bool place_is_protected(const struct place *place)
{
    struct open_how how = {O_PATH | O_CLOEXEC, .resolve = RESOLVE_BENEATH};
    const long fd = syscall(SYS_openat2, place->directory, place->name, &how, sizeof how);

    if (fd >= 0) close((int)fd);
    return fd < 0 && errno == EACCES;
}

static bool place_follow(struct place_walk *walk, const char *rest)
{
    struct place *place = walk->place;
    char text[PATH_MAX];
    struct statfs system;
    struct stat here;

    if (fstatfs(place->directory, &system) || fstat(place->directory, &here))
        return false;
    bool is_proc = system.f_type == PROC_SUPER_MAGIC;

    place->has_links = true;
    errno = ELOOP;
    if (system.f_flags & MOUNT_NO_SYMLINKS ||
        (walk->caller && !*rest && here.st_mode & S_ISVTX && place_is_protected(place)))
        return false;
    if (is_proc && (!strcmp(place->name, "self") || !strcmp(place->name, "thread-self")))
        return place_enter(place, place_open_proc(walk, ".")) &&
               place_prepend(walk, ".", rest);
    ssize_t len = readlinkat(place->directory, place->name, text, sizeof text - 1);

    if (len < 0) return false;
    text[len] = 0;
    return is_proc && here.st_ino != PROC_ROOT_INODE
               ? place_follow_descriptor(walk, text, rest)
               : place_prepend(walk, text, rest);
}

/* Most paths have no link and no "..", and their directory takes one call. */
static const char *place_skip_directories(struct place *place, char *path)
{
    struct open_how how = {O_PATH | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_NO_SYMLINKS};
    char *slash = strrchr(path, '/');

    if (!slash || !slash[1] || strstr(path, "..")) return path;
    *slash = 0;
    long directory = syscall(SYS_openat2, place->directory, path, &how, sizeof how);

    *slash = '/';
    return place_enter(place, (int)directory) ? slash + 1 : path;
}

/* What /proc/sys contains depends on the caller's namespaces. It has no links and no databases. */
static bool place_is_kernel_setting(const struct place *place, const char *rest)
{
    char path[PATH_MAX];
    struct statfs system;

    if (strstr(rest, "..") || fstatfs(place->directory, &system) ||
        system.f_type != PROC_SUPER_MAGIC)
        return false;
    return strstr(place_describe(place, path), "/proc/sys/");
}

/* A process may always use its own entries in /proc, whatever their modes say. */
static bool place_is_callers_proc(const struct place_walk *walk)
{
    char path[PATH_MAX];
    struct statfs system;

    if (fstatfs(walk->place->directory, &system) || system.f_type != PROC_SUPER_MAGIC)
        return false;
    const char *proc = strstr(place_describe(walk->place, path), "/proc/");
    const long process = proc ? strtol(proc + strlen("/proc/"), NULL, 10) : 0;

    snprintf(path, sizeof path, "/proc/%d/task/%ld", walk->trap->thread, process);
    return !access(path, F_OK);
}

static bool place_choose_credentials(const struct place_walk *walk)
{
    if (!walk->caller) return true;
    if (!walk->has_descriptor && !place_is_callers_proc(walk))
        return identity_assume(walk->caller);
    identity_drop();
    return true;
}

static bool place_walk(struct place_walk *walk)
{
    struct place *place = walk->place;

    for (const char *at = walk->rest;;) {
        if (at == walk->rest) {
            if (*at == '/' &&
                (place_root(walk) < 0 ||
                 !place_enter(place, fcntl(walk->root, F_DUPFD_CLOEXEC, 0))))
                return false;
            if (!place_choose_credentials(walk)) return false;
            at = place_skip_directories(place, walk->rest + strspn(at, "/"));
        }
        if (!place_choose_credentials(walk)) return false;
        size_t len = strcspn(at, "/");
        const char *rest = at + len, *next = rest + strspn(rest, "/");

        errno = ENAMETOOLONG;
        if (len > NAME_MAX) return false;
        memcpy(place->name, at, len);
        place->name[len] = 0;
        if (!strcmp(place->name, "..") && !place_go_up(walk)) return false;
        if (!len || !strcmp(place->name, "..")) memcpy(place->name, ".", 2);
        place->has_slash = *rest;
        place->exists =
            !fstatat(place->directory, place->name, &place->info, AT_SYMLINK_NOFOLLOW);
        if (!place->exists) {
            place->info = (struct stat){0};
            if (errno != ENOENT) return false;
            bool found = !*next || place_is_kernel_setting(place, next);

            errno = ENOENT;
            return found;
        }
        if (S_ISLNK(place->info.st_mode) && (*next || walk->follow)) {
            if (!place_follow(walk, rest)) return false;
            if (place->is_nameless) return true;
            at = walk->rest;
        } else if (!*next) {
            errno = walk->trap->type == TRAP_OPEN && walk->trap->flags & O_CREAT
                        ? EISDIR
                        : ENOTDIR;
            return !*rest || S_ISDIR(place->info.st_mode);
        } else if (place_enter(place, openat(place->directory, place->name,
                                             O_PATH | O_DIRECTORY | O_CLOEXEC))) {
            at = next;
        } else {
            return false;
        }
    }
}

static bool place_try(void *context)
{
    struct place_walk *walk = context;
    struct place *place = walk->place;

    *place = (struct place){.directory = -1};
    walk->links = 0;
    walk->has_descriptor = false;
    bool found = (*walk->path == '/' ||
                  place_enter(place, fcntl(walk->start, F_DUPFD_CLOEXEC, 0))) &&
                 place_prepend(walk, walk->path, "") && place_walk(walk) &&
                 !fstat(place->directory, &place->directory_info);

    walk->is_found = found;
    walk->error = errno;
    if (!found) place_close(place);
    return found;
}

static void place_try_as(struct place_walk *walk, const struct identity *caller)
{
    if (place_root(walk) < 0) {
        walk->error = errno;
        return;
    }
    walk->caller = caller;
    if (!identity_run(caller, place_try, walk)) walk->error = errno;
}

/* Without `caller`, it first tries the launcher's credentials. */
static enum place_result place_resolve(struct place *out, const struct trap *trap,
                                       const struct identity *caller, int start,
                                       const char *path, bool follow)
{
    struct place_walk walk;
    struct identity identity;

    walk.trap = trap;
    walk.caller = NULL;
    walk.place = out;
    walk.start = start;
    walk.path = path;
    walk.follow = follow;
    walk.root = trap->resolve & RESOLVE_IN_ROOT ? fcntl(start, F_DUPFD_CLOEXEC, 0) : -1;
    walk.is_found = walk.is_unreadable = false;
    if (caller) {
        place_try_as(&walk, caller);
    } else if (!place_try(&walk) && !walk.is_unreadable &&
               identity_read(&identity, trap)) {
        /* The caller may get another error, or none: as on its own FUSE mount, or in a user
         * namespace. */
        if (!identity.is_own) place_try_as(&walk, &identity);
        identity_fini(&identity);
    }
    if (walk.root >= 0) close(walk.root);
    errno = walk.error;
    return walk.is_found        ? PLACE_FOUND
           : walk.is_unreadable ? PLACE_UNREADABLE
                                : PLACE_INVALID;
}

static bool place_follows(const struct trap *trap)
{
    if (trap->type != TRAP_OPEN) return trap->type == TRAP_TRUNCATE;
    return !(trap->flags & O_NOFOLLOW) &&
           (trap->flags & (O_CREAT | O_EXCL)) != (O_CREAT | O_EXCL);
}

/* Do the restrictions of openat2() forbid the path? */
static bool place_is_restricted(const struct trap *trap, int start, const char *path)
{
    struct open_how how = {O_PATH | O_CLOEXEC | (place_follows(trap) ? 0 : O_NOFOLLOW),
                           .resolve = trap->resolve};
    const int root = start < 0 ? trap_open_proc(trap, "root", O_PATH) : -1;

    if (start < 0 && !(how.resolve & RESOLVE_BENEATH)) how.resolve |= RESOLVE_IN_ROOT;
    const long fd =
        syscall(SYS_openat2, start < 0 ? root : start, path, &how, sizeof how);
    const int error = fd < 0 ? errno : 0;

    if (fd >= 0) close((int)fd);
    if (root >= 0) close(root);
    errno = error;
    /* RESOLVE_IN_ROOT, which only imitates the caller's root, forbids links in /proc. */
    return error == ELOOP ||
           (error == EXDEV &&
            trap->resolve & (RESOLVE_BENEATH | RESOLVE_NO_XDEV | RESOLVE_IN_ROOT));
}

static enum place_result place_find_as(struct place *out, const struct trap *trap,
                                       const struct identity *caller, int which)
{
    int directory = trap->paths[which].directory, start = -1;
    char path[PATH_MAX], link[32];

    if (!trap_read_path(trap, which, path))
        return errno == EFAULT || errno == ENAMETOOLONG ? PLACE_INVALID
                                                        : PLACE_UNREADABLE;
    errno = ENOENT;
    if (!*path) return PLACE_INVALID;
    snprintf(link, sizeof link, directory == AT_FDCWD ? "cwd" : "fd/%d", directory);
    if ((*path != '/' || trap->resolve & RESOLVE_IN_ROOT) &&
        (start = trap_open_proc(trap, link, O_PATH)) < 0) {
        if (errno != ENOENT) return PLACE_UNREADABLE;
        errno = EBADF;
        return PLACE_INVALID;
    }
    enum place_result result =
        caller && trap->resolve && place_is_restricted(trap, start, path)
            ? PLACE_INVALID
            : place_resolve(out, trap, caller, start, path, place_follows(trap));
    int error = errno;

    if (start >= 0) close(start);
    errno = error;
    return result;
}

enum place_result place_find(struct place *out, const struct trap *trap, int which)
{
    return place_find_as(out, trap, NULL, which);
}

bool place_check(const struct place *place, const struct identity *caller, int which)
{
    const struct trap *trap = caller->trap;
    struct place again;

    errno = trap->type == TRAP_RENAME ? ENOTDIR : trap->flags & O_CREAT ? EISDIR : ENOENT;
    if (place->has_slash && !place->exists) return false;
    if (caller->is_own && !place->has_links && !trap->resolve) return true;
    if (place_find_as(&again, trap, caller, which) != PLACE_FOUND) return false;
    place_close(&again);
    errno = ESTALE;
    return again.directory_info.st_ino == place->directory_info.st_ino &&
           again.directory_info.st_dev == place->directory_info.st_dev &&
           !strcmp(again.name, place->name);
}

enum place_result place_find_beside(struct place *out, const struct trap *trap,
                                    const struct place *other, const char *name)
{
    return place_resolve(out, trap, NULL, other->directory, name, true);
}

void place_close(struct place *place)
{
    int error = errno;

    if (place->directory >= 0) close(place->directory);
    errno = error;
}

const char *place_path(const struct place *place, char out[PLACE_PATH_MAX])
{
    snprintf(out, PLACE_PATH_MAX, "/proc/self/fd/%d/%s", place->directory, place->name);
    return out;
}

const char *place_describe(const struct place *place, char out[PATH_MAX])
{
    char link[32];

    snprintf(link, sizeof link, "/proc/self/fd/%d", place->directory);
    ssize_t len = readlink(link, out, PATH_MAX - sizeof place->name - 1);

    snprintf(out + (len > 1 ? len : 0), sizeof place->name + 1, "/%s", place->name);
    return out;
}
