/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* The launcher's. Constant after identity_init(). */
static struct identity own;
static struct __user_cap_data_struct own_sets[2];
static ino_t own_namespace;
static int own_error;

static _Thread_local enum { AS_LAUNCHER, AS_CALLER, IN_NAMESPACE } acting;
static _Thread_local bool has_other_groups;

/* Closes fd. A list of groups can be long. */
static char *identity_read_status(int fd)
{
    char *text = NULL;

    for (size_t size = 4096; fd >= 0; size *= 4) {
        const ssize_t len = (text = malloc(size)) ? pread(fd, text, size, 0) : -1;

        if (len > 0 && (size_t)len < size) {
            text[len] = 0;
            break;
        }
        free(text);
        text = NULL;
        if (len <= 0) break;
    }
    if (fd >= 0) close(fd);
    return text;
}

static bool identity_parse(struct identity *out, int status_fd)
{
    char *status = identity_read_status(status_fd);

    if (!status) return false;
    char *at = trap_field(status, "\nGroups:");

    *out = (struct identity){
        .user = trap_filesystem_id(trap_field(status, "\nUid:")),
        .group = trap_filesystem_id(trap_field(status, "\nGid:")),
        .groups = calloc(strcspn(at, "\n") / 2 + 1, sizeof(gid_t)),
        .capabilities = strtoull(trap_field(status, "\nCapEff:"), NULL, 16),
        .umask = (mode_t)strtoul(trap_field(status, "\nUmask:"), NULL, 8)};
    for (char *end; out->groups; at = end) {
        const gid_t group = (gid_t)strtoul(at, &end, 10);

        if (end == at) break;
        out->groups[out->n_groups++] = group;
    }
    free(status);
    return out->groups;
}

static void identity_restore_umask(void)
{
    umask(own.umask);
}

static void identity_init(void)
{
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct stat info;

    if (!identity_parse(&own, open("/proc/thread-self/status", O_RDONLY | O_CLOEXEC)) ||
        (own.capabilities && syscall(SYS_capget, &header, own_sets))) {
        own_error = errno;
        return;
    }
    if (!stat("/proc/self/ns/user", &info)) own_namespace = info.st_ino;
    /* A health check may start during identity_open(). */
    pthread_atfork(NULL, NULL, identity_restore_umask);
}

static bool identity_has_own_groups(const struct identity *identity)
{
    return identity->n_groups == own.n_groups &&
           !memcmp(identity->groups, own.groups, own.n_groups * sizeof(gid_t));
}

bool identity_read(struct identity *out, const struct trap *trap)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    char link[TRAP_LINK_MAX];
    struct stat info;

    pthread_once(&once, identity_init);
    if ((errno = own_error) ||
        !identity_parse(out, trap_open_proc(trap, "status", O_RDONLY)))
        return false;
    out->trap = trap;
    snprintf(link, sizeof link, "/proc/%d/ns/user", trap->thread);
    if (out->capabilities && !stat(link, &info) && info.st_ino != own_namespace) {
        out->nested_capabilities = out->capabilities;
        out->capabilities = 0;
    }
    out->is_own = out->user == own.user && out->group == own.group &&
                  out->capabilities == own.capabilities && !out->nested_capabilities &&
                  identity_has_own_groups(out);
    return true;
}

void identity_fini(struct identity *identity)
{
    const int error = errno;

    free(identity->groups);
    errno = error;
}

/* Unlike the C library's functions, these system calls affect only this thread. */
static bool identity_set_groups(const struct identity *identity)
{
    return !syscall(SYS_setgroups, identity->n_groups, identity->groups);
}

static bool identity_set_capabilities(uint64_t effective)
{
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct sets[2] = {own_sets[0], own_sets[1]};

    if (acting != IN_NAMESPACE && !own.capabilities) return true;
    for (int i = 0; i < 2; i++) {
        const uint32_t word = (uint32_t)(effective >> 32 * i);

        if (acting == IN_NAMESPACE)
            sets[i] = (struct __user_cap_data_struct){word, word, 0};
        sets[i].effective = word & sets[i].permitted;
    }
    return !syscall(SYS_capset, &header, sets);
}

static bool identity_set_ids(const struct identity *identity)
{
    has_other_groups = !identity_has_own_groups(identity);
    if (has_other_groups && !identity_set_groups(identity)) return false;
    setfsgid(identity->group);
    setfsuid(identity->user);
    errno = EPERM;
    /* These report a failure only through the next call. */
    return (gid_t)setfsgid((gid_t)-1) == identity->group &&
           (uid_t)setfsuid((uid_t)-1) == identity->user;
}

bool identity_assume(const struct identity *identity)
{
    if (identity->is_own || acting != AS_LAUNCHER) return true;
    acting = AS_CALLER;
    if (identity_set_ids(identity) && identity_set_capabilities(identity->capabilities))
        return true;
    identity_drop();
    return false;
}

void identity_drop(void)
{
    const int error = errno;

    if (acting != AS_CALLER) return;
    acting = AS_LAUNCHER;
    setfsuid(own.user);
    setfsgid(own.group);
    identity_set_capabilities(own.capabilities);
    if (has_other_groups) identity_set_groups(&own);
    errno = error;
}

struct identity_visit {
    const struct identity *identity;
    bool (*attempt)(void *);
    void *context;
    int user_namespace, error;
};

static int identity_visit(void *context)
{
    struct identity_visit *visit = context;

    if (identity_set_ids(visit->identity) &&
        !setns(visit->user_namespace, CLONE_NEWUSER) &&
        identity_set_capabilities(visit->identity->nested_capabilities))
        visit->error = visit->attempt(visit->context) ? 0 : errno;
    return 0;
}

/* Only a process with one thread can change its user namespace. */
static bool identity_run_in_namespace(struct identity_visit visit)
{
    _Alignas(16) char stack[128 << 10];

    visit.user_namespace = trap_open_proc(visit.identity->trap, "ns/user", O_RDONLY);
    if (visit.user_namespace >= 0) {
        acting = IN_NAMESPACE;
        const pid_t child = clone(identity_visit, stack + sizeof stack,
                                  CLONE_VM | CLONE_FILES | CLONE_VFORK, &visit);

        if (child > 0) waitpid(child, NULL, __WCLONE);
        acting = AS_LAUNCHER;
        close(visit.user_namespace);
    }
    errno = visit.error;
    return !visit.error;
}

bool identity_run(const struct identity *identity, bool (*attempt)(void *), void *context)
{
    const bool is_done = identity_assume(identity) && attempt(context);

    identity_drop();
    if (is_done || !identity->nested_capabilities || (errno != EACCES && errno != EPERM))
        return is_done;
    return identity_run_in_namespace(
        (struct identity_visit){identity, attempt, context, .error = errno});
}

struct identity_opening {
    int directory;
    const char *name;
    int flags;
    mode_t mode;
    int fd;
};

static bool identity_try_open(void *context)
{
    struct identity_opening *o = context;

    return (o->fd = openat(o->directory, o->name, o->flags | O_CLOEXEC, o->mode)) >= 0;
}

int identity_open(const struct identity *identity, int directory, const char *name,
                  int flags, mode_t mode)
{
    struct identity_opening opening = {directory, name, flags, mode, -1};
    /* The kernel applies it, because a default ACL overrides it. */
    const bool needs_umask = flags & O_CREAT && identity->umask != own.umask;

    if (needs_umask) umask(identity->umask);
    identity_run(identity, identity_try_open, &opening);
    if (needs_umask) identity_restore_umask();
    return opening.fd;
}
