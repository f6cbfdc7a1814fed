/* SPDX-License-Identifier: MIT */
#include "core/base/mount.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#ifndef STATX_MNT_ID_UNIQUE
#define STATX_MNT_ID_UNIQUE 0x4000U /* since Linux 6.8 */
#endif

/*
 * From when a file system is mounted until nobody has it mounted any more it has a directory
 * in /sys/fs, and the kernel gives the number of that to no other.  The number of a mount
 * would not do: each start of a service that systemd protects, and of a container, mounts
 * anew what is mounted already.
 */
static uint64_t mount_number_of(const char *root, const char *kind, const char *name)
{
    char path[PATH_MAX];
    struct stat st;

    snprintf(path, sizeof path, "%.2000s/sys/fs/%s/%.255s", root, kind, name);
    return stat(path, &st) == 0 ? st.st_ino : 0;
}

/* Most are named after their device. */
static uint64_t mount_on_device(const char *root, const struct statx *s)
{
    static const char *const kinds[] = {"ext4", "xfs", "f2fs"};
    char path[PATH_MAX], device[PATH_MAX] = "";
    uint64_t number = 0;
    const char *name;

    snprintf(path, sizeof path, "%.2000s/sys/dev/block/%u:%u", root, s->stx_dev_major,
             s->stx_dev_minor);
    if (readlink(path, device, sizeof device - 1) < 0) return 0;
    name = strrchr(device, '/');
    for (size_t i = 0; name && !number && i < sizeof kinds / sizeof *kinds; i++)
        number = mount_number_of(root, kinds[i], name + 1);
    return number;
}

/* This may have several, and is named by its UUID.  Its directory is asked: to close a file
 * would end the locks that SQLite has on it. */
static uint64_t mount_on_btrfs(const char *root, const char *path)
{
    struct btrfs_ioctl_fs_info_args info = {0};
    const char *slash = strrchr(path, '/');
    char dir[PATH_MAX], name[2 * sizeof info.fsid + 5], *to = name;
    int fd, failed;

    snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - path) + 1 : 1,
             slash ? path : ".");
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return 0;
    failed = ioctl(fd, BTRFS_IOC_FS_INFO, &info);
    close(fd);
    if (failed) return 0;
    for (size_t i = 0; i < sizeof info.fsid; i++)
        to += sprintf(to, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
                      info.fsid[i]);
    return mount_number_of(root, "btrfs", name);
}

void mount_id_in(const char *root, const char *path, char out[MOUNT_ID + 1])
{
    enum { HALF = 18 }; /* of the boot's: so much is random enough */
    char boot[HALF + 1] = "", name[PATH_MAX];
    struct statx s = {0};
    uint64_t number;
    FILE *f;

    memset(out, 0, MOUNT_ID + 1);
    snprintf(name, sizeof name, "%.2000s/proc/sys/kernel/random/boot_id", root);
    f = fopen(name, "re");
    if (f == NULL) return;
    if (fread(boot, 1, HALF, f) == HALF &&
        statx(AT_FDCWD, path, 0, STATX_MNT_ID_UNIQUE, &s) == 0) {
        number = mount_on_device(root, &s);
        if (!number) number = mount_on_btrfs(root, path);
        if (!number && s.stx_mask & STATX_MNT_ID_UNIQUE) number = s.stx_mnt_id;
        if (number) snprintf(out, MOUNT_ID + 1, "%s-%016" PRIx64, boot, number);
    }
    fclose(f);
}

void mount_id(const char *path, char out[MOUNT_ID + 1])
{
    mount_id_in("", path, out);
}
