/* SPDX-License-Identifier: MIT */
#define SQLITE_ENABLE_PREUPDATE_HOOK 1 /* declares it */
#include "core/db/tail/diff.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/map.h"
#include "core/db/tail/rows.h"

enum {
    TOUCHED_MAX_BYTES = 16 << 20, /* a commit with more keys causes a scan */
    DESCRIPTION_BYTES = 8000,     /* further tables are only counted */
    NAMES_BYTES = 400
};

/* The columns of a recorded difference. */
enum field { GRADE, PRESENCE, COLUMNS, WAS_EQUAL, READ_CLOCK, DRAWN, UPDATE, FIELDS };
enum presence { IN_REPLAY = 1, IN_FILE, IN_BOTH };
enum query { GET, PUT, REMOVE, LIST, REMOVE_OLD, QUERIES };

/* Nothing is committed, so a small diff stays in the cache. */
static const char SCRATCH[] =
    "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA cache_size=-32000; BEGIN;"
    "CREATE TABLE d(grade, presence, columns, was_equal, read_clock, drawn, updated, "
    "key, tbl, PRIMARY KEY(tbl, key)) WITHOUT ROWID";
static const char *const SQL[QUERIES] = {
    [GET] = "SELECT * FROM d WHERE tbl=?1 AND key=?2",
    [PUT] = "REPLACE INTO d VALUES(?3,?4,?5,?6,?7,?8,?9,?2,?1)",
    [REMOVE] = "DELETE FROM d WHERE tbl=?1 AND key=?2",
    [LIST] = "SELECT * FROM d WHERE tbl=?1",
    [REMOVE_OLD] = "DELETE FROM d WHERE tbl=?1 AND updated<?2"};

struct table {
    struct table *next;
    int number;
    struct rows sides[DIFF_SIDES];
    struct buf touched; /* keys, each after its length */
    bool is_listed, was_compared, needs_scan, is_marked;
    bool is_suspect; /* a schema change may replace its rows, but keep its definition */
    char name[];
};

struct database {
    sqlite3 *db;
    sqlite3_stmt *versions;
    int64_t data_version, schema_version;
};

struct diff {
    const struct tail_options *o;
    struct database sides[DIFF_SIDES];
    sqlite3 *scratch;
    sqlite3_stmt *queries[QUERIES];
    struct table *tables;
    struct map by_name;
    struct buf key;
    size_t touched_bytes;
    int64_t update; /* the number of the current one */
    bool read_clock, drew_random;
    struct diff_counts counts;
    int rc;
};

/* Records the first failure. Returns whether rc announces a row. */
static bool diff_check(struct diff *d, int rc)
{
    if (!d->rc && rc != SQLITE_ROW && rc != SQLITE_DONE) d->rc = rc;
    return !d->rc && rc == SQLITE_ROW;
}

static bool diff_step(struct diff *d, sqlite3_stmt *s)
{
    return !d->rc && diff_check(d, sqlite3_step(s));
}

static struct table *diff_find_table(const struct diff *d, const char *name)
{
    return map_get(&d->by_name, name, strlen(name));
}

static bool diff_compares(const struct table *t)
{
    return t && rows_are_comparable(&t->sides[DIFF_REPLAY], &t->sides[DIFF_FILE]);
}

/* --- recorded differences -------------------------------------------------------------- */

static sqlite3_stmt *diff_query(struct diff *d, enum query q, const struct table *t,
                                const void *key, size_t len)
{
    sqlite3_stmt *s = d->queries[q];

    sqlite3_reset(s);
    sqlite3_bind_int(s, 1, t->number);
    if (key) diff_check(d, sqlite3_bind_blob64(s, 2, key, len, SQLITE_TRANSIENT));
    return s;
}

/* Without a further row, the fields are zero. */
static bool diff_read(struct diff *d, sqlite3_stmt *s, int64_t fields[FIELDS])
{
    const bool found = diff_step(d, s);

    for (int i = 0; i < FIELDS; i++) fields[i] = found ? sqlite3_column_int64(s, i) : 0;
    return found;
}

