/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/barrier.h"

#include <sys/param.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/capture.h"
#include "clients/run/pages/tree/contents.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"
#include "clients/run/pages/tree/quota.h"
#include "clients/run/pages/tree/watch.h"

enum {
    ROUNDS_MAX = 20,
    OPEN_ROUNDS = 3, /* of them, for writes to open files alone */
    RETRY_MS = 1000,
    EXCESS_BLOCKS = 1024,
    RESTORE_LEASES = 2,
    /* What a barrier spends on files that only a mapping can have changed, in small files. */
    MAPPED_BUDGET = 4,
    MAPPED_FILE_BYTES_MIN = 16 << 10,
    UNSYNCED_CHANGES = 3,
    UNSYNCED_MS = 2000
};

static bool barrier_is_empty(const struct barrier *b, enum tree_queue queue)
{
    return TAILQ_EMPTY(&b->tree->queues[queue]);
}

enum err barrier_refresh(struct barrier *b, struct why *why)
{
    struct tree *tree = b->tree;
    bool is_in_place = watch_is_in_place(tree);

    if (!is_in_place && tree->root->removal != REMOVAL_EXPECTED)
        return why_set(
            why, ERR_STALE,
            "a process outside rqlite-run has removed, replaced or unmounted %s",
            tree->path);
    if (!is_in_place && watch_open(tree, why))
        return why_set(why, ERR_IO,
                       "the program has moved %s away; nothing is replicated until it "
                       "exists again",
                       tree->path);
    enum err e = watch_drain(tree, why);

    if (!is_in_place) tree->root->removal = REMOVAL_NONE;
    return e;
}

void barrier_expect_move(struct barrier *b)
{
    databases_release_all(b, b->tree->root);
    barrier_expect_restore(b);
    b->tree->root->removal = REMOVAL_EXPECTED;
}

void barrier_expect_restore(struct barrier *b)
{
    const uint64_t now_ms = barrier_now_ms(b), lease_ms = b->options.lease_ms;

    if (!rules_hold("restore")) return;
    if (!b->restore_until_ms) b->restore_since_ms = now_ms;
    b->restore_until_ms =
        MIN(now_ms + lease_ms, b->restore_since_ms + RESTORE_LEASES * lease_ms);
}

bool barrier_is_restoring(const struct barrier *b)
{
    return b->restore_until_ms && barrier_now_ms(b) < b->restore_until_ms;
}

void barrier_include(struct barrier *b, struct tree_node *node)
{
    b->unsynced.is_over = true;
    if (!node->file || !rules_hold("synced-file")) return;
    tree_require(node->file);
    if (contents_trusts_appends(b, node)) {
        tree_note(b->tree, node, EVENT_WRITE);
        tree_enqueue_links(b->tree, node, QUEUE_DUE);
    } else {
        tree_doubt(b->tree, node);
    }
}

void barrier_include_open(struct barrier *b)
{
    b->unsynced.is_over = true;
    for (enum tree_queue queue = QUEUE_OPEN; queue <= QUEUE_DUE; queue++)
        for (struct tree_node *node = TAILQ_FIRST(&b->tree->queues[queue]); node;
             node = TAILQ_NEXT(node, queued)) {
            if (!node->file || node->file->state == STATE_WRITABLE ||
                node->file->state == STATE_APPENDABLE)
                continue;
            tree_require(node->file);
            if (!file_state_changes_in_place(node->file->state) ||
                !rules_hold("sync-all"))
                continue;
            tree_note(b->tree, node, EVENT_WRITE);
            tripwire_clear(&node->file->wire);
        }
}

static void barrier_begin(void *context)
{
    struct barrier *b = context;

    CHECK(!b->rename.is_running);
    b->commits.n = b->undo.n = 0;
    b->has_rows = false;
    b->progress = (struct progress){0};
    b->done_bytes = b->total_bytes = 0;
    b->next.begin(b->next.context);
}

static enum err barrier_add_page(void *context, size_t file, const struct page_view *view,
                                 uint32_t page, const uint8_t *data, struct why *why)
{
    struct barrier *b = context;

    return file <= b->row ? b->next.add_page(b->next.context, file, view, page, data, why)
                          : contents_add_block(b, entry_find(b->entries, file - b->row),
                                               view, page, data, why);
}

static void barrier_add_file(void *context, size_t file, const struct content *content,
                             mode_t mode)
{
    struct barrier *b = context;
    struct timespec now;

    b->unsynced.is_over = true;
    if (file <= b->row) {
        b->next.add_file(b->next.context, file, content, mode);
        return;
    }
    clock_gettime(CLOCK_REALTIME, &now);
    names_note(&b->commits, entry_find(b->entries, file - b->row),
               (struct entry_data){ENTRY_DATABASE, *content,
                                   (uint64_t)content->pages * content->page_size,
                                   now.tv_sec * 1000000000 + now.tv_nsec});
}

