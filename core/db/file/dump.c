/* SPDX-License-Identifier: MIT */
/*
 * dump: the database as SQL text [http-api#backup].
 *
 * Tables by name, each with its rows; then sqlite_sequence and sqlite_stat1, whose tables
 * exist once the others do; then indexes, triggers and views in the order in which they
 * were made.  What restoring makes by itself is left out: generated columns, the
 * statements of automatic indexes.  Any sqlite3 shell restores it, and /db/load, but for rows
 * that their own table refuses by now: they are comments.
 *
 * PRAGMAs are asked as tables of temp, where a reader has none: so they are found even if
 * somebody has given a table of main the same name.
 */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/io.h"
#include "core/base/remarks.h"
#include "core/base/text.h"
#include "core/db/file/internal.h"
#include "core/db/sql/own_tables.h"

enum { FLUSH_BYTES = 64 * 1024, LARGE_TEXT = 1 << 20 };

struct dump {
    sqlite3 *sqlite;
    char **tables; /* owned, as each of them; NULL: all */
    struct buf out;
    bool writable;                  /* PRAGMA writable_schema is on in what was put, */
    bool unchecked;                 /* and so is PRAGMA ignore_check_constraints */
    bool utf16;                     /* so texts are kept, */
    size_t upper;                   /* with the upper byte of each two there */
    const char *table;              /* whose rows are read; NULL: none */
    const struct db *db;            /* and what a rehearsal of them needs of it; */
    struct db_rehearsal *rehearsal; /* NULL: all are taken */
    char refused[2 * TEXT_BRIEF_MAX + 40]; /* why the last row is not; room for it */
    int fd;
    uint64_t written;
    enum err error;
    struct why *why;
};

static void dump_flush(struct dump *d)
{
    size_t done = 0;
    /* The text may be a thousand times as long as the database: rows that are older than a
     * column do not hold its default. */
    uint64_t wanted = io_room_wanted(d->written, d->out.len, 0);

    if (!d->error && buf_error(&d->out))
        d->error = why_set(d->why, buf_error(&d->out), "dump: out of memory");
    if (!d->error && wanted > 0)
        d->error = io_ask_room(d->db->scratch_dir, wanted + d->out.len, d->why);
    while (!d->error && done < d->out.len) {
        ssize_t n = write(d->fd, d->out.data + done, d->out.len - done);
        if (n >= 0)
            done += (size_t)n;
        else if (errno != EINTR)
            d->error = why_errno(d->why, "dump: write");
    }
    d->written += done;
    buf_clear(&d->out);
}

static void dump_put(struct dump *d, const char *s)
{
    buf_append_str(&d->out, s);
}

static void dump_put_name(struct dump *d, const char *name)
{
    buf_append_u8(&d->out, '"');
    for (; *name; name++) {
        if (*name == '"') buf_append_u8(&d->out, '"');
        buf_append_u8(&d->out, (uint8_t)*name);
    }
    buf_append_u8(&d->out, '"');
}

static void dump_put_hex(struct dump *d, const uint8_t *p, size_t n)
{
    static const char hex[] = "0123456789ABCDEF";
    dump_put(d, "X'");
    for (size_t i = 0; i < n; i++) {
        buf_append_u8(&d->out, (uint8_t)hex[p[i] >> 4]);
        buf_append_u8(&d->out, (uint8_t)hex[p[i] & 15]);
    }
    dump_put(d, "'");
}

static void dump_put_quoted(struct dump *d, const char *p, size_t n)
{
    buf_append_u8(&d->out, '\'');
    for (const char *quote; (quote = memchr(p, '\'', n));
         n -= (size_t)(quote + 1 - p), p = quote + 1) {
        buf_append(&d->out, p, (size_t)(quote + 1 - p));
        buf_append_u8(&d->out, '\'');
    }
    buf_append(&d->out, p, n);
    buf_append_u8(&d->out, '\'');
}

/* Something that the text does not hold, to stand for a character in it.  A large text must
 * not get longer by it: it may be as large as a value can be. */
static void dump_choose_mark(char mark[24], char letter, const char *p, size_t n)
{
    /* Two lists, for two marks; without the end of a text on Windows. */
    const char *c = letter == 'r' ? "\1\2\3\4\5\6\7\x0e\x0f\x10"
                                  : "\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1c";

    while (n >= LARGE_TEXT && *c && memchr(p, *c, n)) c++;
    if (n >= LARGE_TEXT && *c) {
        sqlite3_snprintf(24, mark, "%c", *c);
        return;
    }
    sqlite3_snprintf(24, mark, "\\%c", letter);
    for (unsigned i = 0; memmem(p, n, mark, strlen(mark)); i++)
        sqlite3_snprintf(24, mark, "\\%c%u.", letter, i);
}

/* SQL text ends at a NUL, and the sqlite3 shell drops the CR of a CR LF that it reads. */
static void dump_put_with_marks(struct dump *d, const char *p, size_t n)
{
    bool nul = memchr(p, '\0', n), cr = memchr(p, '\r', n);
    char nul_mark[24], cr_mark[24];

    dump_choose_mark(nul_mark, '0', p, n);
    dump_choose_mark(cr_mark, 'r', p, n);
    dump_put(d, nul && cr ? "replace(replace('" : "replace('");
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '\r')
            dump_put(d, cr_mark);
        else if (p[i] == '\0')
            dump_put(d, nul_mark);
        else
            buf_append_u8(&d->out, (uint8_t)p[i]);
        if (p[i] == '\'') buf_append_u8(&d->out, '\'');
    }
    dump_put(d, "'");
    if (cr) buf_printf(&d->out, ",'%s',char(13))", cr_mark);
    if (nul) buf_printf(&d->out, ",'%s',char(0))", nul_mark);
}

static void dump_put_text(struct dump *d, const char *p, size_t n)
{
    if (memchr(p, '\0', n) || memchr(p, '\r', n))
        dump_put_with_marks(d, p, n);
    else
        dump_put_quoted(d, p, n);
}

