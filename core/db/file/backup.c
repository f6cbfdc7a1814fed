/* SPDX-License-Identifier: MIT */
/*
 * backup: a consistent copy of the database, taken while writes go on [http-api#backup].
 *
 * Its pages are copied in one read transaction of the reader's connection, so the copy is
 * the database as it was at one place in the log.
 *
 * To vacuum it, or to write it as SQL text, may take hours, and a read transaction keeps
 * all that is written meanwhile.  So that is done with a copy which nobody else has: without
 * a limit of time, and with the memory of a read.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/db/file/internal.h"

enum { VERSIONS_AT = 18 }; /* in the header: 1,1 or, for a database in WAL mode, 2,2 */

static enum err backup_sqlite_why(sqlite3 *sqlite, int rc, struct why *why)
{
    enum err e = rc == SQLITE_NOMEM           ? ERR_NOMEM
                 : (rc & 0xff) == SQLITE_FULL ? ERR_NO_SPACE
                                              : ERR_IO;
    /* A collation or a function that is not here. */
    bool of_schema = (rc & 0xff) == SQLITE_ERROR;

    return why_set(why, e, "backup: %s%s",
                   sqlite ? sqlite3_errmsg(sqlite) : sqlite3_errstr(rc),
                   of_schema ? "; without vacuum the database is copied as it is" : "");
}

static enum err backup_set_versions(const char *path, uint8_t version, struct why *why)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0) return why_errno(why, "backup: open %s", path);
    /* An empty one in WAL mode would be taken for a half: dbfile_check_half(). */
    if (lseek(fd, 0, SEEK_END) <= DB_PAGE) version = 1;
    uint8_t bytes[2] = {version, version};
    ssize_t n = pwrite(fd, bytes, sizeof bytes, VERSIONS_AT);
    enum err e =
        n == (ssize_t)sizeof bytes ? ERR_OK : why_errno(why, "backup: write %s", path);
    close(fd);
    return e;
}

struct copy {
    struct db_reader *reader;
    const char *path;
    struct io_file *file;
    uint8_t version;
    bool tells; /* r->on_copied: it is what is sent */
};

static enum err backup_put_pages(void *arg, uint32_t first, uint32_t n, const void *data,
                                 struct why *why)
{
    struct copy *c = arg;
    struct db_reader *r = c->reader;
    uint64_t at = (uint64_t)(first - 1) * DB_PAGE, len = (uint64_t)n * DB_PAGE;
    enum err e;

    if (allowance_over(&r->allowance))
        return why_set(why, ERR_CANCELLED, "backup: interrupted");
    e = io_real()->ops->write(c->file, at, data, len, why);
    if (!e && first == 1) e = backup_set_versions(c->path, c->version, why);
    if (!e && c->tells && r->on_copied)
        r->on_copied(r->on_copied_arg, at + len, (uint64_t)r->image.pages * DB_PAGE);
    return e;
}

static enum err backup_pin(struct db_reader *r, struct why *why)
{
    enum { TRIES = 10000 }; /* of a millisecond */
    enum err e = db_reader_pin(r, why);

    for (int i = 0; !e && r->place && !r->before; i++) {
        db_reader_unpin(r);
        if (i == TRIES || allowance_over(&r->allowance))
            return why_set(why, ERR_BUSY,
                           "a long write is half done; try again when it has ended");
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        e = db_reader_pin(r, why);
    }
    if (!e && r->place) *r->place = r->before - 1;
    return e;
}

/* As they are in the main file and the WAL: several times as fast as SQLite's backup API,
 * which takes them one by one through two caches. */
static enum err backup_copy_pages(struct db_reader *r, const char *path, uint8_t version,
                                  bool tells, struct why *why)
{
    const struct io_ops *ops = io_real()->ops;
    struct copy c = {.reader = r, .path = path, .version = version, .tells = tells};
    enum err e = ops->open(io_real(), &c.file, path, IO_CREATE, why);

    if (e) return e;
    e = backup_pin(r, why);
    if (!e) e = db_reader_pages(r, backup_put_pages, &c, why);
    db_reader_unpin(r);
    ops->close(c.file);
    return e;
}

