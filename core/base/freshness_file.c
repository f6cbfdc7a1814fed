/* SPDX-License-Identifier: MIT */
#include "core/base/freshness_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static const char MAGIC[16] = "rqlited fresh 1"; /* ends with the format's version */

/* Processes with equal texts here have the same CLOCK_BOOTTIME. */
struct clock_identity {
    char boot_id[48], namespace_offsets[128];
};

struct page {
    char magic[sizeof MAGIC];
    struct clock_identity clock;
    struct freshness state;
};

/* text is zeroed, and stays so if the kernel lacks the file. */
static void freshness_read_text(const char *path, char *text, size_t cap)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) return;
    if (read(fd, text, cap - 1) < 0) text[0] = '\0';
    close(fd);
}

static struct clock_identity freshness_identify_clock(void)
{
    struct clock_identity c = {0};

    freshness_read_text("/proc/sys/kernel/random/boot_id", c.boot_id, sizeof c.boot_id);
    freshness_read_text("/proc/self/timens_offsets", c.namespace_offsets,
                        sizeof c.namespace_offsets);
    return c;
}

/* Returns NULL with errno set. */
static struct page *freshness_map(char path[PATH_MAX], const char *database, int flags)
{
    const bool writes = flags != O_RDONLY;
    void *page = MAP_FAILED;

    errno = ENAMETOOLONG;
    if (snprintf(path, PATH_MAX, "%s" FRESHNESS_FILE_SUFFIX, database) >= PATH_MAX)
        return NULL;
    const int fd = open(path, flags | O_CLOEXEC, 0640);

    if (fd < 0) return NULL;
    if (writes) (void)fchmod(fd, 0640); /* like the database, whatever the umask */
    /* An access raises SIGBUS if the file is short, or has a hole on a full disk. */
    int error = writes ? posix_fallocate(fd, 0, sizeof(struct page)) : 0;

    if (!error && lseek(fd, 0, SEEK_END) < (off_t)sizeof(struct page)) error = ENOENT;
    if (!error) {
        page = mmap(NULL, sizeof(struct page), PROT_READ | (writes ? PROT_WRITE : 0),
                    MAP_SHARED, fd, 0);
        error = errno;
    }
    close(fd);
    errno = error;
    return page == MAP_FAILED ? NULL : page;
}

enum err freshness_file_create(struct freshness **out, const char *database,
                               struct why *why)
{
    char path[PATH_MAX];
    struct page *page = freshness_map(path, database, O_RDWR | O_CREAT);

    if (!page) return why_errno(why, "cannot create %s", path);
    freshness_withdraw(&page->state);
    page->clock = freshness_identify_clock();
    memcpy(page->magic, MAGIC, sizeof MAGIC);
    *out = &page->state;
    return ERR_OK;
}

void freshness_file_remove(const char *database)
{
    char path[PATH_MAX];
    struct page *page = freshness_map(path, database, O_RDWR);

    if (!page) return;
    freshness_withdraw(&page->state);
    freshness_file_close(&page->state);
    unlink(path);
}

enum err freshness_file_open(const struct freshness **out, const char *database,
                             struct why *why)
{
    char path[PATH_MAX];
    const struct clock_identity clock = freshness_identify_clock();
    const struct page *page = freshness_map(path, database, O_RDONLY);
    enum err e = ERR_OK;

    if (!page && errno == ENOENT)
        return why_set(why, ERR_NOT_FOUND, "%s does not exist", path);
    if (!page) return why_errno(why, "cannot open %s", path);
    if (memcmp(page->magic, MAGIC, sizeof MAGIC) != 0)
        e = why_set(why, ERR_UNSUPPORTED, "%s has an unknown format", path);
    else if (memcmp(&page->clock, &clock, sizeof clock) != 0)
        e = why_set(why, ERR_STALE,
                    "%s was written before a reboot, on another host or in another time "
                    "namespace",
                    path);
    if (e)
        freshness_file_close(&page->state);
    else
        *out = &page->state;
    return e;
}

void freshness_file_close(const struct freshness *f)
{
    if (f) munmap((char *)f - offsetof(struct page, state), sizeof(struct page));
}