static void diff_count(struct diff *d, const struct table *t, const int64_t old[FIELDS],
                       enum grade grade)
{
    if (old[GRADE]) d->counts.rows[old[GRADE]]--;
    if (grade) d->counts.rows[grade]++;
    d->counts.has_witness |= old[GRADE] == GRADE_OTHER && grade != GRADE_OTHER &&
                             (old[PRESENCE] & IN_FILE) && !old[WAS_EQUAL] &&
                             strcmp(t->name, ROWS_SEQUENCES) != 0;
}

/* A missing row is NULL. */
static void diff_record(struct diff *d, const struct table *t, const uint8_t *key,
                        size_t len, sqlite3_stmt *ours, sqlite3_stmt *theirs)
{
    const struct rows *shape = &t->sides[DIFF_REPLAY];
    int64_t old[FIELDS];
    uint64_t columns;

    diff_read(d, diff_query(d, GET, t, key, len), old);
    const struct grade_origin origin = {
        old[READ_CLOCK] || d->read_clock,
        ours && d->drew_random ? grade_hash_defaults(shape, ours) : (uint64_t)old[DRAWN]};
    const enum grade grade = grade_rows(shape, ours, theirs, origin, &columns);
    const int64_t fields[FIELDS] = {
        [GRADE] = grade,
        [PRESENCE] = (ours ? IN_REPLAY : 0) | (theirs ? IN_FILE : 0),
        [COLUMNS] = (int64_t)columns,
        [WAS_EQUAL] = old[WAS_EQUAL] || (t->was_compared && old[GRADE] != GRADE_OTHER),
        [READ_CLOCK] = origin.read_clock,
        [DRAWN] = (int64_t)origin.drawn,
        [UPDATE] = d->update};
    sqlite3_stmt *s = diff_query(d, grade ? PUT : REMOVE, t, key, len);

    for (int i = 0; grade && i < FIELDS; i++) sqlite3_bind_int64(s, 3 + i, fields[i]);
    diff_step(d, s);
    diff_count(d, t, old, grade);
}

/* --- comparing ------------------------------------------------------------------------- */

/* Returns whether the file has the row. */
static bool diff_compare_key(struct diff *d, const struct table *t, const uint8_t *key,
                             size_t len)
{
    sqlite3_stmt *rows[DIFF_SIDES] = {0};

    for (int i = 0; !d->rc && i < DIFF_SIDES; i++)
        if (diff_check(d, rows_find(&t->sides[i], key, len))) rows[i] = t->sides[i].find;
    diff_record(d, t, key, len, rows[DIFF_REPLAY], rows[DIFF_FILE]);
    for (int i = 0; i < DIFF_SIDES; i++) sqlite3_reset(t->sides[i].find);
    return rows[DIFF_FILE];
}

static void diff_take_key(struct diff *d, const struct table *t, sqlite3_stmt *row)
{
    rows_read_key(t->sides, row, &d->key);
    if (buf_error(&d->key)) diff_check(d, SQLITE_NOMEM);
}

static bool diff_key_precedes(sqlite3_stmt *a, sqlite3_stmt *b)
{
    if (sqlite3_column_type(a, 0) == SQLITE_INTEGER)
        return sqlite3_column_int64(a, 0) < sqlite3_column_int64(b, 0);
    const unsigned char *x = sqlite3_column_text(a, 0), *y = sqlite3_column_text(b, 0);

    return x && y && strcmp((const char *)x, (const char *)y) < 0;
}

/* One step of a merge. Returns the sides whose current row is done. */
static enum presence diff_merge(struct diff *d, const struct table *t, sqlite3_stmt *ours,
                                sqlite3_stmt *theirs)
{
    const int n = ours && theirs ? sqlite3_column_count(ours) : -1;
    enum presence done = IN_BOTH;
    int equal = 0;

    while (equal < n && grade_is_equal(sqlite3_column_value(ours, equal),
                                       sqlite3_column_value(theirs, equal)))
        equal++;
    if (equal == n) return IN_BOTH;
    if (equal < t->sides->n_keys && t->sides->order == ROWS_BY_PRIMARY_KEY) {
        /* Collations define the order, so a lookup decides which side is ahead. */
        if (ours) diff_take_key(d, t, ours);
        if (ours && (!diff_compare_key(d, t, d->key.data, d->key.len) || !theirs))
            return IN_REPLAY;
        diff_take_key(d, t, theirs);
        diff_compare_key(d, t, d->key.data, d->key.len);
        return IN_FILE;
    }
    if (equal == 0)
        done = ours && (!theirs || diff_key_precedes(ours, theirs)) ? IN_REPLAY : IN_FILE;
    diff_take_key(d, t, done & IN_REPLAY ? ours : theirs);
    diff_record(d, t, d->key.data, d->key.len, done & IN_REPLAY ? ours : NULL,
                done & IN_FILE ? theirs : NULL);
    return done;
}