/* Percent-encode, so that no character of the path is taken for a part of a URI. */
static bool backup_file_uri(char *out, size_t size, const char *path, const char *vfs)
{
    static const char hex[] = "0123456789ABCDEF";
    size_t n = (size_t)snprintf(out, size, "file:");

    for (const unsigned char *p = (const unsigned char *)path; *p; p++) {
        if (n + 4 >= size) return false;
        if (strchr("/._-", *p) || (*p >= '0' && *p <= '9') || (*p >= 'a' && *p <= 'z') ||
            (*p >= 'A' && *p <= 'Z')) {
            out[n++] = (char)*p;
        } else {
            out[n++] = '%';
            out[n++] = hex[*p >> 4];
            out[n++] = hex[*p & 15];
        }
    }
    return (size_t)snprintf(out + n, size - n, "?vfs=%s", vfs) < size - n;
}

static enum err backup_vacuum_into(struct db_conn *c, const char *path, struct why *why)
{
    sqlite3_vfs *files = NULL;
    char uri[8192], *sql;
    enum err e = vfs_clock_new(&files, sqlite3_vfs_find(NULL), NULL, NULL, NULL,
                               c->db->scratch_dir, why);

    if (e) return e;
    if (!backup_file_uri(uri, sizeof uri, path, files->zName)) {
        vfs_clock_free(files);
        return why_set(why, ERR_INVALID, "backup: name too long");
    }
    sql = sqlite3_mprintf("PRAGMA query_only=0; VACUUM INTO %Q", uri);
    int rc = sql ? dbconn_exec(c, sql) : SQLITE_NOMEM;
    if (rc != SQLITE_OK) e = backup_sqlite_why(sql ? c->sqlite : NULL, rc, why);
    sqlite3_free(sql);
    vfs_clock_free(files);
    return e ? e : backup_set_versions(path, 1, why);
}

static enum err backup_vacuum_to(struct db_conn *c, const char *path, struct why *why)
{
    char temp[4200];

    if (strncmp(path, "/proc/", 6) != 0) return backup_vacuum_into(c, path, why);
    /* SQLite follows no links, so what is named by a descriptor is made elsewhere first. */
    snprintf(temp, sizeof temp, "%s/vacuumed-%p", c->db->scratch_dir, (void *)c);
    unlink(temp);
    enum err e = backup_vacuum_into(c, temp, why);
    if (!e) e = load_copy_file(temp, path, why);
    unlink(temp);
    return e;
}

/* rows_of: the index for DB_BACKUP_ROWS; NULL for SQL text. */
static enum err backup_dump_to(struct db_conn *c, const char *const *tables,
                               const uint64_t *rows_of, const char *path, struct why *why)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return why_errno(why, "backup: open %s", path);
    c->internal = true;
    enum err e = rows_of ? dbfile_rows(c, tables, *rows_of, fd, why)
                         : dbfile_dump(c, tables, fd, why);
    if (close(fd) != 0 && !e) e = why_errno(why, "backup: close %s", path);
    return e;
}

static enum err backup_from(const char *copy, struct db_reader *r,
                            enum db_backup_format format, const char *const *tables,
                            const char *path, struct why *why)
{
    sqlite3_vfs *vfs = NULL;
    struct db_conn *c = NULL;
    enum err e =
        vfs_read_new(&vfs, sqlite3_vfs_find(NULL), NULL, r->db->scratch_dir, why);

    if (!e) e = db_conn_open_copy(&c, r->db, copy, vfs, why);
    if (!e) {
        dbfile_watch(c->sqlite, &r->allowance);
        e = format == DB_BACKUP_VACUUM
                ? backup_vacuum_to(c, path, why)
                : backup_dump_to(c, tables, format == DB_BACKUP_ROWS ? r->place : NULL,
                                 path, why);
    }
    r->allowance.sqlite = r->conn->sqlite;
    db_conn_close(c);
    vfs_read_free(vfs);
    return e;
}

