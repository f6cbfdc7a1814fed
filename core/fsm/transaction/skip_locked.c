/* SPDX-License-Identifier: MIT */
/*
 * SKIP LOCKED: finds the rows of a query that it can lock, and limits the query to their keys.
 *
 * The limited query is run and recorded like any other, so every node validates its result. The
 * probes before it are not recorded. They fetch four times as many candidates each time.
 *
 * Thread: the one that has the transaction.
 */
#include <stdlib.h>

#include "core/fsm/transaction/locking.h"

enum { GROWTH = 4 };

struct texts { /* each ends with a NUL */
    struct buf bytes;
    size_t n;
};

struct skip_locked {
    struct visit *v;
    const struct db_stmt *whole;
    struct row_sink sink;
    struct texts *into; /* gets the last value of each row */
    enum err error;
    bool has_missed; /* a probe needs results of the client's functions */

    /* The query with the hint, and places in it. Those from where on may be NULL. */
    const char *start, *end, *from, *after_table, *after_where;
    const char *where, *limit, *after_limit, *offset;
    bool
        comma; /* LIMIT has the offset first, so the last three are of the other number */
    const char *of; /* the hint's list of tables, or NULL */
    bool joins;
    struct db_token table, alias;
    struct texts key; /* the columns that identify a row of that table */
    struct footprint footprint;
};

/* --- the query ---------------------------------------------------------------------- */

/* To the innermost parentheses around the hint. */
static void skip_locked_narrow(struct skip_locked *s)
{
    const char *at = s->start, *hint = at, *end = s->end;
    ptrdiff_t depth = 0, level = 0;
    struct db_token t;

    for (; sql_token(&at, end, &t) && !sql_lock_hint(hint, t.at); hint = at)
        level += (*t.at == '(') - (*t.at == ')');
    const char *words = memmem(hint, (size_t)(end - hint), "/*", 2);

    for (words = words ? words + 2 : end; sql_token(&words, end, &t) && *t.at != '*';)
        if (!s->of && sql_token_is(&t, "of")) s->of = words;
    for (at = s->start; sql_token(&at, end, &t) && s->end == end;) {
        if (t.at >= hint && depth == level && (*t.at == ')' || *t.at == ';'))
            s->end = t.at;
        depth += (*t.at == '(') - (*t.at == ')');
        if (t.at < hint && depth == level && *t.at == '(') s->start = at;
    }
}

static bool skip_locked_is_listed(const struct skip_locked *s,
                                  const struct db_token *alias)
{
    char *name = s->of ? sql_token_text(alias) : NULL;
    const char *at = s->of;
    bool found = !s->of, more = name;

    for (struct db_token t; more && !found && sql_token(&at, s->end, &t);) {
        found = sql_token_names(&t, name);
        more = sql_take(&at, s->end, ",") || sql_take(&at, s->end, ".");
    }
    free(name);
    return found;
}

/* A term of FROM. The first table that the hint covers identifies the rows. */
static void skip_locked_read_table(struct skip_locked *s, const char *at)
{
    struct db_token table, t;

    do
        if (!sql_token(&at, s->end, &table) || *table.at == '(') return;
    while (sql_take(&at, s->end, "."));
    const char *next = at;

    if (s->after_table || sql_take(&next, s->end, "(")) return;
    const bool named = sql_take(&next, s->end, "as");
    const bool aliased = sql_token(&next, s->end, &t) && (named || sql_token_is_name(&t));

    if (!skip_locked_is_listed(s, aliased ? &t : &table)) return;
    s->table = table;
    s->alias = aliased ? t : table;
    s->after_table = aliased ? next : at;
}