/*
 * The sqlite3 shell takes a line with only "go" or "/" for a semicolon, and behind one a
 * line that begins with a dot for a command, which may run programs.  With a comment in
 * front such a line is SQL to every version.
 *
 * Nor does it know that a parameter may have anything in its parentheses, as $a(';) has.  In a
 * schema nobody gives one a value, so NULL is put for it, which any CREATE TRIGGER takes, too.
 */
static void dump_put_lines(struct dump *d, const char *sql, size_t n)
{
    const char *end = sql + n, *next = sql;
    struct db_token t;

    while (sql_token(&next, end, &t)) {
        const char *line = t.at;

        if (strchr("?$@:#", *t.at)) {
            buf_append(&d->out, sql, (size_t)(t.at - sql));
            dump_put(d, " NULL ");
            sql = next;
            continue;
        }
        if (!strchr("/.", *t.at) && !sql_token_is(&t, "go")) continue;
        while (line > sql && line[-1] != '\n' && sql_blank(line - 1, line)) line--;
        if (line == sql || line[-1] != '\n') continue;
        buf_append(&d->out, sql, (size_t)(t.at - sql));
        dump_put(d, "/**/");
        sql = t.at;
    }
    buf_append(&d->out, sql, (size_t)(end - sql));
}

/* The text of a schema has no room for marks.  Who restores it is told if it has a CR LF
 * that is no mere white space. */
static void dump_put_line_ends(struct dump *d, const char *sql, size_t n)
{
    const char *end = sql + n;
    struct db_token t;

    if (!memmem(sql, n, "\r\n", 2)) return;
    while (sql_token(&sql, end, &t)) {
        if (!t.quoted || !memmem(t.at, t.len, "\r\n", 2)) continue;
        dump_put(d,
                 "-- The next statement has CR LF in a text or name: the sqlite3 shell "
                 "makes it LF, /db/load and other programs keep it\n");
        return;
    }
}

/* A row of the schema table, as it is. */
static void dump_put_entry(struct dump *d, const char *type, const char *name,
                           const char *table, const char *sql, size_t n)
{
    if (!d->writable) dump_put(d, "PRAGMA writable_schema=ON;\n");
    d->writable = true;
    dump_put_line_ends(d, sql, n);
    buf_printf(&d->out,
               "INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES('%s',",
               type);
    dump_put_quoted(d, name, strlen(name));
    dump_put(d, ",");
    dump_put_quoted(d, table, strlen(table));
    dump_put(d, ",0,");
    dump_put_quoted(d, sql, n);
    dump_put(d, ");\n");
}

/* CREATE TRIGGER, with a space between the words: the sqlite3 shell does not know all of
 * SQLite's white space, and would take the first semicolon for the end.  Returns how many
 * bytes of sql that is; 0: it makes something else. */
static size_t dump_put_trigger(struct dump *d, const char *sql, size_t n)
{
    const char *next = sql, *end = sql + n;
    struct db_token t;

    if (!sql_token(&next, end, &t) || !sql_token_is(&t, "create") ||
        !sql_token(&next, end, &t) || !sql_token_is(&t, "trigger"))
        return 0;
    dump_put(d, "CREATE TRIGGER");
    return (size_t)(next - sql);
}

/* The text of the schema table, of which SQLite takes the first statement only.  The rest
 * would be run by whoever restores the dump. */
static void dump_put_schema(struct dump *d, const char *sql)
{
    const char *closing;
    size_t n = sql_statement(sql, strlen(sql), &closing), done;

    dump_put_line_ends(d, sql, n);
    done = dump_put_trigger(d, sql, n);
    dump_put_lines(d, sql + done, n - done);
    dump_put(d, closing);
    dump_put(d, ";\n");
}

/* Most versions of SQLite round more than once when they read a number.  So digits that are
 * nearly halfway to the next one may become that. */
static bool dump_is_safe(const char *digits, double r)
{
    long double read = strtold(digits, NULL), slack = read * 0x1p-58L;

    return (double)(read - slack) == r && (double)(read + slack) == r;
}

/* As quote() has it, where any version reads that back as it was. */
static void dump_put_real(struct dump *d, double r)
{
    char text[64];

    if (isinf(r)) {
        dump_put(d, r > 0 ? "9.0e+999" : "-9.0e+999");
        return;
    }
    sqlite3_snprintf(sizeof text, text, "%s%!.15g", r == 0 && signbit(r) ? "-" : "", r);
    /* SQLite's own digits behind the 15th differ from version to version. */
    for (int n = 17; n <= 18 && !dump_is_safe(text, r); n++)
        snprintf(text, sizeof text, "%.*g", n, r);
    /* Whatever the digits, 3.50 misses numbers that it has to scale by 1e100, and 3.40 the
     * smallest; but none a large power of ten.  A product with a power of two is exact. */
    if (r != 0 && (fabs(r) < 1e-80 || (fabs(r) >= 1e100 && !strstr(text, "1.0e+")))) {
        double factor = fabs(r) < 1 ? 0x1p-250 : 0x1p300;

        dump_put_real(d, r / factor);
        dump_put(d, "*");
        dump_put_real(d, factor);
        return;
    }
    dump_put(d, text);
    if (!strpbrk(text, ".e")) dump_put(d, ".0"); /* or it comes back as an integer */
}

/* The bytes of the character of UTF-16 at p; 0: half of one, as programs leave that cut their
 * texts anywhere. */
static size_t dump_character_at(const uint8_t *p, size_t n, size_t upper)
{
    uint8_t kind = p[upper] & 0xfc;

    if (kind != 0xd8 && kind != 0xdc) return 2;
    return kind == 0xd8 && n >= 4 && (p[2 + upper] & 0xfc) == 0xdc ? 4 : 0;
}

/* The part with what UTF-8 does not bring back, if there is any: half a character would become
 * another, and take the next one with it; of U+FFFE and U+FFFF SQLite makes U+FFFD. */
static bool dump_find_lost(const uint8_t *p, size_t n, size_t upper, size_t *begin,
                           size_t *end)
{
    *begin = *end = 0;
    for (size_t i = 0, bytes; i + 2 <= n; i += bytes) {
        bytes = dump_character_at(p + i, n - i, upper);
        bool none = bytes == 2 && p[i + upper] == 0xff && p[i + 1 - upper] >= 0xfe;

        if (bytes == 0)
            bytes = 2;
        else if (!none)
            continue;
        if (*end == 0) *begin = i;
        *end = i + 2;
    }
    return *end > 0;
}

