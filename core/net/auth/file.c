/* SPDX-License-Identifier: MIT */
#include "core/net/auth/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_MAX = 16 << 20 };

static bool file_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static struct auth_stamp file_stamp_of(const struct stat *s)
{
    return (struct auth_stamp){.device = s->st_dev,
                               .inode = s->st_ino,
                               .size = s->st_size,
                               .modified = s->st_mtim,
                               .changed = s->st_ctim};
}

bool auth_file_changed(const char *path, const struct auth_stamp *stamp)
{
    struct auth_stamp now = {0};
    struct stat s;

    if (stat(path, &s) == 0) now = file_stamp_of(&s);
    return now.device != stamp->device || now.inode != stamp->inode ||
           now.size != stamp->size || !file_same_time(now.modified, stamp->modified) ||
           !file_same_time(now.changed, stamp->changed);
}

/* Up to cap bytes, or the end; -1. */
static ssize_t file_read_all(int fd, char *out, size_t cap)
{
    size_t got = 0;

    while (got < cap) {
        ssize_t n = read(fd, out + got, cap - got);

        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return -1;
        if (n == 0) break;
        got += (size_t)n;
    }
    return (ssize_t)got;
}

void auth_text_wipe(struct auth_text *text)
{
    if (text->bytes) explicit_bzero(text->bytes, text->len);
    free(text->bytes);
    *text = (struct auth_text){};
}

static enum err file_read_text(struct auth_text *out, int fd, size_t size,
                               struct why *why)
{
    /* One more shows that it has grown meanwhile. */
    *out = (struct auth_text){malloc(size + 1), size + 1};
    if (!out->bytes) return why_set(why, ERR_NOMEM, "out of memory");
    const ssize_t n = file_read_all(fd, out->bytes, size + 1);

    if (n < 0) return why_errno(why, "read");
    out->len = (size_t)n;
    return out->len > size ? why_set(why, ERR_BUSY, "is being written") : ERR_OK;
}

enum err auth_file_read(struct auth_text *out, const char *path, struct auth_stamp *stamp,
                        struct why *why)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat s;
    enum err e;

    *out = (struct auth_text){};
    memset(stamp, 0, sizeof *stamp);
    if (fd < 0) return why_errno(why, "open %s", path);
    if (fstat(fd, &s) != 0) {
        e = why_errno(why, "open %s", path);
        close(fd);
        return e;
    }
    *stamp = file_stamp_of(&s);
    if (!S_ISREG(s.st_mode) || s.st_size > FILE_MAX)
        e = why_set(why, ERR_INVALID, "not a file of at most %d MiB", FILE_MAX >> 20);
    else
        e = file_read_text(out, fd, (size_t)s.st_size, why);
    close(fd);
    return e ? err_wrap(why, e, "%s", path) : ERR_OK;
}
