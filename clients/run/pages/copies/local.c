/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/local.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sqlite3.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/copies/ownership.h"
#include "core/base/bytes.h"
#include "core/base/io.h"

/* The state file is this line and two positions. It is never synced: a file is reused only
 * if it has a recorded checksum. */
#define STATE_HEADER "rqlite-run pages 1\n"
enum {
    HEADER_BYTES = sizeof STATE_HEADER - 1,
    POSITION_BYTES = 48,
    STATE_BYTES = HEADER_BYTES + 2 * POSITION_BYTES,
    NAME_BYTES = PATH_MAX + 80
};

struct local_check {
    const char *path;
    struct progress progress;
};

static void local_encode(uint8_t *out, const struct position *p)
{
    put_le64(out, (uint64_t)p->token);
    put_le64(out + 8, (uint64_t)p->serial);
    put_le64(out + 16, (uint64_t)p->version);
    put_le32(out + 24, p->content.page_size);
    put_le32(out + 28, p->content.pages);
    put_le64(out + 32, p->content.checksum.words[0]);
    put_le64(out + 40, p->content.checksum.words[1]);
}

static struct position local_decode(const uint8_t *in)
{
    struct position p = {
        (int64_t)get_le64(in),
        (int64_t)get_le64(in + 8),
        (int64_t)get_le64(in + 16),
        {get_le32(in + 24), get_le32(in + 28), {{get_le64(in + 32), get_le64(in + 40)}}}};

    return p.content.page_size <= PAGE_SIZE_MAX ? p : (struct position){0};
}

void local_record(struct local *local, struct position position, bool keep_previous)
{
    uint8_t state[STATE_BYTES] = STATE_HEADER;

    local->previous = keep_previous ? local->latest : position;
    local->latest = position;
    local_encode(state + HEADER_BYTES, &local->latest);
    local_encode(state + HEADER_BYTES + POSITION_BYTES, &local->previous);
    if (!io_write_all(local->state_fd, 0, state, sizeof state))
        report_warning("cannot write %s-rqlite: %s", local->path, strerror(errno));
}

static enum err local_read_state(struct local *local, const char *name, struct why *why)
{
    uint8_t state[STATE_BYTES] = {0};

    if (io_read_all(local->state_fd, 0, state, sizeof state) < 0)
        return why_errno(why, "cannot read %s", name);
    if (state[0] && memcmp(state, STATE_HEADER, HEADER_BYTES) != 0)
        return why_set(why, ERR_UNSUPPORTED,
                       "%s is of a later rqlite-run, or of another program; move it away",
                       name);
    local->latest = local_decode(state + HEADER_BYTES);
    local->previous = local_decode(state + HEADER_BYTES + POSITION_BYTES);
    return ERR_OK;
}

bool local_is_state_file(const char *path)
{
    char header[HEADER_BYTES] = "";
    struct stat info;

    if (lstat(path, &info) || !S_ISREG(info.st_mode)) return false;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_read = fd >= 0 && io_read_all(fd, 0, header, sizeof header) >= 0;

    if (fd >= 0) close(fd);
    return is_read && !memcmp(header, STATE_HEADER, HEADER_BYTES);
}

/* A launcher that runs as root leaves files to the user whose directory this is. */
static int local_create(const char *path, mode_t mode)
{
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    struct stat directory;

    if (fd < 0) return errno == EEXIST ? open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW) : -1;
    if (geteuid() == 0 && !stat(dirname(strdupa(path)), &directory) &&
        fchown(fd, directory.st_uid, directory.st_gid))
        report_warning("cannot change the owner of %s: %s", path, strerror(errno));
    return fd;
}

void local_make_directory(const char *path)
{
    if (!mkdir(path, 0777) || errno != ENOENT) return;
    local_make_directory(dirname(strdupa(path)));
    mkdir(path, 0777);
}

enum err local_open(struct local *local, const char *path, struct why *why)
{
    char name[NAME_BYTES];

