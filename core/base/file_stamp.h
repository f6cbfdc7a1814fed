/* SPDX-License-Identifier: MIT */
/* Detects that a file was changed or replaced, without reading it. Any thread. */
#ifndef CORE_BASE_FILE_STAMP_H
#define CORE_BASE_FILE_STAMP_H

#include <stdbool.h>
#include <sys/stat.h>

struct file_stamp {
    dev_t dev;
    ino_t ino;
    off_t size;
    struct timespec changed;
};

/* All zero if path is NULL or does not exist. */
static inline struct file_stamp file_stamp_take(const char *path)
{
    struct stat st;

    if (!path || stat(path, &st) != 0) return (struct file_stamp){0};
    return (struct file_stamp){st.st_dev, st.st_ino, st.st_size, st.st_mtim};
}

static inline bool file_stamp_equal(const struct file_stamp *a,
                                    const struct file_stamp *b)
{
    return a->dev == b->dev && a->ino == b->ino && a->size == b->size &&
           a->changed.tv_sec == b->changed.tv_sec &&
           a->changed.tv_nsec == b->changed.tv_nsec;
}

#endif
