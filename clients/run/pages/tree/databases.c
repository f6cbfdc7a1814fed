/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/databases.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/capture.h"

enum { IDLE_POLLS = 8 };

struct tree_node *databases_log(const struct tree *tree, const struct tree_node *node,
                                enum file_kind kind)
{
    char name[NAME_MAX + 16];
    int len = snprintf(name, sizeof name, "%s%s", tree_name(node), file_suffixes[kind]);

    return len <= NAME_MAX ? tree_find(tree, node->parent, name) : NULL;
}

struct tree_node *databases_of_log(const struct tree *tree, const struct tree_node *node,
                                   enum file_kind *kind)
{
    char name[NAME_MAX + 1];
    struct tree_node *database = NULL;

    if ((*kind = tracker_split_name(tree_name(node), name)) != FILE_DB &&
        (!node->type || S_ISREG(node->type)))
        database = tree_find(tree, node->parent, name);
    if (database && S_ISREG(database->type)) return database;
    *kind = FILE_DB;
    return NULL;
}

uint32_t databases_page_size(const struct entry *entry, int fd, uint64_t bytes)
{
    struct db_size size = format_db_size(format_reader(&fd), bytes, 0);

    if (size.has_header) return size.page_size;
    return entry && entry->data.type == ENTRY_DATABASE && entry->data.content.pages &&
                   bytes && bytes % entry->data.content.page_size == 0
               ? entry->data.content.page_size
               : 0;
}

/* The tracked database that the node is, or is a log of. */
static struct tree_node *databases_tracked(const struct barrier *b,
                                           const struct tree_node *node)
{
    enum file_kind kind;
    struct tree_node *database =
        node->database ? node->entry->node : databases_of_log(b->tree, node, &kind);

    return database && database->database ? database : NULL;
}

bool databases_wake(struct barrier *b, const struct tree_node *node)
{
    struct tree_node *database = databases_tracked(b, node);

    if (database) database->usage.polls_left = IDLE_POLLS;
    return database;
}

static bool databases_is_declared(const struct barrier *b, const struct tree_node *node)
{
    char path[PATH_MAX];

    for (size_t i = 0; i < b->options.n_declared; i++)
        if (!strcmp(b->options.declared[i], tree_absolute(b->tree, node, path)))
            return true;
    return false;
}

static bool databases_is_known(const struct barrier *b, const struct tree_node *node)
{
    return node->database || (node->entry && node->entry->data.type == ENTRY_DATABASE) ||
           databases_is_declared(b, node);
}

static bool databases_has_header(const struct barrier *b, const struct tree_node *node,
                                 bool or_nothing)
{
    int fd = S_ISREG(node->type) ? tree_open(b->tree, node, O_RDONLY) : -1;

    if (fd < 0) return false;
    uint64_t bytes = (uint64_t)lseek(fd, 0, SEEK_END);
    bool has_header = bytes ? databases_page_size(NULL, fd, bytes) : or_nothing;

    close(fd);
    return has_header;
}

static bool databases_may_track(const struct barrier *b, const struct tree_node *node)
{
    char path[PATH_MAX];

    return !node->usage.is_not_sqlite && !capture_ignores(b, node) &&
           strlen(tree_absolute(b->tree, node, path)) < PATH_MAX - 1;
}

/* The database whose WAL or journal the node seems to be. */
static struct tree_node *databases_recognise(const struct barrier *b,
                                             const struct tree_node *log,
                                             enum file_kind *kind)
{
    struct tree_node *node = databases_of_log(b->tree, log, kind);

    if (node && (node->database ||
                 (databases_may_track(b, node) &&
                  (databases_is_known(b, node) || node->usage.is_opened_like_sqlite ||
                   databases_has_header(b, node, true)))))
        return node;
    *kind = FILE_DB;
    return NULL;
}

static void databases_track(struct barrier *b, struct tree_node *node)
{
    struct commit_file *file = tree_allocate(sizeof *file);
    struct entry *entry = capture_name(b, node);
    struct entry_data data = entry->data;
    char path[PATH_MAX];

    data.type = ENTRY_DATABASE;
    entry_set_data(b->entries, entry, data);
    tracker_init(&file->tracker, tree_absolute(b->tree, node, path), &entry->map);
    file->tracker.allows_bare_writes = true;
    file->id = b->row + entry->number;
    LIST_INSERT_HEAD(&b->group->added, file, sibling);
    node->database = file;
    node->usage =
        (struct tree_usage){.polls_left = IDLE_POLLS, .is_opened_like_sqlite = true};
}

static void databases_untrack(struct tree_node *node)
{
    LIST_REMOVE(node->database, sibling);
    tracker_fini(&node->database->tracker);
    free(node->database);
    node->database = NULL;
}

