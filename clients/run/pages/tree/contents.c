/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/contents.h"

#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/adoption.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"
#include "clients/run/pages/tree/watch.h"

enum {
    /* The pause after a large file was read completely. It keeps hashing at a few percent of a CPU. */
    PAUSE_BYTES_PER_MS = 50000,
    READ_ATTEMPTS = 3,
    /* Rereading unchanged data faster than this, beyond an allowance, gets a warning. */
    WASTE_BYTES_PER_MS = 2000,
    WASTE_ALLOWED_BYTES = 64 << 20,
    WASTE_ALLOWED_READS = 4
};

/* How a barrier reads a file, for all its names. */
struct contents_plan {
    int fd;
    bool has_writer;
    bool lags;                /* only what it has gained is read now */
    uint64_t from;            /* what lies before is taken as unchanged */
    bool is_partial;          /* the result: it must be read again */
    uint64_t unchanged_bytes; /* that were read */
};

struct contents_reading {
    struct barrier *b;
    struct entry *entry;
    uint32_t witness; /* a block that appending cannot change */
    bool has_witness_changed;
    uint64_t unchanged_bytes;
};

enum err contents_add_block(struct barrier *b, struct entry *entry,
                            const struct page_view *view, uint32_t block,
                            const uint8_t *data, struct why *why)
{
    uint8_t bytes[ENTRY_BLOCK_BYTES_MAX];
    char path[PATH_MAX];

    b->done_bytes += page_view_bytes(view, block);
    if (clock_coarse_ms() >= b->progress.next_ms)
        report_progress(&b->progress,
                        b->is_importing ? "importing" : "warning: commits wait for",
                        tree_absolute(b->tree, entry->node, path), b->done_bytes,
                        b->total_bytes > b->done_bytes ? b->total_bytes : b->done_bytes);
    if (!data) return ERR_OK;
    if (block > entry->extent) entry->extent = block;
    b->has_rows = true;
    return b->next.add_row(b->next.context, b->row, entry_row(entry->number, block),
                           bytes, entry_encode_block(data, view->page_size, bytes), why);
}

static enum err contents_on_block(void *context, const struct page_view *view,
                                  uint32_t block, const uint8_t *data, struct why *why)
{
    struct contents_reading *reading = context;

    reading->has_witness_changed |= data && block == reading->witness;
    if (!data) reading->unchanged_bytes += view->page_size;
    return contents_add_block(reading->b, reading->entry, view, block, data, why);
}

/* Unless the file lags, a change in the block before `from` shows that another process has
 * truncated it. */
static enum err contents_compare_tail(struct contents_reading *reading,
                                      const struct page_view *view, uint64_t from,
                                      bool lags, struct why *why)
{
    struct page_map *map = &reading->entry->map;
    const uint32_t whole = (uint32_t)(from / view->page_size);

    if (!lags && rules_hold("append-witness")) reading->witness = whole;
    page_map_touch(map, reading->witness);
    for (uint64_t block = whole + 1ULL; block <= MIN(map->content.pages, view->pages);
         block++)
        page_map_touch(map, block);
    if (page_map_compare(map, view, contents_on_block, reading, why)) return why->code;
    page_map_accept(map);
    return ERR_OK;
}

static enum err contents_compare(struct barrier *b, struct entry *entry,
                                 const struct page_view *view, uint64_t from,
                                 struct contents_plan *plan, struct why *why)
{
    struct contents_reading reading = {b, .entry = entry};
    struct tree_file *file = entry->node->file;

    if (from > 0 && contents_compare_tail(&reading, view, from, plan->lags, why))
        return why->code;
    plan->is_partial |= from > 0 && plan->lags;
    if (from > 0 && !reading.has_witness_changed) return ERR_OK;
    page_map_touch_all(&entry->map);
    if (page_map_compare(&entry->map, view, contents_on_block, &reading, why))
        return why->code;
    page_map_accept(&entry->map);
    plan->unchanged_bytes += reading.unchanged_bytes;
    file->full_read_at_ms = barrier_now_ms(b) + view->end / PAUSE_BYTES_PER_MS;
    return ERR_OK;
}

/* Does the entry hold what this inode once had? */
static bool contents_is_of(const struct entry *entry, const struct stat *info)
{
    return entry && entry_is_file(entry) && entry->seen.inode == info->st_ino;
}

/* How much of the file the entry can vouch for, if no writer has changed that part. */
static uint64_t contents_base(const struct entry *entry, const struct stat *info)
{
    return contents_is_of(entry, info) && entry->data.size <= (uint64_t)info->st_size &&
                   page_content_equal(&entry->map.content, &entry->data.content)
               ? entry->data.size
               : 0;
}