    *local = (struct local){.path = path};
    snprintf(local->standby_path, sizeof local->standby_path, "%s-standby", path);
    snprintf(name, sizeof name, "%s-rqlite", path);
    local->is_new_directory = access(dirname(strdupa(path)), F_OK) != 0;
    local_make_directory(dirname(strdupa(path)));
    if ((local->state_fd = local_create(name, 0644)) < 0)
        return why_errno(why, "--pages needs a writable directory: cannot create %s",
                         name);
    if (flock(local->state_fd, LOCK_EX | LOCK_NB)) {
        if (errno == EWOULDBLOCK)
            report("waiting for another rqlite-run that uses %s", path);
        if (flock(local->state_fd, LOCK_EX))
            return why_errno(why, "cannot lock %s", name);
    }
    return local_read_state(local, name, why);
}

static const char *local_name(char out[NAME_BYTES], const char *path, enum file_kind kind)
{
    snprintf(out, NAME_BYTES, "%s%s", path, file_suffixes[kind]);
    return out;
}

static off_t local_size(const char *path, enum file_kind kind)
{
    char name[NAME_BYTES];
    struct stat info;

    return lstat(local_name(name, path, kind), &info) ? -1 : info.st_size;
}

bool local_has_data(const char *path)
{
    return local_size(path, FILE_DB) > 0;
}

bool local_has_log(const char *path)
{
    char name[NAME_BYTES];
    struct journal_header header;
    int fd = open(local_name(name, path, FILE_JOURNAL), O_RDONLY | O_CLOEXEC);
    bool is_hot = format_journal_header(format_reader(&fd), &header);

    if (fd >= 0) close(fd);
    return is_hot || local_size(path, FILE_WAL) > WAL_HEADER_BYTES;
}

/* Removes companions that hold nothing. */
static void local_remove_logs(const char *path)
{
    char name[NAME_BYTES];

    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++)
        unlink(local_name(name, path, kind));
}

static enum err local_inspect(const char *path, struct why *why)
{
    struct flock lock = {
        .l_type = F_WRLCK, .l_start = DB_LOCK_OFFSET, .l_len = DB_LOCK_BYTES};
    int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    struct stat info;
    enum err e = ERR_OK;

    if (fd < 0 && errno == ELOOP) return why_set(why, ERR_CORRUPT, LOCAL_IS_NO_LINK);
    if (fd < 0) return why_errno(why, "cannot open %s", path);
    if (fstat(fd, &info) || fcntl(fd, F_GETLK, &lock))
        e = why_errno(why, "cannot inspect %s", path);
    else if (lock.l_type != F_UNLCK)
        e = why_set(why, ERR_BUSY, "process %d has it open", lock.l_pid);
    else if (!local_has_log(path) &&
             !format_db_size(format_reader(&fd), (uint64_t)info.st_size, 0).is_complete)
        e = why_set(why, ERR_CORRUPT, "it is not a complete database");
    close(fd);
    return e;
}

static void local_checkpoint(const char *path)
{
    char name[NAME_BYTES], pragma[32];
    uint8_t header[WAL_HEADER_BYTES] = {0};
    int fd = open(local_name(name, path, FILE_WAL), O_RDONLY | O_CLOEXEC);
    sqlite3 *db;

    if (fd >= 0 && io_read_all(fd, 0, header, sizeof header) < 0) *header = 0;
    if (fd >= 0) close(fd);
    /* An encrypted file does not show its page size. SQLite cannot read it either, but
     * checkpoints it on closing. */
    snprintf(pragma, sizeof pragma, "PRAGMA page_size=%u", format_wal_page_size(header));
    /* These need no schema, which may be of a later SQLite. */
    if (!sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) &&
        !sqlite3_exec(db, pragma, NULL, NULL, NULL) &&
        !sqlite3_exec(db, "PRAGMA schema_version", NULL, NULL, NULL))
        sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    sqlite3_close(db);
}

enum err local_recover(const char *path, struct why *why)
{
    if (local_inspect(path, why)) return why->code;
    if (local_has_log(path)) {
        local_checkpoint(path);
        if (local_inspect(path, why)) return why->code;
    }
    if (local_has_log(path))
        return why_set(why, ERR_CORRUPT,
                       "its WAL or journal cannot be recovered; open and close the "
                       "database with the application first");
    local_remove_logs(path);
    return ERR_OK;
}