static void diff_scan(struct diff *d, struct table *t)
{
    sqlite3_stmt *ours = t->sides[DIFF_REPLAY].scan, *theirs = t->sides[DIFF_FILE].scan;
    int64_t old[FIELDS];

    for (enum presence done = IN_BOTH;; done = diff_merge(d, t, ours, theirs)) {
        if (done & IN_REPLAY && !diff_step(d, ours)) ours = NULL;
        if (done & IN_FILE && !diff_step(d, theirs)) theirs = NULL;
        if (d->rc || (!ours && !theirs)) break;
    }
    for (int i = 0; i < DIFF_SIDES; i++) sqlite3_reset(t->sides[i].scan);
    /* The rows that this scan has not recorded are equal now. */
    for (sqlite3_stmt *s = diff_query(d, LIST, t, NULL, 0); diff_read(d, s, old);)
        if (old[UPDATE] < d->update) diff_count(d, t, old, GRADE_EQUAL);
    sqlite3_bind_int64(diff_query(d, REMOVE_OLD, t, NULL, 0), 2, d->update);
    diff_step(d, d->queries[REMOVE_OLD]);
}

static void diff_update_table(struct diff *d, struct table *t)
{
    if (t->needs_scan || buf_error(&t->touched)) {
        diff_scan(d, t);
        return;
    }
    for (size_t at = 0, len; at < t->touched.len; at += sizeof len + len) {
        memcpy(&len, t->touched.data + at, sizeof len);
        diff_compare_key(d, t, t->touched.data + at + sizeof len, len);
    }
}

static struct table *diff_add_table(struct diff *d, const char *name)
{
    const size_t len = strlen(name);
    struct table *t = diff_find_table(d, name);

    if (t || !(t = calloc(1, sizeof *t + len + 1))) return t;
    memcpy(t->name, name, len + 1);
    buf_init(&t->touched, 0);
    t->number = (int)d->by_name.count;
    t->next = d->tables;
    d->tables = t;
    return map_put(&d->by_name, t->name, len, t, NULL) ? NULL : t;
}

static void diff_read_schema(struct diff *d, int side)
{
    sqlite3 *db = d->sides[side].db;
    sqlite3_stmt *s = NULL;

    diff_check(d, sqlite3_prepare_v2(db, ROWS_LIST, -1, &s, NULL));
    while (diff_step(d, s)) {
        const char *name = (const char *)sqlite3_column_text(s, 0);
        const char *definition = (const char *)sqlite3_column_text(s, 1);
        struct table *t = name && definition ? diff_add_table(d, name) : NULL;

        if (!t) {
            diff_check(d, SQLITE_NOMEM);
            break;
        }
        struct rows *r = &t->sides[side];

        t->is_listed = true;
        if (r->definition && strcmp(r->definition, definition) == 0) continue;
        rows_close(r);
        diff_check(d, rows_open(r, db, name, definition));
        t->needs_scan = true;
    }
    sqlite3_finalize(s);
    for (struct table *t = d->tables; t; t = t->next) {
        if (!t->is_listed) rows_close(&t->sides[side]);
        t->needs_scan |= t->is_suspect || t->sides[side].order == ROWS_BY_NAME;
        t->is_listed = false;
    }
}

/* Begins a read transaction, which lasts until the reset of `versions`. */
static void diff_refresh(struct diff *d, int side)
{
    struct database *s = &d->sides[side];
    unsigned data_version = 0;

    if (!diff_step(d, s->versions)) return;
    const int64_t schema_version = sqlite3_column_int64(s->versions, 0);

    sqlite3_file_control(s->db, "main", SQLITE_FCNTL_DATA_VERSION, &data_version);
    d->counts.has_write |= data_version != s->data_version;
    if (schema_version != s->schema_version) diff_read_schema(d, side);
    s->data_version = data_version;
    s->schema_version = schema_version;
}

