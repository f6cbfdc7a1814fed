/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/tracker.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "core/base/io.h"

const char *const file_suffixes[FILE_KINDS] = {"", "-wal", "-journal", "-shm"};

/* The main database's name, "-mj" and nine hexadecimal digits. */
bool tracker_is_super_journal(const char *name)
{
    size_t len = strlen(name);

    return len >= 12 && !strncmp(name + len - 12, "-mj", 3) &&
           strspn(name + len - 9, "0123456789ABCDEF") == 9;
}

enum file_kind tracker_split_name(const char *name, char database[NAME_MAX + 1])
{
    const char *suffix = strrchr(name, '-');

    for (enum file_kind kind = FILE_WAL; suffix && suffix > name && kind < FILE_KINDS;
         kind++)
        if (!strcmp(suffix, file_suffixes[kind]) ||
            (kind == FILE_SHM && tracker_is_super_journal(name))) {
            snprintf(database, NAME_MAX + 1, "%.*s", (int)(suffix - name), name);
            return kind;
        }
    return FILE_DB;
}

static bool tracker_read_wal(void *context, void *out, size_t len, uint64_t offset)
{
    struct tracker *t = context;
    const struct file_op *op = t->pending;
    int fd = t->files[FILE_WAL].fd;
    int64_t n = fd < 0 ? 0 : io_read_all(fd, (int64_t)offset, out, len);

    if (n < 0) {
        t->read_error = errno;
        return false;
    }
    uint64_t end = offset + (uint64_t)n;

    if (op && op->offset <= end) {
        uint64_t from = op->offset > offset ? op->offset : offset;
        uint64_t to =
            op->offset + op->len < offset + len ? op->offset + op->len : offset + len;

        if (from < to)
            memcpy((uint8_t *)out + (from - offset), op->data + (from - op->offset),
                   to - from);
        if (to > end) end = to;
    }
    return end == offset + len;
}

static void tracker_on_frame(void *context, uint32_t page, bool added)
{
    struct tracker *t = context;

    /* A dropped frame may be in the cluster, if its process died during the commit. */
    if (added || rules_hold("discarded-frames")) page_map_touch(t->map, page);
    t->unpublished |= added;
}

void tracker_init(struct tracker *t, const char *path, struct page_map *map)
{
    *t = (struct tracker){
        .map = map, .wal = {.wal = {tracker_read_wal, t}, .on_change = tracker_on_frame}};
    for (int kind = 0; kind < FILE_KINDS; kind++) {
        struct tracked_file *file = &t->files[kind];

        snprintf(file->path, sizeof file->path, "%s%s", path, file_suffixes[kind]);
        file->fd = -1;
    }
    outside_init(t);
}

void tracker_fini(struct tracker *t)
{
    wal_index_restart(&t->wal, NULL);
    for (int kind = 0; kind < FILE_KINDS; kind++)
        if (t->files[kind].fd >= 0) close(t->files[kind].fd);
}

struct db_size tracker_db_size(struct tracker *t)
{
    struct tracked_file *db = &t->files[FILE_DB];

    return format_db_size(format_reader(&db->fd), (uint64_t)db->info.st_size,
                          t->map->content.page_size);
}

static uint64_t tracker_find_frame(const void *index, uint32_t page)
{
    return wal_index_find(index, page);
}

struct page_view tracker_view(struct tracker *t)
{
    struct page_view view = {.db_fd = t->files[FILE_DB].fd};

    if (t->wal.n_frames) {
        view.page_size = t->wal.page_size;
        view.pages = wal_index_db_pages(&t->wal);
        view.log = t->wal.wal;
        view.find = tracker_find_frame;
        view.index = &t->wal;
    } else {
        struct db_size size = tracker_db_size(t);

        view.page_size = size.page_size;
        view.pages = size.pages;
    }
    return view;
}

bool tracker_super_journal(struct tracker *t, char out[SUPER_JOURNAL_NAME_MAX])
{
    struct tracked_file *journal = &t->files[FILE_JOURNAL];

    return t->journal_is_hot &&
           format_journal_super(format_reader(&journal->fd),
                                (uint64_t)journal->info.st_size, out);
}