/* In UTF-8, with U+FFFD for half a character. */
static void dump_put_converted(struct dump *d, const uint8_t *p, size_t n)
{
    uint8_t *whole = malloc(n + 2);
    char *text = malloc(n / 2 * 3 + 1);
    size_t upper = d->upper, len = 0;

    if (whole && text) {
        memcpy(whole, upper ? "\xff\xfe" : "\xfe\xff", 2);
        memcpy(whole + 2, p, n);
        for (size_t i = 2, bytes; i + 2 <= n + 2; i += bytes ? bytes : 2) {
            bytes = dump_character_at(whole + i, n + 2 - i, upper);
            if (bytes) continue;
            whole[i + upper] = 0xff;
            whole[i + 1 - upper] = 0xfd;
        }
        (void)text_from_utf16(text, &len, whole, n + 2);
        dump_put_text(d, text, len);
    } else if (!d->error) {
        d->error = why_set(d->why, ERR_NOMEM, "dump: out of memory");
    }
    free(whole);
    free(text);
}

/* The part from begin to end as its bytes are kept, if they are kept so where the dump is
 * restored: a database that has tables already goes by its own encoding. */
static void dump_put_kept(struct dump *d, const uint8_t *p, size_t n, size_t begin,
                          size_t end)
{
    if (begin > 0) dump_put_converted(d, p, begin);
    buf_printf(&d->out, "%sCASE hex('a') WHEN '%s' THEN CAST(", begin > 0 ? "||" : "",
               d->upper ? "6100" : "0061");
    dump_put_hex(d, p + begin, end - begin);
    dump_put(d, " AS TEXT) ELSE ");
    dump_put_converted(d, p + begin, end - begin);
    dump_put(d, end < n ? " END||" : " END");
    if (end < n) dump_put_converted(d, p + end, n - end);
}

static void dump_put_value(struct dump *d, sqlite3_stmt *s, int i)
{
    switch (sqlite3_column_type(s, i)) {
    case SQLITE_INTEGER: buf_append_i64(&d->out, sqlite3_column_int64(s, i)); break;
    case SQLITE_FLOAT: dump_put_real(d, sqlite3_column_double(s, i)); break;
    case SQLITE_TEXT: {
        const uint8_t *kept = d->utf16 ? sqlite3_column_blob(s, i) : NULL;
        size_t kept_len = kept ? (size_t)sqlite3_column_bytes16(s, i) : 0, begin, end;

        if (dump_find_lost(kept, kept_len, d->upper, &begin, &end)) {
            dump_put_kept(d, kept, kept_len, begin, end);
            break;
        }
        const char *p = (const char *)sqlite3_column_text(s, i);
        dump_put_text(d, p ? p : "", (size_t)sqlite3_column_bytes(s, i));
        break;
    }
    case SQLITE_BLOB: {
        const uint8_t *p = sqlite3_column_blob(s, i);
        dump_put_hex(d, p, (size_t)sqlite3_column_bytes(s, i));
        break;
    }
    default: dump_put(d, "NULL"); break;
    }
}

static void dump_fail(struct dump *d)
{
    char name[TEXT_BRIEF_MAX];

    if (d->error) return;
    text_brief(name, d->table ? d->table : "the schema");
    d->error = why_set(d->why, ERR_IO, "dump: %s: %s", name, sqlite3_errmsg(d->sqlite));
}

static sqlite3_stmt *dump_prepare(struct dump *d, const char *sql)
{
    sqlite3_stmt *s = NULL;
    if (!d->error && sqlite3_prepare_v2(d->sqlite, sql, -1, &s, NULL) != SQLITE_OK)
        dump_fail(d);
    return s;
}

static void dump_check_end(struct dump *d, int rc)
{
    if (rc != SQLITE_DONE) dump_fail(d);
}

static bool dump_finds(struct dump *d, const char *sql, const char *name)
{
    sqlite3_stmt *s = dump_prepare(d, sql);

    if (s) sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
    bool has = s && sqlite3_step(s) == SQLITE_ROW;
    sqlite3_finalize(s);
    return has;
}

/* The tables that were chosen, named as the schema has them.  One that is not there is an
 * error: who takes a copy before he deletes must not get an empty one. */
static void dump_choose_tables(struct dump *d, const char *const *tables)
{
    size_t n = 0;

    while (tables && tables[n]) n++;
    if (n == 0) return;
    d->tables = calloc(n + 1, sizeof *d->tables);
    if (!d->tables) d->error = why_set(d->why, ERR_NOMEM, "dump: out of memory");
    for (size_t i = 0; i < n && !d->error; i++) {
        sqlite3_stmt *s =
            dump_prepare(d, "SELECT name FROM sqlite_schema WHERE name=? COLLATE "
                            "NOCASE AND type IN ('table', 'view')");
        if (s) sqlite3_bind_text(s, 1, tables[i], -1, SQLITE_STATIC);
        if (s && sqlite3_step(s) == SQLITE_ROW)
            d->tables[i] = strdup((const char *)sqlite3_column_text(s, 0));
        sqlite3_finalize(s);
        if (d->tables[i] || d->error) continue;
        char brief[TEXT_BRIEF_MAX];
        text_brief(brief, tables[i]);
        d->error = why_set(d->why, ERR_INVALID, "no such table: %s", brief);
    }
}

/* --- rows --------------------------------------------------------------------------- */

struct columns {
    struct buf names; /* those that can be inserted, quoted, with commas; ends with NUL */
    struct buf takes; /* of each, a byte: what it makes of values (enum takes) */
    bool all;         /* there are no others */
    bool strict;      /* so the table is */
    int oldest;       /* rows come in so many changes of the table before its last */
    const char *rowid; /* a name for the row's number if nothing else keeps it; or NULL */
};

enum takes { TAKES_ANY, TAKES_TEXT, TAKES_NUMBERS, TAKES_REALS, NOT_NULL = 4 };