static void diff_advance(struct diff *d, bool is_current)
{
    d->update++;
    d->counts.has_write = d->counts.has_witness = false;
    for (int i = 0; i < DIFF_SIDES; i++) diff_refresh(d, i);
    struct table *sequences = diff_find_table(d, ROWS_SEQUENCES);

    if (sequences) sequences->needs_scan = true; /* the hook does not report it */
    for (struct table *t = d->tables; t; t = t->next) {
        if (!d->rc && d->counts.has_write && diff_compares(t)) {
            if (!is_current) diff_update_table(d, t);
            t->was_compared = true;
        }
        t->needs_scan = t->is_suspect = false;
        buf_fini(&t->touched);
    }
    for (struct table *t = d->tables; t && !d->counts.rows[GRADE_OTHER]; t = t->next)
        t->is_marked = false;
    d->touched_bytes = 0;
    for (int i = 0; i < DIFF_SIDES; i++) sqlite3_reset(d->sides[i].versions);
}

void diff_begin(struct diff *d, bool is_current)
{
    d->read_clock = d->drew_random = false;
    diff_advance(d, is_current);
}

void diff_update(struct diff *d, bool read_clock, bool drew_random)
{
    d->read_clock = read_clock;
    d->drew_random = drew_random;
    diff_advance(d, false);
}

/* --- noting writes --------------------------------------------------------------------- */

void diff_note_action(struct diff *d, int action, const char *a, const char *b)
{
    struct table *t = NULL;

    if (action == SQLITE_DROP_TABLE) t = diff_find_table(d, a);
    if (action == SQLITE_ALTER_TABLE) t = diff_find_table(d, b);
    if (t) t->is_suspect = true;
    if (action == SQLITE_PRAGMA && (t = diff_find_table(d, ROWS_HEADER)))
        t->needs_scan = true;
    /* VACUUM attaches a database, and can renumber rows. */
    for (t = d->tables; action == SQLITE_ATTACH && t; t = t->next) t->is_suspect = true;
}

static void diff_note_key(struct diff *d, struct table *t, sqlite3 *db, int64_t rowid,
                          int (*get)(sqlite3 *, int, sqlite3_value **))
{
    const struct buf *columns = &t->sides->key_columns;
    sqlite3_value *value;
    int column;

    buf_clear(&d->key);
    if (columns->len == 0) rows_append_rowid(&d->key, rowid);
    for (size_t at = 0; !t->needs_scan && at < columns->len; at += sizeof column) {
        memcpy(&column, columns->data + at, sizeof column);
        if (get(db, column, &value) == SQLITE_OK)
            rows_append_value(&d->key, value);
        else
            t->needs_scan = true;
    }
    buf_append(&t->touched, &d->key.len, sizeof d->key.len);
    buf_append(&t->touched, d->key.data, d->key.len);
    d->touched_bytes += sizeof d->key.len + d->key.len;
    t->needs_scan |= buf_error(&d->key) || d->touched_bytes > TOUCHED_MAX_BYTES;
}

void diff_note_row(struct diff *d, sqlite3 *db, int op, const char *table,
                   int64_t old_rowid, int64_t new_rowid)
{
    struct table *t = diff_find_table(d, table);

    if (d->rc || !diff_compares(t)) return;
    t->needs_scan |= t->sides->order == ROWS_BY_NAME;
    if (t->needs_scan) return;
    const bool keeps_key = t->sides->order == ROWS_BY_ROWID && old_rowid == new_rowid;

    if (op != SQLITE_INSERT) diff_note_key(d, t, db, old_rowid, sqlite3_preupdate_old);
    if (op == SQLITE_INSERT || (op == SQLITE_UPDATE && !keeps_key))
        diff_note_key(d, t, db, new_rowid, sqlite3_preupdate_new);
}

