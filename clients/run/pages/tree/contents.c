/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/contents.h"

#include <errno.h>
#include <fcntl.h>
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
    /* A descriptor can lose O_APPEND, so even a log is read completely at a sync or a close,
     * after this many such pauses. */
    LOG_PAUSES = 10,
    READ_ATTEMPTS = 3,
    /* Rereading unchanged data faster than this, beyond an allowance, gets a warning. */
    WASTE_BYTES_PER_MS = PAUSE_BYTES_PER_MS / (LOG_PAUSES - 2),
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
    uint64_t unchanged_bytes;
};

enum err contents_add_block(struct barrier *b, struct entry *entry,
                            const struct page_view *view, uint32_t block,
                            const uint8_t *data, struct why *why)
{
    uint8_t bytes[ENTRY_BLOCK_BYTES_MAX];
    char path[PATH_MAX];

    b->done_bytes += page_view_bytes(view, block);
    b->progress.advice = b->is_importing
                             ? NULL
                             : "use --exclude if the next owner does not need this file";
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

    if (!data) reading->unchanged_bytes += view->page_size;
    return contents_add_block(reading->b, reading->entry, view, block, data, why);
}

static enum err contents_compare(struct barrier *b, struct entry *entry,
                                 const struct page_view *view, uint64_t from,
                                 struct contents_plan *plan, struct why *why)
{
    struct contents_reading reading = {b, .entry = entry};
    struct page_map *map = &entry->map;

    if (from == 0) page_map_touch_all(map);
    for (uint64_t block = from / view->page_size + 1;
         from > 0 && block <= map->content.pages; block++)
        page_map_touch(map, block);
    if (page_map_compare(map, view, contents_on_block, &reading, why)) return why->code;
    page_map_accept(map);
    plan->is_partial |= from > 0 && plan->lags;
    if (from > 0) return ERR_OK;
    plan->unchanged_bytes += reading.unchanged_bytes;
    entry->node->file->read_all_ms = barrier_now_ms(b);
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

/* The write that the program is about to make, if it concerns this file of that size. */
static struct page_patch contents_patch(const struct barrier *b,
                                        const struct tree_node *node, uint64_t bytes)
{
    if (!b->write.patch || b->write.node->file != node->file)
        return (struct page_patch){0};
    struct page_patch patch = *b->write.patch;

    if (b->write.appends) patch.offset = bytes;
    return patch;
}

uint64_t contents_size(const struct barrier *b, const struct tree_node *node,
                       uint64_t bytes)
{
    const struct page_patch patch = contents_patch(b, node, bytes);

    return MAX(bytes, patch.offset + patch.len);
}

static enum err contents_read(struct barrier *b, struct entry *entry,
                              const struct stat *info, struct contents_plan *plan,
                              struct why *why)
{
    const struct page_patch patch =
        contents_patch(b, entry->node, (uint64_t)info->st_size);
    uint64_t bytes = contents_size(b, entry->node, (uint64_t)info->st_size);
    const uint32_t page_size = databases_page_size(entry, plan->fd, bytes);
    const uint32_t block = page_size ? page_size : ENTRY_BLOCK_BYTES;
    const bool is_plain = !page_size && entry->data.type == ENTRY_FILE;
    uint64_t from = is_plain ? MIN(plan->from, contents_base(entry, info)) : 0;

