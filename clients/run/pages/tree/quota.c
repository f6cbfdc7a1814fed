/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/quota.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/pages/tree/contents.h"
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

/* May the cluster keep what it has of a file that has grown? A database needs all its files. */
static bool quota_may_omit(struct barrier *b, const struct tree_node *node, int fd)
{
    struct tree_file *file = node->file;
    enum file_kind kind;

    return file->required_bytes <= quota_stored(node) && file->state != STATE_UNCHANGED &&
           !b->is_importing && !(b->adopted && b->adopted->file == file) &&
           !databases_of_log(b->tree, node, &kind) &&
           (!tree_may_lease(file, barrier_now_ms(b)) ||
            writers_exist(&b->writers, fd, false));
}

/* How many of the file's bytes must be stored. Those that need not be become its excess. */
static uint64_t quota_examine(struct barrier *b, struct tree_node *node, uint64_t bytes)
{
    const int fd = tree_open(b->tree, node, O_RDONLY);
    const uint64_t stored = quota_stored(node);

    if (databases_page_size(node->entry, fd, bytes)) {
        bytes = 0;
    } else if (fd >= 0 && bytes > stored && quota_may_omit(b, node, fd)) {
        node->file->excess_bytes += bytes - stored;
        bytes = stored;
    }
    if (fd >= 0) close(fd);
    return bytes;
}

/* The size after the files that are due. Unless it is `exact`, databases and excess count too. */
static struct quota_sum quota_project(struct barrier *b, bool exact)
{
    struct quota_sum sum = {.bytes = b->entries->file_bytes};
    struct tree_node *node;
    struct stat info;

    TAILQ_FOREACH(node, &b->tree->queues[QUEUE_DUE], queued)
    {
        if (node->file && !exact) node->file->excess_bytes = 0;
        if (!node->type && node->removal != REMOVAL_OUTSIDE)
            for (struct tree_node *below = node; below; below = tree_next(node, below))
                if (below == node || below->queue != QUEUE_DUE)
                    sum.bytes -= quota_stored(below);
        if (!S_ISREG(node->type) || names_ignores(b, node) || databases_wake(b, node) ||
            !tree_stat(b->tree, node, &info))
            continue;
        uint64_t bytes = contents_size(b, node, (uint64_t)info.st_size);

        sum.due_bytes += bytes;
        if (exact) bytes = quota_examine(b, node, bytes);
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

/* What the cluster has of open files, beyond what is required. It must not displace other files. */
static uint64_t quota_unrequired(const struct barrier *b)
{
    uint64_t bytes = 0;
    struct stat info;

    for (enum tree_queue queue = QUEUE_OPEN; queue <= QUEUE_DUE; queue++)
        for (const struct tree_node *node = TAILQ_FIRST(&b->tree->queues[queue]); node;
             node = TAILQ_NEXT(node, queued)) {
            if (!node->file || node->file->state == STATE_UNCHANGED ||
                !tree_stat(b->tree, node, &info))
                continue;
            const uint64_t kept = MIN(quota_stored(node), (uint64_t)info.st_size);

            bytes += kept - MIN(kept, node->file->required_bytes);
        }
    return bytes;
}

static void quota_report_excess(struct barrier *b, const struct tree_node *node)
{
    char limit[TEXT_SIZE_MAX], path[PATH_MAX];

    text_size(limit, b->options.max_bytes);
    b->excess.at_ms = barrier_now_ms(b);
    why_set(&b->excess.why, ERR_NO_SPACE,
            "the open file %s is not replicated, because the directory would exceed its "
            "limit of %s; commits fail once it is synced or closed; remove files, or use "
            "--exclude or --max-size",
            tree_absolute(b->tree, node, path), limit);
    report_warning("warning: %s", b->excess.why.text);
}

/* Adds each excess that still fits, so that one large file does not hold back the others. */
static void quota_admit(struct barrier *b, uint64_t bytes)
{
    struct tree_node *node;

    TAILQ_FOREACH(node, &b->tree->queues[QUEUE_DUE], queued)
    {
        if (!node->file || !node->file->excess_bytes) continue;
        if (quota_allows(b, bytes + node->file->excess_bytes)) {
            bytes += node->file->excess_bytes;
            node->file->excess_bytes = 0;
        } else {
            quota_report_excess(b, node);
        }
    }
}

enum err quota_check(struct barrier *b, struct why *why)
{
    struct quota_sum sum = quota_project(b, false);

    b->total_bytes += sum.due_bytes;
    if (quota_allows(b, sum.bytes)) return ERR_OK;
    sum = quota_project(b, true);
    if (!quota_allows(b, sum.bytes) &&
        sum.bytes > b->options.max_bytes + quota_unrequired(b)) {
        quota_describe(b, sum, why);
        return ERR_NO_SPACE;
    }
    quota_admit(b, sum.bytes);
    return ERR_OK;
}

void quota_describe_stored(const struct barrier *b, struct why *out)
{
    quota_describe(b, (struct quota_sum){.bytes = b->entries->file_bytes}, out);
}
