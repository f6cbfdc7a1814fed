/* SPDX-License-Identifier: MIT */
/*
 * exec: the write path [http-api#statements]: log entries, one after the other, on the
 * one write connection.
 *
 * Consecutive entries that are plain DML share an SQLite transaction, ended by
 * db_commit() or by the first entry that cannot share, which then runs alone:
 *
 *     alone --a plain entry--> batch --any other, or db_commit()--> alone
 *
 * An entry shares as a whole or not at all, since its limits are set when it begins.
 * What a statement does must not depend on which of the two it runs in: nodes batch as
 * their load goes.  Statements that could tell the difference are alone (schema.c,
 * stmt_cache.c say which).  And where one statement's error undoes the whole transaction,
 * or leaves half of what it did, all entries in it run again, each by itself (redo.c).
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/mutation.h"
#include "core/base/remarks.h"
#include "core/base/text.h"
#include "core/db/engine/internal.h"
#include "core/db/import/adopt.h"
#include "core/db/sql/many_rows.h"

static const char TIMED_OUT[] = DB_TIMED_OUT;
static const char TOO_MANY_STEPS[] =
    DB_TIMED_OUT ": more steps than -db-max-write-time allows";
static const char TAKEN_BACK[] =
    "the last transaction was not loaded: it ends in ROLLBACK, as the dump of a damaged "
    "database does; sqlite3 FILE .recover may give more";
static const char DAMAGED_PART[] =
    "a part of the text was not loaded: it ends in ROLLBACK, as the dump of a damaged "
    "database does; sqlite3 FILE .recover may give more";
static const char CASE_HAS_ENDED[] =
    "PRAGMA case_sensitive_like has ended with the text, but tables or indexes go by it: "
    "send that PRAGMA by itself before anything else, or REINDEX";
#define LEFT_OPEN "transaction not committed, rolled back"

/* Written to the WAL since db_commit(): it is called after so many. */
enum { COMMIT_FRAMES = 4000 };

/* What is said of a script, with its place; and of one that is too short for that, with what
 * has become of its virtual tables. */
enum { SCRIPT_SHORT = 1000, PLACED_MAX = DB_WORDS_MAX + TEXT_BRIEF_MAX };
enum { FAILURE_MAX = SCRIPT_SHORT + PLACED_MAX + ADOPT_TEXT };

/* --- the request being run ---------------------------------------------------------- */

struct run {
    struct db *d;
    struct db_conn *c;
    const struct db_request *req;
    struct row_sink *sink;
    struct db_stepper *step; /* the running string is one; or NULL */
    size_t calls, heard;     /* of the sink; the first so many it has had before */
    uint64_t started_ns;     /* the running string; 0: nobody asks */
    bool failed;             /* some statement did */
    bool defer_fk;           /* the PRAGMA was used: it ends with the request */
    bool session;            /* so do temporary objects, and what was attached */
    bool defers;        /* that PRAGMA is on, as the request's own statements left it */
    bool as_committed;  /* the running piece is marked with AS_COMMITTED */
    bool indexes;       /* some may have been dropped or made anew */
    bool knows_figures; /* the running piece has added one to schema.figures */
    bool knew_figures;  /* so has the one before it */
    bool touched;       /* the schema; a rollback touches it again */
    bool said_keys;     /* PRAGMA foreign_keys was there, and everybody heard of it */
    bool heeded_case;   /* case_sensitive_like was on before the script ... */
    bool turned_case;   /* ... and otherwise somewhere in it */
    bool keeps_keys;    /* what was run last has set them, for what follows */
    bool keeps_checks;  /* or ignore_check_constraints */
    bool does_more;     /* there was more than PRAGMAs that set something */
    bool in_request_tx; /* req->transaction: COMMIT and ROLLBACK are refused */
    bool shared_tx;     /* that transaction is a savepoint in the batch */
    bool again;         /* the batch in which it ran before was lost */
    bool joined;        /* the entry has done something in the batch */
    bool alone;         /* the entry shares no transaction */
    uint64_t commits;   /* the database's before that */
    bool lost;          /* the batch is: its entries have to run again */
    bool connected;     /* its virtual tables were, for this entry */
    uint64_t kept;      /* what they kept when that was last done */
    bool tries;         /* they were not: it may use half of what it may, or is lost */
    bool open_before;   /* an explicit transaction was open before this piece */
    bool tx_wrote;      /* it has changed more than rows */
    int64_t tx_changes; /* total changes when it began */
    bool committed;     /* the script has ended a transaction so */
    bool undone;        /* the last that was done was taken back by a ROLLBACK */
    bool damaged;       /* some ROLLBACK has said that it is due to errors */
    bool stopped;       /* an error undid the transaction: what follows is not run */
    const char *text, *piece, *end; /* the running string, and where in it we are */
    unsigned n_pieces;              /* begun so far */
    unsigned at_fault; /* the first that failed in the open transaction; 0: none */
    char fault[TEXT_BRIEF_MAX]; /* why */
    char said[DB_WORDS_MAX];    /* by SQLite of a failure, before it was asked for more */
    char *failure;  /* FAILURE_MAX bytes: of a script, to be told when it has ended */
    enum err fatal; /* this node cannot go on */
    struct why *why;
};

/* Nothing more of this run counts. */
static bool exec_over(const struct run *r)
{
    return r->fatal || r->lost;
}

static void exec_set_fatal(struct run *r, int rc, const char *what)
{
    if (r->fatal) return;
    /* Closing; any other interrupt has to be told and healed. */
    r->fatal = (rc & 0xff) == SQLITE_INTERRUPT && r->d->steps.given_up
                   ? why_set(r->why, ERR_CLOSED, "store not open")
                   : dbconn_why(r->c, rc, r->why, what);
}

/* Is a transaction open that the request has begun? */
static bool exec_in_own_transaction(const struct run *r)
{
    return !r->d->batch && !sqlite3_get_autocommit(r->c->sqlite);
}

/* What we know of the schema holds no longer. */
static void exec_schema_touched(struct run *r)
{
    r->touched = true;
    schema_changed(&r->d->schema);
    tables_forget_ids(&r->d->tables);
    atomic_fetch_add(&r->d->schemas, 1);
}

/* Its own steps are nobody's: where entries share a transaction they have none. */
static int exec_step_control(sqlite3_stmt *s)
{
    int rc = sqlite3_step(s);
    sqlite3_reset(s);
    sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, 1);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* The end of a transaction: virtual tables may write then, and that counts, too. */
static int exec_step_end(struct run *r, sqlite3_stmt *s)
{
    steps_run(&r->d->steps, s, UINT64_MAX);
    int rc = exec_step_control(s);
    steps_ran(&r->d->steps);
    r->lost |= r->tries && rc != SQLITE_OK;
    return rc;
}

/* --- results ------------------------------------------------------------------------ */

static uint64_t exec_elapsed(struct run *r)
{
    if (!r->started_ns) return 0;
    uint64_t now = clock_mono_ns(r->d->clock), ns = now - r->started_ns;
    r->started_ns = now;
    return ns;
}

/* Who hears the next call: nobody is told twice if a request runs again. */
static struct row_sink *exec_hearer(struct run *r)
{
    return r->calls++ < r->heard ? &db_null_sink : r->sink;
}

static void exec_tell_written(struct run *r, int64_t id, int64_t rows)
{
    uint64_t ns = exec_elapsed(r);
    struct row_sink *s = exec_hearer(r);
    s->ops->written(s, id, rows, ns);
}

static void exec_tell_counters(struct run *r)
{
    exec_tell_written(r, sqlite3_last_insert_rowid(r->c->sqlite), r->d->rows_affected);
}

static void exec_tell_rows_end(struct run *r)
{
    uint64_t ns = exec_elapsed(r);
    struct row_sink *s = exec_hearer(r);
    s->ops->rows_end(s, ns);
}

/* Only what stands alone ever comes to this: a commit since then is the request's. */
static void exec_tell_request_failed(struct run *r, const char *text)
{
    struct row_sink *s = exec_hearer(r);
    s->ops->request_failed(s, r->d->commits == r->commits, text, strlen(text));
}

static void exec_count_failed(struct run *r)
{
    r->failed = true;
    if (r->calls >= r->heard) metrics_add(r->d->metrics, METRIC_db_execution_errors, 1);
    exec_elapsed(r);
}

/* Of a script, which may have thousands of statements, who reads the error is told where it
 * is.  Not in a few words, where there is nothing to look for. */
static const char *exec_name_piece(const struct run *r, const char *words,
                                   char text[PLACED_MAX])
{
    enum { SHOWN = 80 };
    const char *sql = r->piece, *lf = r->text;
    unsigned line = 1;
    size_t len = r->req->script && sql
                     ? sql_first_by(r->d->ctx.rules, &sql, (size_t)(r->end - sql))
                     : 0;
    char begin[SHOWN + 1], brief[TEXT_BRIEF_MAX];

    if (len == 0) return words;
    for (; (lf = memchr(lf, '\n', (size_t)(sql - lf))); lf++) line++;
    if (line == 1 && r->end - r->text < SCRIPT_SHORT) return words;
    snprintf(begin, sizeof begin, "%.*s", len < SHOWN ? (int)len : SHOWN, sql);
    text_brief(brief, begin);
    sqlite3_snprintf(PLACED_MAX, text, "line %u, %s%s%s: %s", line,
                     *sql == '(' ? "among the rows from " : "", brief,
                     len > SHOWN ? "..." : "", words);
    return text;
}

static bool exec_out_of_steps(const struct run *r)
{
    return r->d->steps.used >= r->d->steps.limit;
}

/* A name may have megabytes, which the statement has from the schema for nothing.  So texts
 * that are told count, also on nodes where nobody hears them.  A sink goes through them
 * several times, letter by letter. */
static void exec_count_told(struct run *r, uint64_t bytes)
{
    enum { FREE = 4096, BYTES_PER_STEP = 4 };

    if (r->d->ctx.rules >= DB_RULES_NAMES_COUNT)
        (void)steps_add(&r->d->steps, bytes / FREE * (FREE / BYTES_PER_STEP));
}

static void exec_tell_error(struct run *r, bool read_side, const char *text)
{
    struct row_sink *s = exec_hearer(r);

    s->late = exec_out_of_steps(r);
    db_sink_error(s, read_side || r->req->reads_only, text);
}