/* False if a row of its result may not belong to one row of that table. */
static bool skip_locked_parse(struct skip_locked *s)
{
    static const char *const refused[] = {"group", "over",  "window", "right",
                                          "full",  "union", "except", "intersect"};
    ptrdiff_t depth = 0;

    skip_locked_narrow(s);
    const char *at = s->start, *last = at;

    if (sql_classify_verb(at, s->end).verb != SQL_SELECT) return false;
    for (struct db_token t; sql_token(&at, s->end, &t); last = at) {
        depth += (*t.at == '(') - (*t.at == ')');
        for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
            if ((depth == 0 || sql_token_is(&t, "over")) && sql_token_is(&t, refused[i]))
                return false;
        if (depth > 0) continue;
        if (sql_token_is(&t, "distinct") && !sql_take(&at, s->end, "from")) return false;
        if (sql_token_is(&t, "left") && !s->after_table) return false;
        if (!s->after_where && (sql_token_is(&t, "order") || sql_token_is(&t, "limit")))
            s->after_where = last;
        if (sql_token_is(&t, "where")) {
            s->where = at;
        } else if (sql_token_is(&t, "limit")) {
            s->limit = at;
        } else if (s->limit && (sql_token_is(&t, "offset") || *t.at == ',')) {
            s->after_limit = last;
            s->offset = at;
            s->comma = *t.at == ',';
        } else if (!s->from && sql_token_is(&t, "from")) {
            s->from = t.at;
            skip_locked_read_table(s, at);
        } else if (s->from && !s->where && !s->after_where &&
                   (sql_token_is(&t, "join") || *t.at == ',')) {
            s->joins = true;
            skip_locked_read_table(s, at);
        }
    }
    if (!s->after_where) s->after_where = last;
    if (!s->after_limit) s->after_limit = last;
    return s->after_table;
}

/* Copies from *at to until, and adds the text. */
static void skip_locked_put(struct buf *out, const char **at, const char *until,
                            const char *text)
{
    buf_append(out, *at, (size_t)(until - *at));
    buf_append_str(out, text);
    *at = until;
}

static const char *skip_locked_next(const char *text)
{
    return text + strlen(text) + 1;
}

static void skip_locked_put_key(const struct skip_locked *s, struct buf *out,
                                const char *separator)
{
    const char *column = (const char *)s->key.bytes.data;

    for (size_t i = 0; i < s->key.n; i++, column = skip_locked_next(column))
        buf_printf(out, "%s%.*s.%s", i ? separator : "", (int)s->alias.len, s->alias.at,
                   column);
}

/* The query with each row's key as a further column, and times the rows up to its limit. */
static void skip_locked_put_candidates(const struct skip_locked *s, struct buf *out,
                                       size_t times)
{
    const char *at = s->start;

    skip_locked_put(out, &at, s->from, ", '('||quote(");
    skip_locked_put_key(s, out, ")||','||quote(");
    buf_append_str(out, ")||')' ");
    if (s->limit) {
        skip_locked_put(out, &at, s->limit, "");
        buf_printf(
            out,
            " (SELECT iif(n < 0, n, CAST((n + max(o, 0)) * %zu AS INT)) FROM (SELECT 0+(",
            times);
        skip_locked_put(out, &at, s->after_limit, s->comma ? ") o, 0+(" : ") n, 0+(");
        if (s->offset) at = s->offset;
        skip_locked_put(out, &at, s->offset ? s->end : at, s->offset ? "\n" : "0");
        buf_append_str(out, s->comma ? ") n))" : ") o))");
    }
    skip_locked_put(out, &at, s->end, "");
}

/* The query for n keys. A scan of an index would lock the rows that were skipped.
 * Where whole rows are validated, WHERE only keeps its parameters, so its subqueries lock nothing. */
static void skip_locked_put_limited(const struct skip_locked *s, struct buf *out,
                                    const char *keys, size_t n)
{
    const char *at = s->start;

    skip_locked_put(out, &at, s->after_table, " NOT INDEXED " FOOTPRINT_BY_KEY);
    if (s->where)
        skip_locked_put(out, &at, s->where,
                        s->footprint.whole_rows && !s->joins ? " (1 OR " : " (");
    skip_locked_put(out, &at, s->after_where, s->where ? ") AND (" : " WHERE (");
    if (n > 0) skip_locked_put_key(s, out, ",");
    /* With IN () the parser would drop WHERE, whose names the statistics need. */
    buf_append_str(out, n > 0 ? ") IN (" : "+0");
    for (size_t i = 0; i < n; i++, keys = skip_locked_next(keys))
        buf_printf(out, "%s%s", i ? "," : "", keys);
    buf_append_str(out, ") ");
    skip_locked_put(out, &at, s->end, "");
}

/* --- probes ------------------------------------------------------------------------- */

static bool skip_locked_on_row(struct row_sink *sink, const struct db_value *values,
                               size_t n)
{
    struct texts *into = LIST_ITEM(sink, struct skip_locked, sink)->into;

    if (values[n - 1].type == DB_TEXT)
        buf_append(&into->bytes, values[n - 1].u.s.p, values[n - 1].u.s.n);
    buf_append_u8(&into->bytes, '\0');
    into->n++;
    return true;
}