static void dump_append_name(struct buf *b, const char *name)
{
    char *q = sqlite3_mprintf("%s\"%w\"", b->len > 0 ? "," : "", name);
    if (q)
        buf_append_str(b, q);
    else
        b->error = ERR_NOMEM;
    sqlite3_free(q);
}

/* No INSERT can bring its values, which only another program may be able to compute. */
static void dump_put_stored(struct dump *d, const char *column)
{
    char table[TEXT_BRIEF_MAX], name[TEXT_BRIEF_MAX];

    text_brief(table, d->table);
    text_brief(name, column);
    buf_printf(
        &d->out,
        "-- The stored values of %s.%s are left out: they are computed anew, which "
        "takes the same functions\n",
        table, name);
}

static void dump_find_columns(struct dump *d, const char *table, bool has_rowid,
                              bool strict, struct columns *c)
{
    enum { STORED = 3 }; /* as PRAGMA table_xinfo says it */
    static const char *const rowids[] = {"rowid", "_rowid_", "oid"};
    bool taken[3] = {false};
    int most = sqlite3_limit(d->sqlite, SQLITE_LIMIT_COLUMN, -1), n = 0;
    sqlite3_stmt *s = dump_prepare(d, DB_COLUMNS_OF);

    buf_init(&c->names, 0);
    buf_init(&c->takes, 0);
    c->all = true;
    c->strict = strict;
    c->oldest = 0;
    c->rowid = NULL;
    if (s) sqlite3_bind_text(s, 1, table, -1, SQLITE_STATIC);
    if (s) sqlite3_bind_int(s, 2, strict);
    while (s && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);

        for (int i = 0; i < 3 && name; i++)
            taken[i] |= sqlite3_stricmp(name, rowids[i]) == 0;
        if (sqlite3_column_int(s, 1) != 0) { /* generated */
            if (sqlite3_column_int(s, 1) == STORED && name) dump_put_stored(d, name);
            c->all = false;
            continue;
        }
        n++;
        dump_append_name(&c->names, name);
        buf_append_u8(&c->takes, (uint8_t)sqlite3_column_int(s, 2));
    }
    sqlite3_finalize(s);
    buf_append_u8(&c->names, 0);
    for (int i = 0; i < 3 && has_rowid && !c->rowid; i++)
        if (!taken[i]) c->rowid = rowids[i];
    /* An integer primary key is the row's number; any other has an index. */
    if (dump_finds(d,
                   "SELECT 1 FROM temp.pragma_table_xinfo(?1) WHERE pk=1 AND NOT EXISTS"
                   " (SELECT 1 FROM temp.pragma_index_list(?1) WHERE origin='pk')",
                   table))
        c->rowid = NULL;
    if (c->rowid && n >= most) { /* no SELECT or INSERT has room for one more */
        dump_put(
            d,
            "-- the rows of the next table are numbered anew: it has too many columns\n");
        c->rowid = NULL;
    }
}

/* Does SQLite take it for a number?  Of strtod()'s it has neither names nor hexadecimals. */
static bool dump_is_numeric(const char *text)
{
    static const char signs[] = "0123456789+-.eE \t\n\v\f\r";
    char *end;

    if (!text || text[strspn(text, signs)]) return false;
    (void)strtod(text, &end);
    return end != text && end[strspn(end, signs + 15)] == '\0'; /* only blanks behind */
}

/* SQLite keeps rows as they were when their table's definition is changed; but INSERT goes
 * by what it is now.  What the column would not keep as it is, or NULL. */
static const char *dump_misfit(sqlite3_stmt *s, int i, uint8_t takes)
{
    int type = sqlite3_column_type(s, i), kept = takes & ~NOT_NULL;
    double r = type == SQLITE_FLOAT ? sqlite3_column_double(s, i) : 0.5;

    if (kept == TAKES_TEXT && (type == SQLITE_INTEGER || type == SQLITE_FLOAT))
        return "NUMERIC";
    if (kept == TAKES_NUMBERS && r == trunc(r) && fabs(r) < 0x1p63) return "REAL";
    if ((kept == TAKES_NUMBERS || kept == TAKES_REALS) && type == SQLITE_TEXT &&
        dump_is_numeric((const char *)sqlite3_column_text(s, i)))
        return "TEXT";
    return NULL;
}

/* Who restores the rows is told. */
static void dump_put_misfit(struct dump *d, const char *kind, const char *column)
{
    char table[TEXT_BRIEF_MAX], name[TEXT_BRIEF_MAX];

    text_brief(table, d->table);
    text_brief(name, column);
    buf_printf(&d->out,
               "-- The table was changed after these rows were written: %s value in "
               "%s.%s\n",
               kind, table, name);
}

/* How large a write that restores the value has to be for it, as if it were one of a database
 * in UTF-8.  Else the text in the dump may be longer than what is kept; and each replace()
 * has it in both encodings, several times, for which values have little more room. */
static size_t dump_size_restored(const struct dump *d, sqlite3_stmt *s, int i)
{
    size_t n =
        (size_t)(d->utf16 ? sqlite3_column_bytes16(s, i) : sqlite3_column_bytes(s, i));
    size_t utf8 = 0;
    bool cr = false, nul = false;

    if (!d->utf16 || n < DB_ROW_MOST / 4 || sqlite3_column_type(s, i) != SQLITE_TEXT)
        return n;
    const uint8_t *p = sqlite3_column_blob(s, i);
    for (size_t k = 0; p && k + 2 <= n; k += 2) {
        unsigned c = (unsigned)p[k + d->upper] << 8 | p[k + 1 - d->upper];

        utf8 += c < 0x80 ? 1 : c < 0x800 || (c & 0xf800) == 0xd800 ? 2 : 3;
        cr |= c == '\r';
        nul |= c == 0;
    }
    size_t most = utf8 > n ? utf8 : n, calls = (size_t)cr + nul;
    size_t all = (4 * utf8 + (1 + 2 * calls) * n) / (DB_WEIGHT_MOST / DB_ROW_MOST);
    return calls > 0 && all > most ? all : most;
}