static void exec_tell_failed(struct run *r, bool read_side, const char *text)
{
    char placed[PLACED_MAX];
    size_t len = strlen(text);

    exec_count_failed(r);
    if (r->at_fault == 0 && !sqlite3_get_autocommit(r->c->sqlite)) {
        r->at_fault = r->n_pieces;
        text_brief(r->fault, text);
    }
    text = exec_name_piece(r, text, placed);
    if (r->failure && !*r->failure)
        sqlite3_snprintf(FAILURE_MAX, r->failure, "%s", text);
    else
        exec_tell_error(r, read_side, text);
    exec_count_told(r, len);
}

static const char *exec_why_out_of_steps(const struct run *r)
{
    bool clients =
        r->req->told ? r->req->max_steps > 0 : r->d->steps.limit == r->req->max_steps;

    return clients ? TIMED_OUT : TOO_MANY_STEPS;
}

static void exec_tell_out_of_steps(struct run *r)
{
    if (r->tries)
        r->lost = true;
    else
        exec_tell_failed(r, false, exec_why_out_of_steps(r));
}

/*
 * After p failed in the batch with rc: is all of that to run again?  The transaction may be
 * gone, or its time was over before the entry's; or something is left that p wrote, since
 * SQLite undoes a statement by itself only where it expects it to fail
 * (https://sqlite.org/src/doc/trunk/src/vdbe.c, "usesStmtJournal").  Where it does we
 * cannot know.  But it looks at constraints before it changes the first row.
 */
static bool exec_batch_lost(const struct run *r, const struct db_prep *p, int rc,
                            uint64_t rows_before)
{
    const struct db *d = r->d;
    bool constraint = (rc & 0xff) == SQLITE_CONSTRAINT;
    bool changed = d->effect.rows != rows_before;

    if (!d->batch) return false;
    if (sqlite3_get_autocommit(r->c->sqlite) || (rc & 0xff) == SQLITE_INTERRUPT)
        return true;
    if ((rc & 0xff) == SQLITE_FULL) return true;    /* alone it may add more */
    if ((rc & 0xff) == SQLITE_CORRUPT) return true; /* no COMMIT succeeds any more */
    if (r->shared_tx || (p->flags & PREP_READ)) return false;
    if (d->ctx.rules >= DB_RULES_NOTHING_STAYS) return changed || !constraint;
    return changed && (!constraint || rc == SQLITE_CONSTRAINT_DATATYPE);
}

/* A statement failed with rc: of this node (fatal), or of the statement.  p: as for
 * words_of_sqlite(). */
static void exec_tell_sqlite_failed(struct run *r, const struct db_prep *p, int rc,
                                    bool read_side)
{
    struct db *d = r->d;
    char text[DB_WORDS_MAX];
    const char *words = NULL;

    if (db_whose_fault(d, rc)) {
        exec_set_fatal(r, rc, "apply");
        return;
    }
    db_effect_mix(d, (uint64_t)rc);
    if (r->step) r->step->rc = rc;
    if (r->touched && sqlite3_get_autocommit(r->c->sqlite)) exec_schema_touched(r);
    if ((rc & 0xff) == SQLITE_INTERRUPT && exec_out_of_steps(r))
        words = exec_why_out_of_steps(r);
    if ((rc & 0xff) == SQLITE_FULL) words = db_growth_words(d, text);
    if (!words && d->steps.also) words = allowance_words(d->steps.also, text);
    if (!words) words = limits_words(d->w, rc, text);
    if (!words && *r->said) words = r->said;
    if (!words) words = words_of_sqlite(r->c, p, rc, text);
    exec_tell_failed(r, read_side, words);
}

/* --- the shared transaction --------------------------------------------------------- */

static void exec_batch_end(struct run *r)
{
    struct db *d = r->d;

    if (!d->batch) return;
    int rc = exec_step_control(d->commit);
    d->batch = false;
    db_redo_clear(&d->redo);
    if (rc != SQLITE_OK) exec_set_fatal(r, rc, "commit");
}

/* As they are before what may have to run again. */
static void exec_note_counters(struct run *r)
{
    r->d->redo.rowid = sqlite3_last_insert_rowid(r->c->sqlite);
    r->d->redo.rows_affected = r->d->rows_affected;
}

/* Be in the batch, unless the entry is alone. */
static void exec_join_batch(struct run *r)
{
    struct db *d = r->d;

    if (r->alone || r->joined) return;
    r->joined = true;
    if (d->batch && db_growth_fits(d)) return;
    exec_batch_end(r);
    if (r->fatal) return;
    db_growth_set(d, false);
    int rc = exec_step_control(d->begin);
    if (rc != SQLITE_OK) {
        exec_set_fatal(r, rc, "begin");
        return;
    }
    d->batch = true;
    exec_note_counters(r);
}

/* Whatever the entry does commits by itself. */
static void exec_stand_alone(struct run *r)
{
    if (r->alone) return;
    exec_batch_end(r);
    r->alone = true;
    r->commits = r->d->commits;
    exec_note_counters(r);
    if (!r->fatal) db_growth_set(r->d, true);
}

/* What comes next cannot share.  So nothing of the entry may: what it did in the batch is
 * to run again. */
static void exec_share_no_longer(struct run *r)
{
    if (r->alone) return;
    if (r->joined)
        r->lost = true;
    else
        exec_stand_alone(r);
}

/* Can the piece be in the batch?  What comes behind it in a string is not known yet:
 * where there are virtual tables it is likely to write to one. */
static bool exec_may_share(const struct db *d, const struct db_prep *p, bool last)
{
    if (!p->handle) return true;
    return (p->flags & PREP_PLAIN) && !p->slow && !d->schema.alone && !d->never_share &&
           (last || d->schema.virtuals.count == 0);
}

/* --- deferred foreign keys ---------------------------------------------------------- */

/* In front of a statement of a transaction that ends at its first error: to foreign keys it
 * is as if a COMMIT came behind it [http-api#sql].  So the shell runs a script whole or not at
 * all, and yet takes nothing that a file would refuse. */
static const char AS_COMMITTED[] = "/*+commit*/";

static bool exec_is_as_committed(const struct run *r, const char *at, const char *end)
{
    if (r->d->ctx.rules < DB_RULES_DEFERS_AS_FILE) return false;
    if (!r->in_request_tx && !r->req->script) return false;
    while (at < end && (*at == ' ' || *at == '\n')) at++;
    return (size_t)(end - at) >= sizeof AS_COMMITTED - 1 &&
           memcmp(at, AS_COMMITTED, sizeof AS_COMMITTED - 1) == 0;
}

/* SQLite then counts violations from nothing, too, and has to prepare all anew. */
static void exec_end_deferring(struct run *r)
{
    dbconn_exec(r->c, "PRAGMA defer_foreign_keys=0");
    stmt_cache_clear(&r->c->cache);
    r->defers = false;
}

/* Outside a transaction whatever reads the database ends defer_foreign_keys: so does what we
 * read between two statements.  It is noted behind each, and said again before the next. */
static void exec_note_deferring(struct run *r)
{
    r->defers = r->d->ctx.rules >= DB_RULES_DEFERS_AS_FILE &&
                dbconn_int(r->c, "PRAGMA defer_foreign_keys") == 1;
}

static void exec_go_on_deferring(struct run *r)
{
    if (r->defers && sqlite3_get_autocommit(r->c->sqlite))
        dbconn_exec(r->c, "PRAGMA defer_foreign_keys=1");
}

/* --- one piece of a string ---------------------------------------------------------- */

static uint64_t exec_length(const char *text)
{
    return text ? strlen(text) : 0;
}

static bool exec_tell_columns(struct run *r, struct db_prep *p)
{
    bool qualify = r->req->qualify_columns && (p->flags & PREP_READ);
    /* Only a statement that was not in the cache asks SQLite for them. */
    bool paused = weight_pause(r->d->ctx.rules >= DB_RULES_NAMES_COUNT);
    const struct row_column *cols = stmt_columns(p);
    uint64_t bytes = 0;

    weight_pause(paused);
    if (!cols) return false;
    for (int i = 0; i < p->n_cols; i++)
        bytes += strlen(cols[i].name) + exec_length(cols[i].declared) +
                 (qualify ? exec_length(sqlite3_column_table_name(p->handle, i)) : 0);
    exec_count_told(r, bytes);
    return db_sink_columns(p, qualify, exec_hearer(r));
}

/* Step to the end, with the rows for the sink if this is the last piece. */
static int exec_step_rows(struct run *r, struct db_prep *p, bool last)
{
    int rc = sqlite3_step(p->handle);

    if (rc != SQLITE_ROW && rc != SQLITE_DONE) return rc;
    if (r->sink != &db_null_sink) r->sink->of_node = p->flags & PREP_OF_NODE;
    if (last && !exec_tell_columns(r, p)) return SQLITE_NOMEM;
    while (rc == SQLITE_ROW) {
        /* Also where nobody hears: it can take memory, which every node has to count. */
        const struct db_value *row =
            last ? dbconn_row(r->c, p->handle, (size_t)p->n_cols) : NULL;
        if (last && !row) return SQLITE_NOMEM;
        if (last && r->sink != &db_null_sink) {
            struct row_sink *s = exec_hearer(r);
            /* Who asked may leave; the entry is applied all the same. */
            if (!s->ops->row(s, row, (size_t)p->n_cols)) r->sink = &db_null_sink;
        }
        rc = sqlite3_step(p->handle);
    }
    return rc;
}

/*
 * ANALYZE and REINDEX go through the tables in the order of a hash table, which depends
 * on how the connection came to know them; so have it read the schema again.  The
 * statement is then prepared anew by its first step.
 */
static void exec_read_schema_again(struct run *r)
{
    schema_reload(r->c);
    schema_pay(r->d->w, 1);
}

static int exec_step_optimize(struct run *r)
{
    if (dbconn_int(r->c,
                   "SELECT count(*) FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'") ==
        0)
        return SQLITE_DONE;
    exec_read_schema_again(r);
    return db_optimize(r->d, r->said);
}

/* Rows that nobody is given.  A script goes through all, as the sqlite3 shell does: a later one
 * may fail, and PRAGMA incremental_vacuum frees a page for each.  A query among writes ends
 * with its first, as in rqlite. */
static int exec_step_unheard(const struct run *r, const struct db_prep *p)
{
    bool all = r->d->ctx.rules >= DB_RULES_UNHEARD_ROWS &&
               (r->req->script || !(p->flags & PREP_READ));
    int rc;

    do rc = sqlite3_step(p->handle);
    while (rc == SQLITE_ROW && all);
    return rc;
}

