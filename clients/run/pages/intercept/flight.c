/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/intercept/flight.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/report.h"

enum {
    FIRST_PAUSE_US = 50,
    LONGEST_PAUSE_US = 2000,
    PATIENCE_US = 10000000,
    /* Over 10 ms of CPU time, which no call needs before it locks its directories. */
    BUSY_TICKS = 3,
    SLOW_WRITE_BYTES = 1 << 20, /* a write gets both limits again for each such amount */
    FIELDS_BEFORE_TIMES = 11    /* in /proc/PID/stat, from the state */
};

static void flight_clear(struct flight *flight)
{
    atomic_store(&flight->thread, 0);
    while (flight->n_places > 0) place_close(&flight->places[--flight->n_places]);
    if (flight->write.patch.len && flight->write.own_fd >= 0) close(flight->write.own_fd);
    free(flight->write.patch.data);
    flight->write.patch = (struct page_patch){0};
}

static void flight_continue(struct flight *flight, const struct trap *trap)
{
    flight->call_number = trap->number;
    atomic_store(&flight->thread, trap->thread);
    atomic_store(&flight->running_id, trap->id);
    if (!trap_continue(trap)) atomic_store(&flight->running_id, 0);
}

bool flight_start(struct flight *flight, const struct trap *trap,
                  const struct place *places)
{
    for (int i = 0; i < (trap->type == TRAP_RENAME ? 2 : 1); i++, flight->n_places++) {
        flight->places[i] = places[i];
        flight->places[i].directory = fcntl(places[i].directory, F_DUPFD_CLOEXEC, 0);
        if (flight->places[i].directory >= 0) continue;
        flight_clear(flight);
        return false;
    }
    flight_continue(flight, trap);
    return true;
}

void flight_start_write(struct flight *flight, const struct trap *trap,
                        struct page_patch patch, bool moves_position)
{
    char link[TRAP_LINK_MAX];

    trap_fd_link(trap, link);
    flight->write.patch = patch;
    flight->write.callers_fd = trap->fd;
    flight->write.own_fd = open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    flight->write.moves_position = moves_position;
    flight_continue(flight, trap);
}

void flight_on_trap(struct flight *flight, const struct trap *trap)
{
    uint64_t id = atomic_load(&flight->running_id);

    /* A call that a signal has withdrawn may be an earlier one. */
    if (id && atomic_load(&flight->thread) == trap->thread && trap_is_waiting(trap))
        atomic_compare_exchange_strong(&flight->running_id, &id, 0);
}

static bool flight_has_source(const struct flight *flight, const struct place *place)
{
    struct stat info;

    return !fstatat(place->directory, place->name, &info, AT_SYMLINK_NOFOLLOW) &&
           outside_is_same_file(&info, &flight->places[0].info);
}

static bool flight_has_moved(const struct flight *flight)
{
    return (flight->n_places == 2 && flight_has_source(flight, &flight->places[1])) ||
           !flight_has_source(flight, &flight->places[0]);
}

static bool flight_has_written(const struct flight *flight)
{
    const struct page_patch *patch = &flight->write.patch;
    uint8_t found[PAGE_SIZE_MAX];

    for (size_t at = 0; at < patch->len; at += sizeof found) {
        const size_t len = MIN(sizeof found, patch->len - at);

        if (pread(flight->write.own_fd, found, len, (off_t)(patch->offset + at)) !=
                (ssize_t)len ||
            memcmp(found, patch->data + at, len) != 0)
            return false;
    }
    return true;
}

/* The position moves last, and the next write through the descriptor starts there. */
static bool flight_keeps_position(const struct flight *flight)
{
    const struct trap caller = {.thread = atomic_load(&flight->thread),
                                .fd = flight->write.callers_fd};
    int64_t position;
    int flags;

    return flight->write.patch.len && flight->write.moves_position &&
           trap_read_fd_state(&caller, &position, &flags) &&
           (uint64_t)position == flight->write.patch.offset;
}

static bool flight_has_effect(const struct flight *flight)
{
    return flight->n_places ? flight_has_moved(flight) : flight_has_written(flight);
}

/* The kernel holds the directories' locks from before it changes a name until it has queued
 * the events. A listing needs that lock. */
static void flight_pass_locks(const struct flight *flight)
{
    for (int i = 0; i < flight->n_places; i++) {
        const int fd = openat(flight->places[i].directory, ".", O_RDONLY | O_CLOEXEC);
        struct dirent64 first;

        if (fd < 0) continue;
        (void)getdents64(fd, &first, sizeof first);
        close(fd);
    }
}

static unsigned flight_slowness(const struct flight *flight)
{
    return 1 + (unsigned)(flight->write.patch.len / SLOW_WRITE_BYTES);
}

static bool flight_sleeps_elsewhere(const struct flight *flight,
                                    const struct trap *thread)
{
    char text[256], *arguments;

    if (!trap_read_text(thread, "syscall", text, sizeof text) || *text == 'r')
        return false;
    return strtol(text, &arguments, 10) != flight->call_number ||
           (!flight->n_places && strtol(arguments, NULL, 16) != flight->write.callers_fd);
}

/* A call that fails leaves no trace, except that its thread goes on to something else. */
static bool flight_thread_has_left(const struct flight *flight, long *first_ticks)
{
    const struct trap thread = {.thread = atomic_load(&flight->thread)};
    char name[32], text[512], *at;

    snprintf(name, sizeof name, "task/%d/stat", thread.thread);
    if (!trap_read_text(&thread, name, text, sizeof text))
        return errno == ENOENT || errno == ESRCH;
    if (!(at = strrchr(text, ')')) || strlen(at) < 3) return false;
    const char state = at[2];

    /* On FUSE, a write sleeps in state S. */
    if (!strchr(flight->n_places ? "RD" : "RDS", state)) return true;
    for (int i = 0; at && i <= FIELDS_BEFORE_TIMES; i++) at = strchr(at + 1, ' ');
    if (!at) return false;
    long ticks = strtol(at, &at, 10);

    ticks += strtol(at, NULL, 10);
    if (*first_ticks < 0) *first_ticks = ticks;
    return ticks >= *first_ticks + (long)BUSY_TICKS * flight_slowness(flight) ||
           (state != 'R' && flight_sleeps_elsewhere(flight, &thread));
}

static void flight_report_delay(const struct flight *flight, uint64_t waited_us)
{
    char path[PATH_MAX];

    report_warning("warning: the program's %s%s has not ended after %d s; it now counts "
                   "as another process's",
                   flight->n_places ? "rename or removal of " : "synchronous write",
                   flight->n_places ? place_describe(flight->places, path) : "",
                   (int)(waited_us / 1000000));
}

static void flight_wait(const struct flight *flight)
{
    const uint64_t patience_us = (uint64_t)PATIENCE_US * flight_slowness(flight);
    uint64_t waited_us = 0;
    unsigned pause_us = FIRST_PAUSE_US;
    long first_ticks = -1;

    while (atomic_load(&flight->running_id)) {
        if (waited_us >= patience_us) flight_report_delay(flight, waited_us);
        if (waited_us >= patience_us ||
            (!flight_keeps_position(flight) && flight_has_effect(flight)) ||
            flight_thread_has_left(flight, &first_ticks)) {
            flight_pass_locks(flight);
            return;
        }
        usleep(pause_us);
        waited_us += pause_us;
        if (pause_us < LONGEST_PAUSE_US) pause_us *= 2;
    }
}

bool flight_finish(struct flight *flight)
{
    flight_wait(flight);
    const bool has_effect = flight_has_effect(flight);

    flight_clear(flight);
    return has_effect;
}