void local_free_name(const char *path, const char *label, char out[PATH_MAX + 64])
{
    for (unsigned n = 1;; n++) {
        snprintf(out, PATH_MAX + 64, "%s.%s-%u", path, label, n);
        if (local_size(out, FILE_DB) < 0 && !local_has_log(out)) return;
    }
}

/* Renames a database, with its WAL and journal, and reports the reason. */
static enum err local_set_aside(const struct local *local, const char *path,
                                const char *reason, struct why *why)
{
    char aside[PATH_MAX + 64], from[NAME_BYTES], to[NAME_BYTES];

    local_free_name(local->path, "set-aside", aside);
    for (enum file_kind kind = FILE_DB; kind < FILE_KINDS; kind++)
        if (rename(local_name(from, path, kind), local_name(to, aside, kind)) &&
            errno != ENOENT)
            return why_errno(why, "cannot set %s aside", from);
    report("warning: moved %s to %s, because %s; using the cluster's copy", path, aside,
           reason);
    return ERR_OK;
}

static enum err local_on_page(void *context, const struct page_view *view, uint32_t page,
                              const uint8_t *data, struct why *why)
{
    struct local_check *check = context;

    (void)data, (void)why;
    report_progress(&check->progress, "checking", check->path,
                    (uint64_t)page * view->page_size,
                    (uint64_t)view->pages * view->page_size);
    return ERR_OK;
}

static enum err local_load(struct page_map *map, const char *path, struct page_view view,
                           struct why *why)
{
    struct local_check check = {.path = path};

    page_map_clear(map);
    if (page_map_compare(map, &view, local_on_page, &check, why))
        return err_wrap(why, why->code, "%s", path);
    page_map_accept(map);
    return ERR_OK;
}

/* Finds the database's position. ERR_CORRUPT: it has none. */
static enum err local_identify(struct local *local, struct page_map *map,
                               struct position current, struct position *out,
                               struct why *why)
{
    int fd = open(local->path, O_RDONLY | O_CLOEXEC);
    uint32_t page_size =
        (local->latest.version ? &local->latest.content : &current.content)->page_size;

    if (fd < 0) return why_errno(why, "cannot open %s", local->path);
    struct db_size size =
        format_db_size(format_reader(&fd), (uint64_t)lseek(fd, 0, SEEK_END), page_size);
    enum err e =
        local_load(map, local->path,
                   (struct page_view){size.page_size, size.pages, .db_fd = fd}, why);

    close(fd);
    if (e) return e;
    if (page_content_equal(&map->content, &current.content))
        *out = current;
    else if (page_content_equal(&map->content, &local->latest.content))
        *out = local->latest;
    else if (page_content_equal(&map->content, &local->previous.content))
        *out = local->previous;
    else
        return why_set(why, ERR_CORRUPT, "the cluster does not know its content");
    return ERR_OK;
}

enum err local_check_known(struct local *local, struct position current)
{
    struct page_map map = {0};
    struct why why;
    enum err e = local_recover(local->path, &why);

    if (!e) e = local_identify(local, &map, current, &current, &why);
    page_map_clear(&map);
    return e;
}

bool local_is_origin(struct local *local, const struct store_file *file)
{
    struct position current = {.content = file->content};
    struct page_map map = {0};
    struct why why;
    enum err e = local_identify(local, &map, current, &current, &why);
    bool is_origin =
        (!e || e == ERR_CORRUPT) && map.content.checksum.words[0] == file->origin;

    page_map_clear(&map);
    return is_origin;
}

/* A database that a reader has open can stay in its place, while it is current. */
static bool local_pin(struct local *local, struct replica *replica,
                      struct position current)
{
    struct position found;
    struct why why;

    if (local_has_log(local->path)) local_checkpoint(local->path);
    if (local_has_log(local->path) ||
        local_identify(local, &replica->map, current, &found, &why) ||
        !page_content_equal(&found.content, &current.content))
        return false;
    replica_start(replica, open(local->path, O_RDONLY | O_CLOEXEC), current);
    replica->is_read_only = replica->fd >= 0;
    local_record(local, current, false);
    return replica->is_read_only;
}

/* Makes the database the standby copy if the cluster has had its content. */
static enum err local_demote(struct local *local, struct replica *replica,
                             struct position current, bool *reused, struct why *why)
{
    struct position position = {0};
    enum err e = local_recover(local->path, why);