static int exec_step_once(struct run *r, struct db_prep *p)
{
    if (p->flags & PREP_OPTIMIZE) return exec_step_optimize(r);
    /* To the authorizer CREATE INDEX looks like REINDEX; but it goes through one table. */
    if ((p->flags & PREP_ALL_TABLES) && stmt_word(p) != WORD_CREATE)
        exec_read_schema_again(r);
    if (!(p->flags & PREP_VACUUM)) return exec_step_unheard(r, p);
    if (authorizer_refuses_vacuum(r->c)) return SQLITE_AUTH;

    struct db_room *room = &r->d->room;
    uint64_t most = room->temp_most;
    room->temp_most = UINT64_MAX; /* as much as there is anyway */
    r->c->vacuuming = true;
    if (vacuum_keeps_rowids && r->d->ctx.rules >= DB_RULES_VACUUM_KEEPS_ROWIDS)
        vacuum_keeps_rowids(r->c->sqlite, true);
    int rc = sqlite3_step(p->handle);
    if (vacuum_keeps_rowids) vacuum_keeps_rowids(r->c->sqlite, false);
    r->c->vacuuming = false;
    room->temp_most = most;
    return rc;
}

static void exec_note_upkeep(struct db *d, enum db_upkeep what)
{
    uint64_t changed = atomic_load_explicit(&d->changed_index, memory_order_relaxed);

    atomic_fetch_add(&d->upkept[what].count, 1);
    atomic_store(&d->upkept[what].time_ns, d->ctx.time_ns);
    atomic_store(&d->upkept[what].index, d->ctx.index);
    atomic_store(&d->upkept[what].changed_before, changed);
    atomic_fetch_add(&d->upkept[what].count, 1);
}

/* After a piece that is not plain, and has this text: what it may have changed besides
 * rows. */
static void exec_note_change(struct run *r, const struct db_prep *p, const char *sql,
                             size_t len)
{
    struct db *d = r->d;

    /* The planner's figures, which are for SQLite alone: it reads them before the next
     * statement that goes by them. */
    bool figures = d->ctx.rules >= DB_RULES_SCHEMA_READ_SELDOM && (p->flags & PREP_DML) &&
                   (p->flags & PREP_SCHEMA);
    bool adds = (p->flags & PREP_ADDS) && !r->failed && schema_adds_little(len);
    unsigned owed = d->schema.owed;
    const char *at = sql;
    struct db_token t;

    if (figures || ((p->flags & PREP_ADDS) && !r->failed && schema_add(d->w, sql, len))) {
        r->touched = true;
        atomic_fetch_add(&d->schemas, 1);
    } else if ((p->flags & (PREP_SCHEMA | PREP_SESSION | PREP_VACUUM | PREP_OPTIMIZE)) ||
               (r->touched && (p->flags & PREP_CONTROL))) {
        exec_schema_touched(r);
    }
    /* Whether it could be added depends on what this node knew before the entry. */
    if (adds) d->schema.owed = owed | SCHEMA_MORE;
    /* SQLite forgets what it has read. */
    if (r->touched && (p->flags & PREP_CONTROL) && sql_token(&at, sql + len, &t) &&
        sql_token_is(&t, "rollback"))
        schema_pay(d->w, 1);
    if (p->flags & PREP_SCHEMA) d->schema.added += len;
    /* What they keep in memory does not always go back with a rollback. */
    if (p->flags & PREP_VTAB) r->touched = true;
    if ((p->flags & PREP_VTAB) && r->failed) exec_schema_touched(r);
    if (p->flags & PREP_SESSION) {
        r->session = true;
        db_growth_attached(d);
    }
    if (p->flags & (PREP_ALTER | PREP_ALL_TABLES))
        r->indexes |= sql_contains(sql, len, "index") ||
                      (sql_contains(sql, len, "drop") && sql_contains(sql, len, "table"));
    if (!r->failed && (p->flags & PREP_VACUUM)) exec_note_upkeep(d, DB_UPKEEP_VACUUM);
    if (!r->failed && (p->flags & PREP_OPTIMIZE)) exec_note_upkeep(d, DB_UPKEEP_OPTIMIZE);
    d->new_figures |= figures || (p->flags & (PREP_OPTIMIZE | PREP_ALL_TABLES));
    if (!(p->flags & (PREP_READ | PREP_CONTROL))) {
        r->tx_wrote = true;
        atomic_store_explicit(&d->changed_index, d->ctx.index, memory_order_relaxed);
    }
    bool open = !sqlite3_get_autocommit(r->c->sqlite);
    if (open && !r->open_before) {
        r->tx_wrote = false;
        r->at_fault = 0;
        r->tx_changes = sqlite3_total_changes64(r->c->sqlite);
    }
    r->open_before = open;
}

/* Rows that were written without a call of the hook. */
static int exec_hash_unseen(struct run *r, const struct db_prep *p)
{
    int rc = SQLITE_OK;

    if (p->flags & PREP_FILLS_TABLE) rc = db_effect_table(r->d, r->c->new_table);
    /* CREATE INDEX looks like REINDEX, and writes no figures. */
    if ((p->flags & (PREP_ALL_TABLES | PREP_OPTIMIZE)) &&
        (r->d->ctx.rules < DB_RULES_INDEX_MADE_ALONE || stmt_word(p) != WORD_CREATE) &&
        schema_ask(r->c, "SELECT 1 FROM sqlite_schema WHERE name='sqlite_stat1'") == 1)
        rc = db_effect_table(r->d, "sqlite_stat1");
    if (rc != SQLITE_OK || r->d->ctx.rules < DB_RULES_HASH_REWRITES) return rc;
    if (p->flags & PREP_FILLS_TABLE) return db_effect_schema(r->d, r->c->new_table);
    /* By its word: whether it is looked after, nodes may see differently. */
    if ((p->flags & PREP_ALTER) && stmt_word(p) == WORD_ALTER)
        return db_effect_schema(r->d, NULL);
    return p->flags & PREP_VACUUM ? db_effect_vacuumed(r->d) : SQLITE_OK;
}

/* What it did stands behind a savepoint, until it is known that all can live with it. */
static int exec_look_after(struct run *r, const struct db_prep *p, struct db_counted were)
{
    struct db_counted are = counters_note(r->c);
    bool one_row = (p->flags & PREP_DML) && are.changes == 1 &&
                   are.total == were.total + 1 && are.rowid != were.rowid;
    const char *why = NULL;
    int rc = one_row && r->knew_figures && schema_takes_figure(r->c)
                 ? SQLITE_OK
                 : schema_look(r->c, p->flags & PREP_ALTER, p->flags & PREP_GROWS, &why);

    r->knows_figures = one_row && !why;
    if (rc != SQLITE_OK) {
        if (db_whose_fault(r->d, rc)) return rc;
        rc = SQLITE_OK; /* why says it */
    }
    /* ALTER TABLE goes through all of it itself, before and after.  But whether the schema may
     * be large is seen differently by nodes. */
    if (rc == SQLITE_OK && (p->flags & (PREP_ALTER | PREP_GROWS)) == PREP_ALTER)
        schema_pay(r->d->w, 3);
    if (!why) return rc;
    r->c->too_long = why;
    return SQLITE_TOOBIG;
}

/* Step it to its end, and count what it does. */
static int exec_run_steps(struct run *r, struct db_prep *p, bool wants_rows, bool last)
{
    struct db *d = r->d;
    struct db_effect effect = d->effect;
    struct db_counted were = counters_note(r->c);
    /* Before DB_RULES 7 all that such a statement did counted as if it were prepared. */
    bool as_plan = p->flags & PREP_ALTER && d->steps.rules < DB_RULES_INDEX_COSTS_STEPS;
    bool makes = (p->flags & PREP_LOOK_AFTER) && (p->flags & (PREP_ALTER | PREP_GROWS));
    int rc = functions_next(d->w, p);

    if (rc != SQLITE_OK) return rc;
    r->c->too_long = NULL;
    r->said[0] = '\0';
    d->room.full = d->room.temp_over = d->room.written = d->room.damaged = false;
    limits_levels(d->w, p->handle);
    if (views_forget) views_forget(r->c->sqlite); /* of those that it prepares */
    steps_run(&d->steps, p->handle, d->batch ? STEPS_LONG : UINT64_MAX);
    chance_begin(&d->chance, d->ctx.seed, &d->effect.rows);
    if (as_plan)
        weight_begin_plan(&d->weight);
    else
        weight_begin(&d->weight, &d->steps);
    if (makes) schema_limit(r->c);
    rc = wants_rows ? exec_step_rows(r, p, last) : exec_step_once(r, p);
    weight_end();
    if (makes) r->c->too_long = schema_unlimit(r->c);
    if (as_plan) d->steps.used += steps_new(&d->steps, weight_plan_steps(&d->weight));
    chance_end();
    if (rc == SQLITE_ROW || rc == SQLITE_DONE) {
        /* Ends it, and so commits where it stands alone: before the counters are read. */
        rc = sqlite3_reset(p->handle);
        steps_ran(&d->steps);
        if (rc == SQLITE_OK && (p->flags & PREP_LOOK_AFTER))
            rc = exec_look_after(r, p, were);
        return rc == SQLITE_OK ? exec_hash_unseen(r, p) : rc;
    }
    steps_ran(&d->steps);
    if (db_whose_fault(d, rc)) return rc;
    r->lost = exec_batch_lost(r, p, rc, effect.rows) ||
              (r->tries && ((rc & 0xff) == SQLITE_INTERRUPT || d->weight.refused));
    if ((rc & 0xff) == SQLITE_INTERRUPT || d->weight.refused ||
        ((rc & 0xff) == SQLITE_FULL && d->ctx.rules >= DB_RULES_FULL_SHOWS_NOTHING)) {
        /* Undone as a whole: where exactly it was stopped must not show. */
        if (d->batch) p->slow = true;
        d->effect = effect;
        sqlite3_set_last_insert_rowid(r->c->sqlite, were.rowid);
    }
    return rc;
}

/* How many rows a PRAGMA has that tells of the node differs from one to the next.  So it costs
 * the same on all, unless it is one of those that go through the data. */
static int exec_run_steps_alike(struct run *r, struct db_prep *p, bool wants_rows,
                                bool last)
{
    enum { LITTLE = 10000, CHARGED = 500 };
    struct db_steps *steps = &r->d->steps;
    uint64_t before = steps->used;

    if (!(p->flags & PREP_OF_NODE) || !(p->flags & PREP_PRAGMA) ||
        r->d->ctx.rules < DB_RULES_NO_HISTORY)
        return exec_run_steps(r, p, wants_rows, last);
    steps->limit += LITTLE;
    int rc = exec_run_steps(r, p, wants_rows, last);
    steps->limit -= LITTLE;
    if (steps->used - before < LITTLE) steps->used = before + CHARGED;
    return rc;
}