/* Such a row came in a file, and needs one again: /db/load runs this text as a write. */
static bool dump_is_too_large(const struct dump *d, sqlite3_stmt *s, int n)
{
    size_t bytes = 0;

    for (int i = 0; i < n; i++) {
        int type = sqlite3_column_type(s, i);

        if (type == SQLITE_TEXT || type == SQLITE_BLOB)
            bytes += dump_size_restored(d, s, i);
        bytes += 9; /* and its type, at most; or the number */
    }
    return bytes > DB_ROW_MOST;
}

/* --- rows that their table refuses by now -------------------------------------------- */

/* A constraint may also say to skip the row, or to change it. */
static const char *dump_forbidden_null(struct dump *d, sqlite3_stmt *s,
                                       const struct columns *c)
{
    char table[TEXT_BRIEF_MAX], name[TEXT_BRIEF_MAX];
    int first = c->rowid ? 1 : 0;

    for (int i = 0; i < (int)c->takes.len; i++) {
        if (!(c->takes.data[i] & NOT_NULL) ||
            sqlite3_column_type(s, first + i) != SQLITE_NULL)
            continue;
        text_brief(table, d->table);
        text_brief(name, sqlite3_column_name(s, first + i));
        snprintf(d->refused, sizeof d->refused, "NOT NULL constraint failed: %s.%s",
                 table, name);
        return d->refused;
    }
    return NULL;
}

/* How many changes of the table before its last the row at which s stands has to come in; -1:
 * it can't, and *why says why. */
static int dump_age(struct dump *d, sqlite3_stmt *s, const struct columns *c, bool large,
                    const char **why)
{
    *why = dump_forbidden_null(d, s, c);
    if (*why) return -1;
    if (!d->error && allowance_here() && allowance_over(allowance_here()))
        d->error = why_set(d->why, ERR_CANCELLED, "dump: interrupted");
    return d->rehearsal && !large ? rehearse_row(d->rehearsal, s, why) : 0;
}

/* Reads them all, if the table may refuse any. */
static void dump_rehearse(struct dump *d, const char *made, struct columns *c,
                          const char *select)
{
    sqlite3_stmt *s = dump_prepare(d, select);
    int rc = SQLITE_DONE, n = sqlite3_column_count(s);
    const char *why;
    bool any = false;

    if (s)
        d->rehearsal = rehearse_begin(d->db, made, d->table, c->rowid,
                                      (const char *)c->names.data, (int)c->takes.len,
                                      !d->utf16  ? "UTF-8"
                                      : d->upper ? "UTF-16le"
                                                 : "UTF-16be");
    if (s && !d->rehearsal) d->error = why_set(d->why, ERR_NOMEM, "dump: out of memory");
    while (s && !d->error && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        int before = dump_age(d, s, c, dump_is_too_large(d, s, n), &why);

        any |= before != 0;
        if (before > c->oldest) c->oldest = before;
    }
    dump_check_end(d, rc);
    sqlite3_finalize(s);
    if (any) return;
    rehearse_end(d->rehearsal);
    d->rehearsal = NULL;
}

/* What was put since then is left to who reads it. */
static void dump_put_refused(struct dump *d, size_t begin, const char *why)
{
    size_t n = d->out.len - begin;
    char *row = buf_error(&d->out) ? NULL : malloc(n);

    if (!row) {
        if (!d->error) d->error = why_set(d->why, ERR_NOMEM, "dump: out of memory");
        return;
    }
    memcpy(row, d->out.data + begin, n);
    buf_truncate(&d->out, begin);
    buf_printf(&d->out, REMARK_ROW "%s\n-- ", why);
    for (size_t i = 0; i < n; i++) {
        buf_append_u8(&d->out, (uint8_t)row[i]);
        if (row[i] == '\n' && i + 1 < n) dump_put(d, "-- ");
    }
    free(row);
}

/*
 * One INSERT per row.  A row without a number gets the next one, so the number has to be
 * told only where it is another: full-text indexes and programs know rows by it.
 *
 * The table is as it was so many changes before its last, and gets the rows for that.
 */
static void dump_put_rows(struct dump *d, const char *table, const struct columns *c,
                          const char *select, int before)
{
    sqlite3_stmt *s = dump_prepare(d, select);
    const struct db_table_before *was =
        before > 0 ? rehearse_before(d->rehearsal, before) : NULL;
    const char *names = was ? was->columns : (const char *)c->names.data;
    int rc = SQLITE_DONE, first = c->rowid ? 1 : 0, n = sqlite3_column_count(s);
    int end = was ? first + was->n : n;
    sqlite3_int64 last = 0;
    const char *kind = NULL; /* of the first that does not fit, */
    int at = 0;              /* and its column */
    struct buf clashes;      /* rows, known from that one on */

    buf_init(&clashes, 0);
    for (int64_t row = 1; s && !d->error && (rc = sqlite3_step(s)) == SQLITE_ROW; row++) {
        sqlite3_int64 rowid = first ? sqlite3_column_int64(s, 0) : 0;
        bool large = dump_is_too_large(d, s, n);
        const char *refused = NULL;
        int its = dump_age(d, s, c, large, &refused);
        bool told = first && (last == INT64_MAX || rowid != last + 1 || its < 0 ||
                              c->oldest > before);
        size_t begin = d->out.len;

        if (its != before && (its > 0 || before > 0)) continue;
        if (large)
            dump_put(d,
                     "-- The next row needs more than 64 MiB: sqlite3 takes it from this "
                     "text, "
                     "but /db/load and .restore only from a SQLite file (/db/backup)\n");
        dump_put(d, "INSERT INTO ");
        dump_put_name(d, table);
        if (told || !c->all) {
            dump_put(d, "(");
            if (told) dump_put(d, c->rowid);
            if (told && *names) dump_put(d, ",");
            dump_put(d, names);
            dump_put(d, ")");
        }
        dump_put(d, " VALUES(");
        if (told) buf_append_i64(&d->out, rowid);
        for (int i = first; i < end; i++) {
            if (i > first || told) dump_put(d, ",");
            dump_put_value(d, s, i);
            if (kind || its < 0 || (size_t)(i - first) >= c->takes.len) continue;
            kind = dump_misfit(s, i, c->takes.data[i - first]);
            at = i;
            if (kind && clash_find(d->sqlite, table, c->strict, &clashes) != SQLITE_OK)
                dump_fail(d);
        }
        dump_put(d, ");\n");
        if (its >= 0 && clash_has(&clashes, row))
            dump_put_refused(d, begin,
                             "with the types of now it has another's unique key");
        else if (its < 0)
            dump_put_refused(d, begin, refused);
        else
            last = rowid;
        if (d->out.len >= FLUSH_BYTES) dump_flush(d);
    }
    dump_check_end(d, rc);
    if (kind) dump_put_misfit(d, kind, sqlite3_column_name(s, at));
    buf_fini(&clashes);
    sqlite3_finalize(s);
}

