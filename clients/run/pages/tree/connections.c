/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/connections.h"

#include <fcntl.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/adoption.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"

static bool connections_is_unread(const struct tree_node *node)
{
    return node && node->queue && node->queue != QUEUE_HELD &&
           (node->entry || node->type);
}

/* Runs a barrier if the cluster lacks some of a database's plain files. */
static enum verdict connections_publish_files(struct barrier *b, struct tree_node *node,
                                              struct why *why)
{
    bool is_unread = false;

    for (enum file_kind kind = FILE_DB; kind < FILE_SHM; kind++) {
        struct tree_node *file = databases_log(b->tree, node, kind);

        if (!connections_is_unread(file)) continue;
        tree_enqueue(b->tree, file, QUEUE_DUE);
        is_unread = true;
    }
    return is_unread && rules_hold("adoption") ? barrier_run(b, why) : VERDICT_PASS;
}

/* For a database whose writer is held. What it has so far is first published as files,
 * because a commit elsewhere may soon depend on it. */
static enum verdict connections_adopt(struct barrier *b, struct tree_node *node,
                                      struct why *why)
{
    if (node->database) return VERDICT_PASS;
    b->adopted = node;
    enum verdict verdict = connections_publish_files(b, node, why);

    b->adopted = NULL;
    if (verdict != VERDICT_PASS) return verdict;
    if (!S_ISREG(node->type)) {
        why_set(why, ERR_IO, "it has just been removed");
        return VERDICT_REFUSE;
    }
    adoption_track(b, node);
    return VERDICT_PASS;
}

enum verdict connections_open(struct barrier *b, struct tree_node *node, bool no_follow,
                              enum connections_role *out, struct why *why)
{
    enum file_kind kind;
    struct tree_node *database = adoption_recognise(b, node, &kind);

    *out = database ? ROLE_LOG : ROLE_PLAIN;
    if (database)
        return kind == FILE_SHM ? VERDICT_PASS : connections_adopt(b, database, why);
    if (node->is_excluded || (node->type && names_ignores(b, node))) return VERDICT_PASS;
    if (no_follow || adoption_is_known(b, node) || adoption_has_header(b, node)) {
        node->sqlite = SQLITE_LIKELY;
        *out = ROLE_DATABASE;
    }
    /* SQLite's locks are not trapped, and keep a barrier from reading the files. */
    if (*out && !node->database && adoption_has_header(b, node) &&
        connections_publish_files(b, node, why) == VERDICT_DISPLACED)
        return VERDICT_DISPLACED;
    return VERDICT_PASS;
}

enum file_kind connections_kind(struct barrier *b, const struct tree_node *node)
{
    enum file_kind kind;

    adoption_recognise(b, node, &kind);
    return kind;
}

static bool connections_is_foreign_journal(const struct file_op *op)
{
    return op->kind == FILE_JOURNAL && op->type == OP_WRITE && op->offset == 0 &&
           !(op->data && format_is_journal_start(op->data, op->len));
}

enum verdict connections_observe(struct barrier *b, struct tree_node *node,
                                 const struct file_op *op, struct why *why)
{
    enum file_kind kind;
    struct tree_node *database =
        op->kind == FILE_DB ? node : databases_of_log(b->tree, node, &kind);

    if (op->kind == FILE_SHM ||
        (!database->database &&
         (op->type != OP_WRITE ||
          (op->kind == FILE_DB &&
           !(adoption_is_known(b, node) && adoption_may_track(b, node))))))
        return VERDICT_PASS;
    enum verdict verdict = connections_adopt(b, database, why);
    bool is_foreign = connections_is_foreign_journal(op);

    if (verdict != VERDICT_PASS) return verdict;
    database->polls_left = DATABASES_IDLE_POLLS;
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
    if (is_write) database->sqlite = SQLITE_RULED_OUT;
    return VERDICT_PASS;
}

/* Has something other than SQLite left the file shorter or longer than its header says, as a
 * copy in progress does? A tracker would publish exactly the header's pages. */
static enum verdict connections_check_size(struct tracker *t, bool *is_irregular,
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

enum verdict connections_sync(struct barrier *b, struct tree_node *node, bool is_observed,
                              struct why *why)
{
    struct tree_node *tracked = databases_tracked(b, node);
    int fd = tracked || !S_ISREG(node->type) ? -1 : tree_open(b->tree, node, O_RDONLY);
    enum err e = fd < 0 ? ERR_OK : adoption_check_use(b, node, fd, why);

    if (fd >= 0) close(fd);
    if (e) return VERDICT_REFUSE;
    bool is_irregular = false;
    enum verdict verdict =
        node->database
            ? connections_check_size(&node->database->tracker, &is_irregular, why)
            : VERDICT_PASS;

    if (verdict != VERDICT_PASS) return verdict;
    if (is_irregular) databases_release(b, node);
    if (node->database) return commit_sync(b->group, node->database, is_observed, why);
    if (databases_tracked(b, node)) return VERDICT_PASS;
    barrier_include(b, node);
    return barrier_run(b, why);
}

/* An idle database without logs needs no tracker, and no descriptor. */
static void connections_retire(struct barrier *b, struct tree_node *node)
{
    const struct tracker *t = &node->database->tracker;

    if (t->unpublished || t->stamp_is_old) node->polls_left = 1;
    if (node->polls_left > 0) return;
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
        const struct tree_node *log = databases_log(b->tree, node, kind);

        if (!log || !log->type) continue;
        /* Beside an empty file that nobody uses, it is an ordinary file with a log's name. */
        if (adoption_is_empty(b, node, false)) databases_release(b, node);
        return;
    }
    node->entry->seen = tree_stamp(&t->stamp);
    if (node->next_link == node) tree_settle(b->tree, node);
    databases_untrack(node);
}

static enum verdict connections_poll_one(struct barrier *b, struct tree_node *node,
                                         struct why *why)
{
    struct tracker *t = &node->database->tracker;
    struct stat before = t->stamp;
    enum commit_outside found = OUTSIDE_NOTHING;
    char path[PATH_MAX];
    bool is_irregular;

    tree_absolute(b->tree, node, path);
    enum verdict verdict = connections_check_size(t, &is_irregular, why);

    /* It becomes a plain file once its writer pauses. */
    if (is_irregular && outside_is_same_version(&before, &t->stamp)) {
        databases_release(b, node);
        barrier_expect_restore(b);
    }
    if (is_irregular) return VERDICT_PASS;
    node->polls_left--;
    if (verdict == VERDICT_PASS)
        verdict = commit_poll(b->group, node->database, &found, why);

    if (found != OUTSIDE_NOTHING)
        report_warning(
            "warning: a process outside rqlite-run, or one without a journal and "
            "syncs, has changed %s; such commits do not wait for the cluster, and "
            "are replicated once the database is idle",
            path);
    if (verdict == VERDICT_PASS) connections_retire(b, node);
    if (verdict == VERDICT_REFUSE && why->code == ERR_UNSUPPORTED) {
        databases_release(b, node);
        node->sqlite = SQLITE_RULED_OUT;
        return VERDICT_PASS;
    }
    if (verdict != VERDICT_PASS) node->polls_left = DATABASES_IDLE_POLLS;
    if (verdict != VERDICT_PASS) err_wrap(why, why->code, "%s", path);
    return verdict;
}

enum verdict connections_poll(struct barrier *b, struct why *why)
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
        if (node && node->database && node->polls_left &&
            node->removal != REMOVAL_EXPECTED)
            verdict = connections_poll_one(b, node, why);
    }
    free(ids);
    return verdict;
}