static enum verdict tracker_refuse(struct why *why, const char *reason)
{
    why_set(why, ERR_UNSUPPORTED, "%s", reason);
    return VERDICT_REFUSE;
}

/* The change belongs to a transaction with a journal, or to a checkpoint. */
static enum verdict tracker_allow_change(struct tracker *t, uint64_t from, uint64_t to)
{
    const struct content *known = &t->map->content;

    if (t->journal_is_hot) {
        t->undo = t->undo >= UNDO_REFUSED ? UNDO_ROLLING_BACK : UNDO_WRITING;
        t->undo_nonce = t->journal.nonce;
    }
    for (uint64_t i = known->pages ? from / known->page_size : 0;
         i < known->pages && i * known->page_size < to; i++)
        page_map_touch(t->map, i + 1);
    t->stamp_is_old = true;
    return VERDICT_PASS;
}

static bool tracker_is_checkpoint(struct tracker *t, const struct file_op *op)
{
    uint32_t page_size = t->wal.page_size;

    if (!page_size) return false;
    /* Without fallocate(), SQLite extends a file by single bytes. */
    if (op->len == 1) return op->offset >= (uint64_t)t->files[FILE_DB].info.st_size;
    return op->len == page_size && op->offset % page_size == 0;
}

static enum verdict tracker_change_without_journal(struct tracker *t, uint64_t from,
                                                   uint64_t to, struct why *why)
{
    t->unpublished |= t->allows_bare_writes;
    if (t->allows_bare_writes) return tracker_allow_change(t, from, to);
    return tracker_refuse(
        why, "a write without a journal or checkpoint has no commit to replicate; only "
             "SQLite can write to it, with a journal_mode other than OFF and MEMORY");
}

static enum verdict tracker_truncate_db(struct tracker *t, uint64_t bytes,
                                        struct why *why)
{
    if (t->journal_is_hot || (t->wal.page_size && bytes > 0))
        return tracker_allow_change(t, bytes, UINT64_MAX);
    /* SQLite extends a file before its first write, which would be refused. */
    if (bytes > 0 && t->files[FILE_DB].info.st_size == 0)
        return tracker_change_without_journal(t, 0, 0, why);
    struct db_size size = tracker_db_size(t);
    bool knows_end = size.has_count || (size.has_header && !outside_has_writer(t));

    if (knows_end ? bytes < (uint64_t)size.pages * size.page_size
                  : bytes == 0 && size.pages > 0)
        return tracker_refuse(why,
                              "it cannot be truncated or overwritten in place; write "
                              "a new file and rename it to this name");
    /* SQLite frees space after the commit. Doing that here keeps the stamp current. */
    if (truncate(t->files[FILE_DB].path, (off_t)bytes)) {
        why_errno(why, "cannot truncate it");
        return VERDICT_REFUSE;
    }
    outside_stamp(t);
    if (!size.has_count && !t->unpublished) t->unpublished = t->is_own_change = true;
    return VERDICT_DONE;
}

static enum verdict tracker_observe_db(struct tracker *t, const struct file_op *op,
                                       struct why *why)
{
    switch (op->type) {
    case OP_WRITE:
        if (t->journal_is_hot || tracker_is_checkpoint(t, op))
            return tracker_allow_change(t, op->offset, op->offset + op->len);
        return tracker_change_without_journal(t, op->offset, op->offset + op->len, why);
    case OP_TRUNCATE: return tracker_truncate_db(t, op->offset, why);
    case OP_ALLOCATE:
        if (t->journal_is_hot || t->wal.page_size) return tracker_allow_change(t, 0, 0);
        return t->files[FILE_DB].info.st_size
                   ? VERDICT_PASS
                   : tracker_change_without_journal(t, 0, 0, why);
    case OP_UNLINK: break;
    }
    if (t->map->content.pages == 0) return VERDICT_PASS;
    return tracker_refuse(why, TRACKER_STAYS);
}