void diff_mark_random(struct diff *d, const char *table)
{
    struct table *t = diff_add_table(d, table); /* its creation may be uncommitted */

    if (t) t->is_marked = true;
    diff_check(d, t ? SQLITE_OK : SQLITE_NOMEM);
}

bool diff_is_marked(const struct diff *d, const char *table)
{
    for (const struct table *t = d->tables; t; t = t->next)
        if (t->is_marked && (!table || strcmp(t->name, table) == 0)) return true;
    return false;
}

bool diff_may_be_computed(const struct diff *d, const char *table, const char *column)
{
    const struct table *t = diff_find_table(d, table);
    const struct rows *r = t && !t->is_suspect ? &t->sides[DIFF_REPLAY] : NULL;

    for (int i = 0; r && i < (int)r->generated.len; i++)
        if (sqlite3_stricmp(sqlite3_column_name(r->scan, r->n_keys + i), column) == 0)
            return r->generated.data[i] || strcasestr(r->definition, "STORED");
    return true;
}

/* --- results --------------------------------------------------------------------------- */

struct diff_counts diff_counts(const struct diff *d)
{
    return d->counts;
}

bool diff_overlaps(struct diff *d, struct diff *other)
{
    int64_t here[FIELDS], there[FIELDS];

    for (const struct table *t = d->tables; t && !d->rc && !other->rc; t = t->next) {
        const struct table *twin = diff_find_table(other, t->name);

        if (!t->sides[DIFF_REPLAY].scan || !twin) continue;
        /* In a table that cannot be compared, every value counts as different. */
        if (!diff_compares(t) && diff_step(other, diff_query(other, LIST, twin, NULL, 0)))
            return true;
        for (sqlite3_stmt *s = diff_query(d, LIST, t, NULL, 0); diff_read(d, s, here);) {
            diff_read(other,
                      diff_query(other, GET, twin, sqlite3_column_blob(s, FIELDS),
                                 (size_t)sqlite3_column_bytes(s, FIELDS)),
                      there);
            if (!diff_compares(twin) || here[COLUMNS] & there[COLUMNS]) return true;
        }
    }
    return false;
}

static void diff_add_name(struct buf *names, const char *name, size_t len)
{
    if (names->len >= NAMES_BYTES) return;
    buf_printf(names, "%s%.*s", names->len ? ", " : "", len < 100 ? (int)len : 100, name);
    if (names->len >= NAMES_BYTES) buf_append_str(names, ", ...");
}

/* Returns whether a missing, extra or changed value belongs to a foreign key. */
static bool diff_describe_rows(struct diff *d, const struct table *t, bool is_volatile,
                               struct buf *out)
{
    const struct rows *shape = &t->sides[DIFF_FILE];
    int64_t row[FIELDS], n[IN_BOTH + 1] = {0};
    uint64_t columns = 0;
    struct buf names;

    buf_init(&names, 0);
    for (sqlite3_stmt *s = diff_query(d, LIST, t, NULL, 0); diff_read(d, s, row);) {
        if (is_volatile == (row[GRADE] == GRADE_OTHER)) continue;
        n[row[PRESENCE]]++;
        if (row[PRESENCE] == IN_BOTH) columns |= (uint64_t)row[COLUMNS];
        if (shape->order == ROWS_BY_NAME)
            diff_add_name(
                &names,
                (const char *)sqlite3_column_blob(s, FIELDS) + ROWS_KEY_PREFIX_BYTES,
                (size_t)sqlite3_column_bytes(s, FIELDS) - ROWS_KEY_PREFIX_BYTES);
    }
    for (int i = 0; i < (int)shape->generated.len; i++) {
        const char *name = sqlite3_column_name(shape->scan, shape->n_keys + i);

        if (name && columns & grade_column_bit(i))
            diff_add_name(&names, name, strlen(name));
    }
    if (n[IN_FILE] || n[IN_REPLAY] || n[IN_BOTH])
        buf_printf(out,
                   "%" PRId64 " only in the file, %" PRId64
                   " only in the replay, %" PRId64 " changed",
                   n[IN_FILE], n[IN_REPLAY], n[IN_BOTH]);
    if (names.len) buf_printf(out, " (%.*s)", (int)names.len, names.data);
    buf_fini(&names);
    return shape->child_keys & (n[IN_FILE] || n[IN_REPLAY] ? UINT64_MAX : columns);
}

