/* SPDX-License-Identifier: MIT */
#include "core/base/smallfile.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/base/io.h"

enum { PATH_BYTES = 4300 };

static void smallfile_print_sum(char out[SMALLFILE_SUM_BYTES + 1], const char *text,
                                size_t len)
{
    snprintf(out, SMALLFILE_SUM_BYTES + 1, "\nchecksum %08" PRIx32 "\n",
             crc32c(0, text, len));
}

enum err smallfile_replace(struct io *io, const char *dir, const char *name,
                           const void *data, size_t len, struct why *why)
{
    char path[PATH_BYTES], temporary[PATH_BYTES + 4];
    struct io_file *f = NULL;
    enum err e;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    (void)io->ops->unlink(io, temporary, NULL); /* it may be longer */
    e = io->ops->open(io, &f, temporary, IO_CREATE, why);
    if (!e) e = io->ops->write(f, 0, data, len, why);
    if (!e) e = io->ops->sync(f, why);
    io->ops->close(f);
    if (!e) e = io->ops->rename(io, temporary, path, why);
    if (!e) e = io->ops->sync_dir(io, dir, why);
    return e;
}

enum err smallfile_save(struct io *io, const char *dir, const char *name,
                        const char *text, struct why *why)
{
    size_t len = strlen(text);
    char *all = malloc(len + SMALLFILE_SUM_BYTES + 1);
    enum err e;

    if (all == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    memcpy(all, text, len);
    smallfile_print_sum(all + len, text, len);
    e = smallfile_replace(io, dir, name, all, len + SMALLFILE_SUM_BYTES, why);
    explicit_bzero(all, len); /* it may be a secret */
    free(all);
    return e;
}

/* Take the checksum off.  A text that has none is an earlier version's. */
static bool smallfile_is_sound(struct smallfile *f)
{
    char sum[SMALLFILE_SUM_BYTES + 1];
    char *end = strstr(f->text, "\nchecksum ");

    /* The text may have such a line, too. */
    for (char *later = end; later; later = strstr(later + 1, "\nchecksum ")) end = later;
    f->bare = end == NULL;
    if (f->len == 0 || strlen(f->text) != f->len) return false;
    if (f->bare) return true;
    f->len = (size_t)(end - f->text);
    smallfile_print_sum(sum, f->text, f->len);
    if (strcmp(end, sum) != 0) return false;
    *end = '\0';
    return true;
}

enum err smallfile_load(struct smallfile *f, struct io *io, const char *dir,
                        const char *name, struct why *why)
{
    char path[PATH_BYTES];
    struct io_file *file;
    enum err e;

    f->len = 0;
    f->text[0] = '\0';
    snprintf(path, sizeof path, "%s/%s", dir, name);
    e = io->ops->open(io, &file, path, IO_READ, why);
    if (e) return e;
    e = io_read_stored(io, file, 0, f->text, f->size - 1, &f->len, why);
    io->ops->close(file);
    f->text[e ? 0 : f->len] = '\0';
    if (e == ERR_CORRUPT) return err_wrap(why, e, "%s is corrupt", path);
    if (e || smallfile_is_sound(f)) return e;
    f->text[0] = '\0';
    return why_set(why, ERR_CORRUPT, "%s is corrupt", path);
}

void smallfile_put_aside(struct io *io, const char *dir, const char *name)
{
    char path[PATH_BYTES], aside[PATH_BYTES + 10];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    snprintf(aside, sizeof aside, "%s-damaged", path);
    (void)io->ops->rename(io, path, aside, NULL);
}
