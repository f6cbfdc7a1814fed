/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/calls.h"

#include <fcntl.h>

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/contents.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/watch.h"

/* How long the kernel may take to perform a call that the launcher has let pass. */
enum { IN_FLIGHT_MS = 2000 };

void calls_enter(struct barrier *b)
{
    struct why why;

    /* Only a barrier needs to know of an error, or of an outside change to the path. */
    if (b->tree->root->removal == REMOVAL_EXPECTED || watch_drain(b->tree, &why))
        barrier_refresh(b, &why);
}

struct tree_node *calls_find(struct barrier *b, const struct stat *directory,
                             const char *name, bool creates)
{
    struct tree *tree = b->tree;
    struct tree_node *parent = tree_find_inode(tree, directory);

    if (!parent || !parent->watch || !strcmp(name, ".")) return NULL;
    struct tree_node *node = tree_find(tree, parent, name);

    if (node || !creates) return node;
    /* It keeps what the call reveals until the file exists, or else is dropped. */
    node = tree_add(tree, parent, name);
    node->is_excluded =
        tree_excludes(tree, tree_relative(node, (char[PATH_MAX]){0}), true);
    tree_enqueue(tree, node, QUEUE_OPEN);
    return node;
}

enum verdict calls_empty(struct barrier *b, struct tree_node *node, struct why *why)
{
    if (databases_displace(b, node)) barrier_expect_restore(b);
    /* Otherwise a file that is rewritten again and again might only be published empty. */
    else if (node->queue == QUEUE_DUE && !node->is_excluded && !barrier_is_restoring(b) &&
             rules_hold("truncating-open"))
        return barrier_run(b, why);
    return VERDICT_PASS;
}

void calls_add_writer(struct barrier *b, struct tree_node *node, int flags)
{
    const enum file_event event =
        file_state_event_of_open(flags, b->options.trusts_append);

    if (databases_wake(b, node)) return;
    if (node->type) contents_expect_writer(b, node, event);
    tree_note(b->tree, node, rules_hold("open-mode") ? event : EVENT_OPEN_APPEND);
    node->file->syncs_writes |= flags & O_DSYNC;
    node->file->may_get_mapping |= (flags & O_ACCMODE) == O_RDWR;
    node->file->opens++;
    node->file->opening_until_ms = barrier_now_ms(b) + IN_FLIGHT_MS;
    tree_enqueue_links(b->tree, node, QUEUE_OPEN);
}

void calls_add_linked_writer(struct barrier *b, struct tree_node *node, int flags)
{
    if (rules_hold("outside-link")) calls_add_writer(b, node, flags);
}

static void calls_map_file(struct barrier *b, struct tree_node *node)
{
    if (!node->file || node->file->state == STATE_UNCHANGED || databases_tracked(b, node))
        return;
    tree_note(b->tree, node, EVENT_OPEN_MAP);
    node->file->mapping_until_ms = barrier_now_ms(b) + IN_FLIGHT_MS;
}

void calls_map(struct barrier *b, struct tree_node *node)
{
    if (!rules_hold("mapped-log")) return;
    if (node) {
        calls_map_file(b, node);
        return;
    }
    for (enum tree_queue queue = QUEUE_OPEN; queue <= QUEUE_DUE; queue++)
        for (node = TAILQ_FIRST(&b->tree->queues[queue]); node;
             node = TAILQ_NEXT(node, queued))
            if (node->file && node->file->may_get_mapping) calls_map_file(b, node);
}

enum verdict calls_open(struct barrier *b, struct tree_node *node, int flags,
                        enum connections_role *out, struct why *why)
{
    *out = ROLE_PLAIN;
    if ((flags & (O_ACCMODE | O_EXCL | O_TRUNC | O_APPEND)) == O_RDWR) {
        const enum verdict verdict =
            connections_open(b, node, flags & O_NOFOLLOW, out, why);

        if (verdict != VERDICT_PASS) return verdict;
    }
    /* SQLite's writes are observed, and a large database must not be read at each open. */
    if (*out == ROLE_PLAIN || !node->entry || node->entry->data.type != ENTRY_DATABASE)
        calls_add_writer(b, node, flags);
    return VERDICT_PASS;
}

enum verdict calls_truncate(struct barrier *b, struct tree_node *node, uint64_t size,
                            struct why *why)
{
    if (databases_wake(b, node))
        return connections_observe(
            b, node,
            &(struct file_op){OP_TRUNCATE, connections_kind(b, node), .offset = size},
            why);
    if (size == 0 && databases_displace(b, node)) barrier_expect_restore(b);
    return VERDICT_PASS;
}

enum verdict calls_allocate(struct barrier *b, struct tree_node *node, int mode,
                            struct why *why)
{
    if (node->database && !(mode & ~FALLOC_FL_KEEP_SIZE))
        return connections_observe(b, node,
                                   &(struct file_op){OP_ALLOCATE, .kind = FILE_DB}, why);
    return VERDICT_PASS;
}

bool calls_removal_needs_result(const struct tree_node *node)
{
    return S_ISDIR(node->type) ||
           (node->entry && node->entry->data.type == ENTRY_DATABASE);
}

enum verdict calls_unlink(struct barrier *b, struct tree_node *node, struct why *why)
{
    enum verdict verdict = VERDICT_PASS;

    if (!node->database && databases_wake(b, node))
        verdict = connections_observe(
            b, node, &(struct file_op){OP_UNLINK, .kind = connections_kind(b, node)},
            why);
    if (verdict == VERDICT_PASS) node->removal = REMOVAL_EXPECTED;
    return verdict;
}

enum verdict calls_begin_write(struct barrier *b, struct tree_node *node,
                               struct page_patch *patch, bool appends, struct why *why)
{
    b->write.node = node;
    b->write.patch = patch;
    b->write.appends = appends;
    const enum verdict verdict = connections_sync(b, node, false, why);

    b->write.patch = NULL;
    return verdict;
}

void calls_end_write(struct barrier *b, bool has_written)
{
    if (!has_written) barrier_include(b, b->write.node);
}

void calls_begin_rename(struct barrier *b, struct tree_node *const nodes[2],
                        bool moves_root)
{
    b->rename.is_running = true;
    b->rename.moves_root = moves_root;
    memcpy(b->rename.nodes, nodes, sizeof b->rename.nodes);
}

void calls_end_rename(struct barrier *b, bool has_moved)
{
    struct tree_node *const *nodes = b->rename.nodes;
    bool has_database[2];
    struct why why;

    b->rename.is_running = false;
    if (!has_moved) return;
    for (int i = 0; i < 2; i++) {
        if (nodes[i] && nodes[i]->removal == REMOVAL_NONE)
            nodes[i]->removal = REMOVAL_EXPECTED;
        has_database[i] = nodes[i] && databases_displace(b, nodes[i]);
    }
    if (has_database[0] && !has_database[1]) barrier_expect_restore(b);
    if (b->rename.moves_root && !watch_is_in_place(b->tree)) barrier_expect_move(b);
    barrier_refresh(b, &why);
    for (int i = 0; i < 2; i++)
        if (nodes[i] && nodes[i]->type && nodes[i]->removal == REMOVAL_EXPECTED)
            nodes[i]->removal = REMOVAL_NONE;
}
