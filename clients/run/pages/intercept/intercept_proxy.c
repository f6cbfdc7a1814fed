/* SPDX-License-Identifier: MIT */
/*
 * What the launcher must do in the program's place. Each step uses the caller's path and
 * credentials, so it fails where the kernel would refuse the caller.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/intercept/intercept_calls.h"

/* The flags of a descriptor that the program has opened with O_WRONLY, and cannot write. */
enum { WITHOUT_WRITES = O_RDONLY | O_APPEND };

/* It protects the umask, and orders an open after one that a signal has withdrawn. */
static pthread_mutex_t opening = PTHREAD_MUTEX_INITIALIZER;

bool intercept_identify(struct identity *out, const struct trap *trap,
                        const struct place *places)
{
    if (!identity_read(out, trap)) return false;
    if (place_check(&places[0], out, 0) &&
        (trap->type != TRAP_RENAME || place_check(&places[1], out, 1)))
        return true;
    identity_fini(out);
    return false;
}

int intercept_check_write(const struct trap *trap, const struct place *place)
{
    struct identity caller;

    if (!intercept_identify(&caller, trap, place)) return errno;
    const int fd = identity_open(&caller, place->directory, place->name,
                                 O_WRONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    const int error = fd >= 0 || !place->exists ? RETURN_ZERO : errno;

    identity_fini(&caller);
    if (fd >= 0) close(fd);
    return error;
}

int intercept_check_truncate(const struct trap *trap, const struct place *place)
{
    char link[TRAP_LINK_MAX];
    struct rlimit limit;
    struct stat info;
    int64_t position;
    int flags;

    if (trap->offset < 0) return EINVAL;
    if (place && (flags = intercept_check_write(trap, place))) return flags;
    if (!place && !trap_read_fd_state(trap, &position, &flags))
        return intercept_unreadable(trap);
    if (!place && (flags & (O_ACCMODE | WITHOUT_WRITES)) == O_RDONLY) return EINVAL;
    if (!trap_exchange_limit(trap, RLIMIT_FSIZE, NULL, &limit) ||
        (rlim_t)trap->offset <= limit.rlim_cur)
        return RETURN_ZERO;
    trap_fd_link(trap, link);
    if (!place && stat(link, &info)) return intercept_unreadable(trap);
    /* The kernel refuses it, and also raises SIGXFSZ. */
    return trap->offset > (place ? &place->info : &info)->st_size ? CONTINUE
                                                                  : RETURN_ZERO;
}

/* A descriptor of --db is recognised by its path, which another mount changes. Replaces fd. */
static int intercept_reopen(int fd, const char *own_path, int flags)
{
    char link[TRAP_LINK_MAX], text[PATH_MAX] = "";

    flags &= ~(O_CREAT | O_EXCL | O_TRUNC);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    /* This serves touch(1), and no duplicate of it can write. */
    if ((flags & O_ACCMODE) == O_WRONLY)
        flags = (flags & ~O_ACCMODE) | WITHOUT_WRITES;
    else if (readlink(link, text, sizeof text - 1) > 0 && !strcmp(text, own_path))
        return fd;
    close(fd);
    return open(own_path, flags | O_NOFOLLOW | O_CLOEXEC);
}

static int intercept_open_as(struct intercept *in, const struct identity *caller,
                             const struct place *place, const char *own_path, bool is_log)
{
    const struct trap *trap = caller->trap;
    char path[PATH_MAX];
    int fd = identity_open(caller, place->directory, place->name,
                           trap->flags | O_NOFOLLOW, trap->mode & 07777);

    if (fd >= 0 && own_path) fd = intercept_reopen(fd, own_path, trap->flags);
    if (fd < 0) return errno;
    const bool sent = fd_range_return(in->range, trap, fd, is_log);

    close(fd);
    if (sent) return NO_RESPONSE;
    /* A restarted call must not find its own file. */
    if ((trap->flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL))
        unlinkat(place->directory, place->name, 0);
    if (!trap_is_waiting(trap)) return NO_RESPONSE;
    report_warning(
        "cannot give the program a descriptor for %s: it has reached its hard limit, "
        "or has lowered ulimit -n below %d",
        place_describe(place, path), in->range.low);
    return EMFILE;
}

int intercept_give(struct intercept *in, const struct trap *trap,
                   const struct place *place, const char *own_path, bool is_log)
{
    struct identity caller;

    if (!intercept_identify(&caller, trap, place)) return errno;
    pthread_mutex_lock(&opening);
    /* An open of an existing file has no effect until its descriptor is delivered. */
    const bool has_effect = !place->exists || trap->flags & (O_TRUNC | O_EXCL);
    const int response = !has_effect || trap_is_waiting(trap)
                             ? intercept_open_as(in, &caller, place, own_path, is_log)
                             : NO_RESPONSE;

    pthread_mutex_unlock(&opening);
    identity_fini(&caller);
    return response;
}

struct intercept_move {
    const struct place *places;
    unsigned flags;
};

static bool intercept_try_move(void *context)
{
    const struct intercept_move *move = context;
    const struct place *from = &move->places[0], *to = &move->places[1];

    return !renameat2(from->directory, from->name, to->directory, to->name, move->flags);
}

bool intercept_move(const struct identity *caller, const struct place places[2],
                    unsigned flags)
{
    return identity_run(caller, intercept_try_move,
                        &(struct intercept_move){places, flags});
}
