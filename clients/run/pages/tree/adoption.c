/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/adoption.h"

#include <fcntl.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"

static bool adoption_is_declared(const struct barrier *b, const struct tree_node *node)
{
    char path[PATH_MAX];

    for (size_t i = 0; i < b->options.n_declared; i++)
        if (!strcmp(b->options.declared[i], tree_absolute(b->tree, node, path)))
            return true;
    return false;
}

bool adoption_is_known(const struct barrier *b, const struct tree_node *node)
{
    return node->database || (node->entry && node->entry->data.type == ENTRY_DATABASE) ||
           adoption_is_declared(b, node);
}

bool adoption_has_header(const struct barrier *b, const struct tree_node *node)
{
    int fd = S_ISREG(node->type) ? tree_open(b->tree, node, O_RDONLY) : -1;

    if (fd < 0) return false;
    bool has_header = databases_page_size(NULL, fd, (uint64_t)lseek(fd, 0, SEEK_END));

    close(fd);
    return has_header;
}

bool adoption_is_empty(struct barrier *b, const struct tree_node *node, bool is_open)
{
    int fd = S_ISREG(node->type) ? tree_open(b->tree, node, O_RDONLY) : -1;

    if (fd < 0) return false;
    writers_forget(&b->writers);
    bool matches =
        lseek(fd, 0, SEEK_END) == 0 && (tree_is_opening(node->file, barrier_now_ms(b)) ||
                                        writers_exist(&b->writers, fd, false)) == is_open;

    close(fd);
    return matches;
}

bool adoption_may_track(const struct barrier *b, const struct tree_node *node)
{
    char path[PATH_MAX];

    return node->sqlite != SQLITE_RULED_OUT && !names_ignores(b, node) &&
           strlen(tree_absolute(b->tree, node, path)) < PATH_MAX - 1;
}

struct tree_node *adoption_recognise(struct barrier *b, const struct tree_node *log,
                                     enum file_kind *kind)
{
    struct tree_node *node = databases_of_log(b->tree, log, kind);

    /* A new database is empty while SQLite writes its first journal. */
    if (node && (node->database ||
                 (adoption_may_track(b, node) &&
                  (adoption_is_known(b, node) || node->sqlite == SQLITE_LIKELY ||
                   adoption_has_header(b, node) ||
                   (file_state_may_be_mapped(node->file->state) &&
                    adoption_is_empty(b, node, true))))))
        return node;
    *kind = FILE_DB;
    return NULL;
}

void adoption_track(struct barrier *b, struct tree_node *node)
{
    struct commit_file *file = tree_allocate(sizeof *file);
    struct entry *entry = names_bind(b, node);
    struct entry_data data = entry->data;
    char path[PATH_MAX];

    data.type = ENTRY_DATABASE;
    entry_set_data(b->entries, entry, data);
    tracker_init(&file->tracker, tree_absolute(b->tree, node, path), &entry->map);
    file->tracker.allows_bare_writes = true;
    file->id = b->row + entry->number;
    LIST_INSERT_HEAD(&b->group->added, file, sibling);
    node->database = file;
    node->polls_left = DATABASES_IDLE_POLLS;
    node->sqlite = SQLITE_LIKELY;
    /* Its open for reading and writing was SQLite's, and not for a mapping. */
    tree_note(b->tree, node, EVENT_FORGET);
    node->file->was_closed = false;
}

enum err adoption_track_in_use(struct barrier *b, struct tree_node *node, struct why *why)
{
    char path[PATH_MAX];

    if (b->is_importing)
        return why_set(why, ERR_BUSY, "a process is using the database %s; stop it first",
                       tree_absolute(b->tree, node, path));
    adoption_track(b, node);
    databases_reread(node);
    return ERR_OK;
}

static bool adoption_is_locked(int fd, short against)
{
    struct flock lock = {
        .l_type = against, .l_start = DB_LOCK_OFFSET, .l_len = DB_LOCK_BYTES};

    /* Other programs lock whole files. */
    return !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK &&
           lock.l_start >= DB_LOCK_OFFSET;
}

static bool adoption_has_open_wal(const struct barrier *b, const struct tree_node *node)
{
    const struct tree_node *wal = databases_log(b->tree, node, FILE_WAL);
    const struct tree_node *index = databases_log(b->tree, node, FILE_SHM);
    struct stat info;

    /* Without that file, only a connection with a write lock can have opened the WAL. */
    return wal && index && index->type && tree_stat(b->tree, wal, &info) &&
           info.st_size > WAL_HEADER_BYTES;
}

enum err adoption_check_use(struct barrier *b, struct tree_node *node, int fd,
                            struct why *why)
{
    enum file_kind kind;
    struct tree_node *database = databases_of_log(b->tree, node, &kind);
    int own_fd = database ? tree_open(b->tree, database, O_RDONLY) : -1;

    if (database) node = database, fd = own_fd;
    bool is_in_use =
        node != b->adopted && !node->database && adoption_is_locked(fd, F_WRLCK) &&
        (adoption_is_locked(fd, F_RDLCK) || adoption_has_open_wal(b, node)) &&
        adoption_may_track(b, node) && rules_hold("database-in-use");

    if (own_fd >= 0) close(own_fd);
    return is_in_use ? adoption_track_in_use(b, node, why) : ERR_OK;
}

enum err adoption_on_change(struct barrier *b, struct tree_node *node, struct why *why)
{
    if (!node->database || node->database->selected) return ERR_OK;
    struct tracker *t = &node->database->tracker;
    char path[PATH_MAX];

    if (strcmp(t->files[FILE_DB].path, tree_absolute(b->tree, node, path)) != 0 ||
        !S_ISREG(node->type)) {
        databases_release(b, node);
        return ERR_OK;
    }
    if (!node->file->was_closed) return ERR_OK;
    if (node->next_link == node) node->file->was_closed = false;
    if (outside_has_connection(t)) return ERR_OK;
    if (outside_check(t, why) == VERDICT_DISPLACED)
        return err_wrap(why, ERR_STALE, "%s", path);
    /* It was written without a commit, and is now a closed file like any other. */
    if (t->unpublished && !t->journal_is_hot && !t->wal.page_size)
        databases_release(b, node);
    return ERR_OK;
}

enum err adoption_check_commit(const struct barrier *b, struct tree_node *top,
                               struct why *why)
{
    char path[PATH_MAX];

    for (struct tree_node *node = top; node; node = tree_next(top, node))
        if (node->database && node->database->selected &&
            (!S_ISREG(node->type) || names_ignores(b, node)))
            return why_set(why, ERR_STALE, "%s was removed or replaced during a commit",
                           tree_absolute(b->tree, node, path));
    return ERR_OK;
}
