/* SPDX-License-Identifier: MIT */
#include "gateway/http/scratch.h"

#include "core/base/io.h"
#include "core/base/process.h"

enum err scratch_open(int *fd, const char *dir, struct why *why)
{
    if (!dir)
        return why_set(why, ERR_UNSUPPORTED, "there is no directory for scratch files");
    if (!process_has_files())
        return why_set(why, ERR_BUSY,
                       "make a scratch file in %s: too many files are open", dir);
    if (io_scratch_file(fd, dir, why) == ERR_OK) return ERR_OK;
    return why_errno(why, "make a scratch file in %s", dir);
}

enum err scratch_write(int fd, const void *data, size_t len, struct why *why)
{
    if (io_write_all(fd, IO_HERE, data, len)) return ERR_OK;
    return why_errno(why, "write the body to a scratch file");
}
