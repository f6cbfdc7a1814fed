/* SPDX-License-Identifier: MIT */
/* Statements of SQL dumps that cannot run as written. */
#include "core/db/engine/exec.h"

/* A dump holds the planner's figures as the SQLite that wrote it keeps them, and ours may
 * have no table for them (sqlite_stat4).  An entry of an older version was refused. */
int exec_prepare_figures(struct run *r, int rc, const char *sql, size_t len, bool whole,
                         struct db_prep **out, const char **tail)
{
    struct db *d = r->d;

    if (rc != SQLITE_ERROR || d->ctx.max_steps == 0 ||
        sql_first_word(sql, len) != WORD_INSERT ||
        !strstr(sqlite3_errmsg(r->c->sqlite), "no such table: sqlite_"))
        return rc;
    exec_share_no_longer(r);
    if (exec_over(r)) return rc;
    /* What ended before may have said something else since. */
    rc = exec_prepare_piece(r, sql, len, whole, out, tail);
    if (rc != SQLITE_ERROR || exec_over(r)) return rc;
    int made = adopt_missing(r->c);
    if (made == SQLITE_NOTFOUND) return rc;
    exec_schema_touched(r);
    return made ? made : exec_prepare_piece(r, sql, len, whole, out, tail);
}

/* The sqlite3 shell of 3.53 dumps an infinite number as Inf, which is none in SQL. */
int exec_prepare_infinite(struct run *r, int rc, const char *sql, const char *end,
                          struct db_prep **out, const char **tail)
{
    const char *closing, *at = sql, *copied = sql, *behind;
    struct db_token t;
    struct buf text;
    bool values = false;

    if (rc != SQLITE_ERROR || !r->req->script || r->d->ctx.max_steps == 0 ||
        sql_first_word(sql, (size_t)(end - sql)) != WORD_INSERT ||
        strcmp(sqlite3_errmsg(r->c->sqlite), "no such column: Inf") != 0)
        return rc;
    const char *stop =
        sql + sql_statement_by(r->d->ctx.rules, sql, (size_t)(end - sql), &closing);
    buf_init(&text, 0);
    while (sql_token_by(r->d->ctx.rules, &at, stop, &t)) {
        values |= sql_token_is(&t, "values");
        if (!values || !sql_token_is(&t, "inf")) continue;
        buf_append(&text, copied, (size_t)(t.at - copied));
        buf_append_str(&text, "9e999");
        copied = at;
    }
    buf_append(&text, copied, (size_t)(stop - copied));
    buf_append_u8(&text, 0);
    if (buf_error(&text))
        rc = weight_lacks(SQLITE_NOMEM);
    else
        rc = exec_prepare_piece(r, (const char *)text.data, text.len - 1, false, out,
                                &behind);
    buf_fini(&text);
    *tail = stop < end ? stop + 1 : end;
    return rc;
}

/* Past what a script need not do here: a CREATE TABLE for what is there anyway, where the
 * sqlite3 shell goes on, too, and PRAGMA wal_checkpoint. */
bool exec_skip_needless(struct run *r, struct adopt *a, int *rc, const char **at,
                        const char *end)
{
    const struct db_pragma *refused = r->c->seen.refused_pragma;
    const char *closing;

    if (!r->req->script || r->d->ctx.rules < DB_RULES_SCRIPT_OWN_TABLES) return false;
    size_t len = sql_statement_by(r->d->ctx.rules, *at, (size_t)(end - *at), &closing);
    if (!(*rc == SQLITE_ERROR && adopt_is_needless(a, r->c, *at, len, rc)) &&
        !(*rc == SQLITE_AUTH && refused && refused->rule == PRAGMA_REFUSED &&
          r->d->ctx.rules >= DB_RULES_SCRIPT_CHECKPOINTS))
        return false;
    *at += len;
    if (*at < end) ++*at;
    return true;
}

/* The same for a row of a table behind a virtual one, which dumps of rqlite have.  *rc: why
 * it cannot be there. */
bool exec_adopt_row(struct run *r, struct adopt *a, int *rc, const char **at,
                    const char *end)
{
    const char *sql = *at, *tail;
    struct db_prep *p;

    if (*rc != SQLITE_ERROR || !r->req->script ||
        r->d->ctx.rules < DB_RULES_SCRIPT_OWN_TABLES ||
        !strstr(sqlite3_errmsg(r->c->sqlite), " may not be modified"))
        return false;
    exec_share_no_longer(r);
    if (exec_over(r)) return false;
    size_t len = sql_first_by(r->d->ctx.rules, &sql, (size_t)(end - sql));
    if (!adopt_row(a, r->c, sql, len, rc)) {
        /* So that SQLite says again what it said. */
        if (*rc == SQLITE_ERROR &&
            exec_prepare_piece(r, sql, len, false, &p, &tail) == SQLITE_OK)
            stmt_done(r->c, p);
        return false;
    }
    db_effect_text(r->d, sql, len);
    r->touched = true;
    *at = sql + len;
    if (*at < end) ++*at;
    return true;
}

/* Past what a dump says of the schema table, which is done here (adopt.c).  An entry of
 * an older version comes to what it came to there: it was refused.  False: so is this. */