/* In the background, a growing file goes in steps, so that the program's calls can pass. */
static bool contents_takes_a_step(const struct barrier *b, const struct entry *entry,
                                  const struct stat *info)
{
    return b->is_background && (uint64_t)info->st_size >
                                   (entry ? entry->data.size : 0) + b->options.step_bytes;
}

static enum err contents_read(struct barrier *b, struct entry *entry,
                              const struct stat *info, struct contents_plan *plan,
                              struct why *why)
{
    uint64_t bytes = (uint64_t)info->st_size;
    const uint32_t page_size = databases_page_size(entry, plan->fd, bytes);
    const uint32_t block = page_size ? page_size : ENTRY_BLOCK_BYTES;
    const bool is_plain = !page_size && entry->data.type == ENTRY_FILE;
    const uint64_t from = is_plain ? MIN(plan->from, contents_base(entry, info)) : 0;

    if (plan->has_writer && !page_size && contents_takes_a_step(b, entry, info)) {
        bytes = entry->data.size + b->options.step_bytes;
        plan->is_partial = b->is_catching_up = true;
    }
    if (bytes / block >= UINT32_MAX - 1) return why_set(why, ERR_IO, "it is too large");
    const struct page_view view = {
        block, (uint32_t)((bytes + block - 1) / block), plan->fd, .end = bytes,
        .may_have_holes = bytes - from > b->options.small_bytes};

    names_note(&b->undo, entry, entry->data);
    if (contents_compare(b, entry, &view, from, plan, why)) return why->code;
    entry->seen = tree_stamp(info);
    entry->seen.size = bytes;
    entry_set_data(b->entries, entry,
                   (struct entry_data){page_size ? ENTRY_DATABASE : ENTRY_FILE,
                                       entry->map.content, bytes, entry->seen.mtime_ns});
    return ERR_OK;
}

/* Reads again if the file has changed meanwhile, other than by growing. */
static enum err contents_read_stable(struct barrier *b, struct tree_node *node,
                                     struct contents_plan *plan, struct why *why)
{
    struct stat before, after;

    for (int attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
        if (fstat(plan->fd, &before)) return why_errno(why, "cannot read its size");
        if (contents_read(b, node->entry, &before, plan, why)) return why->code;
        if (fstat(plan->fd, &after) || tree_has_stamp(&after, tree_stamp(&before))) break;
        if (node->entry->data.type == ENTRY_DATABASE && node != b->adopted) {
            if (adoption_track_in_use(b, node, why)) return why->code;
            return why_set(why, ERR_CANCELLED, "it changed while it was read");
        }
        if (after.st_size > before.st_size) break;
    }
    return ERR_OK;
}

/* A database and its logs are only useful as they were at one moment. */
static void contents_follow_logs(struct barrier *b, const struct tree_node *node)
{
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
        struct tree_node *log = databases_log(b->tree, node, kind);

        if (log && log->queue == QUEUE_OPEN) tree_enqueue(b->tree, log, QUEUE_DUE);
        if (log && log->queue == QUEUE_HELD && log->entry)
            names_set_data(b, log->entry, (struct entry_data){ENTRY_NONE});
    }
}

static enum err contents_read_name(struct barrier *b, struct tree_node *node,
                                   struct contents_plan *plan, struct why *why)
{
    char path[PATH_MAX];

    names_bind(b, node);
    enum err e = contents_read_stable(b, node, plan, why);

    if (e == ERR_IO) err_wrap(why, e, "%s", tree_absolute(b->tree, node, path));
    if (node->entry->data.type == ENTRY_DATABASE) contents_follow_logs(b, node);
    return e;
}

/* Another name of the file. One that cannot be read now is read when it is next due. */
static enum err contents_read_link(struct barrier *b, struct tree_node *link,
                                   struct contents_plan *plan, struct why *why)
{
    struct stat info;

    if (names_ignores(b, link)) return ERR_OK;
    if (adoption_check_use(b, link, plan->fd, why)) return why->code;
    if (databases_wake(b, link)) return ERR_OK;
    if (link->entry && link->removal != REMOVAL_OUTSIDE &&
        tree_stat(b->tree, link, &info))
        return contents_read_name(b, link, plan, why);
    if (link->entry) link->entry->seen = (struct tree_stamp){0};
    tree_mark_stale(b->tree, link);
    return ERR_OK;
}

/*
 * The one exception to the rule: a large file with a writer that may change it in place is read
 * completely only in the background. A part of a database would be useless.
 */
static bool contents_may_lag(const struct barrier *b, const struct tree_node *node,
                             const struct stat *info)
{
    const struct tree_file *file = node->file;

    if (!file_state_changes_in_place(file->state) ||
        MIN(file->intact_bytes, contents_base(node->entry, info)) <=
            b->options.small_bytes ||
        (node->entry->data.type == ENTRY_DATABASE && file->state != STATE_MAPPABLE))
        return false;
    return !b->reads_large_files || barrier_now_ms(b) < file->full_read_at_ms ||
           contents_takes_a_step(b, node->entry, info);
}

