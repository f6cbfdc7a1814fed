/* SPDX-License-Identifier: MIT */
/* internal: what the files of core/db/file share.  Nobody else includes it. */
#ifndef CORE_DBFILE_INTERNAL_H
#define CORE_DBFILE_INTERNAL_H

#include "core/base/buf.h"
#include "core/db/engine/internal.h"
#include "core/db/file/dbfile.h"

/* --- rebuild.c -------------------------------------------------------------------- */

/* from->read(), with the first page checked and put into WAL mode. */
enum err dbfile_read_image(const struct db_pages *from, uint32_t first, uint32_t n,
                           void *out, struct why *why);

/* --- rows.c ----------------------------------------------------------------------- */

/* Of a connection to a copy that nobody writes, into fd; each record has that index. */
enum err dbfile_rows(struct db_conn *c, const char *const *tables, uint64_t index, int fd,
                     struct why *why);

/* --- dump.c ----------------------------------------------------------------------- */

/* Everything as SQL text into fd, in one read transaction; c is in none. */
enum err dbfile_dump(struct db_conn *c, const char *const *tables, int fd,
                     struct why *why);

/* The columns of the table ?1, which is STRICT if ?2, and what each makes of values (enum takes
 * in dump.c), by https://www.sqlite.org/datatype3.html, 3.1. */
#define DB_COLUMNS_OF                                                                    \
    "SELECT name, hidden, 4 * \"notnull\" +"                                             \
    " CASE WHEN instr(t, 'INT') THEN 2"                                                  \
    "  WHEN instr(t, 'CHAR') OR instr(t, 'CLOB') OR instr(t, 'TEXT') THEN 1"             \
    "  WHEN instr(t, 'BLOB') OR t = '' OR (t = 'ANY' AND ?2) THEN 0"                     \
    "  WHEN instr(t, 'REAL') OR instr(t, 'FLOA') OR instr(t, 'DOUB') THEN 3 ELSE 2 END"  \
    " AS takes FROM (SELECT *, upper(type) AS t FROM temp.pragma_table_xinfo(?1))"

/* --- clash.c ---------------------------------------------------------------------- */

/* Add to rows those of the table that an INSERT would make equal to another in a unique key.
 * They count from 1, as dbfile_from_itself() has them.  SQLite's code. */
int clash_find(sqlite3 *sqlite, const char *table, bool strict, struct buf *rows);
bool clash_has(const struct buf *rows, int64_t n);

/* --- catalog.c -------------------------------------------------------------------- */

/* Are the rows of the schema table, which SQLite has read, as SQLite writes them?  ERR_INVALID
 * if not; but where catalog_mend() helps, and odd is not NULL, *odd becomes true. */
enum err catalog_check(sqlite3 *sqlite, bool *odd, struct why *why);
/* Write them so, in the file at path. */
enum err catalog_mend(const char *path, const char *scratch_dir, struct db_allowance *a,
                      struct why *why);

/* --- rehearse.c ------------------------------------------------------------------- */

struct db_rehearsal;
/* A table as it is or was, all for sqlite3_free(). */
struct db_table_before {
    char *sql;     /* makes it */
    char *add;     /* makes of it what it was next; NULL: it is as now */
    char *columns; /* that its rows have, quoted, with commas, */
    int n;         /* and how many */
};
/* Of the table that the schema's text sql makes, and whose rows have these n columns, and a
 * number if rowid is not NULL.  Borrows table, rowid and encoding.  NULL when out of memory. */
struct db_rehearsal *rehearse_begin(const struct db *db, const char *sql,
                                    const char *table, const char *rowid,
                                    const char *columns, int n, const char *encoding);
void rehearse_end(struct db_rehearsal *r); /* NULL is allowed */
/* 0: an INSERT of the row at which that statement stands works.  Else *why has the reason,
 * until the next call, and the INSERT works in the table as it was so many changes before; -1:
 * never. */
int rehearse_row(struct db_rehearsal *r, sqlite3_stmt *row, const char **why);
/* The table as it was i changes before, for an i that rehearse_row() gave, or less.  Borrowed. */
const struct db_table_before *rehearse_before(const struct db_rehearsal *r, int i);

/* --- load.c ----------------------------------------------------------------------- */

/* For sqlite3_collation_needed(): one that compares bytes; *used, a bool, becomes
 * true. */
void load_stand_in_collation(void *used, sqlite3 *sqlite, int encoding, const char *name);

/* Overwrite the file to, which exists, by the bytes of another. */
enum err load_copy_file(const char *from, const char *to, struct why *why);

/* At once for every reader, and as the effect of an entry at ctx, the content
 * becomes that of from, whose pages are pages (n is 0 if they cannot be taken as they
 * are); cause (may be NULL): if it has a code, why from failed. */
enum err load_replace_content(struct db *d, const struct db_context *ctx, sqlite3 *from,
                              const struct db_pages *pages, const struct why *cause,
                              struct why *why);

/* --- repage.c, overwrite.c -------------------------------------------------------- */

/* Write the database in from_fd, which has such pages, into the empty file
 * to_fd with pages of ours.  ERR_INVALID: it is damaged; ERR_TOO_BIG: a row is too large;
 * ERR_CANCELLED: a is over, which says why. */
enum err dbfile_repage(int from_fd, uint32_t page_bytes, uint32_t reserved,
                       uint32_t pages, int to_fd, struct db_allowance *a,
                       struct why *why);

/* Between transactions, become those pages in place.  *done false with
 * ERR_OK: nothing has changed, since somebody reads, or from has none.  After an error
 * the content is unknown. */
enum err dbfile_overwrite(struct db *d, const struct db_pages *from, bool *done,
                          struct why *why);

/* --- reuse.c: with the mount_id() as an argument ---------------------------------- */

size_t dbfile_fingerprint_of(const char *path, const char *mount, bool durable,
                             uint8_t out[DB_FINGERPRINT_MAX]);
bool dbfile_can_reuse_at(const struct db_options *o, const char *mount,
                         const uint8_t *fingerprint, size_t len,
                         const struct db_pages *from, struct why *why);

/* reindex.c: why a file is refused; the words may have names from it in them. */
enum err dbfile_invalid(struct why *why, const char *words);
/* reindex.c: for sqlite3_progress_handler(): must the work on a file end?  Its allowance. */
int dbfile_progress(void *allowance);
/* reindex.c: what runs on that connection ends when a is over, also amid few steps that take
 * long.  Until it is called with NULL, which has to be before the connection is closed. */
void dbfile_watch(sqlite3 *sqlite, struct db_allowance *a);

/* reindex.c: make those indexes of the file anew that do not fit its tables, or might
 * not; with the extensions of d, which may be NULL.  The rest is as for dbfile_check(). */
enum err dbfile_reindex(const char *path, struct db *d, const char *scratch_dir,
                        struct db_allowance *a, struct logger *logger, char *warning,
                        bool *has_wrong_index, struct why *why);

/* reindex.c: what stands behind FROM where the rows of a table are read from itself, not from
 * an index that has all of them; for sqlite3_free().  NULL: SQLite cannot tell. */
char *dbfile_from_itself(sqlite3 *sqlite, const char *table);

#endif
