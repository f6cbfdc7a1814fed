/* SPDX-License-Identifier: MIT */
#include "core/base/readable.h"

#include "core/base/io.h"
#include "core/base/reclaim.h"

enum err readable_read(struct readable from, uint64_t offset, void *out, size_t len,
                       struct why *why)
{
    if (from.file) return from.file->read(from.file, offset, out, len, why);
    int64_t got = io_read_all(from.fd, (int64_t)offset, out, len);

    if (got < 0) return why_errno(why, "read the file");
    return (size_t)got < len ? why_set(why, ERR_IO, "the file became shorter") : ERR_OK;
}

void readable_close(struct readable from)
{
    if (from.file)
        from.file->close(from.file);
    else if (from.fd >= 0)
        reclaim_close(from.fd);
}