    if (patch.len) {
        from = MIN(from, patch.offset);
        b->write.patch->offset = patch.offset;
    }
    if (plan->has_writer && !page_size && contents_takes_a_step(b, entry, info)) {
        bytes = entry->data.size + b->options.step_bytes;
        plan->is_partial = b->is_catching_up = true;
    }
    if (bytes / block >= UINT32_MAX - 1) return why_set(why, ERR_IO, "it is too large");
    const struct page_view view = {block,
                                   (uint32_t)((bytes + block - 1) / block),
                                   plan->fd,
                                   .end = bytes,
                                   .may_have_holes =
                                       bytes - from > b->options.small_bytes,
                                   .patch = patch};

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

static uint64_t contents_next_read_ms(const struct tree_node *node, unsigned pauses)
{
    const uint64_t size = node->entry ? node->entry->data.size : 0;

    return node->file->read_all_ms + pauses * size / PAUSE_BYTES_PER_MS;
}

bool contents_trusts_appends(const struct barrier *b, const struct tree_node *node)
{
    return file_state_only_appends(node->file->state) &&
           barrier_now_ms(b) <= contents_next_read_ms(node, LOG_PAUSES);
}

static bool contents_is_large(const struct barrier *b, const struct entry *entry)
{
    return entry && entry->data.size > b->options.small_bytes;
}

/*
 * The one exception to the rule: a large file with a writer that may change it in place is read
 * completely only in the background. A part of a database would be useless.
 */
static bool contents_may_lag(const struct barrier *b, const struct tree_node *node,
                             const struct stat *info)
{
    if (!contents_base(node->entry, info) || !contents_is_large(b, node->entry) ||
        (node->entry->data.type == ENTRY_DATABASE && node->file->state != STATE_MAPPABLE))
        return false;
    return !b->reads_large_files || barrier_now_ms(b) < contents_next_read_ms(node, 1) ||
           contents_takes_a_step(b, node->entry, info);
}

static void contents_doubt(struct barrier *b, struct tree_node *node)
{
    tree_note(b->tree, node, EVENT_WRITE);
    tripwire_clear(&node->file->wire);
}

static void contents_note_no_writer(struct barrier *b, struct tree_node *node)
{
    if (file_state_only_appends(node->file->state) &&
        !(contents_is_large(b, node->entry) && contents_trusts_appends(b, node)))
        tripwire_clear(&node->file->wire);
    tree_note(b->tree, node, EVENT_NO_WRITER);
}

/* Brings the state up to date. Returns true if the file has a writer, or is about to. */
static bool contents_find_writer(struct barrier *b, struct tree_node *node, int fd,
                                 const struct stat *info)
{
    struct tree_file *file = node->file;
    /* The kernel does not yet know of an open that is on its way, and a lease could fail it. */
    const bool is_opening = !tree_may_lease(file, barrier_now_ms(b));

    if (!is_opening &&
        !writers_exist(&b->writers, fd, file_state_may_be_mapped(file->state))) {
        contents_note_no_writer(b, node);
        return false;
    }
    if (is_opening && file->was_closed && file_state_changes_in_place(file->state))
        contents_doubt(b, node);
    /* Its writer is still there, so the close that was counted for it was another process's. */
    if (file->opens == 0 && file_state_only_appends(file->state)) {
        file->opens = 1;
        contents_doubt(b, node);
    }
    if (file->state == STATE_UNKNOWN || file->state == STATE_CLOSED)
        tree_note(b->tree, node,
                  databases_page_size(node->entry, fd, (uint64_t)info->st_size)
                      ? EVENT_SQLITE_WRITER
                      : EVENT_ANY_WRITER);
    /* It probably has none. Many copied files would use up the watches, and go in steps. */
    const bool is_left =
        is_opening && file->opens == 0 && file->was_closed && !file->watch;

    if (is_left || !watch_file(b->tree, file, fd))
        tree_note(b->tree, node, EVENT_OPEN_MAP);
    return !is_left;
}

void contents_expect_writer(struct barrier *b, struct tree_node *node,
                            enum file_event event)
{
    struct tree_file *file = node->file;
    const bool is_kept =
        file->state == STATE_UNCHANGED && contents_is_large(b, node->entry);
    /* A writer that has gone must not make a log expensive for as long as it is open. */
    const bool asks = event == EVENT_OPEN_APPEND &&
                      file_state_changes_in_place(file->state) &&
                      tree_may_lease(file, barrier_now_ms(b));
    const int fd = is_kept || asks ? tree_open(b->tree, node, O_RDONLY) : -1;

