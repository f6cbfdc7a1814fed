/* SPDX-License-Identifier: MIT */
/* The program's trapped calls: each is announced as the hook does it, and then performed. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/unit/clients/run/directory/model.h"

static struct tree_node *program_find(struct model *m, const char *path, bool creates)
{
    const char *name = strrchr(path, '/') + 1;
    struct stat directory;

    if (stat(strndupa(path, (size_t)(name - path)), &directory)) return NULL;
    return calls_find(&m->owner->barrier, &directory, name, creates);
}

static struct tree_node *program_find_descriptor(struct model *m, int fd)
{
    struct stat info;

    calls_enter(&m->owner->barrier);
    EXPECT(!fstat(fd, &info));
    return tree_find_inode(&m->owner->tree, &info);
}

/* Another thread may reach a barrier before the kernel performs a call. */
static void program_continue(struct model *m)
{
    if (model_below(m, 4) == 0) model_barrier(m);
}

int program_open(struct model *m, const char *path, int flags)
{
    struct barrier *b = &m->owner->barrier;
    enum connections_role role;
    struct stat info = {0};
    struct why why;

    model_log("open %s %#o", path, (unsigned)flags);
    if (!lstat(path, &info) && !S_ISREG(info.st_mode)) return -1;
    calls_enter(b);
    struct tree_node *node = program_find(m, path, flags & O_CREAT);

    if (node && flags & O_TRUNC && info.st_size > 0)
        EXPECT(calls_empty(b, node, &why) == VERDICT_PASS);
    if (node)
        EXPECT(calls_open(b, node, flags, &role, &why) == VERDICT_PASS &&
               role == ROLE_PLAIN);
    else if (info.st_nlink > 1 && (node = tree_find_inode(b->tree, &info)))
        calls_add_linked_writer(b, node, flags);
    program_continue(m);
    return open(path, flags, 0644);
}

void program_rename(struct model *m, const char *from, const char *to, unsigned flags)
{
    struct stat source, target = {0};

    model_log("%s %s %s", flags ? "exchange" : "rename", from, to);
    if (lstat(from, &source) || (!lstat(to, &target) && source.st_ino == target.st_ino))
        return;
    calls_enter(&m->owner->barrier);
    struct tree_node *nodes[2] = {program_find(m, from, false),
                                  program_find(m, to, false)};

    calls_begin_rename(&m->owner->barrier, nodes, false);
    calls_end_rename(&m->owner->barrier, !renameat2(AT_FDCWD, from, AT_FDCWD, to, flags));
}

void program_remove(struct model *m, const char *path)
{
    struct why why;

    model_log("remove %s", path);
    calls_enter(&m->owner->barrier);
    struct tree_node *node = program_find(m, path, false);

    if (node && node->type && calls_removal_needs_result(node)) {
        calls_begin_rename(&m->owner->barrier, (struct tree_node *[]){node, NULL}, false);
        calls_end_rename(&m->owner->barrier, !remove(path));
        return;
    }
    if (node && node->type)
        EXPECT(calls_unlink(&m->owner->barrier, node, &why) == VERDICT_PASS);
    program_continue(m);
    remove(path);
}

void program_sync(struct model *m, int fd)
{
    struct tree_node *node = program_find_descriptor(m, fd);
    struct why why;

    model_log("sync descriptor %d", fd);
    if (!node) return;
    EXPECT(connections_sync(&m->owner->barrier, node, false, &why) == VERDICT_PASS);
    for (size_t i = 0; i < m->n_edited; i++)
        if (m->edited[i] == node->inode.number) m->edited[i] = 0;
    cluster_compare(&m->cluster, m->owner->path, program_may_lag, m);
    m->barriers++;
}

uint8_t *program_map(struct model *m, int fd)
{
    struct tree_node *node = program_find_descriptor(m, fd);

    model_log("map descriptor %d", fd);
    /* The hook cannot inspect every process. */
    if (node) calls_map(&m->owner->barrier, model_below(m, 4) ? node : NULL);
    program_continue(m);
    return mmap(NULL, FILE_BYTES_MAX, PROT_READ, MAP_SHARED, fd, 0);
}

void program_write(int fd, int byte, size_t len)
{
    static uint8_t bytes[FILE_CAPACITY];

    model_log("write %zu times %d to descriptor %d", len, byte, fd);
    EXPECT(write(fd, memset(bytes, byte, len), len) == (ssize_t)len);
}

void program_put(struct model *m, const char *path, int byte, size_t len)
{
    const int fd = program_open(m, path, O_WRONLY | O_CREAT | O_TRUNC);

    if (fd < 0) return;
    program_write(fd, byte, len);
    close(fd);
}