static void exec_run_prepared(struct run *r, struct db_prep *p, bool rows, bool last)
{
    bool read_side = rows && (p->flags & PREP_READ);
    bool wants_rows =
        read_side || ((p->flags & PREP_DML) && p->n_cols > 0 && !r->req->noparse);
    sqlite3 *sqlite = r->c->sqlite;
    int64_t changes = sqlite3_total_changes64(sqlite);

    tap_statement(r->d->tap, sqlite3_sql(p->handle), p->flags & PREP_FILLS_TABLE);
    int rc = exec_run_steps_alike(r, p, wants_rows, last);
    tap_statement_end(r->d->tap, rc != SQLITE_OK, r->d->batch && !r->shared_tx);
    if (r->lost) return;
    /* A virtual table that is made writes to tables of its own, which counts. */
    if ((p->flags & PREP_DML) ||
        (rc == SQLITE_OK && sqlite3_total_changes64(sqlite) != changes))
        r->d->rows_affected = sqlite3_changes64(sqlite);
    if (rc != SQLITE_OK)
        exec_tell_sqlite_failed(r, p, rc, read_side);
    else if (r->as_committed && dbconn_owes_keys(r->c))
        exec_tell_failed(r, read_side, "FOREIGN KEY constraint failed");
    else if (last && wants_rows)
        exec_tell_rows_end(r);
    else if (last)
        exec_tell_counters(r);
}

static bool exec_begin_savepoint(struct run *r)
{
    /* Full-text search writes what it has in memory, by SQL of its own, which may fail. */
    struct db_counted were = counters_note(r->c);
    int rc = exec_step_control(r->d->savepoint);

    counters_back(r->c, were);
    if (rc != SQLITE_OK) exec_tell_sqlite_failed(r, NULL, rc, false);
    return rc == SQLITE_OK;
}

/* What failed behind it is undone. */
static void exec_end_savepoint(struct run *r)
{
    struct db *d = r->d;
    int rc = SQLITE_OK;

    if (exec_over(r) || sqlite3_get_autocommit(r->c->sqlite)) return;
    if (r->failed) rc = exec_step_control(d->rollback_to);
    if (rc == SQLITE_OK) rc = exec_step_end(r, d->release);
    if (rc == SQLITE_OK || r->lost) return;
    if (db_whose_fault(d, rc)) {
        exec_set_fatal(r, rc, "end savepoint");
        return;
    }
    r->failed = true;
    db_effect_mix(d, (uint64_t)rc);
    exec_tell_request_failed(r, sqlite3_errmsg(r->c->sqlite));
}

/* The same, but it can be undone when it has ended. */
static void exec_run_behind_savepoint(struct run *r, struct db_prep *p, bool rows,
                                      bool last)
{
    if (!exec_begin_savepoint(r)) return;
    if ((p->flags & (PREP_ALTER | PREP_GROWS)) == PREP_ALTER) schema_before_change(r->c);
    exec_run_prepared(r, p, rows, last);
    exec_end_savepoint(r);
}

/* Run one piece.  False: the rest of the string is not run. */
static bool exec_run_piece(struct run *r, struct db_prep *p, const struct db_binding *b,
                           size_t *used, bool rows, bool last)
{
    char text[DB_BIND_ERR_MAX];
    bool plain = p->flags & PREP_PLAIN, failed = r->failed;

    if (!p->handle) { /* blanks or a comment */
        if (last && rows) {
            struct row_sink *s = exec_hearer(r);
            s->ops->columns(s, NULL, 0);
            exec_tell_rows_end(r);
        } else if (last) {
            exec_tell_written(r, 0, 0);
        }
        return true;
    }
    r->failed = false;
    r->knew_figures = r->knows_figures;
    r->knows_figures = false;
    if (r->in_request_tx && (p->flags & PREP_END)) {
        exec_tell_failed(r, false, DB_NO_TRANSACTION);
    } else if (r->req->reads_only && !(p->flags & PREP_READ)) {
        exec_tell_failed(r, true, DB_READS_ONLY);
    } else if (!bind_params(r->c, p, b, used, text)) {
        exec_tell_failed(r, rows, text);
    } else {
        exec_join_batch(r);
        exec_go_on_deferring(r);
        if (r->step) step_see(r->step, p);
        if (!plain)
            db_effect_text(r->d, sqlite3_sql(p->handle), strlen(sqlite3_sql(p->handle)));

        if (!r->fatal && (p->flags & (PREP_LOOK_AFTER | (r->req->whole ? PREP_DML : 0))))
            exec_run_behind_savepoint(r, p, rows, last);
        else if (!r->fatal)
            exec_run_prepared(r, p, rows, last);
    }
    bool ok = !r->failed && !exec_over(r);
    r->failed |= failed;
    return ok;
}

/* Could a statement that begins so be plain?  Others may take effect while they are
 * prepared. */
static bool exec_may_be_plain(enum db_word w)
{
    switch (w) {
    case WORD_NONE:
    case WORD_SELECT:
    case WORD_VALUES:
    case WORD_WITH:
    case WORD_INSERT:
    case WORD_REPLACE:
    case WORD_UPDATE:
    case WORD_DELETE: return true;
    default: return false;
    }
}

/* A PRAGMA sets something while it is prepared, even if an error follows. */
static void exec_see_settings(struct run *r)
{
    const struct db_seen *seen = &r->c->seen;

    r->session |= db_settings_see(r->c);
    r->defer_fk |= seen->defer_fk;
    /* SQLite reads the statistics in the order that reverse_unordered_selects says. */
    if (seen->pragma_setting) schema_changed(&r->d->schema);
    if (seen->defer_fk) exec_note_deferring(r);
}

/* May it go by what SQLite knows of the schema? */
static bool exec_goes_by_schema(const struct db *d, const char *sql, size_t len)
{
    enum db_word word = sql_first_word(sql, len);

    if (word == WORD_PRAGMA) return d->ctx.rules >= DB_RULES_NO_HISTORY;
    return exec_may_be_plain(word) || word == WORD_ALTER || word == WORD_EXPLAIN ||
           sql_creates(d->ctx.rules, sql, len) == CREATES_FILLED_TABLE;
}

/*
 * To read the schema again may take a thousand times as long as what has made that
 * necessary.  So the first statement that goes by it pays: p, or NULL if it has failed.
 * What counts is what the entry has done.  A node may have had to read it anyway, since it
 * was started just now, or for what an entry before has done.
 */
static void exec_pay_for_schema(struct run *r, const char *sql, size_t len,
                                const struct db_prep *p)
{
    struct db *d = r->d;
    enum db_word word;

    if (!d->schema.owed || r->n_pieces == 0 || !exec_goes_by_schema(d, sql, len)) return;
    word = sql_first_word(sql, len);
    if ((word == WORD_INSERT || word == WORD_REPLACE) &&
        !(p && (p->flags & PREP_LOOKS)) && !(d->schema.owed & SCHEMA_ANY) &&
        !((d->schema.owed & SCHEMA_MORE) && d->schema.virtuals.count > 0))
        return;
    schema_pay(d->w, 1);
    if (d->ctx.rules >= DB_RULES_WORK_BOUND) d->steps.used += d->schema.connect_steps;
    d->schema.owed = 0;
}

/* INSERT INTO sqlite_stat1: a dump has one for each index, and each of them changes what is
 * known of the schema.  Without a query it does not go by that itself. */
static bool exec_adds_figures(const char *sql, size_t len)
{
    const char *end = sql + len;
    struct db_token t;

    return sql_token(&sql, end, &t) && sql_token_is(&t, "insert") &&
           sql_token(&sql, end, &t) && sql_token_is(&t, "into") &&
           sql_token(&sql, end, &t) && t.at + t.quoted + 11 < end &&
           sqlite3_strnicmp(t.at + t.quoted, "sqlite_stat", 11) == 0;
}

/*
 * Which rows a statement finds, and in which order, follows from the schema and the
 * statistics.  What finds none, as INSERT with values, need not wait for them: a dump has
 * thousands.
 *
 * Before DB_RULES 9 SQLite read them again only after what had changed them in the file.  An
 * older entry has to find the rows that it found then.
 */

/* Are they to be read before this is prepared? */
static bool exec_waits_for_schema(const struct db *d, const char *sql, size_t len,
                                  bool cached)
{
    enum db_word word = sql_first_word(sql, len);
    bool inserts = word == WORD_INSERT || word == WORD_REPLACE;

    if (d->ctx.rules < DB_RULES_SCHEMA_READ_SELDOM)
        return (d->schema.stale || d->schema.reload) &&
               (exec_may_be_plain(word) || word == WORD_ALTER) &&
               !(word == WORD_INSERT && exec_adds_figures(sql, len));
    return (d->schema.stale || (d->schema.reload && (cached || !inserts))) &&
           exec_goes_by_schema(d, sql, len);
}

/* Or at least before it is run?  rc: of preparing it. */
static bool exec_has_to_wait(const struct run *r, const char *sql, size_t len, bool known,
                             int rc)
{
    const struct db_seen *seen = &r->c->seen;
    enum db_word word = sql_first_word(sql, len);

    if (r->d->ctx.rules < DB_RULES_SCHEMA_READ_SELDOM)
        return rc == SQLITE_OK && r->d->schema.stale && seen->select;
    if (known || word == WORD_CREATE) return false;
    return rc == SQLITE_OK ? seen->looks : word == WORD_INSERT || word == WORD_REPLACE;
}

static int exec_prepare_known(struct run *r, const char *sql, size_t len, bool whole,
                              struct db_prep **out, const char **tail)
{
    struct db *d = r->d;
    struct db_prep *cached =
        whole && !d->schema.stale ? stmt_cached(r->c, sql, len) : NULL;