static void dump_put_table(struct dump *d, const char *table, const char *made,
                           bool has_rowid, bool strict)
{
    struct columns c;

    d->table = table;
    dump_find_columns(d, table, has_rowid, strict, &c);
    /* In the order of the table, not in that of an index that has all columns. */
    char *select = buf_error(&c.names)
                       ? NULL
                       : sqlite3_mprintf("SELECT %s%s%s FROM %z", c.rowid ? c.rowid : "",
                                         c.rowid ? "," : "", (const char *)c.names.data,
                                         dbfile_from_itself(d->sqlite, table));
    if (!select) d->error = why_set(d->why, ERR_NOMEM, "dump: out of memory");
    if (select && (!c.all || strict)) dump_rehearse(d, made, &c, select);
    for (int before = c.oldest; select && before >= 0; before--) {
        const char *add =
            before < c.oldest ? rehearse_before(d->rehearsal, before + 1)->add : NULL;

        if (add)
            dump_put_lines(d, add, strlen(add));
        else
            dump_put_schema(d, before > 0 ? rehearse_before(d->rehearsal, before)->sql
                                          : made);
        dump_put_rows(d, table, &c, select, before);
    }
    rehearse_end(d->rehearsal);
    d->rehearsal = NULL;
    d->table = NULL;
    sqlite3_free(select);
    buf_fini(&c.names);
    buf_fini(&c.takes);
}

/* --- which tables ------------------------------------------------------------------- */

static bool dump_has_module(struct dump *d, const char *name)
{
    return dump_finds(
        d, "SELECT 1 FROM temp.pragma_module_list WHERE name=? COLLATE NOCASE", name);
}

static bool dump_all(const struct dump *d)
{
    return !d->tables;
}

static bool dump_wanted(const struct dump *d, const char *name)
{
    if (dump_all(d)) return true;
    for (size_t i = 0; d->tables[i]; i++)
        if (sqlite3_stricmp(d->tables[i], name) == 0) return true;
    return false;
}

/* Does the table hold the rows of that virtual one, with whose name its own begins?  If
 * nobody here knows the module, the name has to do. */
static bool dump_is_behind(struct dump *d, const char *name, const char *owner)
{
    sqlite3_stmt *s = dump_prepare(
        d, "SELECT sql FROM sqlite_schema WHERE type='table' AND rootpage=0 AND name=?");
    enum db_own own = OWN_NO;
    struct db_virtual_text v;

    if (s) sqlite3_bind_text(s, 1, owner, -1, SQLITE_STATIC);
    if (s && sqlite3_step(s) == SQLITE_ROW) {
        const char *made = (const char *)sqlite3_column_text(s, 0);

        if (made && sql_virtual(made, strlen(made), &v)) {
            own = own_keeps(v.module, made, name + strlen(owner));
            free(v.name);
            free(v.module);
        }
    }
    sqlite3_finalize(s);
    if (own != OWN_UNKNOWN) return own == OWN_YES;
    char *longer = sqlite3_mprintf(
        "SELECT 1 FROM sqlite_schema WHERE type='table' AND rootpage=0 AND"
        " length(name)>length(%Q) AND"
        " lower(substr(?, 1, length(name)+1))=lower(name)||'_'",
        owner);
    bool of_another = longer && dump_finds(d, longer, name);
    sqlite3_free(longer);
    return !of_another;
}

static bool dump_is_behind_wanted(struct dump *d, const char *name)
{
    for (size_t i = 0; d->tables && d->tables[i]; i++) {
        size_t n = strlen(d->tables[i]);

        if (sqlite3_strnicmp(name, d->tables[i], (int)n) == 0 && name[n] == '_' &&
            dump_is_behind(d, name, d->tables[i]))
            return true;
    }
    return false;
}

/* --- the schema --------------------------------------------------------------------- */

/*
 * A virtual table is written into the schema table, as the sqlite3 shell does it: so it
 * finds the tables behind it as they are, whatever its module would make of new ones, and
 * the module need not be there.
 */
static void dump_put_virtual(struct dump *d, const char *name, const char *sql)
{
    const char *closing;
    size_t n = sql_statement(sql, strlen(sql), &closing);
    struct db_virtual_text v;

    if (sql_virtual(sql, strlen(sql), &v)) {
        n = v.len;
        if (!dump_has_module(d, v.module)) {
            dump_put(d, "-- This node does not have the module of the next table: ");
            for (const char *p = v.module; *p; p++)
                buf_append_u8(&d->out, *p > ' ' && *p < 0x7f ? (uint8_t)*p : '?');
            dump_put(d, "\n");
        }
        free(v.name);
        free(v.module);
    }
    dump_put_entry(d, "table", name, name, sql, n);
}

/* The rows may be older than the check, or be written without it: all are restored. */
static void dump_put_unchecked(struct dump *d, const char *sql)
{
    const char *end = sql + strlen(sql);
    struct db_token t;

    while (!d->unchecked && sql_token(&sql, end, &t))
        d->unchecked = sql_token_is(&t, "check");
    if (d->unchecked) dump_put(d, "PRAGMA ignore_check_constraints=ON;\n");
}

/* What CREATE TABLE says behind the columns.  PRAGMA table_list would tell it, too, but also
 * look for the columns of every view, which takes for ever where they are built on each
 * other. */