/* Brings the state up to date. Returns true if the file has a writer. */
static bool contents_find_writer(struct barrier *b, struct tree_node *node, int fd,
                                 const struct stat *info)
{
    struct tree_file *file = node->file;
    /* The kernel does not yet know of an open that is on its way, and a lease could fail it. */
    const bool is_opening = tree_is_opening(file, barrier_now_ms(b));
    const bool has_writer =
        (is_opening && !contents_may_lag(b, node, info)) ||
        writers_exist(&b->writers, fd, file_state_may_be_mapped(file->state));

    if (!has_writer && !is_opening) {
        tree_note(b->tree, node, EVENT_NO_WRITER);
        return false;
    }
    if (file->state == STATE_UNKNOWN || file->state == STATE_CLOSED)
        tree_note(b->tree, node,
                  databases_page_size(node->entry, fd, (uint64_t)info->st_size)
                      ? EVENT_SQLITE_WRITER
                      : EVENT_ANY_WRITER);
    if (!file->watch && writers_may_be_hidden(fd)) file->was_closed = true;
    if (!watch_file(b->tree, file, fd)) tree_note(b->tree, node, EVENT_OPEN_MAP);
    return has_writer;
}

static void contents_count_waste(struct barrier *b, struct tree_node *node,
                                 uint64_t bytes, uint64_t size)
{
    const uint64_t now_ms = barrier_now_ms(b);
    const uint64_t allowed_ms =
        (WASTE_ALLOWED_BYTES + WASTE_ALLOWED_READS * size) / WASTE_BYTES_PER_MS;
    struct tree_file *file = node->file;
    char path[PATH_MAX];

    if (file->waste_until_ms == UINT64_MAX) return;
    file->waste_until_ms = MAX(file->waste_until_ms, now_ms) + bytes / WASTE_BYTES_PER_MS;
    if (file->waste_until_ms - now_ms <= allowed_ms) return;
    file->waste_until_ms = UINT64_MAX;
    report("warning: %s is read completely again and again, because it may be changed in "
           "place; if it only grows, have it opened with O_WRONLY and O_APPEND, or else "
           "consider --exclude",
           tree_absolute(b->tree, node, path));
}

static enum err contents_read_file(struct barrier *b, struct tree_node *node,
                                   const struct stat *info, struct contents_plan *plan,
                                   struct why *why)
{
    struct tree_file *file = node->file;
    const bool in_place = file_state_changes_in_place(file->state);

    plan->lags = plan->has_writer && contents_may_lag(b, node, info);
    plan->from = in_place && !plan->lags ? 0 : file->intact_bytes;
    if (plan->lags && b->reads_large_files)
        b->open_files_at_ms = MIN(b->open_files_at_ms, file->full_read_at_ms);
    if (plan->lags && MIN(plan->from, node->entry->data.size) >= (uint64_t)info->st_size)
        return ERR_OK;
    if (contents_read_name(b, node, plan, why)) return why->code;
    for (struct tree_node *link = node->next_link;
         link != node && rules_hold("hard-links"); link = link->next_link)
        if (contents_read_link(b, link, plan, why)) return why->code;
    contents_count_waste(b, node, plan->unchanged_bytes, (uint64_t)info->st_size);
    if (barrier_now_ms(b) >= file->cutting_until_ms) file->intact_bytes = UINT64_MAX;
    tree_note(b->tree, node, plan->is_partial ? EVENT_WRITE : EVENT_READ);
    return ERR_OK;
}

bool contents_is_current(struct barrier *b, struct tree_node *node,
                         const struct stat *info)
{
    if (!contents_is_of(node->entry, info)) return false;
    if (!tree_has_stamp(info, node->entry->seen)) tree_note(b->tree, node, EVENT_WRITE);
    return node->file->state == STATE_UNCHANGED;
}

enum err contents_capture(struct barrier *b, struct tree_node *node, int fd,
                          struct why *why)
{
    struct contents_plan plan = {.fd = fd};
    struct tree_file *file = node->file;
    struct stat info;

    if (fstat(fd, &info)) return why_errno(why, "cannot read the size of a file");
    if (file->state != STATE_UNCHANGED)
        plan.has_writer = contents_find_writer(b, node, fd, &info);
    if (file_state_is_written(file->state) || file->state == STATE_MAPPABLE)
        /* The last writer may have gone just before the kernel was asked. */
        return fstat(fd, &info) ? why_errno(why, "cannot read the size of a file")
                                : contents_read_file(b, node, &info, &plan, why);
    plan.has_writer = false;
    return contents_is_of(node->entry, &info) ? ERR_OK
                                              : contents_read_name(b, node, &plan, why);
}