/* What the reader keeps, and the schemas of the copy and of what VACUUM makes, are no part of
 * that memory: any schema can be backed up.  Whatever was refused some, nothing made is trusted. */
static enum err backup_from_within_memory(const char *copy, struct db_reader *r,
                                          enum db_backup_format format,
                                          const char *const *tables, const char *path,
                                          struct why *why)
{
    struct db_allowance *a = &r->allowance;
    struct db_stop stop = a->stop;
    char text[DB_ALLOWANCE_TEXT];

    r->conn->internal = true;
    bool misread = own_misread(r->conn->sqlite);
    r->conn->internal = false;
    a->schemas =
        a->used + schema_bytes(r->conn->sqlite) * (format == DB_BACKUP_VACUUM ? 2 : 1);
    allowance_bind(a);
    enum err e = misread ? catalog_mend(copy, r->db->scratch_dir, a, why) : ERR_OK;
    if (!e) e = backup_from(copy, r, format, tables, path, why);
    if (a->over) e = why_set(why, ERR_NOMEM, "backup: %s", allowance_words(a, text));
    allowance_end(a);
    a->schemas = 0;
    a->stop = stop;
    return e;
}

static enum err backup(struct db_reader *r, enum db_backup_format format,
                       const char *const *tables, const char *path, struct why *why)
{
    char copy[4200];

    if (format == DB_BACKUP_WAL || format == DB_BACKUP_DELETE)
        return backup_copy_pages(r, path, format == DB_BACKUP_WAL ? 2 : 1, true, why);
    snprintf(copy, sizeof copy, "%s/copy-%p", r->db->scratch_dir, (void *)r);
    unlink(copy);
    enum err e = backup_copy_pages(r, copy, 1, false, why);
    if (!e) e = backup_from_within_memory(copy, r, format, tables, path, why);
    unlink(copy);
    return e;
}

/* Each backup is a file as large as the database, until it has been sent; and while it is
 * made from a copy, that is another. */
static enum err backup_with_room(struct db_reader *r, enum db_backup_format format,
                                 const char *const *tables, const char *path,
                                 struct why *why)
{
    struct db *d = r->db;

    r->conn->internal = true;
    uint64_t size = (uint64_t)dbconn_int(r->conn, "PRAGMA page_count") *
                    (uint64_t)dbconn_int(r->conn, "PRAGMA page_size");
    r->conn->internal = false;
    if (format != DB_BACKUP_WAL && format != DB_BACKUP_DELETE) size *= 2;
    enum err e =
        io_ask_room(d->scratch_dir, atomic_fetch_add(&d->backing_up, size) + size, why);
    if (!e) e = backup(r, format, tables, path, why);
    atomic_fetch_sub(&d->backing_up, size);
    return e;
}

void backup_tell(struct db_reader *r,
                 void (*on_copied)(void *arg, uint64_t bytes, uint64_t size), void *arg)
{
    r->on_copied = r->db->path ? NULL : on_copied;
    r->on_copied_arg = arg;
}

void backup_place(struct db_reader *r, uint64_t *index)
{
    r->place = index;
}

void backup_heed(struct db_reader *r, const atomic_bool *cancelled)
{
    r->allowance.stop = (struct db_stop){.cancelled = cancelled};
}

enum err dbfile_backup(struct db_reader *r, enum db_backup_format format,
                       const char *const *tables, const char *path, struct why *why)
{
    struct db_allowance *before;
    enum err e = db_reader_refresh(r, why);

    if (e) return e;
    before = allowance_enter(&r->allowance);
    e = backup_with_room(r, format, tables, path, why);
    allowance_leave(before);
    return e;
}