/* A commit includes what the database's WAL or journal held while it was a plain file. */
static void barrier_apply_commits(struct barrier *b)
{
    for (size_t i = 0; i < b->commits.n; i++) {
        struct entry *entry = b->commits.list[i].entry;

        names_set_data(b, entry, b->commits.list[i].data);
        for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
            struct tree_node *log = databases_log(b->tree, entry->node, kind);

            if (log && log->entry && rules_hold("merged-log"))
                names_set_data(b, log->entry, (struct entry_data){ENTRY_NONE});
        }
    }
}

/* Publishes the outside removals once they have stopped. */
static void barrier_release_held(struct barrier *b)
{
    char path[PATH_MAX];

    if (barrier_is_empty(b, QUEUE_HELD) || barrier_now_ms(b) < b->removals_until_ms)
        return;
    report("warning: a process outside rqlite-run has removed %s; such removals are now "
           "replicated",
           tree_absolute(b->tree, TAILQ_FIRST(&b->tree->queues[QUEUE_HELD]), path));
    for (struct tree_node *node; (node = tree_pop(b->tree, QUEUE_HELD));) {
        names_remove(b, node);
        tree_discard(b->tree, node);
    }
}

/* Returns false, and takes the node from its queue, if it needs no reading as a plain file. */
static bool barrier_keeps_open(struct barrier *b, struct tree_node *node)
{
    if (!node->type) {
        /* It keeps what the program's open has revealed until the file exists. */
        if (!node->file || barrier_now_ms(b) >= node->file->opening_until_ms)
            tree_enqueue(b->tree, node, QUEUE_DUE);
        return false;
    }
    if (node->file && !databases_wake(b, node) && !names_ignores(b, node)) return true;
    tree_enqueue(b->tree, node, QUEUE_NONE);
    return false;
}

/* Must this barrier examine a file that may have a writer? */
static bool barrier_needs_open(const struct barrier *b, const struct tree_node *node,
                               uint64_t *budget)
{
    const struct tree_file *file = node->file;

    if (b->reads_large_files || file->state == STATE_UNCHANGED || !node->entry)
        return true;
    if (file->state != STATE_MAPPABLE)
        return file_state_is_written(file->state) && rules_hold("open-file");
    if (file->was_closed) return true;
    const uint64_t size = node->entry->data.size, cost = MAX(size, MAPPED_FILE_BYTES_MIN);

    if (size == 0 || size > b->options.small_bytes || cost > *budget) return false;
    *budget -= cost;
    return rules_hold("mapped-file");
}

static void barrier_add_open_files(struct barrier *b)
{
    struct tree_node *next = TAILQ_FIRST(&b->tree->queues[QUEUE_OPEN]);
    uint64_t budget = (uint64_t)MAPPED_BUDGET * BARRIER_SMALL_BYTES;

    for (struct tree_node *node; (node = next);) {
        next = TAILQ_NEXT(node, queued);
        if (barrier_keeps_open(b, node) && barrier_needs_open(b, node, &budget))
            tree_enqueue(b->tree, node, QUEUE_DUE);
    }
}

static enum err barrier_capture_round(struct barrier *b, struct why *why)
{
    writers_forget(&b->writers);
    barrier_add_open_files(b);
    if (barrier_is_empty(b, QUEUE_DUE) && TAILQ_EMPTY(&b->tree->stale))
        return ERR_NOTHING;
    enum err e = quota_check(b, why);

    for (struct tree_node *node; !e && (node = tree_pop(b->tree, QUEUE_DUE));)
        e = capture_node(b, node, why);
    b->reads_large_files = false;
    return e ? e : watch_drain(b->tree, why);
}

/*
 * Repeats until a round has seen no event, so that the entries are what the directory was at
 * that moment. A busy log would never allow that, so writes to open files get fewer rounds.
 */
static enum err barrier_capture(struct barrier *b, struct why *why)
{
    enum err e = barrier_refresh(b, why);