static void skip_locked_on_failure(struct row_sink *sink, bool flag, const char *text,
                                   size_t len)
{
    const struct skip_locked *s = LIST_ITEM(sink, struct skip_locked, sink);

    if (s->has_missed) sink_failed(s->v->run.sink, sink->sqlite_code, flag, text, len);
}

static void skip_locked_on_miss(struct row_sink *sink, const void *invocation, size_t len)
{
    struct skip_locked *s = LIST_ITEM(sink, struct skip_locked, sink);

    s->has_missed = true;
    sink_missed(s->v->run.sink, invocation, len);
}

/* False if it has failed. */
static bool skip_locked_run(struct skip_locked *s, const struct db_stmt *query,
                            struct texts *into)
{
    struct visit *v = s->v;
    struct private_run run = v->run;
    struct db_step step = {.how = v->o.how | HOW_ROWS | HOW_READS_ONLY | HOW_HASH_SEED,
                           .time_ns = v->now->time_ns,
                           .seed = v->t->seed};

    if (s->has_missed) return false;
    buf_clear(&into->bytes);
    into->n = s->footprint.n = 0;
    s->footprint.unbounded = false;
    s->into = into;
    run.sink = &s->sink;
    if (!s->error) s->error = private_run(v->t->db, query, &step, &run, v->why);
    if (!s->error && buf_error(&into->bytes))
        s->error = why_set(v->why, ERR_NOMEM, "out of memory");
    return !s->error && !run.failed;
}

static void skip_locked_put_parameters(struct buf *out, const char *at, const char *end)
{
    for (struct db_token t; sql_token(&at, end, &t);)
        if (strchr("?:@$", *t.at)) buf_printf(out, ", %.*s", (int)t.len, t.at);
}

/* The end of the statement's common table expressions that precede the query, if it has any. */
static const char *skip_locked_after_with(const struct skip_locked *s)
{
    const char *at = s->whole->sql, *after = at;
    ptrdiff_t depth = 0;

    if (!sql_take(&at, s->start, "with")) return after;
    for (struct db_token t; sql_token(&at, s->start, &t);) {
        const char *next = at;

        depth += (*t.at == '(') - (*t.at == ')');
        if (depth > 0 || *t.at != ')' || sql_take(&next, s->start, "as")) continue;
        after = at;
        if (!sql_take(&next, s->start, ",")) break;
    }
    return after;
}

/* The candidates if times is not 0, or else the query for n keys. Two unused queries have the
 * other parameters of the statement, so that all keep their numbers. */
static bool skip_locked_probe(struct skip_locked *s, size_t times, const char *keys,
                              size_t n, struct texts *into)
{
    struct db_stmt query = *s->whole;
    struct buf sql = {};
    const char *at = query.sql, *after_with = skip_locked_after_with(s);

    skip_locked_put(&sql, &at, after_with, after_with == at ? "WITH" : ",");
    buf_append_str(&sql, " rqlite_before AS (SELECT 0");
    skip_locked_put_parameters(&sql, at, s->start);
    buf_append_str(&sql, "), rqlite_query AS (");
    if (times)
        skip_locked_put_candidates(s, &sql, times);
    else
        skip_locked_put_limited(s, &sql, keys, n);
    buf_append_str(&sql, "\n), rqlite_after AS (SELECT 0");
    skip_locked_put_parameters(&sql, s->end, query.sql + query.sql_len);
    buf_append_str(&sql, ") SELECT * FROM rqlite_query");
    buf_append_u8(&sql, '\0');
    query.sql = (const char *)sql.data;
    query.sql_len = sql.len - 1;
    const bool ran = !buf_error(&sql) && skip_locked_run(s, &query, into);

    buf_fini(&sql);
    return ran;
}

/* False for a view. So too for an aggregate, which returns a row for no key. */
static bool skip_locked_find_key(struct skip_locked *s, struct texts *rows)
{
    static const char rowid[] = "_rowid_";
    static const char sql[] =
        "SELECT format('\"%w\"', name) FROM pragma_table_info(?) WHERE pk";

    buf_append(&s->key.bytes, rowid, sizeof rowid);
    s->key.n = !buf_error(&s->key.bytes);
    if (skip_locked_probe(s, 0, "(NULL)", 1, rows)) return rows->n == 0;
    char *table = sql_token_text(&s->table);
    const struct db_param name = {
        .value = {DB_TEXT, .u.s = {table, table ? strlen(table) : 0}}};
    const struct db_stmt query = {
        .sql = sql, .sql_len = sizeof sql - 1, .params = &name, .n_params = 1};
    const bool found = table && skip_locked_run(s, &query, &s->key) && s->key.n > 0;

    free(table);
    return found && skip_locked_probe(s, 0, NULL, 0, rows) && rows->n == 0;
}

