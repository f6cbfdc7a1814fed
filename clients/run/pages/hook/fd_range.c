/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/fd_range.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/pages/hook/trap.h"

enum { RANGE_SIZE_MAX = 4096, RANGES_MAX = 32 };

/*
 * The kernel silently replaces a descriptor that has the requested number. But it gives a
 * process the lowest free one, so a number is safe while enough lower ones are free.
 */
enum { SAFE_DISTANCE = 1024, SAFE_DISTANCE_MIN = 32 };

enum err fd_range_reserve(struct fd_range *out, struct why *why)
{
    enum { LEAST = 256, USUAL = 16384, MOST = 65536, CEILING = 1 << 30 };
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit)) return why_errno(why, "cannot read ulimit -n");
    rlim_t high = limit.rlim_cur < USUAL ? USUAL : limit.rlim_cur;

    if (high > MOST) high = MOST;
    if (high > limit.rlim_max) high = limit.rlim_max;
    if (high < LEAST)
        return why_set(why, ERR_UNSUPPORTED, "--pages needs a ulimit -n of at least %d",
                       LEAST);
    rlim_t size = high / 4 < RANGE_SIZE_MAX ? high / 4 : RANGE_SIZE_MAX;

    out->low = (int)(high - size);
    out->high = (int)high;
    out->ceiling = limit.rlim_max < CEILING ? (int)limit.rlim_max : CEILING;
    if (limit.rlim_cur >= high) return ERR_OK;
    limit.rlim_cur = high;
    return setrlimit(RLIMIT_NOFILE, &limit) ? why_errno(why, "cannot raise ulimit -n")
                                            : ERR_OK;
}

bool fd_range_next(struct fd_range *range)
{
    int end = range->high;

    if (end >= range->ceiling) return false;
    range->high = end < range->ceiling / 2 ? 2 * end : range->ceiling;
    range->low = range->high - RANGE_SIZE_MAX > end ? range->high - RANGE_SIZE_MAX : end;
    return true;
}

bool fd_range_contains(struct fd_range first, int fd)
{
    while (fd >= first.high && fd_range_next(&first)) continue;
    return fd >= first.low && fd < first.high;
}

enum fd_parity { PARITY_EVEN, PARITY_ODD, PARITY_ANY };

static bool fd_range_fits(int number, enum fd_parity parity)
{
    return parity == PARITY_ANY || number % 2 == (int)parity;
}

/* `table` is /proc/PID/fd. */
static bool fd_range_is_free(int table, int number)
{
    char name[16];
    struct stat info;

    snprintf(name, sizeof name, "%d", number);
    return fstatat(table, name, &info, AT_SYMLINK_NOFOLLOW) && errno == ENOENT;
}

/* Are at least `wanted` of the numbers in [from, to) free? */
static bool fd_range_has_free(int table, int from, int to, int wanted)
{
    _Alignas(struct dirent64) char entries[1024];
    int spare = to - from - wanted;
    ssize_t len = 0;

    /* A position in that directory is a descriptor's number, after "." and "..". */
    if (lseek(table, from + 2, SEEK_SET) < 0) return false;
    while (spare >= 0 && (len = getdents64(table, entries, sizeof entries)) > 0)
        for (ssize_t at = 0; at < len; spare--) {
            const struct dirent64 *entry = (const void *)(entries + at);

            if (strtol(entry->d_name, NULL, 10) >= to) return spare >= 0;
            at += entry->d_reclen;
        }
    return spare >= 0 && len == 0;
}

/* Goes on from the last choice, which was usually a journal's and is free again. */
static int fd_range_find(int table, struct fd_range range, enum fd_parity parity,
                         int *last)
{
    for (int i = range.low; i < range.high; i++, --*last) {
        if (*last < range.low || *last >= range.high) *last = range.high - 1;
        if (fd_range_fits(*last, parity) && fd_range_is_free(table, *last)) return *last;
    }
    return -1;
}

/* For a process near its limit. */
static int fd_range_find_highest(int table, const struct fd_range *ranges, int n,
                                 enum fd_parity parity)
{
    while (n-- > 0)
        for (int number = ranges[n].high - 1; number >= ranges[n].low; number--) {
            int nearby = number > SAFE_DISTANCE ? number - SAFE_DISTANCE : 0;

            if (!fd_range_fits(number, parity) || !fd_range_is_free(table, number))
                continue;
            return fd_range_has_free(table, nearby, number, SAFE_DISTANCE_MIN) ||
                           fd_range_has_free(table, 0, number, SAFE_DISTANCE_MIN)
                       ? number
                       : -1;
        }
    return -1;
}

/* Locked. Returns a number below `limit`, or -1. */
static int fd_range_choose(int table, struct fd_range range, enum fd_parity parity,
                           rlim_t limit)
{
    static int last[RANGES_MAX], last_range;
    struct fd_range ranges[RANGES_MAX];
    int n = 0;

    do {
        ranges[n] = range;
        if ((rlim_t)range.high > limit) ranges[n].high = (int)limit;
        n++;
    } while (fd_range_next(&range));
    /* A process with thousands of connections has filled the earlier ranges. */
    int first = fd_range_is_free(table, last[last_range]) ? 0 : last_range;
    bool is_safe = false;

    for (int i = 0; i < n; i++) {
        int low = ranges[i].low, gap = low / 2 < SAFE_DISTANCE ? low / 2 : SAFE_DISTANCE;

        is_safe = is_safe || fd_range_has_free(table, low - gap, low, gap);
        int number = is_safe && i >= first
                         ? fd_range_find(table, ranges[i], parity, &last[i])
                         : -1;

        last_range = i;
        if (number >= 0) return number;
    }
    last_range = 0;
    return fd_range_find_highest(table, ranges, n, parity);
}

/* The soft limit restricts new descriptors only, so it is raised for a moment. */
static bool fd_range_return_beyond(const struct trap *trap, int fd, int number,
                                   struct rlimit limit)
{
    struct rlimit raised = {limit.rlim_max, limit.rlim_max}, found;

    if (!trap_exchange_limit(trap, RLIMIT_NOFILE, &raised, &limit)) return false;
    bool added = trap_add_fd(trap, fd, number, !filter_holds_calls());

    /* Another thread of the process may have set its own limit in between. */
    if (trap_exchange_limit(trap, RLIMIT_NOFILE, &limit, &found) &&
        (found.rlim_cur != raised.rlim_cur || found.rlim_max != raised.rlim_max))
        trap_exchange_limit(trap, RLIMIT_NOFILE, &found, NULL);
    return added;
}

bool fd_range_return(struct fd_range first, const struct trap *trap, int fd, bool is_log)
{
    enum fd_parity parity = !first.has_directory ? PARITY_ANY
                            : is_log             ? PARITY_ODD
                                                 : PARITY_EVEN;
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    int table = trap_open_proc(trap, "fd", O_RDONLY | O_DIRECTORY);
    struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
    bool added = false;

    if (table < 0) return false;
    pthread_mutex_lock(&mutex);
    trap_exchange_limit(trap, RLIMIT_NOFILE, NULL, &limit);
    int number = fd_range_choose(table, first, parity, limit.rlim_max);

    if (number >= 0)
        added = (rlim_t)number < limit.rlim_cur
                    ? trap_add_fd(trap, fd, number, !filter_holds_calls())
                    : fd_range_return_beyond(trap, fd, number, limit);
    pthread_mutex_unlock(&mutex);
    close(table);
    /* A caller that has taken a descriptor is held as by trap_hold(). */
    if (added && filter_holds_calls()) trap_return_value(trap, number);
    errno = EMFILE;
    return added;
}