    for (int round = 1; !e; round++) {
        const uint64_t n_writes = b->tree->n_writes;

        e = barrier_capture_round(b, why);
        const bool follows_writes = n_writes != b->tree->n_writes &&
                                    round < OPEN_ROUNDS &&
                                    b->done_bytes < BARRIER_STEP_BYTES;

        if (e || !rules_hold("rounds") ||
            (barrier_is_empty(b, QUEUE_DUE) && TAILQ_EMPTY(&b->tree->stale) &&
             !follows_writes))
            break;
        if (round < ROUNDS_MAX) continue;
        report_warning(
            "warning: files in %s change faster than they can be read; the cluster "
            "may hold them as they were at different moments",
            b->tree->path);
        break;
    }
    if (e && e != ERR_NOTHING) return e;
    barrier_release_held(b);
    return ERR_OK;
}

/* Sends the pending entries that differ from the cluster's. */
static enum err barrier_send_entries(struct barrier *b, struct content *total,
                                     struct why *why)
{
    uint8_t bytes[ENTRY_BYTES_MAX];
    struct entry *entry;

    STAILQ_FOREACH(entry, &b->entries->pending, pending)
    {
        size_t len = entry_encode(entry, bytes);
        struct page_hash hash = entry_hash(entry->number, bytes, len);

        if (!memcmp(&hash, &entry->hash, sizeof hash)) continue;
        entry_count(total, entry->hash, hash);
        b->has_rows = true;
        if (b->next.add_row(b->next.context, b->row, entry_row(entry->number, 0), bytes,
                            len, why))
            return why->code;
    }
    if (b->has_rows) b->next.add_file(b->next.context, b->row, total, 0);
    return ERR_OK;
}

static void barrier_accept(struct barrier *b, const struct content *total)
{
    uint8_t bytes[ENTRY_BYTES_MAX];

    b->entries->total = *total;
    for (struct entry *entry; (entry = entry_pop_pending(&b->entries->pending));) {
        uint32_t blocks = entry->data.content.pages;

        entry->hash = entry_hash(entry->number, bytes, entry_encode(entry, bytes));
        if (!entry->data.type) {
            entry_unbind(entry);
            tree_check_memory(array_reserve(&b->free_numbers, &b->free_capacity,
                                            b->n_free + 1, sizeof *b->free_numbers));
            b->free_numbers[b->n_free++] = entry->number;
        }
        if (entry->extent > blocks && entry->number <= b->trimmed_number)
            b->trimmed_number = entry->number - 1;
    }
    b->restore_until_ms = b->retry_at_ms = 0;
}

/* Names stay pending. Files that were read go back to what the cluster has. */
static void barrier_undo(struct barrier *b)
{
    while (b->undo.n > 0 && rules_hold("undo")) {
        const struct barrier_change *change = &b->undo.list[--b->undo.n];
        struct entry *entry = change->entry;

        if (!entry->node) continue;
        entry_set_data(b->entries, entry, change->data);
        if (entry->node->database && entry->node->database->selected) continue;
        page_map_clear(&entry->map);
        entry->seen = (struct tree_stamp){0};
        if (entry->node->database) databases_reread(entry->node);
        tree_enqueue(b->tree, entry->node, QUEUE_DUE);
    }
    b->retry_at_ms = barrier_now_ms(b) + RETRY_MS;
}

static enum err barrier_end(void *context, struct why *why)
{
    struct barrier *b = context;
    struct content total = b->entries->total;
    bool takes_files = !b->commits.n || rules_hold("commit-barrier");
    enum err e = takes_files ? barrier_capture(b, why) : ERR_OK;

    if (!e) barrier_apply_commits(b);
    if (!e) e = barrier_send_entries(b, &total, why);
    if (!e) e = b->next.end(b->next.context, why);
    if (e)
        barrier_undo(b);
    else
        barrier_accept(b, &total);
    return e;
}

enum verdict barrier_run(struct barrier *b, struct why *why)
{
    return commit_flush(b->group, why);
}

/* Schedules the reading of open files. Returns true if it is time for that. */
static bool barrier_open_files_are_ripe(struct barrier *b, uint64_t now_ms)
{
    struct tree_node *next = TAILQ_FIRST(&b->tree->queues[QUEUE_OPEN]);
    bool has_any = false;

    for (struct tree_node *node; (node = next);) {
        next = TAILQ_NEXT(node, queued);
        has_any |= barrier_keeps_open(b, node);
    }
    if (!has_any || !b->open_files_at_ms)
        b->open_files_at_ms = has_any ? now_ms + BARRIER_OPEN_FILES_MS : 0;
    return has_any && now_ms >= b->open_files_at_ms && rules_hold("lag");
}

static void barrier_count_unsynced(struct barrier *b, uint64_t now_ms)
{
    if (b->unsynced.n++ == 0) b->unsynced.since_ms = now_ms;
    if (b->unsynced.n < UNSYNCED_CHANGES || now_ms - b->unsynced.since_ms < UNSYNCED_MS)
        return;
    b->unsynced.is_over = true;
    report(
        "warning: the program keeps changing files in %s, but has never synced one or "
        "committed to a database; nothing waits for the cluster, so a failover can lose "
        "its last changes",
        b->tree->path);
}