void databases_reread(struct tree_node *node)
{
    page_map_touch_all(&node->entry->map);
    node->database->tracker.unpublished = true;
}

static bool databases_is_unread(const struct tree_node *node)
{
    return node && node->queue && node->queue != QUEUE_HELD &&
           (node->entry || node->type);
}

/* Runs a barrier if the cluster lacks some of a database's plain files. */
static enum verdict databases_publish_files(struct barrier *b, struct tree_node *node,
                                            struct why *why)
{
    bool is_unread = false;

    for (enum file_kind kind = FILE_DB; kind < FILE_SHM; kind++) {
        struct tree_node *file = databases_log(b->tree, node, kind);

        if (!databases_is_unread(file)) continue;
        tree_enqueue(b->tree, file, QUEUE_DUE);
        is_unread = true;
    }
    return is_unread && rules_hold("adoption") ? barrier_run(b, why) : VERDICT_PASS;
}

/* For a database whose writer is held. What it has so far is first published as files,
 * because a commit elsewhere may soon depend on it. */
static enum verdict databases_adopt(struct barrier *b, struct tree_node *node,
                                    struct why *why)
{
    if (node->database) return VERDICT_PASS;
    b->adopted = node;
    enum verdict verdict = databases_publish_files(b, node, why);

    b->adopted = NULL;
    if (verdict != VERDICT_PASS) return verdict;
    if (!S_ISREG(node->type)) {
        why_set(why, ERR_IO, "it has just been removed");
        return VERDICT_REFUSE;
    }
    databases_track(b, node);
    return VERDICT_PASS;
}

static void databases_release(struct barrier *b, struct tree_node *node)
{
    databases_untrack(node);
    for (enum file_kind kind = FILE_DB; kind < FILE_KINDS; kind++) {
        struct tree_node *file = databases_log(b->tree, node, kind);

        if (file && file->type) barrier_include(b, file);
    }
}

void databases_release_all(struct barrier *b, struct tree_node *top)
{
    for (struct tree_node *node = top; node; node = tree_next(top, node))
        if (node->database) databases_release(b, node);
}

bool databases_displace(struct barrier *b, struct tree_node *top)
{
    struct tree_node *tracked = databases_tracked(b, top);
    bool has_database = tracked;
    char path[PATH_MAX];

    if (tracked && outside_has_connection(&tracked->database->tracker))
        report_warning(
            "warning: the program has removed, moved or overwritten %s while the "
            "database is open; as on any disk, its commits may be lost",
            tree_absolute(b->tree, top, path));
    if (tracked) databases_release(b, tracked);
    for (struct tree_node *node = top; node; node = tree_next(top, node))
        has_database |= node->entry && node->entry->data.type == ENTRY_DATABASE;
    databases_release_all(b, top);
    return has_database;
}

enum verdict databases_open(struct barrier *b, struct tree_node *node, bool no_follow,
                            enum databases_role *out, struct why *why)
{
    enum file_kind kind;
    struct tree_node *database = databases_recognise(b, node, &kind);

    *out = database && kind != FILE_SHM ? ROLE_LOG : ROLE_PLAIN;
    if (database) return *out ? databases_adopt(b, database, why) : VERDICT_PASS;
    if (node->is_excluded || (node->type && capture_ignores(b, node)))
        return VERDICT_PASS;
    if (no_follow || databases_is_known(b, node) ||
        databases_has_header(b, node, false)) {
        node->usage.is_opened_like_sqlite = true;
        node->usage.is_not_sqlite = false;
        *out = ROLE_DATABASE;
    }
    /* SQLite's locks are not trapped, and keep a barrier from reading the files. */
    if (*out && !node->database && databases_has_header(b, node, false) &&
        databases_publish_files(b, node, why) == VERDICT_DISPLACED)
        return VERDICT_DISPLACED;
    return VERDICT_PASS;
}

enum file_kind databases_kind(const struct barrier *b, const struct tree_node *node)
{
    enum file_kind kind;

    databases_recognise(b, node, &kind);
    return kind;
}

static bool databases_is_foreign_journal(const struct file_op *op)
{
    return op->kind == FILE_JOURNAL && op->type == OP_WRITE && op->offset == 0 &&
           !(op->data && format_is_journal_start(op->data, op->len));
}