    if (fd < 0) return;
    writers_forget(&b->writers);
    /* This host verified it as a standby. */
    if (is_kept && !file->read_all_ms) file->read_all_ms = barrier_now_ms(b);
    if (is_kept && watch_file(b->tree, file, fd))
        tripwire_move(&file->wire, fd, node->entry->data.size);
    if (asks && !writers_exist(&b->writers, fd, file_state_may_be_mapped(file->state)))
        tree_note(b->tree, node, EVENT_NO_WRITER);
    close(fd);
}

/* Returns true if the file has turned out to be a log. This is slow. */
static bool contents_find_log(struct barrier *b, struct tree_node *node, int fd)
{
    struct tree_file *file = node->file;

    if (!file_state_changes_in_place(file->state) ||
        tree_is_opening(file, barrier_now_ms(b)) ||
        barrier_now_ms(b) < file->mapping_until_ms ||
        !writers_only_append(fd, b->options.trusts_append))
        return false;
    tree_note(b->tree, node, EVENT_ONLY_APPENDERS);
    tripwire_clear(&file->wire);
    file->opens = 1;
    file->may_get_mapping = true;
    return true;
}

static void contents_count_waste(struct barrier *b, struct tree_node *node,
                                 const struct contents_plan *plan)
{
    const uint64_t now_ms = barrier_now_ms(b), size = node->entry->data.size;
    const uint64_t allowed_ms =
        (WASTE_ALLOWED_BYTES + WASTE_ALLOWED_READS * size) / WASTE_BYTES_PER_MS;
    struct tree_file *file = node->file;
    char path[PATH_MAX];

    if (file->waste_until_ms == UINT64_MAX) return;
    file->waste_until_ms =
        MAX(file->waste_until_ms, now_ms) + plan->unchanged_bytes / WASTE_BYTES_PER_MS;
    if (file->waste_until_ms - now_ms <= allowed_ms) return;
    file->waste_until_ms = 0;
    /* It may be an inherited log, or have lost its other writers. */
    if (!contents_find_log(b, node, plan->fd) && contents_is_large(b, node->entry)) {
        file->waste_until_ms = UINT64_MAX;
        report(
            "warning: %s is read completely again and again, because it may be changed "
            "in place; if it only grows, have it opened with O_APPEND "
            "(mode \"a\", or \"a+\" with --trust-append) and not mapped, or else "
            "consider --exclude",
            tree_absolute(b->tree, node, path));
    }
}

static enum err contents_read_names(struct barrier *b, struct tree_node *node,
                                    struct contents_plan *plan, struct why *why)
{
    enum err e = contents_read_name(b, node, plan, why);

    for (struct tree_node *link = node->next_link;
         !e && link != node && rules_hold("hard-links"); link = link->next_link)
        e = contents_read_link(b, link, plan, why);
    return e;
}

static enum err contents_read_file(struct barrier *b, struct tree_node *node,
                                   const struct stat *info, struct contents_plan *plan,
                                   struct why *why)
{
    struct tree_file *file = node->file;
    const bool in_place = file_state_changes_in_place(file->state);
    const bool needs_wire = plan->has_writer && (!in_place || (uint64_t)info->st_size >
                                                                  b->options.small_bytes);

    plan->from =
        tripwire_move(&file->wire, plan->fd, needs_wire ? (uint64_t)info->st_size : 0);
    plan->lags = in_place && plan->from > 0 && contents_may_lag(b, node, info);
    if (in_place && !plan->lags) plan->from = 0;
    if (plan->lags && b->reads_large_files)
        b->open_files_at_ms = MIN(b->open_files_at_ms, contents_next_read_ms(node, 1));
    if (plan->lags && tree_has_stamp(info, node->entry->seen) &&
        file->state == STATE_MAPPABLE)
        return ERR_OK;
    if (contents_read_names(b, node, plan, why)) {
        tripwire_clear(&file->wire);
        return why->code;
    }
    tree_note(b->tree, node, plan->is_partial ? EVENT_WRITE : EVENT_READ);
    if (plan->is_partial) return ERR_OK;
    file->was_closed = file->state == STATE_MAPPABLE && writers_may_be_hidden(plan->fd);
    /* The program may have opened a rotated log while a writer was only assumed. */
    if (file->shared_until_ms && tree_may_lease(file, barrier_now_ms(b))) {
        file->shared_until_ms = 0;
        contents_find_log(b, node, plan->fd);
    }
    contents_count_waste(b, node, plan);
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
    if (file->excess_bytes) return ERR_OK;
    if (file_state_is_written(file->state) || file->state == STATE_MAPPABLE)
        /* The last writer may have gone just before the kernel was asked. */
        return fstat(fd, &info) ? why_errno(why, "cannot read the size of a file")
                                : contents_read_file(b, node, &info, &plan, why);
    plan.has_writer = false;
    return contents_is_of(node->entry, &info) ? ERR_OK
                                              : contents_read_name(b, node, &plan, why);
}
