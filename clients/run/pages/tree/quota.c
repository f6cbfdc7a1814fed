/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/quota.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"
#include "core/base/text.h"

struct quota_sum {
    uint64_t bytes, due_bytes, largest_bytes;
    const struct tree_node *largest;
};

static uint64_t quota_stored(const struct tree_node *node)
{
    return node->entry && node->entry->data.type == ENTRY_FILE ? node->entry->data.size
                                                               : 0;
}

static void quota_note_size(struct quota_sum *sum, const struct tree_node *node,
                            uint64_t bytes)
{
    if (bytes <= sum->largest_bytes) return;
    sum->largest = node;
    sum->largest_bytes = bytes;
}

static bool quota_is_database(const struct barrier *b, const struct tree_node *node,
                              uint64_t bytes)
{
    int fd = tree_open(b->tree, node, O_RDONLY);
    bool is_database = databases_page_size(node->entry, fd, bytes);

    if (fd >= 0) close(fd);
    return is_database;
}

/* The size after the files that are due. Unless it is `exact`, databases may count too. */
static struct quota_sum quota_project(struct barrier *b, bool exact)
{
    struct quota_sum sum = {.bytes = b->entries->file_bytes};
    struct tree_node *node;
    struct stat info;

    TAILQ_FOREACH(node, &b->tree->queues[QUEUE_DUE], queued)
    {
        if (!node->type && node->removal != REMOVAL_OUTSIDE)
            for (struct tree_node *below = node; below; below = tree_next(node, below))
                if (below == node || below->queue != QUEUE_DUE)
                    sum.bytes -= quota_stored(below);
        if (!S_ISREG(node->type) || names_ignores(b, node) || databases_wake(b, node) ||
            !tree_stat(b->tree, node, &info))
            continue;
        uint64_t bytes = (uint64_t)info.st_size;

        sum.due_bytes += bytes;
        if (exact && quota_is_database(b, node, bytes)) bytes = 0;
        sum.bytes += bytes - quota_stored(node);
        quota_note_size(&sum, node, bytes);
    }
    if ((int64_t)sum.bytes < 0)
        sum.bytes = 0; /* a removal within a removal counted twice */
    return sum;
}

static void quota_describe(const struct barrier *b, struct quota_sum sum, struct why *out)
{
    char size[TEXT_SIZE_MAX], limit[TEXT_SIZE_MAX], largest[TEXT_SIZE_MAX],
        path[PATH_MAX];

    for (struct entry *entry = NULL; (entry = entry_next(b->entries, entry));)
        if (entry->node && entry->node->type && entry->node->queue != QUEUE_DUE)
            quota_note_size(&sum, entry->node, quota_stored(entry->node));
    text_size(size, sum.bytes);
    text_size(limit, b->options.max_bytes);
    text_size(largest, sum.largest_bytes);
    why_set(
        out, ERR_NO_SPACE,
        "the files in %s take %s, and the limit is %s; the largest is %s (%s); remove "
        "files, or use --exclude or --max-size",
        b->tree->path, size, limit, sum.largest ? tree_relative(sum.largest, path) : "",
        largest);
}

static bool quota_allows(const struct barrier *b, uint64_t bytes)
{
    return bytes <= b->options.max_bytes || bytes <= b->entries->file_bytes;
}

enum err quota_check(struct barrier *b, struct why *why)
{
    struct quota_sum sum = quota_project(b, false);

    b->total_bytes += sum.due_bytes;
    if (quota_allows(b, sum.bytes) ||
        quota_allows(b, (sum = quota_project(b, true)).bytes))
        return ERR_OK;
    quota_describe(b, sum, why);
    return ERR_NO_SPACE;
}

void quota_describe_stored(const struct barrier *b, struct why *out)
{
    quota_describe(b, (struct quota_sum){.bytes = b->entries->file_bytes}, out);
}
