/* SPDX-License-Identifier: MIT */
#include "core/base/file_map.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/lane.h"

enum { SWEEP_US = 2000, SWEEPER_STACK_BYTES = 1 << 20 };

/* On a shared mapping, MADV_DONTNEED keeps the content. */
static void *file_map_sweep(void *arg)
{
    struct file_map *m = arg;

    while (!atomic_load(&m->closing)) {
        usleep(SWEEP_US);
        (void)madvise(m->data, m->len, MADV_DONTNEED);
    }
    return NULL;
}

enum err file_map_open(struct file_map *m, int fd, size_t len, struct why *why)
{
    *m = (struct file_map){.len = len};
    /* Without allocated blocks, a full disk would raise SIGBUS. */
    errno = posix_fallocate(fd, 0, (off_t)len);
    if (errno) return why_errno(why, "extend a scratch file");

    void *data = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (data == MAP_FAILED) return why_errno(why, "map a scratch file");
    m->data = data;

    enum err e =
        lane_thread(&m->sweeper, "sweeper", SWEEPER_STACK_BYTES, file_map_sweep, m, why);
    if (e) {
        munmap(data, len);
        m->data = NULL;
    }
    return e;
}

void file_map_close(struct file_map *m)
{
    if (!m->data) return;
    atomic_store(&m->closing, true);
    pthread_join(m->sweeper, NULL);
    munmap(m->data, m->len);
    m->data = NULL;
}

bool file_map_fits(size_t len)
{
    void *probe = mmap(NULL, len, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return probe != MAP_FAILED && munmap(probe, len) == 0;
}
