/* SPDX-License-Identifier: MIT */
/* no_chmod: when preloaded, mode changes fail as on an SMB volume that another user owns. */
#include <errno.h>
#include <sys/stat.h>

int fchmod(int fd, mode_t mode)
{
    (void)fd, (void)mode;
    errno = EPERM;
    return -1;
}

int chmod(const char *file, mode_t mode)
{
    (void)file;
    return fchmod(-1, mode);
}
