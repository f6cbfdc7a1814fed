/* SPDX-License-Identifier: MIT */
#include "core/base/trickle.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/io.h"

enum {
    STEP_NS = 300000, /* about one sync of a fast disk */
    PAUSE_PARTS = 2,  /* a pause is this many times as long as its step */
    IDLE_NS = 100000000,
    STEP_MIN_BYTES = 64 << 10,
    STEP_MAX_BYTES = 4 << 20,
    FREE_STEP_BYTES = 1 << 20,
    FREE_PAUSE_NS = 5000000
};

int trickle_file(int fd, uint64_t offset, uint64_t until_ms)
{
    const unsigned flags =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    uint64_t bytes = STEP_MIN_BYTES;
    struct stat st;

    if (fstat(fd, &st) != 0) return 0;
    while (offset < (uint64_t)st.st_size && clock_real_ms() < until_ms) {
        const uint64_t begun_ns = clock_mono_ns(clock_real());

        if (begun_ns > io_last_sync_ns() + IDLE_NS) break;
        if (sync_file_range(fd, (off_t)offset, (off_t)bytes, flags) != 0)
            return errno == ENOSYS || errno == EPERM ? 0 : errno; /* a sandbox refuses */
        const uint64_t took_ns = clock_mono_ns(clock_real()) - begun_ns;

        offset += bytes;
        /* How many pages of a range are dirty is unknown, so its size follows the time. */
        if (took_ns > STEP_NS)
            bytes = MAX(bytes / 2, STEP_MIN_BYTES);
        else if (took_ns < STEP_NS / 2)
            bytes = MIN(2 * bytes, STEP_MAX_BYTES);
        (void)nanosleep(
            &(struct timespec){.tv_nsec = (long)(PAUSE_PARTS * MIN(took_ns, STEP_NS))},
            NULL);
    }
    return 0;
}

void trickle_truncate(int fd)
{
    static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
    struct stat st;

    if (fstat(fd, &st) != 0) return;
    pthread_mutex_lock(&turn);
    for (off_t size = st.st_size - FREE_STEP_BYTES; size > 0; size -= FREE_STEP_BYTES) {
        if (clock_mono_ns(clock_real()) > io_last_sync_ns() + IDLE_NS ||
            ftruncate(fd, size) != 0)
            break;
        (void)nanosleep(&(struct timespec){.tv_nsec = FREE_PAUSE_NS}, nullptr);
    }
    pthread_mutex_unlock(&turn);
}