enum verdict databases_observe(struct barrier *b, struct tree_node *node,
                               const struct file_op *op, struct why *why)
{
    enum file_kind kind;
    struct tree_node *database =
        op->kind == FILE_DB ? node : databases_of_log(b->tree, node, &kind);

    if (op->kind == FILE_SHM ||
        (!database->database &&
         (op->type != OP_WRITE ||
          (op->kind == FILE_DB &&
           !(databases_is_known(b, node) && databases_may_track(b, node))))))
        return VERDICT_PASS;
    enum verdict verdict = databases_adopt(b, database, why);
    bool is_foreign = databases_is_foreign_journal(op);

    if (verdict != VERDICT_PASS) return verdict;
    database->usage.polls_left = IDLE_POLLS;
    if (!is_foreign) verdict = commit_observe(b->group, database->database, op, why);
    if (!is_foreign && (verdict != VERDICT_REFUSE || why->code != ERR_UNSUPPORTED))
        return verdict;
    bool is_write = op->type == OP_WRITE;

    if (is_write)
        databases_release(b, database);
    else if (databases_displace(b, op->kind == FILE_DB
                                       ? database
                                       : databases_log(b->tree, database, op->kind)))
        barrier_expect_restore(b);
    database->usage.is_not_sqlite = is_write;
    return VERDICT_PASS;
}

/* Has something other than SQLite left the file shorter or longer than its header says, as a
 * copy in progress does? A tracker would publish exactly the header's pages. */
static enum verdict databases_check_size(struct tracker *t, bool *is_irregular,
                                         struct why *why)
{
    *is_irregular = false;
    if (t->wal.page_size || outside_has_connection(t)) return VERDICT_PASS;
    enum verdict verdict = outside_check(t, why);

    if (verdict != VERDICT_PASS || t->wal.page_size || t->journal_is_hot ||
        !t->unpublished)
        return verdict;
    struct db_size size = tracker_db_size(t);
    uint64_t bytes = (uint64_t)t->files[FILE_DB].info.st_size;

    *is_irregular =
        size.has_header ? bytes != (uint64_t)size.pages * size.page_size : t->had_header;
    return VERDICT_PASS;
}

enum verdict databases_sync(struct barrier *b, struct tree_node *node, struct why *why)
{
    struct tree_node *tracked = databases_tracked(b, node);
    int fd = tracked || !S_ISREG(node->type) ? -1 : tree_open(b->tree, node, O_RDONLY);
    enum err e = fd < 0 ? ERR_OK : databases_check_use(b, node, fd, why);

    if (fd >= 0) close(fd);
    if (e) return VERDICT_REFUSE;
    bool is_irregular = false;
    enum verdict verdict = node->database ? databases_check_size(&node->database->tracker,
                                                                 &is_irregular, why)
                                          : VERDICT_PASS;

    if (verdict != VERDICT_PASS) return verdict;
    if (is_irregular) databases_release(b, node);
    if (node->database) return commit_sync(b->group, node->database, why);
    if (databases_tracked(b, node)) return VERDICT_PASS;
    if (S_ISREG(node->type) && rules_hold("synced-file")) barrier_include(b, node);
    return barrier_run(b, why);
}

enum err databases_adopt_in_use(struct barrier *b, struct tree_node *node,
                                struct why *why)
{
    char path[PATH_MAX];

    if (b->is_importing)
        return why_set(why, ERR_BUSY, "a process is using the database %s; stop it first",
                       tree_absolute(b->tree, node, path));
    databases_track(b, node);
    databases_reread(node);
    return ERR_OK;
}

static bool databases_is_locked(int fd, short against)
{
    struct flock lock = {
        .l_type = against, .l_start = DB_LOCK_OFFSET, .l_len = DB_LOCK_BYTES};

    /* Other programs lock whole files. */
    return !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK &&
           lock.l_start >= DB_LOCK_OFFSET;
}

static bool databases_has_open_wal(const struct barrier *b, const struct tree_node *node)
{
    const struct tree_node *wal = databases_log(b->tree, node, FILE_WAL);
    const struct tree_node *index = databases_log(b->tree, node, FILE_SHM);
    struct stat info;

    /* Without that file, only a connection with a write lock can have opened the WAL. */
    return wal && index && index->type && tree_stat(b->tree, wal, &info) &&
           info.st_size > WAL_HEADER_BYTES;
}

enum err databases_check_use(struct barrier *b, struct tree_node *node, int fd,
                             struct why *why)
{
    enum file_kind kind;
    struct tree_node *database = databases_of_log(b->tree, node, &kind);
    int own_fd = database ? tree_open(b->tree, database, O_RDONLY) : -1;

    if (database) node = database, fd = own_fd;
    bool is_in_use =
        node != b->adopted && !node->database && databases_is_locked(fd, F_WRLCK) &&
        (databases_is_locked(fd, F_RDLCK) || databases_has_open_wal(b, node)) &&
        databases_may_track(b, node) && rules_hold("database-in-use");

