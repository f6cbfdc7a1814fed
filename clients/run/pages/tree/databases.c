/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/databases.h"

#include <stdio.h>
#include <stdlib.h>

#include "clients/run/pages/commit/outside.h"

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
struct tree_node *databases_tracked(const struct barrier *b, const struct tree_node *node)
{
    enum file_kind kind;
    struct tree_node *database =
        node->database ? node->entry->node : databases_of_log(b->tree, node, &kind);

    return database && database->database ? database : NULL;
}

bool databases_wake(struct barrier *b, const struct tree_node *node)
{
    struct tree_node *database = databases_tracked(b, node);

    if (database) database->polls_left = DATABASES_IDLE_POLLS;
    return database;
}

void databases_untrack(struct tree_node *node)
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

void databases_release(struct barrier *b, struct tree_node *node)
{
    databases_untrack(node);
    for (enum file_kind kind = FILE_DB; kind < FILE_KINDS; kind++) {
        struct tree_node *file = databases_log(b->tree, node, kind);

        if (file && file->file && file->type)
            tree_doubt(b->tree, file);
        else if (file && file->type)
            tree_enqueue(b->tree, file, QUEUE_DUE);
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

void databases_fini(struct barrier *b)
{
    for (struct commit_file *file; (file = LIST_FIRST(&b->group->added));)
        databases_untrack(entry_find(b->entries, file->id - b->row)->node);
}