    if (cached && !(d->schema.reload && (cached->flags & PREP_LOOKS))) {
        *out = cached;
        *tail = sql + len;
        return SQLITE_OK;
    }
    bool plain = exec_may_be_plain(sql_first_word(sql, len));
    if (!plain) exec_share_no_longer(r);
    r->lost |= r->tries && !plain; /* it may change what no rollback undoes */
    if (!exec_over(r) && exec_waits_for_schema(d, sql, len, cached))
        r->fatal = schema_refresh(d->w, r->why);
    if (exec_over(r)) return SQLITE_ERROR;
    bool known = !d->schema.reload;
    int rc = stmt_prepare(r->c, sql, len, whole, out, tail);
    if (rc != SQLITE_OK && r->c->seen.like_is_held) {
        /* At a savepoint an R*Tree ends what it keeps running. */
        schema_reload(r->c);
        schema_changed(&d->schema);
        rc = stmt_prepare(r->c, sql, len, whole, out, tail);
    }
    r->said[0] = '\0';
    /* These are asked for their value now. */
    if (rc != SQLITE_OK && (r->c->seen.session_pragma || r->c->seen.defer_fk))
        snprintf(r->said, sizeof r->said, "%s", sqlite3_errmsg(r->c->sqlite));
    exec_see_settings(r);
    if (!exec_has_to_wait(r, sql, len, known, rc)) return rc;
    if (rc == SQLITE_OK) stmt_done(r->c, *out);
    r->fatal = schema_refresh(d->w, r->why);
    if (r->fatal) return SQLITE_ERROR;
    return stmt_prepare(r->c, sql, len, whole, out, tail);
}

static void exec_connect_anew(struct run *r)
{
    r->lost |= r->tries;
    if (!r->lost) exec_share_no_longer(r);
    if (exec_over(r)) return;
    bool held = r->connected && !sqlite3_get_autocommit(r->c->sqlite);
    r->connected = r->d->schema.reload = true;
    r->fatal = schema_refresh(r->c, r->why);
    if (!held) weight_left_nothing(&r->d->weight);
    r->kept = r->d->weight.kept;
}

/*
 * What virtual tables have kept in memory saves steps and memory, and nodes were started at
 * different times.  So that all of them see an entry meet its limits, or none, it finds
 * tables that were connected for it.  That takes longer than many a write: one that can be
 * undone as a whole tries first with half of its limits, which is far from where it matters.
 */
static int exec_connect_for_entry(struct run *r, const char *sql, size_t len, bool whole,
                                  struct db_prep **p, const char **tail)
{
    struct db *d = r->d;
    unsigned flags = (*p)->flags;

    if (d->ctx.rules < DB_RULES_VIRTUAL_SAVES_NOTHING || !(flags & PREP_VTAB) ||
        r->connected || r->tries || r->n_pieces == 0)
        return SQLITE_OK;
    bool one = r->req->n == 1 && r->n_pieces == 1 && sql_blank(*tail, sql + len);
    if ((one || r->in_request_tx) && (flags & (PREP_DML | PREP_READ)) && !r->again &&
        !r->req->script && !r->touched && !r->session && d->steps.limit >= STEPS_LONG) {
        r->tries = true;
        d->steps.limit /= 2;
        d->weight.most /= 2;
        return SQLITE_OK;
    }
    stmt_done(r->c, *p);
    exec_connect_anew(r);
    return exec_over(r) ? SQLITE_ERROR : exec_prepare_known(r, sql, len, whole, p, tail);
}

/* What virtual tables keep goes when it has become much.  Search indexes write their words then,
 * which shows in their tables: so not in what some nodes may only try. */
static void exec_let_go(struct run *r)
{
    struct db *d = r->d;

    if (d->ctx.rules < DB_RULES_KEPT_BOUND || !r->connected || r->in_request_tx) return;
    if (d->weight.kept <= r->kept + DB_KEPT_USUAL &&
        (weight_left(&d->weight) <= DB_KEPT_USUAL ||
         !sqlite3_get_autocommit(r->c->sqlite)))
        return;
    d->schema.owed |= SCHEMA_ANY;
    exec_connect_anew(r);
}

/* Prepare the piece at sql, in the state in which it has to find the connection. */
static int exec_prepare_piece(struct run *r, const char *sql, size_t len, bool whole,
                              struct db_prep **out, const char **tail)
{
    exec_let_go(r);
    if (exec_over(r)) return SQLITE_ERROR;
    int rc = exec_prepare_known(r, sql, len, whole, out, tail);

    if (rc != SQLITE_OK && r->d->weight.refused == DB_REFUSED_KEPT && !r->connected) {
        exec_connect_anew(r);
        if (!exec_over(r)) rc = exec_prepare_known(r, sql, len, whole, out, tail);
    }
    if (rc == SQLITE_OK && !exec_over(r))
        rc = exec_connect_for_entry(r, sql, len, whole, out, tail);
    r->d->weight.kept_counts = r->connected || r->tries;
    /* Else SQLite still has to say why. */
    if (rc == SQLITE_OK && !exec_over(r)) exec_pay_for_schema(r, sql, len, *out);
    return rc;
}

/* A dump holds the planner's figures as the SQLite that wrote it keeps them, and ours may
 * have no table for them (sqlite_stat4).  An entry of an older version was refused. */