static void dump_find_options(const char *sql, bool *has_rowid, bool *strict)
{
    const char *closing, *end = sql + sql_statement(sql, strlen(sql), &closing);
    struct db_token t;
    int depth = 0;

    *has_rowid = true;
    *strict = false;
    while (sql_token(&sql, end, &t)) {
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
        if (depth > 0) { /* what was before is the table's name */
            *has_rowid = true;
            *strict = false;
        } else if (sql_token_is(&t, "without")) {
            *has_rowid = false;
        } else if (sql_token_is(&t, "strict")) {
            *strict = true;
        }
    }
}

static void dump_put_tables(struct dump *d)
{
    sqlite3_stmt *s =
        dump_prepare(d, "SELECT name, sql, rootpage=0 FROM sqlite_schema"
                        " WHERE type='table' AND sql NOT NULL AND name NOT LIKE "
                        "'sqlite\\_%' ESCAPE '\\' ORDER BY name");
    bool has_rowid, strict;
    int rc = SQLITE_DONE;

    while (s && !d->error && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);
        const char *sql = (const char *)sqlite3_column_text(s, 1);
        bool is_virtual = sqlite3_column_int(s, 2);

        if (!dump_wanted(d, name) && (is_virtual || !dump_is_behind_wanted(d, name)))
            continue;
        if (is_virtual) {
            dump_put_virtual(d, name, sql);
        } else {
            if (!d->unchecked) dump_put_unchecked(d, sql);
            dump_find_options(sql, &has_rowid, &strict);
            dump_put_table(d, name, sql, has_rowid, strict);
        }
    }
    dump_check_end(d, rc);
    sqlite3_finalize(s);
}

/* Some programs have tables under names that SQLite keeps for itself, and lets no SQL make. */
static void dump_put_reserved(struct dump *d)
{
    char brief[TEXT_BRIEF_MAX];
    sqlite3_stmt *s = dump_prepare(
        d, "SELECT name FROM sqlite_schema WHERE type='table' AND lower(name) GLOB "
           "'sqlite_*'"
           " AND name<>'sqlite_sequence' AND name NOT GLOB 'sqlite_stat[1-4]'");

    while (s && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);

        if (!name || !dump_wanted(d, name)) continue;
        text_brief(brief, name);
        buf_printf(&d->out,
                   "-- The table %s is left out: no SQL can make one of that name\n",
                   brief);
    }
    sqlite3_finalize(s);
}

static bool dump_has_table(struct dump *d, const char *name)
{
    return dump_finds(d, "SELECT 1 FROM sqlite_schema WHERE type='table' AND name=?",
                      name);
}

/* Does that make a table with AUTOINCREMENT?  It may only have the word in it. */
static bool dump_is_counted(const char *sql)
{
    const char *end = sql ? sql + strlen(sql) : NULL;
    struct db_token t;

    while (sql_token(&sql, end, &t))
        if (sql_token_is(&t, "autoincrement")) return true;
    return false;
}

/* Does one of the tables make sqlite_sequence when it is restored? */
static bool dump_has_counted_table(struct dump *d)
{
    sqlite3_stmt *s =
        dump_prepare(d, "SELECT name, sql FROM sqlite_schema WHERE type='table'"
                        " AND rootpage<>0 AND sql LIKE '%autoincrement%'");
    bool found = false;

    while (!found && s && sqlite3_step(s) == SQLITE_ROW)
        found = dump_wanted(d, (const char *)sqlite3_column_text(s, 0)) &&
                dump_is_counted((const char *)sqlite3_column_text(s, 1));
    sqlite3_finalize(s);
    return found;
}

/* The largest numbers of AUTOINCREMENT tables.  Where the dump is restored there may be more
 * of them, which keep theirs. */
static void dump_put_sequence(struct dump *d)
{
    static const struct columns both = {.all = true};
    sqlite3_stmt *s = NULL;
    bool any = false;

    if (dump_has_table(d, "sqlite_sequence"))
        s = dump_prepare(
            d,
            "SELECT name, max(sql), max(sql IS NULL), group_concat(id) FROM"
            " (SELECT name, NULL AS sql, rowid AS id FROM sqlite_sequence WHERE name<>''"
            "  UNION ALL SELECT name, sql, NULL FROM sqlite_schema WHERE type='table'"
            "  AND rootpage<>0 AND sql LIKE '%autoincrement%') GROUP BY name");
    while (s && !d->error && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);

        if ((!dump_wanted(d, name) && !dump_wanted(d, "sqlite_sequence")) ||
            (!sqlite3_column_int(s, 2) &&
             !dump_is_counted((const char *)sqlite3_column_text(s, 1))))
            continue;
        /* It is there once such a table is, but that may have been dropped. */
        if (!any && !dump_has_counted_table(d))
            dump_put(d, "CREATE TABLE \"for sqlite_sequence\"(id INTEGER PRIMARY KEY "
                        "AUTOINCREMENT);\nDROP TABLE \"for sqlite_sequence\";\n");
        any = true;
        char *select = sqlite3_mprintf(
            "SELECT name, seq FROM sqlite_sequence WHERE rowid IN (%s) AND name=%Q",
            sqlite3_column_text(s, 3), name);
        dump_put(d, "DELETE FROM \"sqlite_sequence\" WHERE name=");
        dump_put_quoted(d, name, strlen(name));
        dump_put(d, ";\n");
        if (select) dump_put_rows(d, "sqlite_sequence", &both, select, 0);
        sqlite3_free(select);
    }
    sqlite3_finalize(s);
}

static void dump_put_statistics(struct dump *d)
{
    static const struct columns three = {.all = true};

    /* A SQLite that is not built for them could not restore them. */
    if (dump_all(d) &&
        dump_finds(d, "SELECT 1 FROM sqlite_schema WHERE type='table' AND name GLOB ?",
                   "sqlite_stat[2-4]"))
        dump_put(d,
                 "-- The samples of ANALYZE (sqlite_stat4) are left out: it makes them "
                 "anew\n");
    if (!dump_wanted(d, "sqlite_stat1") || !dump_has_table(d, "sqlite_stat1")) return;
    dump_put(d, "ANALYZE \"sqlite_master\";\n");
    dump_put_rows(d, "sqlite_stat1", &three, "SELECT tbl, idx, stat FROM sqlite_stat1",
                  0);
}

