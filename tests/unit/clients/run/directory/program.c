/* SPDX-License-Identifier: MIT */
/* A program that does random things with few names, so that they often collide. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/unit/clients/run/directory/model.h"

enum {
    PATH_BYTES = 32,
    STEPS_PER_OWNER = 2000,
    NAMES_MAX = 24,
    /* A failed upload is retried after a second. Open files are then read within two. */
    LAG_MS = 3000,
    OVERFLOWING_EVENTS = 17000
};

bool program_may_lag(void *model, const struct stat *info)
{
    const struct model *m = model;
    bool is_open = false, is_edited = false;

    for (size_t i = 0; i < HANDLES; i++) is_open |= m->handles[i].inode == info->st_ino;
    for (size_t i = 0; i < m->n_edited; i++) is_edited |= m->edited[i] == info->st_ino;
    return info->st_size > SMALL_BYTES && is_open && is_edited;
}

static void program_note_edit(struct model *m, ino_t inode)
{
    for (size_t i = 0; i < m->n_edited; i++)
        if (m->edited[i] == inode) return;
    EXPECT(m->n_edited < EDITED_MAX);
    m->edited[m->n_edited++] = inode;
}

static const char *program_path(struct model *m, char out[PATH_BYTES])
{
    const unsigned kind = model_below(m, 10), name = 'a' + model_below(m, 4);

    if (kind < 7)
        snprintf(out, PATH_BYTES, "%s/%c", kind ? "own" : "out", name);
    else
        snprintf(out, PATH_BYTES, "own/%c/%c", 'a' + model_below(m, 2), name);
    return out;
}

/* With so few values, different contents often have equal blocks. */
static int program_byte(struct model *m)
{
    return (int)model_below(m, 3);
}

static off_t program_size(int fd)
{
    struct stat info;

    EXPECT(!fstat(fd, &info));
    return info.st_size;
}

static struct handle *program_handle(struct model *m)
{
    return &m->handles[model_below(m, HANDLES)];
}

static bool program_has_descriptor(const struct handle *h)
{
    return h->inode && h->fd >= 0;
}

static void program_close(struct handle *h)
{
    if (!h->inode) return;
    model_log("close descriptor %d of inode %lu, and any mapping", h->fd,
              (unsigned long)h->inode);
    if (h->fd >= 0) close(h->fd);
    if (h->mapping) munmap(h->mapping, FILE_BYTES_MAX);
    *h = (struct handle){0};
}

static void program_keep(struct handle *h, int fd, int flags)
{
    struct stat info;

    if (fd < 0) return;
    EXPECT(!fstat(fd, &info));
    model_log("  descriptor %d, inode %lu", fd, (unsigned long)info.st_ino);
    *h = (struct handle){info.st_ino, fd, flags, NULL};
}

/* --- steps that the hook does not see, and that may happen during a barrier --- */

static void step_write(struct model *m)
{
    const struct handle *h = program_handle(m);

    if (!program_has_descriptor(h)) return;
    const off_t size = program_size(h->fd);
    const off_t at = h->flags & O_APPEND || model_below(m, 2)
                         ? size
                         : model_below(m, (unsigned)size + 1);
    const size_t len =
        1 + model_below(m, model_below(m, 8) ? 2 * KERNEL_PAGE : 5 * KERNEL_PAGE);

    if (at + (off_t)len > FILE_BYTES_MAX) return;
    if (at < size) program_note_edit(m, h->inode);
    model_log("seek to %d of %d", (int)at, (int)size);
    EXPECT(lseek(h->fd, at, SEEK_SET) == at);
    program_write(h->fd, program_byte(m), len);
}

static void step_close(struct model *m)
{
    program_close(program_handle(m));
}

/* On overlayfs, the end of a mapping raises no event, so a running barrier cannot notice it. */
static void step_close_descriptor(struct model *m)
{
    struct handle *h = program_handle(m);

    if (program_has_descriptor(h)) program_close(h);
}

static void step_create(struct model *m)
{
    char path[PATH_BYTES];
    const bool is_link = model_below(m, 4) == 0;

    model_log("%s %s", is_link ? "symlink" : "mkdir", program_path(m, path));
    (void)!(is_link ? symlink("nowhere", path) : mkdir(path, 0755));
}

static void step_link(struct model *m)
{
    const struct handle *h = program_handle(m);
    char from[PATH_BYTES], to[PATH_BYTES];
    const bool by_descriptor = program_has_descriptor(h) && model_below(m, 2);

    if (by_descriptor)
        snprintf(from, sizeof from, "/proc/self/fd/%d", h->fd);
    else
        program_path(m, from);
    model_log("link %s %s", from, program_path(m, to));
    (void)!linkat(AT_FDCWD, from, AT_FDCWD, to, by_descriptor ? AT_SYMLINK_FOLLOW : 0);
}

