/* SPDX-License-Identifier: MIT */
/*
 * wrong_clock: preloaded into a process, moves its clocks.
 *
 * The file named by WRONG_CLOCK holds two native 64-bit integers: the nanoseconds to add
 * to the time of day, and those to add to the monotonic clocks. The second may be missing,
 * and must never decrease. Both may be changed at any time.
 *
 * A jump does not wake a sleeping thread. It sees the new time when its wait ends.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

enum offset { TIME_OF_DAY, MONOTONIC, OFFSETS };

static int64_t ahead_ns(enum offset which)
{
    static const volatile int64_t *_Atomic shared;
    const volatile int64_t *p = shared;

    if (p == NULL) {
        const char *path = getenv("WRONG_CLOCK");
        int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        void *m = mmap(NULL, OFFSETS * sizeof *p, PROT_READ, MAP_SHARED, fd, 0);

        if (fd < 0 || m == MAP_FAILED) abort();
        shared = p = m;
    }
    return p[which];
}

static void add_ns(struct timespec *t, int64_t offset_ns)
{
    int64_t ns = (int64_t)t->tv_sec * 1000000000 + t->tv_nsec + offset_ns;

    t->tv_sec = ns / 1000000000;
    t->tv_nsec = ns % 1000000000;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    static int (*_Atomic real)(clockid_t, struct timespec *);
    int rc;

    if (!real)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    rc = real(id, t);
    if (rc != 0) return rc;
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)
        add_ns(t, ahead_ns(TIME_OF_DAY));
    if (id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_BOOTTIME)
        add_ns(t, ahead_ns(MONOTONIC));
    return 0;
}

/* The kernel compares a deadline with the true clock. A condition variable does not reveal
 * its clock, but only a time of day is as large as 30 years. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *deadline)
{
    struct timespec t = *deadline;

    if (t.tv_sec > 30L * 365 * 24 * 3600)
        return pthread_cond_clockwait(cond, mutex, CLOCK_REALTIME, &t);
    add_ns(&t, -ahead_ns(MONOTONIC));
    if (t.tv_sec < 0 || t.tv_nsec < 0) t = (struct timespec){0};
    return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &t);
}

time_t time(time_t *out)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}

int gettimeofday(struct timeval *t, void *zone)
{
    struct timespec now;

    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    t->tv_sec = now.tv_sec;
    t->tv_usec = now.tv_nsec / 1000;
    return 0;
}