/* The sqlite3 shell has rules of its own for where a trigger ends.  One that it would go on
 * reading, and take what follows for a part of it, is put as it stands. */
static void dump_put_other(struct dump *d, const char *type, const char *name,
                           const char *table, const char *sql)
{
    size_t begin = d->out.len;

    dump_put_schema(d, sql);
    buf_append_u8(&d->out, 0);
    if (buf_error(&d->out)) return;
    if (sqlite3_complete((char *)d->out.data + begin)) {
        buf_truncate(&d->out, d->out.len - 1);
    } else {
        buf_truncate(&d->out, begin);
        dump_put_entry(d, type, name, table, sql, strlen(sql));
    }
}

static void dump_put_others(struct dump *d)
{
    /* A trigger of a view comes behind it, even if a tool has written them otherwise. */
    sqlite3_stmt *s = dump_prepare(
        d,
        "SELECT sql, tbl_name, type, name FROM sqlite_schema WHERE sql NOT NULL"
        " AND type IN ('index', 'trigger', 'view') ORDER BY type='trigger' AND"
        " lower(tbl_name) IN (SELECT lower(name) FROM sqlite_schema WHERE type='view'),"
        " rowid");
    int rc = SQLITE_DONE;

    while (s && !d->error && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *sql = (const char *)sqlite3_column_text(s, 0);
        const char *table = (const char *)sqlite3_column_text(s, 1);

        if (dump_wanted(d, table))
            dump_put_other(d, (const char *)sqlite3_column_text(s, 2),
                           (const char *)sqlite3_column_text(s, 3), table, sql);
        if (d->out.len >= FLUSH_BYTES) dump_flush(d);
    }
    dump_check_end(d, rc);
    sqlite3_finalize(s);
}

/* Shells of 3.5x protect the schema table, and so restore not even their own dumps. */
static void dump_put_hint(struct dump *d)
{
    sqlite3_stmt *s = dump_prepare(
        d, "SELECT name FROM sqlite_schema WHERE type='table' AND rootpage=0");
    bool any = false;

    while (!any && s && sqlite3_step(s) == SQLITE_ROW)
        any = dump_wanted(d, (const char *)sqlite3_column_text(s, 0));
    sqlite3_finalize(s);
    if (any)
        dump_put(d, "-- For its virtual tables a new sqlite3 shell needs: sqlite3 -cmd "
                    "'.dbconfig defensive off' FILE\n");
}

/* Indexes and constraints go by case_sensitive_like.  The PRAGMA itself would make many versions
 * of SQLite refuse them, and would hold for what follows the dump. */
static void dump_put_case(struct dump *d)
{
    sqlite3_stmt *s = dump_prepare(d, DB_TABLES_WITH_LIKE);
    bool any = false;

    while (!any && s && sqlite3_step(s) == SQLITE_ROW)
        any = dump_wanted(d, (const char *)sqlite3_column_text(s, 0));
    sqlite3_finalize(s);
    if (any) dump_put(d, REMARK_CASE "\n");
}

/* A number that programs keep in the file's header. */
static void dump_put_number(struct dump *d, const char *pragma)
{
    char *sql = sqlite3_mprintf("PRAGMA %s", pragma);
    sqlite3_stmt *s = sql ? dump_prepare(d, sql) : NULL;

    if (s && sqlite3_step(s) == SQLITE_ROW && sqlite3_column_int(s, 0) != 0)
        buf_printf(&d->out, "%s=%d;\n", sql, sqlite3_column_int(s, 0));
    sqlite3_finalize(s);
    sqlite3_free(sql);
}

/* It can be chosen only while there is nothing yet. */
static void dump_put_encoding(struct dump *d)
{
    sqlite3_stmt *s = dump_prepare(d, "PRAGMA encoding");
    const char *name = s && sqlite3_step(s) == SQLITE_ROW
                           ? (const char *)sqlite3_column_text(s, 0)
                           : NULL;

    if (name && strcmp(name, "UTF-8") != 0) {
        buf_printf(&d->out, "PRAGMA encoding='%s';\n", name);
        d->utf16 = true;
        d->upper = strcmp(name, "UTF-16le") == 0;
    }
    sqlite3_finalize(s);
}

enum err dbfile_dump(struct db_conn *c, const char *const *tables, int fd,
                     struct why *why)
{
    sqlite3 *sqlite = c->sqlite;
    struct dump d = {.sqlite = sqlite, .db = c->db, .fd = fd, .why = why};
    bool stand_ins;

    buf_init(&d.out, 0);
    /* Without an order a table that is kept by it could not even be read. */
    sqlite3_collation_needed(sqlite, &stand_ins, load_stand_in_collation);
    sqlite3_exec(sqlite, "BEGIN", NULL, NULL, NULL);
    dump_choose_tables(&d, tables);
    if (dbconn_int(c, "SELECT 'a' NOT LIKE 'A'") == 1) dump_put_case(&d);
    dump_put_hint(&d);
    dump_put(&d, "PRAGMA foreign_keys=OFF;\n");
    if (dump_all(&d)) dump_put_encoding(&d);
    dump_put(&d, "BEGIN TRANSACTION;\n");
    if (dump_all(&d)) dump_put_number(&d, "user_version");
    if (dump_all(&d)) dump_put_number(&d, "application_id");
    dump_put_tables(&d);
    dump_put_reserved(&d);
    dump_put_sequence(&d);
    dump_put_statistics(&d);
    dump_put_others(&d);
    if (d.unchecked) dump_put(&d, "PRAGMA ignore_check_constraints=OFF;\n");
    if (d.writable) dump_put(&d, "PRAGMA writable_schema=OFF;\n");
    dump_put(&d, "COMMIT;\n");
    dump_flush(&d);
    sqlite3_exec(sqlite, "ROLLBACK", NULL, NULL, NULL);
    sqlite3_collation_needed(sqlite, NULL, NULL);
    for (size_t i = 0; d.tables && d.tables[i]; i++) free(d.tables[i]);
    free(d.tables);
    buf_fini(&d.out);
    return d.error;
}