/* All frames have been checkpointed, and the writer still holds its lock. */
static enum verdict tracker_end_wal(struct tracker *t, const uint8_t *next_header)
{
    wal_index_report_all(&t->wal);
    wal_index_restart(&t->wal, next_header);
    outside_stamp(t);
    return VERDICT_COMMIT;
}

static enum verdict tracker_write_wal(struct tracker *t, const struct file_op *op,
                                      struct why *why)
{
    if (op->offset == 0 && op->len == WAL_HEADER_BYTES && format_wal_page_size(op->data))
        return tracker_end_wal(t, op->data);
    if (!op->data || !t->wal.page_size || op->offset < WAL_HEADER_BYTES)
        return tracker_refuse(why, "the write to its WAL is not one of SQLite's");
    t->pending = op;
    uint32_t commit_frame = wal_index_on_write(&t->wal, op->offset, op->len);

    if (commit_frame && rules_hold("commit-frame"))
        return wal_index_extend(&t->wal, commit_frame, why) ? VERDICT_REFUSE
                                                            : VERDICT_COMMIT;
    return VERDICT_PASS;
}

static enum verdict tracker_observe_wal(struct tracker *t, const struct file_op *op,
                                        struct why *why)
{
    static const char IN_USE[] =
        "its WAL holds commits; open and close the database to checkpoint them";

    if (op->type == OP_WRITE) return tracker_write_wal(t, op, why);
    if (op->type == OP_ALLOCATE || t->files[FILE_WAL].fd < 0) return VERDICT_PASS;
    if (op->type == OP_TRUNCATE && op->offset > 0)
        return t->wal.n_frames && op->offset < wal_index_bytes(&t->wal)
                   ? tracker_refuse(why, IN_USE)
                   : VERDICT_PASS;
    if (outside_has_writer(t)) return tracker_end_wal(t, NULL);
    /* Not SQLite, or an empty database. Without a lock, there is no commit point. */
    wal_index_report_all(&t->wal);
    if (t->wal.n_frames && !outside_db_is_published(t))
        return tracker_refuse(why, IN_USE);
    wal_index_restart(&t->wal, NULL);
    return VERDICT_PASS;
}

static enum verdict tracker_observe_journal(struct tracker *t, const struct file_op *op)
{
    bool ends = false;

    if (op->type == OP_UNLINK) ends = rules_hold("journal-unlink");
    if (op->type == OP_TRUNCATE) ends = op->offset == 0 && rules_hold("journal-truncate");
    if (op->type == OP_WRITE)
        ends = op->offset == 0 && !(op->data && *op->data) && rules_hold("journal-zero");
    /* Nothing is written under a journal that is not hot. */
    return ends && t->journal_is_hot && !t->wal.n_frames ? VERDICT_COMMIT : VERDICT_PASS;
}

enum verdict tracker_observe(struct tracker *t, const struct file_op *op, struct why *why)
{
    enum verdict verdict = outside_check(t, why);

    if (verdict != VERDICT_PASS) return verdict;
    if (op->kind == FILE_DB) verdict = tracker_observe_db(t, op, why);
    if (op->kind == FILE_WAL) verdict = tracker_observe_wal(t, op, why);
    if (op->kind == FILE_JOURNAL) verdict = tracker_observe_journal(t, op);
    if (t->read_error) {
        errno = t->read_error;
        why_errno(why, "cannot read its WAL");
        verdict = VERDICT_REFUSE;
    }
    t->active |= verdict != VERDICT_REFUSE;
    if (verdict != VERDICT_COMMIT) t->pending = NULL;
    return verdict;
}

void tracker_finish(struct tracker *t, bool published)
{
    t->pending = NULL;
    /* The refused write does not happen, so the files will differ from what is expected. */
    if (!published && !t->unpublished) t->is_own_change = true;
    if (published) {
        t->unpublished = t->is_own_change = false;
        t->has_committed = true;
        t->had_header = tracker_db_size(t).has_header;
    }
    if (t->undo == UNDO_NONE) return;
    if (!published && t->undo != UNDO_ROLLING_BACK) {
        t->undo = UNDO_REFUSED;
        return;
    }
    t->undo = UNDO_NONE;
    outside_stamp(t);
}