static int exec_prepare_figures(struct run *r, int rc, const char *sql, size_t len,
                                bool whole, struct db_prep **out, const char **tail)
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
static int exec_prepare_infinite(struct run *r, int rc, const char *sql, const char *end,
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
static bool exec_skip_needless(struct run *r, struct adopt *a, int *rc, const char **at,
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
static bool exec_adopt_row(struct run *r, struct adopt *a, int *rc, const char **at,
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
static bool exec_adopt(struct run *r, struct adopt *a, const char **at, const char *end)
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

/* Has the piece that was prepared last set foreign_keys?  In a transaction it cannot. */
static void exec_see_keys(struct run *r, const struct db_prep *p)
{
    const struct db_pragma *set = r->c->seen.session_pragma;
    bool said = set && strcmp(set->name, "foreign_keys") == 0;

    r->does_more |= p->handle && !((p->flags & PREP_PRAGMA) && set);
    r->said_keys |= said;
    r->turned_case |= set && db_heeds_case(r->d) != r->heeded_case;
    r->keeps_checks = set && strcmp(set->name, "ignore_check_constraints") == 0;
    r->keeps_keys = said && sqlite3_get_autocommit(r->c->sqlite);
}

/* ROLLBACK; -- due to errors: so the sqlite3 shell ends the dump of a database that it could
 * not read, and there may be nothing else in it. */
static bool exec_says_errors(const char *tail, const char *end)
{
    static const char words[] = "-- due to errors";

    while (tail < end && *tail == ' ') tail++;
    return (size_t)(end - tail) >= sizeof words - 1 &&
           memcmp(tail, words, sizeof words - 1) == 0;
}

/* A piece of a script has run, before which a transaction was open or not.  That of APSW ends
 * a dump by making a table and taking it back, so that SQLite reads the schema again. */
static void exec_see_undone(struct run *r, const char *sql, const char *tail,
                            unsigned flags, bool was_open)
{
    bool ends = (flags & PREP_END) && was_open;
    struct db_token t;

    if (ends && sql_token(&sql, tail, &t) && sql_token_is(&t, "rollback")) {
        bool errors = exec_says_errors(tail, r->end);

        r->damaged |= errors && r->d->ctx.rules >= DB_RULES_DAMAGE_IS_TOLD;
        r->undone = errors || (r->tx_wrote && !r->committed) ||
                    sqlite3_total_changes64(r->c->sqlite) != r->tx_changes;
        return;
    }
    if (!(flags & (PREP_PRAGMA | PREP_READ))) r->undone = false;
    r->committed |= ends;
}

/* It has run, and was this text. */
static void exec_finish_piece(struct run *r, struct db_prep *p, const char *sql,
                              size_t len)
{
    struct db_prep kept = {.flags = p->flags};

    stmt_done(r->c, p);
    if (r->as_committed && !r->failed && (r->defers || (kept.flags & PREP_CONTROL)))
        exec_end_deferring(r);
    else if (r->defers)
        exec_note_deferring(r);
    if (!(kept.flags & (PREP_PLAIN | PREP_CONTROL)))
        r->d->effect.tables |= DB_TABLES_OTHER;
    if (!(kept.flags & PREP_PLAIN)) exec_note_change(r, &kept, sql, len);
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
static bool exec_run_many_rows(struct run *r, struct adopt *a, struct db_binding *b,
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

/* The piece at sql could not be prepared. */
static void exec_tell_unprepared(struct run *r, int rc, const char *sql, const char *end)
{
    r->d->effect.tables |= DB_TABLES_OTHER; /* a PRAGMA may have set something */
    if (!*r->said && r->d->ctx.rules >= DB_RULES_UNOPENED_GOES)
        words_of_drop(r->c, rc, sql, end, r->said);
    exec_tell_sqlite_failed(r, NULL, rc, false);
    *r->said = '\0';
}

/* False: not all of the string was run. */
static bool exec_run_pieces(struct run *r, const struct db_stmt *in, struct adopt *owed)
{
    /* Steps for what takes none, to see that and to say it; and for each statement, besides
     * its own: a load may have any number of them, which its length says. */
    enum { NOTHING = 20, EACH = 100 };
    uint64_t each =
        r->d->ctx.rules >= DB_RULES_STATEMENT_COSTS && !r->req->script ? EACH : 0;
    const char *at = in->sql, *end = in->sql + in->sql_len, *tail;
    struct db_binding b;
    char text[DB_BIND_ERR_MAX];
    size_t used = 0;
    bool reads = r->req->rows; /* as long as nothing in the string writes */
    bool last, ok;

    r->text = in->sql;
    r->piece = NULL; /* that of the string before is not in this text */
    r->end = end;
    if (in->sql_len == 0) return true;
    if (r->req->script) adopt_begin(owed, r->d->ctx.rules, at, end);
    if (r->d->ctx.rules >= DB_RULES_NO_NUL && sql_cut(in->sql, in->sql_len)) {
        exec_tell_failed(r, false, DB_CUT);
        return false;
    }
    if (!bind_init(&b, in, false, r->req->limited, text)) {
        exec_tell_failed(r, false, text);
        return false;
    }
    do {
        struct db_prep *p;
        /* Or the WAL would grow with each statement that commits by itself. */
        if (r->n_pieces++ > 0 && sqlite3_get_autocommit(r->c->sqlite))
            db_checkpoint(r->d);
        if (steps_given_up(&r->d->steps)) {
            exec_set_fatal(r, SQLITE_INTERRUPT, "apply");
            return false;
        }
        if (exec_out_of_steps(r)) {
            exec_tell_out_of_steps(r);
            return false;
        }
        if (!exec_adopt(r, owed, &at, end)) return false;
        if (at > in->sql && sql_blank(at, end)) { /* no other piece came behind */
            exec_tell_counters(r);
            return true;
        }
        r->piece = at;
        r->as_committed = exec_is_as_committed(r, at, end);
        const char *begin = at; /* r->piece goes on with the rows */
        if (exec_run_many_rows(r, owed, &b, &at, end)) {
            if (exec_over(r) || r->failed) return false;
            adopt_ran(owed, r->c, begin, at, true);
            ok = true;
            last = false;
            continue;
        }
        if (r->d->ctx.rules >= DB_RULES_PREPARE_WITHIN_BUDGET)
            r->c->steps_left = r->d->steps.limit - r->d->steps.used;
        int rc = exec_prepare_piece(r, at, (size_t)(end - at), at == in->sql, &p, &tail);
        if (!exec_over(r))
            rc = exec_prepare_figures(r, rc, at, (size_t)(end - at), at == in->sql, &p,
                                      &tail);
        if (!exec_over(r)) rc = exec_prepare_infinite(r, rc, at, end, &p, &tail);
        r->c->steps_left = 0;
        if (exec_over(r)) return false;
        if (rc != SQLITE_OK) {
            r->d->steps.used +=
                steps_new(&r->d->steps, r->c->plan_steps + NOTHING + each);
            if (r->d->ctx.rules >= DB_RULES_PREPARE_WITHIN_BUDGET &&
                r->d->weight.refused == DB_REFUSED_PLAN && exec_out_of_steps(r)) {
                exec_tell_out_of_steps(r);
                return false;
            }
            ok = exec_skip_needless(r, owed, &rc, &at, end) ||
                 exec_adopt_row(r, owed, &rc, &at, end);
            if (exec_over(r)) return false;
            last = false;
            if (ok) continue;
            exec_tell_unprepared(r, rc, at, end);
            if (!exec_over(r)) exec_pay_for_schema(r, at, (size_t)(end - at), NULL);
            return false;
        }
        r->d->steps.used +=
            steps_new(&r->d->steps, p->plan_steps + (p->handle ? each : NOTHING));
        if (each) r->d->steps.used += stmt_setup_steps(p, r->d->ctx.rules);
        if (exec_out_of_steps(r)) {
            stmt_done(r->c, p);
            exec_tell_out_of_steps(r);
            return false;
        }
        if (r->req->script && adopt_puts_off(owed, r->c, at, tail, p->flags)) {
            stmt_done(r->c, p);
            ok = true;
            last = false;
            continue;
        }
        reads = reads && (p->flags & PREP_READ);
        /* A read: its parameters are missed, as on the read path. */
        b.checked = reads || r->req->limited;
        last = sql_blank(tail, end);
        if (!exec_may_share(r->d, p, last)) exec_share_no_longer(r);
        if (exec_over(r)) {
            stmt_done(r->c, p);
            return false;
        }
        unsigned flags = p->flags;
        exec_see_keys(r, p);
        if ((flags & PREP_SCHEMA) && r->c->seen.virtual && adopt_made(owed, r->c)) {
            stmt_done(r->c, p);
            exec_set_fatal(r, SQLITE_NOMEM, "apply");
            return false;
        }
        bool was_open = r->open_before, comment = !p->handle,
             own = exec_in_own_transaction(r);
        ok = exec_run_piece(r, p, &b, &used, reads, last);
        exec_finish_piece(r, p, at, (size_t)(tail - at));
        if (r->d->ctx.rules >= DB_RULES_FAILED_SETS_ALONE)
            r->stopped = !ok && own && !exec_in_own_transaction(r);
        if (!comment) exec_see_undone(r, at, tail, flags, was_open);
        if (r->req->script) adopt_ran(owed, r->c, at, tail, ok);
        at = tail;
    } while (ok && !last);
    return ok && exec_adopt(r, owed, &at, end);
}

/* A transaction that the request left open. */
static void exec_end_left_open(struct run *r)
{
    if (!exec_in_own_transaction(r)) return;
    bool changed = r->tx_wrote || sqlite3_total_changes64(r->c->sqlite) != r->tx_changes;
    int rc = dbconn_exec(r->c, "ROLLBACK");
    if (rc != SQLITE_OK) {
        exec_set_fatal(r, rc, "rollback");
        return;
    }
    if (r->touched) exec_schema_touched(r);
    if (r->req->script && r->failed) return; /* its error says enough */
    /* Silence would let somebody believe that what follows can still be taken back. */
    char text[sizeof LEFT_OPEN + sizeof r->fault + 40] = LEFT_OPEN;
    if (r->at_fault)
        snprintf(text, sizeof text, LEFT_OPEN ": statement %u: %s", r->at_fault,
                 r->fault);
    exec_tell_request_failed(r, changed || r->at_fault ? text : DB_BEGUN_ALONE);
}

/* What a script that failed, or was taken back at its end, has left of its virtual tables. */
static void exec_clear_up(struct run *r, struct adopt *a, bool undone)
{
    static const char dropped[] = "filled only in part, and so dropped: ";
    char names[ADOPT_TEXT];
    size_t len = strlen(r->failure);
    int rc = adopt_clear(a, r->c, undone ? NULL : r->piece, r->end, names);

    if (*names) {
        exec_schema_touched(r);
        db_effect_text(r->d, names, strlen(names));
        sqlite3_snprintf((int)(FAILURE_MAX - len), r->failure + len, "%s%s%s",
                         len ? "; " : "", dropped, names);
    }
    if (rc != SQLITE_OK) exec_tell_sqlite_failed(r, NULL, rc, false);
}

/* Before what others are owed is given back, which has to stay. */
static void exec_end_script(struct run *r, struct adopt *a)
{
    bool undone = exec_in_own_transaction(r);

    if (!exec_over(r)) exec_end_left_open(r);
    if (!exec_over(r) && (r->failed || undone)) exec_clear_up(r, a, undone);
    if (undone || r->undone) adopt_undone(a);
}

/* As they were: at once for others, for the request itself when it has ended. */
static void exec_set_back(struct run *r, const struct db_setting *were, size_t n)
{
    r->session |= db_settings_back(r->d, were, n);
}

static void exec_add_warning(struct buf *all, const char *text)
{
    if (text) buf_printf(all, "%s%s", all->len ? "; " : "", text);
}

/* What the client should know of a text that has worked. */
static void exec_tell_warnings(struct run *r, const struct db_stmt *in,
                               const struct adopt *a)
{
    static const char line[] = REMARK_CASE, row[] = "\n" REMARK_ROW;
    size_t head = sizeof line + 3; /* a mark of UTF-8 may come first */
    bool script = r->req->script;
    struct buf all;

    if (exec_over(r) || !(script || adopt_warning(a))) return;
    buf_init(&all, 0);
    exec_add_warning(&all, adopt_warning(a));
    if (script && memmem(in->sql, in->sql_len, row, sizeof row - 1))
        exec_add_warning(&all, REMARK_ROW_WARNING);
    if (script && r->turned_case && r->does_more &&
        r->d->ctx.rules >= DB_RULES_SCRIPT_TELLS_OF_CASE &&
        schema_ask(r->c, "SELECT EXISTS (" DB_TABLES_WITH_LIKE ")") == 1)
        exec_add_warning(&all, CASE_HAS_ENDED);
    else if (script && !r->heeded_case &&
             memmem(in->sql, in->sql_len < head ? in->sql_len : head, line,
                    sizeof line - 1))
        exec_add_warning(&all, REMARK_CASE_WARNING);
    struct row_sink *s = all.len && !exec_over(r) ? exec_hearer(r) : NULL;
    if (s && s->ops->warned && !buf_error(&all))
        s->ops->warned(s, (const char *)all.data, all.len);
    buf_fini(&all);
}

static void exec_run_string(struct run *r, const struct db_stmt *in)
{
    struct adopt_host host = {db_whose_fault, db_encode_empty, &r->d->rows_affected,
                              &r->d->steps, r->d->logger};
    struct adopt owed;
    struct db_setting were[DB_SETTINGS_MAX];
    size_t n_were = db_settings_copy(r->d, were);
    char failure[FAILURE_MAX];

    adopt_init(&owed, host);
    *failure = '\0';
    r->failure = r->req->script ? failure : NULL;
    r->heeded_case = r->req->script && db_heeds_case(r->d);
    bool whole = exec_run_pieces(r, in, &owed);
    /* The PRAGMA that was to set it back may be in what was not run. */
    if (!whole && !exec_over(r) && r->d->ctx.rules >= DB_RULES_FAILED_SETS_ALONE)
        exec_set_back(r, were, n_were);
    if (r->req->script) exec_end_script(r, &owed);
    int rc = exec_over(r) ? SQLITE_OK : adopt_close(&owed, r->c);
    if (rc != SQLITE_OK) exec_tell_sqlite_failed(r, NULL, rc, false);
    if (!exec_over(r) && *failure) exec_tell_error(r, false, failure);
    const char *left_out = adopt_left_out(&owed);
    exec_tell_warnings(r, in, &owed);
    if (!exec_over(r) && left_out) exec_tell_request_failed(r, left_out);
    r->failure = NULL;
    adopt_fini(&owed, &r->d->schema);
}

/* Note if rows were changed; changes() and total_changes() know nothing of them any more. */
static void exec_count_anew(struct db *d)
{
    int64_t total = sqlite3_total_changes64(d->w->sqlite);

    if (total != d->fn.base_changes)
        atomic_store_explicit(&d->changed_index, d->ctx.index, memory_order_relaxed);
    d->fn.base_changes = total;
}

/* --- req->told ---------------------------------------------------------------------- */

/* Its error ends nothing, as its client has heard of it and gone on. */
static void exec_run_step(struct run *r, const struct db_stmt *in, struct db_stepper *s)
{
    const struct db_request one = step_begin(s, r->d, in), *req = r->req;
    struct row_sink *sink = r->sink;
    size_t calls = r->calls, heard = r->heard;

    r->req = &one;
    r->sink = &s->sink;
    r->step = s;
    r->heard = 0;
    exec_run_string(r, in);
    step_end(s);
    r->req = req;
    r->sink = sink;
    r->step = NULL;
    r->calls = calls;
    r->heard = heard;
    r->failed = false;
}

static void exec_limit_to(struct db_steps *steps, uint64_t more)
{
    if (steps->used < steps->limit && more < steps->limit - steps->used)
        steps->limit = steps->used + more;
}

/* A statement that takes far longer than it did has met other data; and everybody waits for it now.
 * VERDICT_UNDONE: it has come to the same. */
static enum db_verdict exec_run_again_as_told(struct run *r, const struct db_stmt *in,
                                              const struct db_step *step)
{
    enum { TIMES = 4 };
    struct db_steps *steps = &r->d->steps;
    struct db_stepper s = {.step = step};
    uint64_t limit = steps->limit,
             more = STEPS_LONG + TIMES * (step->used < limit ? step->used : limit);
    bool tried = r->tries;

    exec_limit_to(steps, tried ? more / 2 : more);
    exec_run_step(r, in, &s);
    if (mutation_made(NODE_MUT_DIGEST_IGNORED)) s.digest = step->digest;
    bool spent = exec_out_of_steps(r);
    steps->limit = r->tries == tried ? limit : limit / 2;
    if (!spent && s.digest == step->digest && !sqlite3_get_autocommit(r->c->sqlite))
        return VERDICT_UNDONE;
    enum db_verdict verdict = step_verdict(&s);
    /* With half of its limits that proves nothing. */
    r->lost |= (spent || verdict == VERDICT_TOO_LARGE) && (r->tries || r->d->batch);
    return verdict;
}

/* The string of the request that runs next. */
static const struct db_stmt *exec_turn_to(struct run *r, size_t i)
{
    atomic_store_explicit(&r->d->statement, i, memory_order_relaxed);
    return &r->req->stmts[i];
}

/* False: not all that the client was told holds. */
static bool exec_run_told(struct run *r, const struct db_told *told)
{
    struct db *d = r->d;

    sqlite3_set_last_insert_rowid(r->c->sqlite, 0);
    d->rows_affected = 0;
    /* With other foreign keys, say, DROP TABLE would tell the same and delete other rows. */
    bool same = !told->settings || told->settings == db_settings_print(d);
    d->verdict = same ? VERDICT_UNDONE : VERDICT_CONFLICT;
    for (size_t i = 0; i < told->n && d->verdict == VERDICT_UNDONE && !exec_over(r); i++)
        if (!told->steps[i].tables || (told->steps[i].tables & told->changed))
            d->verdict = exec_run_again_as_told(r, exec_turn_to(r, i), &told->steps[i]);
    r->failed = d->verdict != VERDICT_UNDONE;
    if (r->failed || exec_over(r)) return false;
    if (r->req->max_steps) exec_limit_to(&d->steps, r->req->max_steps);
    if (told->begins) exec_tell_written(r, 0, 0);
    return true;
}

/* The result of its COMMIT. */
static void exec_tell_committed(struct run *r)
{
    if (!r->req->told || r->failed || exec_over(r)) return;
    r->d->verdict = VERDICT_COMMITTED;
    exec_tell_written(r, 0, 0);
}

enum err db_run_step(struct db *d, const struct db_stmt *in, struct db_stepper *s,
                     bool *touched, struct why *why)
{
    struct run r = {.d = d,
                    .c = d->w,
                    .started_ns = clock_mono_ns(d->clock),
                    .touched = *touched,
                    .in_request_tx = true,
                    .alone = true,
                    .connected = true,
                    .open_before = true,
                    .why = why};

    exec_run_step(&r, in, s);
    *touched = r.touched;
    return r.fatal;
}

enum db_verdict db_verdict(const struct db *d)
{
    return d->verdict;
}

/* --- all of them -------------------------------------------------------------------- */

static void exec_run_strings(struct run *r)
{
    const struct db_told *told = r->req->told;

    if (told && !exec_run_told(r, told)) return;
    for (size_t i = told ? told->n : 0; i < r->req->n && !exec_over(r); i++) {
        if (r->req->stmts[i].first && r->d->ctx.rules >= DB_RULES_QUEUED_COUNT_ALONE)
            exec_count_anew(r->d);
        if (r->req->stmts[i].first && r->defers && sqlite3_get_autocommit(r->c->sqlite))
            exec_end_deferring(r);
        exec_run_string(r, exec_turn_to(r, i));
        r->stopped |= r->failed && r->in_request_tx;
        if (r->stopped) return;
    }
}

/* --- req->transaction --------------------------------------------------------------- */

static void exec_run_own_transaction(struct run *r)
{
    int rc = exec_step_control(r->d->begin);

    if (rc != SQLITE_OK) {
        exec_set_fatal(r, rc, "begin");
        return;
    }
    exec_run_strings(r);
    if (exec_over(r)) return;
    if (!r->failed) {
        rc = exec_step_end(r, r->d->commit);
        if (rc == SQLITE_OK) exec_tell_committed(r);
        if (rc == SQLITE_OK || r->lost) return;
        if (db_whose_fault(r->d, rc)) {
            exec_set_fatal(r, rc, "commit");
            return;
        }
        /* No key was missing when its client said COMMIT. */
        if (r->req->told && r->req->told->n == r->req->n &&
            (rc & 0xff) == SQLITE_CONSTRAINT)
            r->d->verdict = VERDICT_CONFLICT;
        db_effect_mix(r->d, (uint64_t)rc);
        const char *words = (rc & 0xff) == SQLITE_INTERRUPT
                                ? exec_why_out_of_steps(r)
                                : sqlite3_errmsg(r->c->sqlite);
        if (r->req->told) /* there COMMIT is a statement */
            exec_tell_error(r, false, words);
        else
            exec_tell_request_failed(r, words);
    }
    if (!sqlite3_get_autocommit(r->c->sqlite)) dbconn_exec(r->c, "ROLLBACK");
    if (r->touched) exec_schema_touched(r);
}

static void exec_run_shared_transaction(struct run *r)
{
    struct db *d = r->d;
    int rc = SQLITE_OK;

    exec_join_batch(r);
    if (!r->fatal && (rc = exec_step_control(d->savepoint)) != SQLITE_OK)
        exec_set_fatal(r, rc, "savepoint");
    if (r->fatal) return;
    r->shared_tx = true;
    exec_run_strings(r);
    r->shared_tx = false;
    if (exec_over(r)) return;
    if (r->failed) rc = exec_step_control(d->rollback_to);
    if (rc == SQLITE_OK) rc = exec_step_control(d->release);
    if (rc != SQLITE_OK) exec_set_fatal(r, rc, "end savepoint");
    exec_tell_committed(r);
}

/* --- entries ------------------------------------------------------------------------ */

static void exec_entry_begin(struct db *d, const struct db_context *ctx)
{
    d->ctx = *ctx;
    d->write_time_ns = ctx->time_ns;
    atomic_store_explicit(&d->statement, 0, memory_order_relaxed);
    d->fn = (struct db_functions){.seed = ctx->seed,
                                  .base_changes = sqlite3_total_changes64(d->w->sqlite)};
    db_effect_begin(d);
}

static void exec_entry_end(struct db *d)
{
    exec_count_anew(d);
    atomic_store_explicit(&d->steps_since, db_steps_since(d) + d->steps.used,
                          memory_order_relaxed);
    db_effect_end(d);
    if (!d->batch) db_note_whole(d);
}

static void exec_count(const struct db *d, const struct db_request *req)
{
    metrics_add(d->metrics, req->rows ? METRIC_db_requests : METRIC_db_executions,
                (int64_t)req->n);
    if (req->transaction)
        metrics_add(d->metrics,
                    req->rows ? METRIC_db_request_transactions
                              : METRIC_db_execute_transactions,
                    1);
}

/* How many steps may the entry take?  Of the leader's limit and the client's the lower.
 */
static uint64_t exec_limit_of(const struct db_context *ctx, const struct db_request *req)
{
    uint64_t most = ctx->max_steps ? ctx->max_steps : DB_MAX_STEPS;
    /* Of a COMMIT the client's is for what comes with it. */
    return req->max_steps && req->max_steps < most && !req->told ? req->max_steps : most;
}

/*
 * Before an entry joins the others it is looked through, so that they need not run again
 * for something it has further on.  As far as the cache keeps what is prepared for that;
 * what remains is seen in its turn.
 */
static bool exec_looks_shareable(struct run *r)
{
    enum { LOOK_AT = STMT_CACHE_MAX / 4 };

    for (size_t i = 0; i < r->req->n && !r->fatal; i++) {
        const struct db_stmt *in = &r->req->stmts[i];
        struct db_prep *p = NULL;
        const char *tail;

        if (in->sql_len == 0) continue;
        if (!r->d->schema.stale) p = stmt_cached(r->c, in->sql, in->sql_len);
        if (!p && !exec_may_be_plain(sql_first_word(in->sql, in->sql_len))) return false;
        if (!p && i < LOOK_AT && in->sql_len <= STMT_CACHE_SQL_MAX &&
            exec_prepare_piece(r, in->sql, in->sql_len, true, &p, &tail) != SQLITE_OK) {
            if (r->c->plan_steps > 0) return false; /* not for free */
            continue;                               /* it will fail again, in its turn */
        }
        if (!p) continue;
        bool may = exec_may_share(r->d, p, p->cached) &&
                   !((p->flags & PREP_VTAB) &&
                     r->d->ctx.rules >= DB_RULES_VIRTUAL_SAVES_NOTHING);
        if (!p->cached) stmt_done(r->c, p);
        if (!may) return false;
    }
    return true;
}

static void exec_set_keys(struct run *r, const char *pragma)
{
    dbconn_exec(r->c, pragma);
    r->d->schema.stale = r->d->schema.reload = true;
}

/* After a request with no_keys, and after a dump of an older version: there what came last
 * counted. */
static void exec_enforce_keys_again(struct run *r)
{
    if ((r->keeps_keys && !r->failed) || dbconn_enforces_keys(r->c)) return;
    exec_set_keys(r, "PRAGMA foreign_keys=1");
    if (r->said_keys) db_settings_put(r->d, authorizer_find_pragma("foreign_keys"), "1");
}

static bool exec_ignores_checks(const struct run *r)
{
    return dbconn_int(r->c, "PRAGMA ignore_check_constraints") == 1;
}

/* The same, for rows that their own CHECK constraints refuse. */
static void exec_make_checks_again(struct run *r)
{
    static const char name[] = "ignore_check_constraints";

    if ((r->keeps_checks && !r->failed) || !exec_ignores_checks(r)) return;
    dbconn_exec(r->c, "PRAGMA ignore_check_constraints=0");
    db_settings_put(r->d, authorizer_find_pragma(name), "0");
    r->d->schema.stale = r->d->schema.reload = true;
}

/*
 * What a script sets is for itself, as it would be with a connection of its own: dumps
 * switch foreign keys off, and scripts of many tools then on, whatever others go by.  One
 * that does nothing else means everybody.
 *
 * What other requests set is for everybody, unless a PRAGMA that was to set it back may not
 * have run, or have done nothing, as that of foreign keys in a transaction.
 */
static bool exec_sets_for_itself(const struct run *r)
{
    if (r->req->script)
        return r->d->ctx.rules >= DB_RULES_SCRIPT_SETS_ALONE &&
               (r->does_more || r->failed);
    return r->d->ctx.rules >= DB_RULES_FAILED_SETS_ALONE &&
           (r->stopped || exec_in_own_transaction(r) ||
            (r->failed && exec_out_of_steps(r)));
}

static void exec_run_request(struct run *r, const struct db_context *ctx)
{
    struct db *d = r->d;
    bool by_itself = r->req->script && ctx->rules >= DB_RULES_SCRIPT_SETS_ALONE;
    bool keys = (r->req->script || r->req->no_keys) && !by_itself && ctx->max_steps &&
                dbconn_enforces_keys(r->c);
    bool checks = r->req->script && !by_itself && ctx->rules >= DB_RULES_CHECKS_AGAIN &&
                  !exec_ignores_checks(r);
    struct db_setting were[DB_SETTINGS_MAX];
    size_t n_were = db_settings_copy(d, were);

    exec_entry_begin(d, ctx);
    tap_entry(d->tap, ctx, r->req->script);
    r->c->interactive = r->req->told != NULL;
    d->effect.tables = DB_TABLES_ANY | (r->req->script ? DB_TABLES_OTHER : 0);
    steps_begin(&d->steps, exec_limit_of(ctx, r->req), ctx->rules);
    d->weight.rules = ctx->rules;
    d->weight.changed = &d->growth.changed;
    changed_begin(d->weight.changed, ctx->max_changed / 2); /* until it stands alone */
    d->weight.most = weight_most(ctx->max_pages, ctx->rules);
    bool connect = r->req->max_steps && (d->schema.stale || d->schema.virtuals.count > 0);
    bool anew =
        ctx->rules >= DB_RULES_KEPT_BOUND && (connect || d->weight.kept > DB_KEPT_USUAL ||
                                              weight_left(&d->weight) > DB_KEPT_USUAL);
    if (r->again || connect || anew || r->req->no_keys ||
        ((r->req->n > 1 || r->req->transaction) && !exec_looks_shareable(r)))
        exec_stand_alone(r);
    if (anew) schema_disconnect(r->c); /* what other entries have left */
    /* So small a limit shows what virtual tables have kept in memory (steps.c): have them
     * connected anew. */
    if (connect) r->connected = d->schema.stale = d->schema.reload = true;
    r->in_request_tx = r->req->transaction;
    if (r->fatal) return;
    d->schema.owed = 0; /* by others */
    if (keys && r->req->no_keys) exec_set_keys(r, "PRAGMA foreign_keys=0");
    if (!r->in_request_tx)
        exec_run_strings(r);
    else if (r->alone)
        exec_run_own_transaction(r);
    else
        exec_run_shared_transaction(r);
    if (r->req->told) db_effect_mix(d, d->verdict);
    bool back = !exec_over(r) && exec_sets_for_itself(r);
    if (!exec_over(r)) exec_end_left_open(r);
    if (!exec_over(r) && r->req->script && r->undone && !r->failed)
        exec_tell_request_failed(r, TAKEN_BACK);
    else if (!exec_over(r) && r->req->script && r->damaged && !r->failed)
        exec_tell_request_failed(r, DAMAGED_PART);
    if (!exec_over(r) && r->defer_fk) dbconn_exec(d->w, "PRAGMA defer_foreign_keys=0");
    if (!exec_over(r) && keys) exec_enforce_keys_again(r);
    if (!exec_over(r) && checks) exec_make_checks_again(r);
    if (!exec_over(r) && back) exec_set_back(r, were, n_were);
}

/*
 * The batch is lost, in the middle of r: what it held runs again, and then r, each by
 * itself.  That comes to the same, or other nodes would differ from this one.
 */
static void exec_run_again(struct run *r, const struct db_context *ctx)
{
    struct db *d = r->d;
    struct db_effect effect = d->effect; /* of the entries before r */
    struct metrics *metrics = d->metrics;

    if (!sqlite3_get_autocommit(r->c->sqlite)) dbconn_exec(r->c, "ROLLBACK");
    d->batch = false;
    sqlite3_set_last_insert_rowid(r->c->sqlite, d->redo.rowid);
    d->rows_affected = d->redo.rows_affected;
    d->metrics = NULL; /* they are counted */
    for (const struct db_redone *e = d->redo.first; e && !r->fatal; e = e->next) {
        struct run one = {.d = d,
                          .c = r->c,
                          .req = &e->req,
                          .sink = &db_null_sink,
                          .again = true,
                          .why = r->why};

        exec_run_request(&one, &e->ctx);
        r->fatal = one.fatal;
        if (!r->fatal && d->effect.entry != e->effect)
            r->fatal =
                why_set(r->why, ERR_CORRUPT,
                        "apply: entry %" PRIu64 " did not come to the same a second time",
                        e->ctx.index);
    }
    d->metrics = metrics;
    db_redo_clear(&d->redo);
    d->effect = effect;
    if (r->fatal) return;

    *r = (struct run){.d = d,
                      .c = r->c,
                      .req = r->req,
                      .sink = r->sink,
                      .heard = r->calls,
                      .started_ns = r->started_ns,
                      .again = true,
                      .why = r->why};
    exec_run_request(r, ctx);
}

/* By older rules nothing could even name a table that no write may read (allowed.c). */
static enum err exec_forget_refused(struct db *d, const struct db_context *ctx,
                                    struct why *why)
{
    if (!d->w->names_refused || ctx->rules >= DB_RULES_UNREADABLE_IN_NO_WAY)
        return ERR_OK;
    enum err e = db_commit(d, why);
    return e ? e : db_writer_reopen(d, true, why);
}

static enum err exec_apply(struct db *d, const struct db_context *ctx,
                           const struct db_request *req, struct row_sink *sink,
                           struct why *why)
{
    enum err e = exec_forget_refused(d, ctx, why);

    if (e) return e;
    struct run r = {
        .d = d, .c = d->w, .req = req, .sink = sink ? sink : &db_null_sink, .why = why};

    exec_count(d, req);
    if (sink) r.started_ns = clock_mono_ns(d->clock);
    exec_run_request(&r, ctx);
    if (r.lost) exec_run_again(&r, ctx);
    if (!r.fatal) exec_entry_end(d);
    if (!r.fatal && d->batch && !db_redo_add(&d->redo, ctx, req, d->effect.entry))
        exec_batch_end(&r);
    /* Else the WAL, which may be in memory, would grow with all the entries that wait. */
    if (!r.fatal && d->room.frames >= db_growth_frames(d, COMMIT_FRAMES))
        r.fatal = db_commit(d, why);
    if (!r.fatal && r.indexes) r.fatal = db_renew_wrong(d, why);
    if (r.fatal) return r.fatal;
    /* Temporary objects would be in the way of others, and no snapshot can hold them. */
    return r.session ? db_writer_reopen(d, true, why) : ERR_OK;
}

enum err db_apply(struct db *d, const struct db_context *ctx,
                  const struct db_request *req, struct row_sink *sink, struct why *why)
{
    tables_begin(&d->tables, ctx);
    if (!req->told) return exec_apply(d, ctx, req, sink, why);

    struct db_request with = *req;
    struct db_told told = *req->told;

    for (size_t i = 0; i < told.n && !program_choose_ids; i++)
        if (told.steps[i].n_ids > 0)
            return why_set(why, ERR_UNSUPPORTED,
                           "entry %" PRIu64 " gives rows their ids, which plain SQLite "
                           "cannot: see \"Plain SQLite\" in operations.md",
                           ctx->index);
    told.changed =
        tables_since(&d->tables, told.base); /* once: it may have to run again */
    with.told = &told;
    return exec_apply(d, ctx, &with, sink, why);
}

enum err db_apply_script(struct db *d, const struct db_context *ctx, const char *sql,
                         size_t len, struct row_sink *sink, struct why *why)
{
    struct db_stmt stmt = {.sql = sql, .sql_len = len};
    struct db_request req = {.stmts = &stmt, .n = 1, .script = true};

    views_lose(d->views, VIEW_REPLACED);
    return db_apply(d, ctx, &req, sink, why);
}

void db_apply_nothing(struct db *d, const struct db_context *ctx)
{
    d->ctx = *ctx;
    db_effect_begin(d);
    db_effect_end(d);
}

/* --- the end of a batch ------------------------------------------------------------- */

enum err db_commit(struct db *d, struct why *why)
{
    struct run r = {.d = d, .c = d->w, .why = why};
    exec_batch_end(&r);
    d->room.frames = 0;
    /* SQLite reads them with the schema only, which is still the same. */
    if (d->new_figures) atomic_fetch_add(&d->replaced, 1);
    d->new_figures = false;
    if (!r.fatal) db_checkpoint(d);
    if (!r.fatal) db_publish(d);
    return r.fatal;
}

uint64_t db_effect_hash(const struct db *d, uint64_t *index)
{
    if (index) *index = d->effect.index;
    return d->effect.hash;
}

uint64_t db_tables_since(const struct db *d, uint64_t index)
{
    return tables_since(&d->tables, index);
}

uint64_t db_changed_index(const struct db *d)
{
    return atomic_load_explicit(&d->changed_index, memory_order_relaxed);
}

void db_give_up(struct db *d)
{
    atomic_store(&d->steps.closing, true);
}

uint64_t db_steps_since(const struct db *d)
{
    return atomic_load_explicit(&d->steps_since, memory_order_relaxed);
}

uint64_t db_steps_most(const struct db *d)
{
    return atomic_load_explicit(&d->steps.most, memory_order_relaxed);
}

uint64_t db_steps_now(const struct db *d)
{
    return atomic_load_explicit(&d->steps.seen, memory_order_relaxed);
}

size_t db_statement_now(const struct db *d)
{
    return atomic_load_explicit(&d->statement, memory_order_relaxed);
}

void db_upkept(const struct db *d, enum db_upkeep what, struct db_upkept *out)
{
    uint64_t before;

    do {
        before = atomic_load(&d->upkept[what].count);
        out->time_ns = atomic_load(&d->upkept[what].time_ns);
        out->index = atomic_load(&d->upkept[what].index);
        out->changed_before = atomic_load(&d->upkept[what].changed_before);
    } while (before % 2 != 0 || before != atomic_load(&d->upkept[what].count));
}
