/* SPDX-License-Identifier: MIT */
#include "core/base/reclaim.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "core/base/lane.h"
#include "core/base/trickle.h"

enum {
    LARGE_BYTES = 1 << 20,
    AMPLE_BYTES = 1 << 30, /* free space, beyond twice the file's size */
    THREADS_MAX = 16,
    STACK_BYTES = 256 << 10
};

static atomic_uint n_threads;

bool reclaim_is_deferred(uint64_t file_bytes, uint64_t free_bytes)
{
    return file_bytes >= LARGE_BYTES && free_bytes >= AMPLE_BYTES + 2 * file_bytes;
}

static void *reclaim_main(void *fd)
{
    close((int)(intptr_t)fd);
    atomic_fetch_sub(&n_threads, 1);
    return NULL;
}

static void *reclaim_in_steps(void *fd)
{
    trickle_truncate((int)(intptr_t)fd);
    return reclaim_main(fd);
}

static bool reclaim_start(int fd, void *run(void *))
{
    void *arg = (void *)(intptr_t)fd;
    pthread_t thread;

    if (atomic_fetch_add(&n_threads, 1) < THREADS_MAX &&
        lane_thread(&thread, "reclaim", STACK_BYTES, run, arg, NULL) == ERR_OK) {
        pthread_detach(thread);
        return true;
    }
    atomic_fetch_sub(&n_threads, 1);
    return false;
}

static void reclaim_release(int fd, void *run(void *))
{
    struct statvfs disk;
    struct stat file;
    bool is_deferred = fstat(fd, &file) == 0 && file.st_nlink == 0 &&
                       fstatvfs(fd, &disk) == 0 &&
                       reclaim_is_deferred((uint64_t)file.st_size,
                                           (uint64_t)disk.f_bavail * disk.f_frsize);

    if (!is_deferred || !reclaim_start(fd, run)) close(fd);
}

void reclaim_close(int fd)
{
    reclaim_release(fd, reclaim_main);
}

void reclaim_close_sole(int fd)
{
    reclaim_release(fd, reclaim_in_steps);
}

int reclaim_remove(const char *path)
{
    /* Closing an O_PATH descriptor releases none of this process's locks on the file. */
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int result = remove(path), number = errno;

    if (fd >= 0) reclaim_close(fd);
    errno = number;
    return result;
}
