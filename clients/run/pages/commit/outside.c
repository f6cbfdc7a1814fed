/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/outside.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

bool outside_is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_dev == b->st_dev;
}

bool outside_is_same_version(const struct stat *a, const struct stat *b)
{
    return outside_is_same_file(a, b) && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

enum outside_change { SAME_FILE, OTHER_FILE, MOVED_AWAY, UNREADABLE };

/* Makes the descriptor and the status those of the file that now has the path. */
static enum outside_change outside_reopen(struct tracked_file *file)
{
    enum outside_change change = OTHER_FILE;
    struct stat now;
    bool exists = !lstat(file->path, &now);

    if (!exists && errno != ENOENT && errno != ENOTDIR) return UNREADABLE;
    if (file->fd < 0 ? !exists : exists && outside_is_same_file(&now, &file->info)) {
        if (exists) file->info = now;
        return SAME_FILE;
    }
    if (file->fd >= 0) {
        if (!fstat(file->fd, &now) && now.st_nlink > 0) change = MOVED_AWAY;
        close(file->fd);
    }
    file->info = (struct stat){0};
    file->fd =
        exists ? open(file->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK) : -1;
    if (file->fd >= 0 ? fstat(file->fd, &file->info) : exists && errno != ENOENT)
        return UNREADABLE;
    return change;
}

/* File times advance every few milliseconds, or every second. From a nanosecond earlier, the
 * next write changes them even within that period. */
static void outside_backdate(struct tracked_file *db)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, db->info.st_mtim};

    if (times[1].tv_nsec-- == 0)
        times[1] = (struct timespec){times[1].tv_sec - 1, 999999999};
    if (!futimens(db->fd, times)) (void)fstat(db->fd, &db->info);
}

void outside_stamp(struct tracker *t)
{
    struct tracked_file *db = &t->files[FILE_DB];

    t->stamp_is_old = false;
    if (db->fd < 0 || fstat(db->fd, &db->info) ||
        outside_is_same_version(&t->stamp, &db->info))
        return;
    outside_backdate(db);
    t->stamp = db->info;
}

void outside_note_change(struct tracker *t)
{
    page_map_touch_all(t->map);
    t->unpublished = true;
    outside_stamp(t);
}

void outside_init(struct tracker *t)
{
    enum { COARSEST_TIME_S = 2 };
    struct tracked_file *db = &t->files[FILE_DB];

    outside_reopen(db);
    if (db->fd >= 0 && db->info.st_mtim.tv_sec >= time(NULL) - COARSEST_TIME_S)
        outside_backdate(db);
    t->stamp = db->info;
    t->had_header = tracker_db_size(t).has_header;
    t->unpublished = t->map->content.pages == 0 && t->stamp.st_size > 0;
}

static bool outside_is_locked(int fd, short against, off_t start, off_t len)
{
    struct flock lock = {.l_type = against, .l_start = start, .l_len = len};

    return fd >= 0 && !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;
}

bool outside_has_writer(struct tracker *t)
{
    outside_reopen(&t->files[FILE_SHM]);
    return outside_is_locked(t->files[FILE_DB].fd, F_RDLCK, DB_LOCK_OFFSET,
                             DB_LOCK_BYTES) ||
           outside_is_locked(t->files[FILE_SHM].fd, F_RDLCK, SHM_WRITE_LOCK_OFFSET, 1);
}

bool outside_has_connection(struct tracker *t)
{
    return outside_is_locked(t->files[FILE_DB].fd, F_WRLCK, DB_LOCK_OFFSET,
                             DB_LOCK_BYTES);
}

bool outside_db_is_published(struct tracker *t)
{
    struct db_size size = tracker_db_size(t);
    struct page_view view = {size.page_size, size.pages, .db_fd = t->files[FILE_DB].fd};
    struct why why;

    return !page_map_compare(t->map, &view, NULL, NULL, &why) &&
           page_content_equal(&t->map->compared, &t->map->content);
}

static enum verdict outside_displace(struct why *why, const char *what)
{
    why_set(why, ERR_STALE, "a process outside rqlite-run has %s", what);
    return VERDICT_DISPLACED;
}

static enum verdict outside_check_db(struct tracker *t, enum outside_change change,
                                     struct why *why)
{
    const struct stat *info = &t->files[FILE_DB].info;
    bool has_data = t->map->content.pages > 0;

    if (change != SAME_FILE && has_data)
        return outside_displace(why, "removed or replaced it");
    if (change != SAME_FILE && info->st_size == 0) outside_stamp(t);
    if (t->stamp_is_old || !info->st_ino || outside_is_same_version(&t->stamp, info))
        return VERDICT_PASS;
    if (info->st_size == 0 && has_data) return outside_displace(why, "emptied it");
    outside_note_change(t);
    return VERDICT_PASS;
}