static void diff_describe_shape(struct diff *d, const struct table *t, struct buf *out)
{
    const bool in_file = t->sides[DIFF_FILE].scan, in_replay = t->sides[DIFF_REPLAY].scan;
    int64_t n[DIFF_SIDES] = {0};

    for (int i = 0; i < DIFF_SIDES; i++)
        while (t->sides[i].scan && diff_step(d, t->sides[i].scan)) n[i]++;
    if (in_file && in_replay)
        buf_printf(
            out, "other columns; %" PRId64 " rows in the file, %" PRId64 " in the replay",
            n[DIFF_FILE], n[DIFF_REPLAY]);
    else if (n[DIFF_FILE] || n[DIFF_REPLAY])
        buf_printf(out, "%" PRId64 " only in the %s", n[DIFF_FILE] + n[DIFF_REPLAY],
                   in_file ? "file" : "replay");
}

bool diff_describe(struct diff *d, bool is_volatile, struct buf *out)
{
    bool has_foreign_key = false;
    size_t omitted = 0;
    struct buf text;

    buf_init(&text, 0);
    for (const struct table *t = d->tables; t && !d->rc; t = t->next) {
        buf_clear(&text);
        if (diff_compares(t))
            has_foreign_key |= diff_describe_rows(d, t, is_volatile, &text);
        else if (!is_volatile)
            diff_describe_shape(d, t, &text);
        if (text.len == 0) continue;
        if (out->len > DESCRIPTION_BYTES)
            omitted++;
        else
            buf_printf(out, "%stable %.100s differs%s: %.*s", out->len ? "; " : "",
                       t->name, t->sides->is_layout ? " as the layout of an index" : "",
                       (int)text.len, text.data);
    }
    if (omitted) buf_printf(out, "; %zu more tables differ", omitted);
    buf_fini(&text);
    return has_foreign_key;
}

/* --- opening and closing --------------------------------------------------------------- */

struct diff *diff_new(const struct tail_options *o, const char *scratch)
{
    struct diff *d = calloc(1, sizeof *d);

    if (!d) return NULL;
    d->o = o;
    map_init(&d->by_name, 0);
    buf_init(&d->key, 0);
    d->rc = sqlite3_open(scratch, &d->scratch);
    if (!d->rc) d->rc = sqlite3_exec(d->scratch, SCRATCH, NULL, NULL, NULL);
    unlink(scratch);
    for (int i = 0; !d->rc && i < QUERIES; i++)
        d->rc = sqlite3_prepare_v2(d->scratch, SQL[i], -1, &d->queries[i], NULL);
    return d;
}

void diff_attach(struct diff *d, enum diff_side side, const char *path, bool is_rqlites)
{
    struct database *s = &d->sides[side];

    for (struct table *t = d->tables; t; t = t->next) rows_close(&t->sides[side]);
    sqlite3_finalize(s->versions);
    sqlite3_close(s->db);
    *s = (struct database){.data_version = INT64_MIN, .schema_version = INT64_MIN};
    if (!path || d->rc) return;
    d->rc = tail_open_reader(&s->db, d->o, path, is_rqlites);
    /* The PRAGMA would not notice a changed schema, which SQLite does not read while
     * another statement runs. */
    if (!d->rc)
        d->rc = sqlite3_prepare_v2(s->db, "SELECT * FROM temp.pragma_schema_version", -1,
                                   &s->versions, NULL);
}

enum err diff_error(const struct diff *d, struct why *why)
{
    return tail_explain(d->rc, why);
}

void diff_free(struct diff *d)
{
    if (!d) return;
    diff_attach(d, DIFF_REPLAY, NULL, false);
    diff_attach(d, DIFF_FILE, NULL, false);
    for (struct table *t; (t = d->tables);) {
        d->tables = t->next;
        buf_fini(&t->touched);
        free(t);
    }
    for (int i = 0; i < QUERIES; i++) sqlite3_finalize(d->queries[i]);
    sqlite3_close(d->scratch);
    map_fini(&d->by_name);
    buf_fini(&d->key);
    free(d);
}