enum verdict barrier_tick(struct barrier *b, struct why *why)
{
    struct tree *tree = b->tree;
    const struct tree_node *last_due = TAILQ_LAST(&tree->queues[QUEUE_DUE], tree_list);
    enum err e = barrier_refresh(b, why);
    const uint64_t now_ms = barrier_now_ms(b);

    b->is_catching_up = false;
    tree_free_discarded(tree);
    if (e == ERR_STALE) return VERDICT_DISPLACED;
    if (barrier_is_restoring(b)) {
        if (last_due != TAILQ_LAST(&tree->queues[QUEUE_DUE], tree_list))
            barrier_expect_restore(b);
        return VERDICT_PASS;
    }
    b->restore_until_ms = 0;
    const bool is_ripe = barrier_open_files_are_ripe(b, now_ms);
    const bool has_work =
        is_ripe || e || !barrier_is_empty(b, QUEUE_DUE) ||
        !STAILQ_EMPTY(&b->entries->pending) ||
        (!barrier_is_empty(b, QUEUE_HELD) && now_ms >= b->removals_until_ms);

    if (!has_work || now_ms < b->retry_at_ms) return VERDICT_PASS;
    if (is_ripe) b->open_files_at_ms = now_ms + BARRIER_OPEN_FILES_MS;
    b->is_background = true;
    b->reads_large_files = is_ripe;
    enum verdict verdict = barrier_run(b, why);

    b->is_background = b->reads_large_files = false;
    b->is_catching_up &= verdict == VERDICT_PASS;
    if (b->is_catching_up) b->open_files_at_ms = now_ms;
    if (verdict == VERDICT_PASS && b->has_rows && !b->unsynced.is_over)
        barrier_count_unsynced(b, now_ms);
    return verdict;
}

void barrier_report_held(const struct barrier *b)
{
    char path[PATH_MAX];

    if (!barrier_is_empty(b, QUEUE_HELD))
        report("warning: a process outside rqlite-run has just removed %s; the next "
               "start brings it back",
               tree_absolute(b->tree, TAILQ_FIRST(&b->tree->queues[QUEUE_HELD]), path));
}

size_t barrier_take_excess(struct barrier *b, struct barrier_excess *out, size_t capacity)
{
    uint32_t budget = EXCESS_BLOCKS;
    size_t n = 0;

    /* A pending entry may not be the cluster's. */
    if (!STAILQ_EMPTY(&b->entries->pending)) return 0;
    while (n < capacity && budget > 0 && b->trimmed_number < b->last_number) {
        struct entry *entry = entry_find(b->entries, b->trimmed_number + 1);

        if (!entry || entry->extent <= entry->data.content.pages) {
            b->trimmed_number++;
            continue;
        }
        uint32_t excess = entry->extent - entry->data.content.pages;
        uint32_t taken = excess < budget ? excess : budget;
        uint64_t to = entry_row(entry->number, entry->extent) + 1;

        out[n++] = (struct barrier_excess){to - taken, to};
        entry->extent -= taken;
        budget -= taken;
    }
    return n;
}

void barrier_init(struct barrier *b)
{
    struct entries *entries = b->entries;
    struct tree_node *root = b->tree->root;

    b->next = b->group->sink;
    b->group->sink = (struct commit_sink){barrier_begin,    barrier_add_page, NULL,
                                          barrier_add_file, barrier_end,      b};
    b->last_number = ENTRY_ROOT;
    for (struct entry *entry = NULL; (entry = entry_next(entries, entry));)
        b->last_number = entry->number;
    /* The first publication removes what is excluded, and collects the free numbers. */
    for (uint32_t number = ENTRY_ROOT + 1; number <= b->last_number; number++) {
        struct entry *entry = entry_add(entries, number);

        if (entry->node) continue;
        entry_set_data(entries, entry, (struct entry_data){ENTRY_NONE});
        entry_mark_pending(entries, entry);
    }
    /* The root has the settings, and what is not replicated gets its warning. */
    for (struct tree_node *node = root; node; node = tree_next(root, node))
        if (node == root || !node->entry) tree_enqueue(b->tree, node, QUEUE_DUE);
}

void barrier_fini(struct barrier *b)
{
    databases_fini(b);
    writers_forget(&b->writers);
    free(b->free_numbers);
    free(b->commits.list);
    free(b->undo.list);
}
