/* SPDX-License-Identifier: MIT */
/*
 * wrong_clock: preloaded into a process, moves its idea of the time of day.
 *
 * The file named by WRONG_CLOCK holds eight bytes: nanoseconds to add, as the machine
 * writes an integer.  It may be changed at any time.  Monotonic clocks stay right.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

static int64_t ahead_ns(void)
{
    static const volatile int64_t *_Atomic shared;
    const volatile int64_t *p = shared;

    if (p == NULL) {
        const char *path = getenv("WRONG_CLOCK");
        int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        void *m = mmap(NULL, sizeof *p, PROT_READ, MAP_SHARED, fd, 0);

        if (fd < 0 || m == MAP_FAILED) abort();
        shared = p = m;
    }
    return *p;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    static int (*_Atomic real)(clockid_t, struct timespec *);
    int rc;

    if (!real)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    rc = real(id, t);
    if (rc == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        int64_t ns = (int64_t)t->tv_sec * 1000000000 + t->tv_nsec + ahead_ns();

        t->tv_sec = ns / 1000000000;
        t->tv_nsec = ns % 1000000000;
    }
    return rc;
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