static void step_chmod(struct model *m)
{
    const struct handle *h = program_handle(m);
    const mode_t mode = 0700 | model_below(m, 0100);
    char path[PATH_BYTES];

    model_log("chmod %s, or descriptor %d", program_path(m, path), h->fd);
    if (program_has_descriptor(h))
        EXPECT(!fchmod(h->fd, mode));
    else if (strncmp(path, "out", 3) != 0)
        (void)!chmod(path, mode);
}

static void program_interfere(void *model)
{
    static void (*const STEPS[])(struct model *) = {step_write, step_close_descriptor,
                                                    step_create, step_link, step_chmod};
    struct model *m = model;

    model_log("meanwhile:");
    for (int i = 0; i < 3; i++) STEPS[model_below(m, sizeof STEPS / sizeof *STEPS)](m);
    model_log("the barrier goes on");
}

/* --- other steps --- */

static void step_open(struct model *m)
{
    static const int MODES[] = {O_WRONLY | O_APPEND, O_WRONLY | O_APPEND, O_WRONLY,
                                O_RDWR, O_RDWR | O_APPEND};
    const int flags = O_CREAT | MODES[model_below(m, sizeof MODES / sizeof *MODES)] |
                      (model_below(m, 6) ? 0 : O_TRUNC);
    struct handle *h = program_handle(m);
    char path[PATH_BYTES];

    if (!h->inode) program_keep(h, program_open(m, program_path(m, path), flags), flags);
}

static void step_open_nameless(struct model *m)
{
    const char *directory = model_below(m, 2) ? "own" : "out";
    struct handle *h = program_handle(m);

    if (h->inode) return;
    model_log("open O_TMPFILE in %s", directory);
    program_keep(h, open(directory, O_TMPFILE | O_RDWR, 0644), O_RDWR);
}

static void step_store(struct model *m)
{
    struct handle *h = program_handle(m);
    const uint8_t byte = (uint8_t)(3 + model_below(m, 200));

    if (!h->inode || (h->flags & O_ACCMODE) != O_RDWR) return;
    if (!h->mapping) h->mapping = program_map(m, h->fd);
    EXPECT(!mprotect(h->mapping, FILE_BYTES_MAX, PROT_READ | PROT_WRITE));
    const off_t size = h->fd < 0 ? 0 : program_size(h->fd);
    const unsigned at = size ? model_below(m, (unsigned)size) : 0;
    int ends[2];

    /* The file may be empty. A read from a pipe then fails, where a store would be fatal. */
    EXPECT(!pipe(ends) && write(ends[1], &byte, 1) == 1);
    model_log("store at %u in inode %lu", at, (unsigned long)h->inode);
    if (read(ends[0], h->mapping + at, 1) == 1) program_note_edit(m, h->inode);
    close(ends[0]);
    close(ends[1]);
    EXPECT(!mprotect(h->mapping, FILE_BYTES_MAX, PROT_READ));
    if (h->fd < 0 || model_below(m, 2)) return;
    if (model_below(m, 2)) {
        model_log("unmap descriptor %d", h->fd);
        munmap(h->mapping, FILE_BYTES_MAX);
        h->mapping = NULL;
        return;
    }
    model_log("close descriptor %d, and keep its mapping", h->fd);
    close(h->fd);
    h->fd = -1;
}

static void step_truncate(struct model *m)
{
    const struct handle *h = program_handle(m);

    const off_t size = model_below(m, 2) ? model_below(m, FILE_BYTES_MAX) : 0;

    if (!program_has_descriptor(h)) return;
    model_log("truncate descriptor %d to %d", h->fd, (int)size);
    EXPECT(!ftruncate(h->fd, size));
}

static void step_put(struct model *m)
{
    char path[PATH_BYTES];

    program_put(m, program_path(m, path), program_byte(m),
                model_below(m, 4 * KERNEL_PAGE));
}

static void step_rename(struct model *m)
{
    char from[PATH_BYTES], to[PATH_BYTES];

    program_path(m, from);
    program_rename(m, from, program_path(m, to), model_below(m, 3) ? 0 : RENAME_EXCHANGE);
}

static void step_remove(struct model *m)
{
    char path[PATH_BYTES];

    program_remove(m, program_path(m, path));
}

static void step_sync(struct model *m)
{
    const struct handle *h = program_handle(m);

    if (program_has_descriptor(h)) program_sync(m, h->fd);
}

static void step_sync_all(struct model *m)
{
    model_log("syncfs");
    calls_enter(&m->owner->barrier);
    barrier_include_open(&m->owner->barrier);
    EXPECT(model_barrier(m));
    model_check_all(m);
}

static void step_commit(struct model *m)
{
    m->cluster.fails_after = model_below(m, 8) ? 0 : 1 + model_below(m, 6);
    m->cluster.interfere = model_below(m, 3) ? NULL : program_interfere;
    m->cluster.context = m;
    model_barrier(m);
}

