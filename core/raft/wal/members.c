/* SPDX-License-Identifier: MIT */
#include "core/raft/wal/members.h"

#include <stdio.h>
#include <string.h>

#include "core/base/blob.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/smallfile.h"

#define MAGIC "members1"

enum {
    CRC_BYTES = 4,
    HEAD_BYTES = CRC_BYTES + sizeof MAGIC - 1,
    FILE_BYTES_MAX = 128 << 10, /* the most members with the longest names: 70 KB */
    PATH_BYTES = 4200
};

/* Everything in the file is right, or nothing of it is used. */
static enum err members_parse(struct blob **out, const struct blob *file,
                              const char *path, struct why *why)
{
    const uint8_t *p = file->data;

    if (file->len <= HEAD_BYTES || memcmp(p + CRC_BYTES, MAGIC, sizeof MAGIC - 1) != 0 ||
        get_le32(p) != crc32c(0, p + CRC_BYTES, file->len - CRC_BYTES))
        return why_set(why, ERR_CORRUPT, "%s is corrupt", path);
    *out = blob_copy(p + HEAD_BYTES, file->len - HEAD_BYTES);
    return *out ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

enum err members_load(struct blob **out, struct io *io, const char *dir, struct why *why)
{
    struct blob *file = blob_new(FILE_BYTES_MAX);
    char path[PATH_BYTES];
    struct io_file *f;
    size_t got = 0;
    enum err e;

    *out = NULL;
    if (file == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    snprintf(path, sizeof path, "%s/members", dir);
    e = io->ops->open(io, &f, path, IO_READ, why);
    if (!e) {
        e = io->ops->read(f, 0, file->data, FILE_BYTES_MAX, &got, why);
        file->len = (uint32_t)got;
        io->ops->close(f);
        e = e ? err_wrap(why, ERR_CORRUPT, "%s", path)
              : members_parse(out, file, path, why);
    }
    blob_unref(file);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

enum err members_save(struct io *io, const char *dir, const struct blob *config,
                      struct why *why)
{
    struct blob *all = blob_new(HEAD_BYTES + config->len);
    enum err e;

    if (all == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    all->len = HEAD_BYTES + config->len;
    memcpy(all->data + CRC_BYTES, MAGIC, sizeof MAGIC - 1);
    memcpy(all->data + HEAD_BYTES, config->data, config->len);
    put_le32(all->data, crc32c(0, all->data + CRC_BYTES, all->len - CRC_BYTES));
    e = smallfile_replace(io, dir, "members", all->data, all->len, why);
    blob_unref(all);
    return e;
}

void members_spoil(struct io *io, const char *dir)
{
    char path[PATH_BYTES];
    struct io_file *f;

    snprintf(path, sizeof path, "%s/members", dir);
    if (io->ops->open(io, &f, path, IO_WRITE, NULL)) return;
    if (io->ops->truncate(f, 0, NULL) == ERR_OK) (void)!io->ops->sync(f, NULL);
    io->ops->close(f);
}
