/* SPDX-License-Identifier: MIT */
/*
 * rows: a database as the changes that would make it, in records as the feed has them
 * [change-streams#initial-snapshot].  Tables come first, then views, then virtual tables,
 * which may read either; then the rows; then what would be in their way: indexes and triggers.
 */
#include <stdlib.h>

#include "core/base/io.h"
#include "core/db/file/internal.h"
#include "core/db/feed/record.h"
#include "core/db/feed/change.h"

enum { WRITE_BYTES = 256 << 10 };
/* Each row has the names of its columns, and their defaults, which the database has once [T3]. */
enum { MOST_TIMES = 100, MOST_BESIDES = 64 << 20 };

struct rows {
    const struct db *db;
    uint64_t index, size, most;
    int fd;
    struct buf packed, out;
    struct why why;
};

static bool rows_flush(struct rows *r)
{
    uint64_t wanted = io_room_wanted(r->size, r->out.len, 0);

    if (buf_error(&r->out) || buf_error(&r->packed))
        (void)why_set(&r->why, ERR_NOMEM, "out of memory");
    else if (r->size + r->out.len > r->most)
        (void)why_set(&r->why, ERR_TOO_BIG,
                      "with the names of their columns the rows take over %d times the "
                      "database: begin with /db/backup?raft_index",
                      MOST_TIMES);
    else if (wanted && io_ask_room(r->db->scratch_dir, wanted, &r->why))
        return false;
    else if (!io_write_all(r->fd, IO_HERE, r->out.data, r->out.len))
        (void)why_errno(&r->why, "write the rows");
    r->size += r->out.len;
    buf_clear(&r->out);
    return !r->why.code;
}

static bool rows_take(void *rows, const struct change *c)
{
    struct rows *r = rows;
    uint8_t head[FEED_RECORD_HEAD], tail[FEED_RECORD_TAIL];

    change_pack(&r->packed, c, change_size(c));
    feed_record_frame(&(struct feed_record){.index = r->index,
                                            .len = (uint32_t)r->packed.len,
                                            .change = r->packed.data},
                      head, tail);
    buf_append(&r->out, head, sizeof head);
    buf_append(&r->out, r->packed.data, r->packed.len);
    buf_append(&r->out, tail, sizeof tail);
    return (r->out.len < WRITE_BYTES && !buf_error(&r->packed) && !buf_error(&r->out)) ||
           rows_flush(r);
}

static bool rows_are_wanted(const char *const *tables, const char *name)
{
    for (size_t i = 0; tables && tables[i]; i++)
        if (sqlite3_stricmp(tables[i], name) == 0) return true;
    return !tables;
}

static int rows_of_tables(struct rows *r, struct db_conn *c, const char *const *tables)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(
        c->sqlite,
        "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 "
        "AND name NOT GLOB 'sqlite_*' ORDER BY rowid",
        -1, &s, NULL);

    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);

        rc = !name                           ? SQLITE_NOMEM
             : rows_are_wanted(tables, name) ? change_rows(c, name, rows_take, r)
                                             : SQLITE_OK;
    }
    sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

enum err dbfile_rows(struct db_conn *c, const char *const *tables, uint64_t index, int fd,
                     struct why *why)
{
    struct rows r = {.db = c->db, .index = index, .fd = fd};
    bool stand_ins;

    r.most = MOST_BESIDES + MOST_TIMES * (uint64_t)dbconn_int(c, "PRAGMA page_count") *
                                (uint64_t)dbconn_int(c, "PRAGMA page_size");
    buf_init(&r.packed, 0);
    buf_init(&r.out, 0);
    sqlite3_collation_needed(c->sqlite, &stand_ins,
                             load_stand_in_collation); /* as in a dump */
    int rc = change_schema(c, "type = 'table' AND rootpage > 0", NULL, rows_take, &r);
    if (rc == SQLITE_OK) rc = change_schema(c, "type = 'view'", NULL, rows_take, &r);
    if (rc == SQLITE_OK)
        rc = change_schema(c, "type = 'table' AND ifnull(rootpage, 0) = 0", NULL,
                           rows_take, &r);
    if (rc == SQLITE_OK) rc = rows_of_tables(&r, c, tables);
    if (rc == SQLITE_OK)
        rc = change_schema(c, "type NOT IN ('table', 'view')", NULL, rows_take, &r);
    if (rc == SQLITE_OK) (void)rows_flush(&r);
    if (rc != SQLITE_OK && !r.why.code)
        r.why.code = dbconn_why(c, rc, &r.why, "read the rows");
    sqlite3_collation_needed(c->sqlite, NULL, NULL);
    buf_fini(&r.packed);
    buf_fini(&r.out);
    return r.why.code ? why_set(why, r.why.code, "%s", r.why.text) : ERR_OK;
}