static void step_tick(struct model *m)
{
    model_wait(m, model_below(m, 8) ? BARRIER_TICK_MS : 1000);
}

static void step_idle(struct model *m)
{
    model_wait(m, LAG_MS);
    model_check_all(m);
}

/* Another process stores through a mapping of a file that the program has not open. */
static void step_outside_store(struct model *m)
{
    struct stat info;

    if (!lstat("own/outside", &info)) program_remove(m, "own/outside");
    program_put(m, "own/outside", 1, BLOCK);
    model_barrier(m);
    const int fd = open("own/outside", O_RDWR);
    uint8_t *mapping = mmap(NULL, BLOCK, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    EXPECT(mapping != MAP_FAILED && !fstat(fd, &info));
    mapping[0] = 2;
    munmap(mapping, BLOCK);
    /* As if it had happened within one tick of the file system's clock. */
    EXPECT(!futimens(fd, (struct timespec[]){info.st_atim, info.st_mtim}));
    close(fd);
    model_barrier(m);
    program_remove(m, "own/outside");
}

/* Another process empties a log, which grows beyond its old size before the next barrier. */
static void step_rotate_log(struct model *m)
{
    const int fd = program_open(m, "own/log", O_WRONLY | O_CREAT | O_APPEND);

    program_write(fd, 1, 3ULL * KERNEL_PAGE);
    model_barrier(m);
    EXPECT(!truncate("own/log", 0));
    program_write(fd, 2, 4ULL * KERNEL_PAGE);
    model_barrier(m);
    close(fd);
    program_remove(m, "own/log");
}

/* A file that was closed reaches the cluster before it is emptied again. */
static void step_rewrite(struct model *m)
{
    struct why why;
    struct stat info;

    program_put(m, "own/settings", 1, 1 + model_below(m, BLOCK));
    calls_enter(&m->owner->barrier);
    EXPECT(!stat("own/settings", &info));
    EXPECT(calls_empty(&m->owner->barrier, tree_find_inode(&m->owner->tree, &info),
                       &why) == VERDICT_PASS);
    cluster_compare(&m->cluster, m->owner->path, program_may_lag, m);
    program_remove(m, "own/settings");
}

static void step_lose_events(struct model *m)
{
    if (model_below(m, 100)) return;
    program_put(m, "own/x", 1, 1);
    program_put(m, "own/y", 1, 1);
    for (int i = 0; i < OVERFLOWING_EVENTS; i++)
        EXPECT(!chmod(i % 2 ? "own/x" : "own/y", 0644));
    model_log("events are lost");
    program_interfere(m);
    program_remove(m, "own/x");
    program_remove(m, "own/y");
}

static void program_step(struct model *m)
{
    static const struct {
        unsigned weight;
        void (*run)(struct model *);
    } STEPS[] = {{60, step_commit},        {40, step_write},
                 {24, step_open},          {14, step_store},
                 {10, step_close},         {12, step_remove},
                 {12, step_rename},        {8, step_put},
                 {8, step_sync},           {8, step_tick},
                 {6, step_truncate},       {6, step_link},
                 {4, step_chmod},          {4, step_create},
                 {2, step_open_nameless},  {2, step_sync_all},
                 {2, model_check_standby}, {1, step_idle},
                 {1, step_outside_store},  {1, step_rotate_log},
                 {1, step_rewrite},        {1, step_lose_events}};
    unsigned total = 0, i = 0;

    for (size_t k = 0; k < sizeof STEPS / sizeof *STEPS; k++) total += STEPS[k].weight;
    for (unsigned pick = model_below(m, total); pick >= STEPS[i].weight; i++)
        pick -= STEPS[i].weight;
    STEPS[i].run(m);
}

/* Renamed directories would otherwise keep ever more names out of the program's reach. */
static void program_limit_names(struct model *m)
{
    char path[PATH_MAX + 8], relative[PATH_MAX];
    const struct entries *entries = &m->cluster.entries;

    for (uint32_t number = NUMBERS_MAX;
         entries->total.pages > NAMES_MAX && number > ENTRY_ROOT; number--) {
        const struct entry *entry = entry_find(entries, number);

        if (!entry || !entry->data.type || !entry_path(entries, entry, relative))
            continue;
        snprintf(path, sizeof path, "own/%s", relative);
        program_remove(m, path);
    }
}

void program_run(struct model *m, uint64_t barriers)
{
    while (m->barriers < barriers) {
        for (int i = 0; i < STEPS_PER_OWNER && m->barriers < barriers; i++) {
            program_step(m);
            if (m->n_edited > EDITED_MAX / 2) step_idle(m);
            if (m->audit_differences) model_fail("the audit has found a difference");
        }
        program_limit_names(m);
        for (size_t i = 0; i < HANDLES; i++) program_close(&m->handles[i]);
        EXPECT(model_barrier(m));
        model_take_over(m);
    }
}
