/* SPDX-License-Identifier: MIT */
/* State of the request being applied, shared by the exec*.c files only. */
#ifndef CORE_DB_ENGINE_EXEC_H
#define CORE_DB_ENGINE_EXEC_H

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/mutation.h"
#include "core/base/text.h"
#include "core/db/engine/internal.h"
#include "core/db/engine/overlay.h"
#include "core/db/engine/scope.h"
#include "core/db/engine/step_list.h"
#include "core/db/import/adopt.h"

static const char TIMED_OUT[] = DB_TIMED_OUT;
static const char TOO_MANY_STEPS[] =
    DB_TIMED_OUT ": more steps than -db-max-write-time allows";

/* Written to the WAL since db_commit(): it is called after so many. */
enum { COMMIT_FRAMES = 4000 };

/* What is said of a script, with its place; and of one that is too short for that, with what
 * has become of its virtual tables. */
enum { SCRIPT_SHORT = 1000, PLACED_MAX = DB_WORDS_MAX + TEXT_BRIEF_MAX };
enum { FAILURE_MAX = SCRIPT_SHORT + PLACED_MAX + ADOPT_TEXT };

/* The state of a request that loads a SQL script, such as a dump. */
struct exec_script {
    bool heeded_case; /* case_sensitive_like was on before it */
    bool turned_case; /* it has changed that setting */
    bool does_more;   /* than PRAGMAs that set something */
    bool committed;   /* one of its transactions */
    bool undone;      /* a ROLLBACK has undone its latest work */
    bool damaged;     /* a ROLLBACK was marked "due to errors" */
    char *failure; /* FAILURE_MAX bytes: the first error, reported at the end; or NULL */
};

struct run {
    struct db *d;
    struct db_conn *c;
    const struct db_request *req;
    struct exec_script *script; /* NULL for any other request */
    struct row_sink *sink;
    int sqlite_code;         /* of the error that is reported next */
    struct db_stepper *step; /* the running string is one; or NULL */
    size_t n_replayed;   /* steps whose errors this run or an earlier one has counted */
    size_t calls, heard; /* of the sink; the first so many it has had before */
    uint64_t started_ns; /* the running string; 0: nobody asks */
    bool failed;         /* some statement did */
    bool changed_rows;   /* the running string has */
    bool defer_fk;       /* the PRAGMA was used: it ends with the request */
    bool session;        /* so do temporary objects, and what was attached */
    bool defers;         /* that PRAGMA is on, as the request's own statements left it */
    bool as_committed;   /* the running piece is marked with AS_COMMITTED */
    bool indexes;        /* some may have been dropped or made anew */
    bool knows_figures;  /* the running piece has added one to schema.figures */
    bool knew_figures;   /* so has the one before it */
    bool said_keys;      /* PRAGMA foreign_keys was there, and everybody heard of it */
    bool keeps_keys;     /* what was run last has set them, for what follows */
    bool in_request_tx;  /* req->transaction: COMMIT and ROLLBACK are refused */
    bool shared_tx;      /* that transaction is a savepoint in the batch */
    bool savepoint_is_outermost; /* exec_begin_savepoint() began a transaction */
    bool again;                  /* the batch in which it ran before was lost */
    bool counted;                /* an earlier run has added it to the metrics */
    bool joined;                 /* the entry has done something in the batch */
    bool alone;                  /* the entry shares no transaction */
    bool prefers_alone;          /* although it could share */
    uint64_t commits;            /* the database's before that */
    bool lost;                   /* the batch is: its entries have to run again */
    bool connected;              /* its virtual tables were, for this entry */
    bool tries;         /* they were not: it may use half of what it may, or is lost */
    bool open_before;   /* an explicit transaction was open before this piece */
    bool tx_wrote;      /* it has changed more than rows */
    int64_t tx_changes; /* total changes when it began */
    bool stopped;       /* an error undid the transaction: what follows is not run */
    const char *text, *piece, *end; /* the running string, and where in it we are */
    unsigned n_pieces;              /* begun so far */
    unsigned at_fault; /* the first that failed in the open transaction; 0: none */
    char fault[TEXT_BRIEF_MAX]; /* why */
    char said[DB_WORDS_MAX];    /* by SQLite of a failure, before it was asked for more */
    uint64_t client_settings;   /* the connection settings as the client knows them */
    uint64_t scoped;            /* those that end with the request (scope.h), or 0 */
    bool stateful; /* the client's counters are installed (CONN_HAS_COUNTERS) */
    struct db_counted shared; /* then, those that other entries continue from */
    int n_analyzed;           /* tables, by the latest PRAGMA optimize */
    bool temp_misfits;        /* see temp_image_misfits() */
    bool queued;              /* the entry holds requests from the write queue */
    bool cancel_unreported;   /* the next error is that of the cancelled statement */
    enum db_touched touched;  /* a rollback then touches the schema */
    enum err fatal;           /* this node cannot go on */
    struct why *why;
};