    if (e == ERR_BUSY && local_pin(local, replica, current)) return ERR_OK;
    if (!e) e = local_identify(local, &replica->map, current, &position, why);
    if (e == ERR_BUSY || e == ERR_CORRUPT) {
        struct why reason = *why;

        return local_set_aside(local, local->path, reason.text, why);
    }
    if (e) return e;
    local_record(local, position, false);
    *reused = true;
    return rename(local->path, local->standby_path)
               ? why_errno(why, "cannot rename %s", local->path)
               : ERR_OK;
}

enum err local_follow(struct local *local, struct replica *replica,
                      struct position current, struct why *why)
{
    bool reused = false;

    if (local_has_data(local->path) &&
        local_demote(local, replica, current, &reused, why))
        return why->code;
    if (replica->fd >= 0) return ERR_OK;
    int fd = local_create(local->standby_path, 0600);

    if (fd < 0) return why_errno(why, "cannot create %s", local->standby_path);
    if (lseek(fd, 0, SEEK_END) == 0) local_record(local, (struct position){0}, false);
    const struct content *content = &local->latest.content;

    *local->owners = 0;
    local->keeps_owners = reused;
    replica_start(replica, fd, local->latest);
    return reused ? ERR_OK
                  : local_load(&replica->map, local->standby_path,
                               (struct page_view){content->page_size, content->pages,
                                                  .db_fd = fd},
                               why);
}

void local_stamp(struct local *local, const struct replica *replica)
{
    if (replica->fd >= 0) (void)fstat(replica->fd, &local->stamp);
}

bool local_is_intact(const struct local *local, const struct replica *replica)
{
    struct stat now;

    return replica->fd < 0 ||
           (!lstat(replica->is_read_only ? local->path : local->standby_path, &now) &&
            outside_is_same_version(&now, &local->stamp));
}

static void local_apply_owners(struct local *local, const struct replica *replica)
{
    if (local->keeps_owners) return;
    enum ownership_deferred deferred =
        ownership_apply(local->owners, local->path, replica->fd, local->is_new_directory);

    if (deferred > local->deferred) local->deferred = deferred;
}

void local_prepare(struct local *local, const struct replica *replica,
                   const struct store_file *file)
{
    if (replica->fd < 0 || replica->is_read_only) return;
    if (strcmp(local->owners, file->owners) != 0) {
        memcpy(local->owners, file->owners, sizeof local->owners);
        local->deferred = DEFERRED_NOTHING;
        local_apply_owners(local, replica);
    }
    bool has_intruder = local_has_data(local->path) || local_has_log(local->path);

    if (has_intruder && !local->has_reported_intruder)
        report(
            "warning: another process has created %s, but this host is a standby; "
            "nothing "
            "in that file is replicated, and a takeover sets it aside; run such commands "
            "on the owner",
            local->path);
    local->has_reported_intruder = has_intruder;
}

enum err local_unfollow(const struct local *local, struct replica *replica,
                        const char *reason, struct why *why)
{
    bool is_copy = !replica->is_read_only && local_has_data(local->standby_path);

    close(replica->fd);
    replica_start(replica, -1, (struct position){0});
    return reason && is_copy ? local_set_aside(local, local->standby_path, reason, why)
                             : ERR_OK;
}

enum err local_promote(struct local *local, struct replica *replica,
                       const struct store_file *file, struct why *why)
{
    const struct content *content = &file->content;

    if (replica->is_read_only) return local_unfollow(local, replica, NULL, why);
    if ((local_has_data(local->path) || local_has_log(local->path)) &&
        local_set_aside(local, local->path, "it appeared while this host was a standby",
                        why))
        return why->code;
    local_remove_logs(local->path);
    /* An operator may have changed the directory since the warning. */
    memcpy(local->owners, file->owners, sizeof local->owners);
    local_apply_owners(local, replica);
    /* Installers take a missing file to mean that they must create the schema. */
    if (content->pages == 0)
        unlink(local->standby_path);
    else if (!ownership_set_mode(replica->fd, (mode_t)file->mode) ||
             rename(local->standby_path, local->path))
        return why_errno(why, "cannot create %s", local->path);
    return local_unfollow(local, replica, NULL, why);
}