    if (own_fd >= 0) close(own_fd);
    return is_in_use ? databases_adopt_in_use(b, node, why) : ERR_OK;
}

enum err databases_on_change(struct barrier *b, struct tree_node *node, struct why *why)
{
    if (!node->database || node->database->selected) return ERR_OK;
    struct tracker *t = &node->database->tracker;
    char path[PATH_MAX];
    bool was_closed = node->was_closed;

    node->was_closed = false;
    if (strcmp(t->files[FILE_DB].path, tree_absolute(b->tree, node, path)) != 0 ||
        !S_ISREG(node->type)) {
        databases_release(b, node);
        return ERR_OK;
    }
    if (!was_closed || outside_has_connection(t)) return ERR_OK;
    if (outside_check(t, why) == VERDICT_DISPLACED)
        return err_wrap(why, ERR_STALE, "%s", path);
    /* It was written without a commit, and is now a closed file like any other. */
    if (t->unpublished && !t->journal_is_hot && !t->wal.page_size)
        databases_release(b, node);
    return ERR_OK;
}

enum err databases_check_commit(const struct barrier *b, struct tree_node *top,
                                struct why *why)
{
    char path[PATH_MAX];

    for (struct tree_node *node = top; node; node = tree_next(top, node))
        if (node->database && node->database->selected &&
            (!S_ISREG(node->type) || capture_ignores(b, node)))
            return why_set(why, ERR_STALE, "%s was removed or replaced during a commit",
                           tree_absolute(b->tree, node, path));
    return ERR_OK;
}

/* An idle database without logs needs no tracker, and no descriptor. */
static void databases_retire(struct barrier *b, struct tree_node *node)
{
    const struct tracker *t = &node->database->tracker;

    if (t->unpublished || t->stamp_is_old) node->usage.polls_left = 1;
    if (node->usage.polls_left > 0) return;
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
        const struct tree_node *log = databases_log(b->tree, node, kind);

        if (log && log->type) return;
    }
    node->entry->seen = tree_stamp(&t->stamp);
    node->is_written = false;
    databases_untrack(node);
}

static enum verdict databases_poll_one(struct barrier *b, struct tree_node *node,
                                       struct why *why)
{
    struct tracker *t = &node->database->tracker;
    struct stat before = t->stamp;
    enum commit_outside found = OUTSIDE_NOTHING;
    char path[PATH_MAX];
    bool is_irregular;

    tree_absolute(b->tree, node, path);
    enum verdict verdict = databases_check_size(t, &is_irregular, why);

    /* It becomes a plain file once its writer pauses. */
    if (is_irregular && outside_is_same_version(&before, &t->stamp)) {
        databases_release(b, node);
        barrier_expect_restore(b);
    }
    if (is_irregular) return VERDICT_PASS;
    node->usage.polls_left--;
    if (verdict == VERDICT_PASS)
        verdict = commit_poll(b->group, node->database, &found, why);

    if (found != OUTSIDE_NOTHING)
        report_warning(
            "warning: a process outside rqlite-run, or one without a journal and "
            "syncs, has changed %s; such commits do not wait for the cluster, and "
            "are replicated once the database is idle",
            path);
    if (verdict == VERDICT_PASS) databases_retire(b, node);
    if (verdict == VERDICT_REFUSE && why->code == ERR_UNSUPPORTED) {
        databases_release(b, node);
        node->usage.is_not_sqlite = true;
        return VERDICT_PASS;
    }
    if (verdict != VERDICT_PASS) node->usage.polls_left = IDLE_POLLS;
    if (verdict != VERDICT_PASS) err_wrap(why, why->code, "%s", path);
    return verdict;
}

enum verdict databases_poll(struct barrier *b, struct why *why)
{
    enum verdict verdict = VERDICT_PASS;
    const struct commit_file *file;
    size_t n = 0, capacity = 0;
    size_t *ids = NULL;

    /* A publication may add and release trackers. */
    LIST_FOREACH(file, &b->group->added, sibling)
    {
        tree_check_memory(array_reserve(&ids, &capacity, n + 1, sizeof *ids));
        ids[n++] = file->id;
    }
    for (size_t i = 0; i < n && verdict == VERDICT_PASS; i++) {
        struct tree_node *node = entry_find(b->entries, ids[i] - b->row)->node;

        /* One whose removal is not yet published would look displaced. */
        if (node && node->database && node->usage.polls_left && !node->expects_removal)
            verdict = databases_poll_one(b, node, why);
    }
    free(ids);
    return verdict;
}

void databases_fini(struct barrier *b)
{
    for (struct commit_file *file; (file = LIST_FIRST(&b->group->added));)
        databases_untrack(entry_find(b->entries, file->id - b->row)->node);
}