/* Position in the running string. */
struct exec_cursor {
    const char *at, *tail; /* the next statement and, once prepared, its end */
    struct db_prep *prep;
    struct db_binding binding;
    size_t bound; /* parameters consumed so far */
    bool reads;   /* rows are wanted, and no statement has written yet */
    bool last;    /* the final statement has run */
};

/* exec_result.c */
bool exec_over(const struct run *r);
void exec_set_fatal(struct run *r, int rc, const char *what);
bool exec_in_own_transaction(const struct run *r);
void exec_schema_touched(struct run *r);
int exec_step_control(sqlite3_stmt *s);
int exec_step_end(struct run *r, sqlite3_stmt *s);
struct row_sink *exec_hearer(struct run *r);
void exec_tell_written(struct run *r, int64_t id, int64_t rows);
void exec_tell_counters(struct run *r);
void exec_tell_rows_end(struct run *r);
void exec_tell_request_failed(struct run *r, const char *text);
bool exec_out_of_steps(const struct run *r);
void exec_count_told(struct run *r, uint64_t bytes);
void exec_tell_error(struct run *r, bool read_side, const char *text);
void exec_tell_coded(struct run *r, int rc, bool read_side, const char *text);
void exec_tell_failed(struct run *r, bool read_side, const char *text);
const char *exec_why_out_of_steps(const struct run *r);
void exec_tell_out_of_steps(struct run *r);
bool exec_batch_lost(const struct run *r, const struct db_prep *p, int rc,
                     uint64_t rows_before);
void exec_tell_sqlite_failed(struct run *r, const struct db_prep *p, int rc,
                             bool read_side);

/* exec_cancel.c */
struct exec_mark { /* the state before a statement */
    struct db_effect effect;
    struct db_counted counters;
    uint64_t steps;
};
/* Before a statement runs, and after it has returned rc. If the second returns false, call the
 * third, which ends the statement and returns its result code. */
bool exec_gate_enter(struct run *r, const struct db_prep *p);
bool exec_gate_leave(struct run *r, const struct db_prep *p, int rc,
                     const struct exec_mark *before);
int exec_gate_refuse(struct run *r, struct db_prep *p, bool started,
                     const struct exec_mark *before);
bool exec_is_cancelled(const struct run *r);

/* exec_batch.c */
void exec_batch_end(struct run *r);
void exec_join_batch(struct run *r);
void exec_stand_alone(struct run *r);
void exec_share_no_longer(struct run *r);
bool exec_may_share(struct run *r, const struct db_prep *p, bool last);

/* exec_scope.c */
/* After any attempt to prepare. False: the statement sets nothing that ends with the request. */
bool exec_see_scoped(struct run *r);
/* Before the prepared statement runs. False: it has failed. */
bool exec_check_scope(struct run *r, const struct exec_cursor *cur);
void exec_end_scope(struct run *r);

/* exec_statement.c */
void exec_end_deferring(struct run *r);
bool exec_begin_savepoint(struct run *r);
void exec_end_savepoint(struct run *r);
bool exec_run_piece(struct run *r, struct db_prep *p, const struct db_binding *b,
                    size_t *used, bool rows, bool last);
bool exec_may_be_plain(enum db_word w);
int exec_prepare_piece(struct run *r, const char *sql, size_t len, bool whole,
                       struct db_prep **out, const char **tail);
void exec_see_keys(struct run *r, const struct db_prep *p);
void exec_finish_piece(struct run *r, struct db_prep *p, const char *sql, size_t len);
void exec_end_left_open(struct run *r);
void exec_set_back(struct run *r, const struct db_setting *were, size_t n);
void exec_run_string(struct run *r, const struct db_stmt *in);
void exec_count_anew(struct db *d);
bool exec_is_as_committed(const char *at, const char *end);
void exec_tell_unprepared(struct run *r, int rc, const char *sql, const char *end);
/* The stages of a statement loop. False: the string ends, and the error is reported.
 * A failure to prepare is left to the caller, in *rc. */
bool exec_open_cursor(struct run *r, const struct db_stmt *in, struct exec_cursor *cur);
bool exec_begin_next(struct run *r);
bool exec_prepare_next(struct run *r, struct exec_cursor *cur, uint64_t overhead,
                       int *rc);
bool exec_run_next(struct run *r, struct exec_cursor *cur);

/* exec_import.c */
void exec_begin_script(struct run *r);
void exec_run_script(struct run *r, const struct db_stmt *in);
void exec_report_rollback(struct run *r); /* after the last string */
/* After SQLITE_ERROR: prepares the statement again if it has a form known from dumps. */
int exec_prepare_dumped(struct run *r, struct exec_cursor *cur);

/* exec_replay.c */
void exec_turn_to(struct run *r, size_t position);
void exec_prepare_replay(struct run *r);
bool exec_run_told(struct run *r, const struct db_told *told);
void exec_run_with_commit_ids(struct run *r, void (*run)(struct run *r));
void exec_tell_committed(struct run *r);

#endif