static bool outside_wal_is_known(struct tracker *t, uint8_t header[WAL_HEADER_BYTES])
{
    if (!t->wal.wal.read(t, header, WAL_HEADER_BYTES, 0))
        memset(header, 0, WAL_HEADER_BYTES);
    return !memcmp(header, t->wal.header, WAL_HEADER_BYTES);
}

static enum verdict outside_check_wal(struct tracker *t, enum outside_change change,
                                      struct why *why)
{
    uint8_t header[WAL_HEADER_BYTES];

    if (change == MOVED_AWAY) return outside_displace(why, "moved its WAL");
    if (outside_wal_is_known(t, header)) return VERDICT_PASS;
    /* SQLite ends a WAL only after a checkpoint, which changes the database file. */
    bool may_be_lost = t->wal.n_frames > 0 && !t->unpublished &&
                       !format_wal_page_size(header) &&
                       (change != SAME_FILE || !t->stamp_is_old);

    wal_index_restart(&t->wal, header);
    if (may_be_lost && !outside_db_is_published(t))
        return outside_displace(why, "removed or emptied its WAL");
    outside_note_change(t);
    return VERDICT_PASS;
}

static enum verdict outside_check_journal(struct tracker *t, struct why *why)
{
    errno = 0;
    t->journal_is_hot =
        format_journal_header(format_reader(&t->files[FILE_JOURNAL].fd), &t->journal);
    if (errno) {
        why_errno(why, "cannot read its journal");
        return VERDICT_REFUSE;
    }
    if (t->undo != UNDO_NONE &&
        !(t->journal_is_hot && t->journal.nonce == t->undo_nonce)) {
        /* The writer died, and an outside process has rolled its transaction back. */
        t->undo = UNDO_NONE;
        outside_note_change(t);
    }
    return VERDICT_PASS;
}

enum verdict outside_check(struct tracker *t, struct why *why)
{
    enum verdict verdict = VERDICT_PASS;

    t->read_error = 0;
    for (enum file_kind kind = FILE_DB; kind <= FILE_JOURNAL && !verdict; kind++) {
        enum outside_change change = outside_reopen(&t->files[kind]);

        if (change == UNREADABLE && errno == ELOOP)
            return outside_displace(why, "made it a symbolic link");
        if (change == UNREADABLE) {
            why_errno(why, "cannot read %s", t->files[kind].path);
            return VERDICT_REFUSE;
        }
        if (kind == FILE_DB) verdict = outside_check_db(t, change, why);
        if (kind == FILE_WAL) verdict = outside_check_wal(t, change, why);
        if (kind == FILE_JOURNAL) verdict = outside_check_journal(t, why);
    }
    return verdict;
}

/* Returns true if the index ends where SQLite's own does. */
static bool outside_follow_wal(struct tracker *t)
{
    struct wal_end end;
    struct why why;

    if (!format_wal_end(format_reader(&t->files[FILE_SHM].fd), t->wal.header, &end))
        return false;
    /* The write of a published commit frame has failed, as on a full disk. */
    if (end.frames < t->wal.n_frames && wal_index_drop_unwritten(&t->wal, end.frames))
        t->unpublished = t->is_own_change = true;
    if (end.frames != t->wal_end.frames || end.commits != t->wal_end.commits ||
        end.frames > t->wal.n_frames) {
        if (wal_index_extend(&t->wal, end.frames, &why)) return false;
        t->wal_end = end;
    }
    return end.frames == t->wal.n_frames && (!end.frames || wal_index_db_pages(&t->wal));
}

enum verdict outside_poll(struct tracker *t, struct why *why)
{
    struct stat before = t->stamp;
    bool may_be_writing = t->active, has_committed = t->has_committed;

    /* The program's own commits notice changes. */
    t->active = t->has_committed = false;
    if (has_committed) return VERDICT_PASS;
    enum verdict verdict = outside_check(t, why);

    if (verdict != VERDICT_PASS || t->journal_is_hot) return verdict;
    /* A writer holds its lock until its last write has been performed. */
    if (t->stamp_is_old && (!may_be_writing || (t->allows_bare_writes && t->unpublished &&
                                                !outside_has_writer(t))))
        outside_stamp(t);
    if (outside_has_writer(t) || (t->wal.page_size && !outside_follow_wal(t)) ||
        !t->unpublished)
        return VERDICT_PASS;
    struct db_size size = tracker_db_size(t);

    if (t->wal.n_frames || (size.is_complete && (size.has_header || !t->had_header)))
        return VERDICT_COMMIT;
    /* A copy may still be in progress. */
    if (t->map->content.pages == 0 || !outside_is_same_version(&t->stamp, &before))
        return VERDICT_PASS;
    return outside_displace(why, "overwritten it with something that is not a database");
}

bool outside_is_unchanged(struct tracker *t)
{
    uint8_t header[WAL_HEADER_BYTES];
    struct stat now;

    return !lstat(t->files[FILE_DB].path, &now) &&
           outside_is_same_version(&t->stamp, &now) && outside_wal_is_known(t, header);
}