bool exec_adopt(struct run *r, struct adopt *a, const char **at, const char *end)
{
    struct db *d = r->d;
    enum adopt_result result = ADOPT_DONE;
    char text[ADOPT_TEXT];
    int rc = SQLITE_OK;

    if (!r->req->script || d->ctx.max_steps == 0) return true;
    if (d->ctx.rules < DB_RULES_SCRIPT_MARKS && sql_marked(*at, end)) return true;
    while (result == ADOPT_DONE && !sql_blank(*at, end) && adopt_wants(a, *at, end)) {
        exec_share_no_longer(r);
        if (exec_over(r)) return false;
        const char *was = r->piece = *at;
        if (d->ctx.rules >= DB_RULES_OWN_LOOKS_COUNT && exec_out_of_steps(r)) {
            exec_tell_out_of_steps(r);
            return false;
        }
        result = adopt_next(a, r->c, at, end, text, &rc);
        r->c = d->w; /* it may have been opened anew */
        if (d->growth.set == GROWTH_ANY) db_growth_set(d, true);
        if (result == ADOPT_DONE) db_effect_text(d, was, (size_t)(*at - was));
        r->touched |= result == ADOPT_DONE;
        r->does_more = true;
    }
    if (result != ADOPT_REFUSED && sql_blank(*at, end)) {
        r->piece = NULL; /* no statement is wrong, but one is missing */
        result = adopt_end(a, r->c, text, &rc);
    }
    if (result != ADOPT_REFUSED) return true;
    if (db_whose_fault(d, rc))
        exec_set_fatal(r, rc, "apply");
    else if (d->ctx.rules >= DB_RULES_SCRIPT_PROVES && rc == SQLITE_INTERRUPT)
        exec_tell_out_of_steps(r);
    else
        exec_tell_failed(r, false, text);
    return false;
}

static int exec_prepare_rows(struct run *r, const struct buf *part, struct db_prep **out)
{
    const char *sql = (const char *)part->data, *tail;
    size_t len = part->len - 1; /* behind it is a NUL */

    if (buf_error(part)) return weight_lacks(SQLITE_NOMEM);
    int rc = exec_prepare_piece(r, sql, len, false, out, &tail);
    return exec_over(r) ? rc : exec_prepare_infinite(r, rc, sql, sql + len, out, &tail);
}

/* False: nothing of it stays. */
static bool exec_run_rows(struct run *r, const struct buf *part, struct db_binding *b)
{
    struct db_prep *p;
    size_t used = 0;
    int rc = exec_prepare_rows(r, part, &p);

    if (exec_over(r)) return false;
    if (rc != SQLITE_OK) {
        exec_tell_sqlite_failed(r, NULL, rc, false);
        return false;
    }
    r->d->steps.used += steps_new(&r->d->steps, p->plan_steps);
    exec_see_keys(r, p);
    bool stays = exec_run_piece(r, p, b, &used, false, false) || parts_stay(p->handle);
    exec_finish_piece(r, p, (const char *)part->data, part->len - 1);
    return stays;
}

/* The parts stand or fall together, and count as one statement. */
static void exec_run_parts(struct run *r, struct many_rows *m, struct buf *part,
                           struct db_binding *b)
{
    sqlite3 *sqlite = r->c->sqlite;
    int64_t rows = 0, total = sqlite3_total_changes64(sqlite);
    /* What others did does not count (counters.c). */
    int64_t before = total == r->d->fn.base_changes ? 0 : sqlite3_changes64(sqlite);
    bool stays;

    do {
        stays = exec_run_rows(r, part, b);
        int64_t n = stays ? sqlite3_changes64(sqlite) : 0;
        parts_count(sqlite, before, -n);
        rows += n;
        r->piece = m->next; /* an error names the rows among which it is */
    } while (!r->failed && !exec_over(r) && many_rows_take(m, part));
    bool failed = r->failed;
    r->failed = !stays;
    exec_end_savepoint(r);
    if (r->failed) rows = 0;
    parts_count(sqlite, rows, rows);
    r->d->rows_affected = rows;
    r->failed |= failed;
}

/*
 * An INSERT of a script may have more rows than SQLite can prepare at once, and an older
 * version has refused it.  So a long one is run in parts.  Not where foreign keys are
 * enforced: rows may need those behind them.  False: it is none, or something else has to be
 * done first.
 */
bool exec_run_many_rows(struct run *r, struct adopt *a, struct db_binding *b,
                        const char **at, const char *end)
{
    enum { LONG = 1000000 }; /* bytes */
    const char *sql = *at;
    struct many_rows m;
    struct db_prep *p;
    struct buf part;

    if (!r->req->script || r->d->ctx.rules < DB_RULES_SCRIPT_MANY_ROWS ||
        end - sql <= LONG || !parts_count)
        return false;
    size_t len = sql_first_by(r->d->ctx.rules, &sql, (size_t)(end - sql));
    if (len <= LONG || dbconn_enforces_keys(r->c) ||
        !many_rows_find(&m, sql, len, r->d->ctx.rules))
        return false;
    exec_share_no_longer(r);
    if (exec_over(r)) return false;
    buf_init(&part, 0);
    bool any = many_rows_take(&m, &part) && exec_prepare_rows(r, &part, &p) == SQLITE_OK;
    bool later = any && adopt_puts_off(a, r->c, sql, sql + len, p->flags);
    if (any) stmt_done(r->c, p);
    if (any && !later && exec_begin_savepoint(r)) {
        exec_run_parts(r, &m, &part, b);
        r->open_before = !sqlite3_get_autocommit(r->c->sqlite);
        r->undone = false;
    }
    buf_fini(&part);
    if (any && !later) *at = sql + len < end ? sql + len + 1 : end;
    return any;
}