/* A shared lock or a scan of another table says nothing about a row, so the statement waits for
 * those. */
static void skip_locked_keep_claims(struct footprint *f)
{
    size_t n = 0;

    for (const struct footprint_access *a = f->items; a < f->items + f->n; a++)
        if (a->writes || (a->for_update && !a->is_scan)) f->items[n++] = *a;
    f->n = n;
}

/* Adds the keys to locked, unless another transaction has locked one of their rows. */
static bool skip_locked_try(struct skip_locked *s, const char *keys, size_t n,
                            struct texts *locked)
{
    struct transaction *t = s->v->t;
    const struct lock_request request = {.footprint = &s->footprint,
                                         .base = private_base(t->db),
                                         .nowait = true,
                                         .skips = true};
    struct texts rows = {};

    footprint_record(&s->footprint);
    (void)skip_locked_probe(s, 0, keys, n,
                            &rows); /* the statement will report an error */
    footprint_record(NULL);
    buf_fini(&rows.bytes);
    skip_locked_keep_claims(&s->footprint);
    if (s->error || s->has_missed ||
        row_locks_acquire(t->all->locks, &t->locking->locker, &request).result ==
            LOCK_REFUSED)
        return false;
    for (size_t i = 0; i < n; i++, locked->n++, keys = skip_locked_next(keys))
        buf_append(&locked->bytes, keys, strlen(keys) + 1);
    return true;
}

static bool skip_locked_lock(struct skip_locked *s, struct texts *found,
                             struct texts *locked)
{
    if (!skip_locked_find_key(s, found) || !skip_locked_probe(s, 1, NULL, 0, found))
        return false;
    const size_t wanted = found->n;

    if (wanted == 0 ||
        skip_locked_try(s, (const char *)found->bytes.data, wanted, locked))
        return true;
    for (size_t times = GROWTH;; times *= GROWTH) {
        if (!skip_locked_probe(s, times, NULL, 0, found)) return false;
        const char *key = (const char *)found->bytes.data;

        buf_clear(&locked->bytes);
        locked->n = 0;
        for (size_t i = 0; i < found->n && locked->n < wanted;
             i++, key = skip_locked_next(key))
            (void)skip_locked_try(s, key, 1, locked);
        if (locked->n == wanted || found->n < wanted * times) return true;
    }
}

enum err skip_locked_claim(struct visit *v, struct db_stmt *statement, struct buf *text)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = skip_locked_on_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .missed = skip_locked_on_miss,
                                            .failed = skip_locked_on_failure,
                                            .request_failed = skip_locked_on_failure};
    struct locking *l = v->t->locking;
    const char *at = statement->sql, *end = at + statement->sql_len;
    struct skip_locked s = {
        .v = v,
        .whole = statement,
        .sink.ops = &ops,
        .start = at,
        .end = end,
        .footprint = {.for_update = true, .whole_rows = l->footprint.whole_rows}};
    struct texts found = {}, locked = {};

    if (!l->is_fresh && !private_is_newest(v->t->db)) l->rerun = RERUN_REPLAYED;
    if (l->rerun || !skip_locked_parse(&s)) return ERR_OK;
    if (skip_locked_lock(&s, &found, &locked) && !s.error) {
        skip_locked_put(text, &at, s.start, "");
        skip_locked_put_limited(&s, text, (const char *)locked.bytes.data,
                                buf_error(&locked.bytes) ? 0 : locked.n);
        buf_append(text, s.end, (size_t)(end - s.end) + 1);
        if (buf_error(text) || buf_error(&locked.bytes))
            s.error = why_set(v->why, ERR_NOMEM, "out of memory");
        statement->written = statement->sql;
        statement->sql = (const char *)text->data;
        statement->sql_len = text->len - 1;
    }
    if (s.has_missed) {
        statement->sql = NULL;
        v->run.failed = true;
        v->run.counts = false;
    }
    buf_fini(&found.bytes);
    buf_fini(&locked.bytes);
    buf_fini(&s.key.bytes);
    free(s.footprint.items);
    return s.error;
}
