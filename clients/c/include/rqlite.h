/* SPDX-License-Identifier: MIT */
/*
 * rqlite: a client of an rqlite cluster, on its internal protocol (the Raft port, 4002).
 *
 *     struct rqlite_options o = {.nodes = "10.0.0.1:4002,10.0.0.2:4002"};
 *     struct rqlite_param id = {.value = rqlite_integer(90)};
 *     struct rqlite_statement s = {"SELECT Name FROM Artist WHERE ArtistId = ?", &id, 1};
 *     struct rqlite_request q = {.statements = &s, .n_statements = 1};
 *     struct rqlite_error error;
 *     struct rqlite_event event;
 *     struct rqlite_call *call;
 *     struct rqlite *db;
 *
 *     if (rqlite_open(&db, &o, &error)) ...
 *     if (rqlite_query(&call, db, &q, &error)) ...
 *     while (rqlite_next(call, &event) == RQLITE_OK)
 *         if (event.kind == RQLITE_ROW) puts(event.values[0].data);
 *     if (rqlite_call_error(call)->code) ...
 *     rqlite_free(call);
 *     rqlite_close(db);
 *
 * The client finds the leader by itself and follows it when it changes; the addresses
 * that nodes advertise must be reachable from the client, since nodes do not pass its
 * calls on (unlike those of the HTTP API).  What certainly had no effect is tried again,
 * within the call's time.  A write is never applied twice: when its connection breaks,
 * the node that had it is asked for the answer, under the same call id; if that node
 * cannot tell, the call fails and its error says `unknown`.
 *
 * Several calls become one transaction with rqlite_begin(), or rqlite_transact(), which also
 * runs it again when it has met another: see "transactions" below.  rqlite_follow() tells of
 * each row that changes: see "changes".
 *
 * Code written for SQLite should use rqlite_conn_open(): see "connections". A client's own
 * calls may overlap. Their PRAGMA foreign_keys and similar settings apply to the calls that it
 * starts afterwards, and to no other client.
 *
 * A call's answer is taken event by event, so that a large one costs little memory: what
 * is not taken stays with the server.  rqlite_next() waits for the next event; programs
 * with an event loop use rqlite_try_next(), rqlite_fd() and rqlite_process() instead.
 *
 * Threads: a client and its calls belong to one thread at a time; only rqlite_interrupt()
 * and rqlite_conn_interrupt() may be called from others.
 * Different clients have nothing in common.  The library
 * keeps no global state and starts a thread only to look up a name.  SIGPIPE is kept from
 * the program.  After fork(2) the child must not touch the parent's clients.
 *
 * Ownership: what is passed in is copied before a function returns.  What an event points
 * to is the library's, and valid until the next call of any function with the same call
 * or client; column names live longer, see below.
 *
 * Times are in milliseconds, sizes in bytes.  Structs are zeroed before use: zero is
 * everywhere the default.
 */
#ifndef RQLITE_H
#define RQLITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define RQLITE_API __attribute__((visibility("default")))
#else
#define RQLITE_API
#endif

struct rqlite;      /* a client of one cluster; opaque */
struct rqlite_call; /* a request and its answer; opaque */
struct rqlite_conn; /* a SQLite connection; opaque */
struct rqlite_tx;   /* a transaction of several calls; opaque */

/* --- errors ----------------------------------------------------------------------- */

/* What a caller might do about it is in the code; the text is for people. */
enum rqlite_code {
    RQLITE_OK = 0,
    RQLITE_DONE,         /* rqlite_next(): the answer is complete */
    RQLITE_AGAIN,        /* rqlite_try_next(): nothing is here yet */
    RQLITE_NOMEM,        /* out of memory, here or there */
    RQLITE_INVALID,      /* wrong use; the text says what */
    RQLITE_TOO_BIG,      /* over a limit; the text says which */
    RQLITE_SQL,          /* a statement that was waited for failed: SQLite's own text */
    RQLITE_FAILED,       /* the server could not carry it out; the text is its own */
    RQLITE_BUSY,         /* the server is overloaded; try later */
    RQLITE_TIMEOUT,      /* the call's time is up */
    RQLITE_CANCELLED,    /* by rqlite_cancel() or rqlite_interrupt() */
    RQLITE_NO_LEADER,    /* nodes were reached, but none knew a leader in time */
    RQLITE_UNREACHABLE,  /* no node could be reached, or the answer broke off */
    RQLITE_STALE,        /* the node's data is older than the request allows */
    RQLITE_UNAUTHORIZED, /* user and password do not suffice */
    RQLITE_UNSUPPORTED,  /* the server is too old for that */
    RQLITE_PROTOCOL,     /* the server sent what it must not */
    RQLITE_UNKNOWN,      /* a write whose outcome nobody knows */
    RQLITE_ABORTED, /* a transaction met a conflict, or is lost: nothing of it was done;
                            roll back, and run it again from its beginning */
    RQLITE_TOO_OLD  /* the nodes have given up the changes that are wanted */
};

struct rqlite_error {
    enum rqlite_code code;
    /* Of a write: it or a part of it may have been applied, or may still be.  False: it
     * has not been and will not be.  With RQLITE_UNKNOWN always true; with RQLITE_TIMEOUT
     * or RQLITE_FAILED, say, both are possible.  RQLITE_SQL is of one statement: those
     * before it in the same text are applied. */
    bool unknown;
    char text[512]; /* a sentence without final dot; "" with RQLITE_OK */
};

/* "no leader"; static, never NULL. */
RQLITE_API const char *rqlite_code_text(enum rqlite_code code);

/* --- values and statements -------------------------------------------------------- */

enum rqlite_type {
    RQLITE_NULL = 0,
    RQLITE_INTEGER,
    RQLITE_REAL,
    RQLITE_TEXT, /* any bytes, with NULs where they are */
    RQLITE_BLOB
};

struct rqlite_value {
    enum rqlite_type type;
    union {
        int64_t integer;
        double real;
        size_t len; /* TEXT and BLOB: bytes at data */
    };
    /* TEXT and BLOB; never NULL in an answer, and there a NUL follows the last byte,
     * which len does not count.  Else NULL. */
    const char *data;
};

static inline struct rqlite_value rqlite_null(void)
{
    struct rqlite_value v;
    memset(&v, 0, sizeof v);
    return v;
}
static inline struct rqlite_value rqlite_integer(int64_t integer)
{
    struct rqlite_value v = rqlite_null();
    v.type = RQLITE_INTEGER;
    v.integer = integer;
    return v;
}
static inline struct rqlite_value rqlite_real(double real)
{
    struct rqlite_value v = rqlite_null();
    v.type = RQLITE_REAL;
    v.real = real;
    return v;
}
static inline struct rqlite_value rqlite_bytes(enum rqlite_type type, const void *data,
                                               size_t len)
{
    struct rqlite_value v = rqlite_null();
    v.type = type;
    v.data = (const char *)data;
    v.len = len;
    return v;
}
static inline struct rqlite_value rqlite_text(const char *text)
{
    return rqlite_bytes(RQLITE_TEXT, text, strlen(text));
}
static inline struct rqlite_value rqlite_blob(const void *data, size_t len)
{
    return rqlite_bytes(RQLITE_BLOB, data, len);
}

struct rqlite_param {
    /* NULL: the next by position.  Else for :name, @name and $name, without the sign. */
    const char *name;
    struct rqlite_value value;
};

struct rqlite_statement {
    const char *sql; /* not empty */
    const struct rqlite_param *params;
    size_t n_params;
};

/* --- the client ------------------------------------------------------------------- */

struct rqlite_options {
    /* "host:port[,host:port...]": Raft addresses of some nodes of one cluster, at least
     * one of which has to be up when the client first looks for the leader.  A name may
     * stand for several addresses; "[v6]:port". */
    const char *nodes;
    const char *user, *password; /* NULL: none */
    int64_t timeout_ms;          /* of calls that don't say [10000]; negative: none */
    int64_t connect_timeout_ms;  /* for one node: name, TCP, TLS and greeting [2000] */

    /* TLS, for nodes with -node-cert.  Any of these turns it on, for all nodes; without,
     * everything goes in clear text.  Files are PEM, and are read again when a connection
     * is made and they have changed; what cannot be used then leaves the old in use. */
    bool tls;                       /* on, even if nothing else is needed */
    const char *tls_ca;             /* file: who signs nodes' certificates; NULL: the
                                       authorities that the system trusts */
    const char *tls_cert, *tls_key; /* files, both or neither: shown to nodes that have
                                       -node-verify-client */
    const char *tls_server_name; /* that nodes' certificates must be made for; NULL: the
                                    host of each one's address */
    bool tls_no_verify;          /* take any certificate: encrypted, but to whomever */
};

/* Make a client; it connects when there is something to do.  On RQLITE_OK the caller owns
 * *out and ends it with rqlite_close().  error may be NULL.  RQLITE_INVALID: no such form
 * of address, or a file of tls_... cannot be used; RQLITE_TOO_BIG; RQLITE_NOMEM. */
RQLITE_API enum rqlite_code rqlite_open(struct rqlite **out,
                                        const struct rqlite_options *options,
                                        struct rqlite_error *error);

/* Cancel what is under way, free every call that is left, and the client.  Transactions
 * that are left are rolled back and freed, which may wait for a second.  NULL is
 * allowed.  Not from within on_ready(). */
RQLITE_API void rqlite_close(struct rqlite *db);

/* Raft address of the node that leads, as far as the client knows; "" if it does not.
 * Borrowed until the next call of a function with db. */
RQLITE_API const char *rqlite_leader(const struct rqlite *db);

/* End every call that is under way with RQLITE_CANCELLED, at once where the client's
 * thread waits in rqlite_next().  Any thread, and from signal handlers, as long as db
 * exists. */
RQLITE_API void rqlite_interrupt(struct rqlite *db);

/* --- calls ------------------------------------------------------------------------ */

/* What a read is allowed to see. */
enum rqlite_level {
    RQLITE_WEAK = 0,     /* from the leader's database */
    RQLITE_NONE,         /* from any node's, however old */
    RQLITE_LINEARIZABLE, /* all that was acknowledged before; costs a heartbeat round */
    RQLITE_STRONG,       /* through the Raft log */
    RQLITE_AUTO          /* none on a read-only node, weak on the others */
};

struct rqlite_request {
    const struct rqlite_statement *statements; /* run in order */
    size_t n_statements;                       /* at least 1 */
    bool transaction; /* all or nothing: the first that fails ends it */

    int64_t timeout_ms;    /* of the whole call with all retries, until its last event is
                              taken; 0: the client's; negative: none */
    int64_t db_timeout_ms; /* of each statement in the database; 0: none */

    /* queries */
    enum rqlite_level level;
    int64_t freshness_ms;  /* NONE: fail with RQLITE_STALE if the node has not heard from
                              the leader for so long; 0: never */
    bool freshness_strict; /* count from when the data was committed */
    int64_t linearizable_timeout_ms; /* LINEARIZABLE: for the heartbeat round; 0: the
                                        server's */

    /* Event loops: there is something to take, for the first time, or again after
     * rqlite_try_next() gave RQLITE_AGAIN.  Called from rqlite_process(), and from
     * rqlite_next() while that waits for another call.  In it, calls may be started,
     * taken from, cancelled and freed, this one, too, but not the one that rqlite_next()
     * waits for.  May be NULL. */
    void (*on_ready)(struct rqlite_call *call, void *arg);
    void *arg;
};

/*
 * Start a call; its answer is taken with rqlite_next() or rqlite_try_next().  Neither
 * waits for anything.  On RQLITE_OK the caller owns *out and ends it with rqlite_free();
 * error (may be NULL) and the returned code are about the request alone: RQLITE_INVALID,
 * RQLITE_TOO_BIG, RQLITE_NOMEM.
 *
 * rqlite_execute() runs statements through the Raft log: writes, and reads between them,
 * which see what was written before.  rqlite_query() only reads: writes fail.
 */
RQLITE_API enum rqlite_code rqlite_execute(struct rqlite_call **out, struct rqlite *db,
                                           const struct rqlite_request *request,
                                           struct rqlite_error *error);
RQLITE_API enum rqlite_code rqlite_query(struct rqlite_call **out, struct rqlite *db,
                                         const struct rqlite_request *request,
                                         struct rqlite_error *error);

/* Run an SQL text of any number of statements, such as a dump, as one write; request
 * gives time-out and on_ready() and may be NULL.  Answered by one WRITTEN or FAILED. */
RQLITE_API enum rqlite_code rqlite_script(struct rqlite_call **out, struct rqlite *db,
                                          const char *sql, size_t len,
                                          const struct rqlite_request *request,
                                          struct rqlite_error *error);

struct rqlite_column {
    const char *name;
    const char *declared; /* type as declared, in any case; NULL: none, an expression */
};

/* Each statement has one result, in order:  ( COLUMNS ROW* ROWS_END | WRITTEN | FAILED ),
 * where FAILED may also come in place of ROWS_END. */
enum rqlite_event_kind {
    RQLITE_COLUMNS,  /* columns: a result with rows begins */
    RQLITE_ROW,      /* values, and columns */
    RQLITE_ROWS_END, /* elapsed_ns */
    RQLITE_WRITTEN,  /* last_insert_id, rows_affected, elapsed_ns */
    RQLITE_ERROR     /* text: the statement failed; rows of it that came do not count */
};

struct rqlite_event {
    enum rqlite_event_kind kind;
    size_t statement; /* whose result this is: index in the request */
    /* Valid until the next COLUMNS of the call, or its end. */
    const struct rqlite_column *columns;
    const struct rqlite_value *values;
    size_t n_columns; /* also the number of values */
    int64_t last_insert_id, rows_affected;
    uint64_t elapsed_ns; /* in the database */
    const char *text;    /* SQLite's own */
    size_t text_len;
};

/* Take the next event, waiting for it.  RQLITE_OK: *event is filled.  RQLITE_DONE: there
 * are no more.  Anything else: the call has failed, see rqlite_call_error(); what came
 * before does not count.  From within on_ready() it does not wait: RQLITE_INVALID. */
RQLITE_API enum rqlite_code rqlite_next(struct rqlite_call *call,
                                        struct rqlite_event *event);

/* The same without waiting: RQLITE_AGAIN if nothing is here; on_ready() will tell. */
RQLITE_API enum rqlite_code rqlite_try_next(struct rqlite_call *call,
                                            struct rqlite_event *event);

/* How the call ended; code RQLITE_OK before that and if it succeeded.  Borrowed until
 * rqlite_free(). */
RQLITE_API const struct rqlite_error *rqlite_call_error(const struct rqlite_call *call);

/* After the end: index of the log entry that carried the call; 0: none. */
RQLITE_API uint64_t rqlite_call_index(const struct rqlite_call *call);

/* End the call now with RQLITE_CANCELLED, and tell the server.  Does nothing once it has
 * ended. */
RQLITE_API void rqlite_cancel(struct rqlite_call *call);

/* Cancel the call if it has not ended, and free it.  NULL is allowed. */
RQLITE_API void rqlite_free(struct rqlite_call *call);

/* --- one write, waited for -------------------------------------------------------- */

struct rqlite_written {
    int64_t last_insert_id, rows_affected;
};

/* Execute one statement and wait for its result, which goes to *out (may be NULL).  A
 * statement that fails is RQLITE_SQL.  Rows of a RETURNING clause are passed over. */
RQLITE_API enum rqlite_code rqlite_write(struct rqlite *db, struct rqlite_written *out,
                                         const char *sql,
                                         const struct rqlite_param *params,
                                         size_t n_params, struct rqlite_error *error);

/* --- connections ------------------------------------------------------------------ */

/*
 * A connection behaves as SQLite's does. BEGIN, COMMIT, ROLLBACK and savepoints are plain SQL, and
 * it has its own settings, counters and TEMP objects. A client may have many, which share only its
 * sockets and its thread. Each runs one call at a time.
 *
 * A call whose response is lost is retried, also on a new leader, and never applied twice. If a
 * call in a transaction fails as a whole or is abandoned, the transaction may be aborted: statements
 * then fail with RQLITE_ABORTED until ROLLBACK.
 */

enum rqlite_conn_flag {
    /* A transaction that starts with a write does not wait for the write lease. */
    RQLITE_CONN_CONCURRENT = 1,
    RQLITE_CONN_TRANSACTION_TEMP = 2 /* TEMP objects end with their transaction */
};

/* Sends nothing. On RQLITE_OK the caller owns *out until rqlite_conn_close() or rqlite_close().
 * RQLITE_INVALID: an unknown flag; RQLITE_NOMEM. */
RQLITE_API enum rqlite_code rqlite_conn_open(struct rqlite_conn **out, struct rqlite *db,
                                             unsigned flags, struct rqlite_error *error);

/* Roll back, drop TEMP objects and free conn. A call in progress is cancelled, and the caller must
 * still free it. Waits for up to a second, except within on_ready(). NULL is allowed. */
RQLITE_API void rqlite_conn_close(struct rqlite_conn *conn);

/* Start a call, as rqlite_execute() does, with any SQL. Execution stops at the first error. A string
 * of several statements has one result: that of its last statement, or the error. Empty SQL does
 * nothing. After a write with an unknown outcome, SQL that calls last_insert_rowid() or another
 * counter fails until a later write sets that counter. */
RQLITE_API enum rqlite_code rqlite_conn_run(struct rqlite_call **out,
                                            struct rqlite_conn *conn,
                                            const struct rqlite_request *request,
                                            struct rqlite_error *error);

/* Run sql, wait for it, and discard its rows. A statement that fails is RQLITE_SQL. */
RQLITE_API enum rqlite_code rqlite_conn_exec(struct rqlite_conn *conn, const char *sql,
                                             const struct rqlite_param *params,
                                             size_t n_params, struct rqlite_error *error);

/* As sqlite3_interrupt(): cancel the call in progress on the server, even a write. Safe from any
 * thread and from signal handlers while conn is open. Unless the call finishes first, its statement
 * fails with SQLITE_INTERRUPT, and a write rolls back its transaction. A call that has no node at
 * the moment ends as by rqlite_cancel(). */
RQLITE_API void rqlite_conn_interrupt(struct rqlite_conn *conn);

/* As their sqlite3_ namesakes, after the last call. They send nothing. */
RQLITE_API int64_t rqlite_conn_last_insert_rowid(const struct rqlite_conn *conn);
RQLITE_API int64_t rqlite_conn_changes(const struct rqlite_conn *conn);
RQLITE_API int64_t rqlite_conn_total_changes(const struct rqlite_conn *conn);
RQLITE_API bool rqlite_conn_get_autocommit(const struct rqlite_conn *conn);
/* 0 unless a statement of the last call failed. */
RQLITE_API int rqlite_conn_extended_errcode(const struct rqlite_conn *conn);

/* --- transactions ----------------------------------------------------------------- */

/*
 * A transaction sees one state of the database and its own changes.  Nobody waits for it and it
 * waits for nobody: its COMMIT succeeds only if all that it was told still holds, and then it is
 * as if it had run alone at that moment.  Else nothing of it is done: RQLITE_ABORTED.
 *
 * Only calls that are started with the transaction are in it; the client's others go on beside
 * it, and a client may have many.  It has one call at a time, which has to be taken until
 * RQLITE_DONE.  A statement that fails leaves it open, as in SQLite.  But a call that fails as a
 * whole, or is cancelled or freed before its end, loses it; so does the loss of its leader, and
 * idling for -tx-idle-timeout.  A lost transaction refuses everything with RQLITE_ABORTED until
 * rqlite_rollback(): no later statement runs outside it.
 *
 * A call whose answer is lost on the way is sent again, and not run twice.  A COMMIT is asked
 * again of whichever node leads, until its time is up; only then its error says `unknown`.
 */

/* Make a transaction.  Nothing is sent: it begins with its first call, whose level may be
 * RQLITE_LINEARIZABLE; all others mean RQLITE_WEAK, and later calls' are ignored.  On RQLITE_OK
 * the caller owns *out until rqlite_commit() succeeds, or rqlite_rollback().  RQLITE_NOMEM. */
RQLITE_API enum rqlite_code rqlite_begin(struct rqlite_tx **out, struct rqlite *db,
                                         struct rqlite_error *error);

/* As rqlite_execute(), rqlite_query() and rqlite_write(), but within tx.  `transaction` in a
 * request makes a savepoint of it.  COMMIT and END are no statements here: RQLITE_INVALID. */
RQLITE_API enum rqlite_code rqlite_tx_execute(struct rqlite_call **out,
                                              struct rqlite_tx *tx,
                                              const struct rqlite_request *request,
                                              struct rqlite_error *error);
RQLITE_API enum rqlite_code rqlite_tx_query(struct rqlite_call **out,
                                            struct rqlite_tx *tx,
                                            const struct rqlite_request *request,
                                            struct rqlite_error *error);
RQLITE_API enum rqlite_code rqlite_tx_write(struct rqlite_tx *tx,
                                            struct rqlite_written *out, const char *sql,
                                            const struct rqlite_param *params,
                                            size_t n_params, struct rqlite_error *error);

/*
 * Commit, and wait for it.  RQLITE_OK: it is committed, and tx is freed.  After anything else tx
 * is still the caller's, who ends it with rqlite_rollback():
 *
 *     RQLITE_ABORTED   a conflict, or it was lost
 *     RQLITE_SQL       a deferred foreign key is violated; it is still open, as in SQLite
 *     error->unknown   no leader answered in time.  Call this again, for up to 24 hours, to
 *                      hear what became of it; a rollback does not undo it
 *
 * From within on_ready() it does not wait: RQLITE_INVALID, unless there is nothing to wait for.
 */
RQLITE_API enum rqlite_code rqlite_commit(struct rqlite_tx *tx,
                                          struct rqlite_error *error);

/* Start the COMMIT as a call: for event loops, and to send the last statements with it, which
 * saves a round trip.  These run once, at the moment of the commit, so they cannot conflict; the
 * first of them that fails undoes all.  request may be NULL, or without statements.  COMMIT has
 * the result after theirs: RQLITE_DONE without an RQLITE_ERROR before it says that tx is
 * committed.  tx is not freed: rqlite_commit() then does that at once. */
RQLITE_API enum rqlite_code rqlite_tx_commit(struct rqlite_call **out,
                                             struct rqlite_tx *tx,
                                             const struct rqlite_request *request,
                                             struct rqlite_error *error);

/* Give tx up, unless it is committed, and free it; a call of it that is under way is cancelled,
 * and stays the caller's.  It cannot fail: what is not committed is never done.  Waits at most a
 * second for the leader to hear of it, from within on_ready() not at all.  NULL is allowed. */
RQLITE_API void rqlite_rollback(struct rqlite_tx *tx);

struct rqlite_retry {
    int attempts; /* the first included [20] */
    /* The pause after an attempt is random: after the first up to pause_ms [2], then up to
     * twice as long each time, but never over pause_max_ms [500]. */
    int64_t pause_ms, pause_max_ms;
};

/* What a transaction does.  RQLITE_OK or RQLITE_DONE: commit it; anything else: give it up, and
 * *error (never NULL) may say why.  It may run several times, so it should do nothing outside tx
 * that cannot be done twice.  It may commit by itself; tx is freed for it in any case. */
typedef enum rqlite_code (*rqlite_tx_body)(struct rqlite_tx *tx, void *arg,
                                           struct rqlite_error *error);

/* Begin, run body, commit; and all that again after a conflict or a lost transaction.
 * After a conflict it waits for the write lease (BEGIN IMMEDIATE), unless body sends its own
 * BEGIN, and retries if that wait times out.
 * RQLITE_ABORTED or RQLITE_BUSY: the attempts are used up.
 * Any other failure, of body or of a call, ends it at
 * once, and nothing was done unless error says `unknown`.  rqlite_interrupt() ends the pauses,
 * too.  retry and error may be NULL.  From within on_ready(): RQLITE_INVALID. */
RQLITE_API enum rqlite_code rqlite_transact(struct rqlite *db,
                                            const struct rqlite_retry *retry,
                                            struct rqlite_error *error, void *arg,
                                            rqlite_tx_body body);

/* --- changes ---------------------------------------------------------------------- */

enum rqlite_from {
    RQLITE_FROM_NOW = 0, /* behind what the node that is asked has applied */
    RQLITE_FROM_INDEX,   /* behind since */
    RQLITE_FROM_SNAPSHOT /* first the rows there are, as inserts */
};

struct rqlite_changes_request {
    enum rqlite_from from;
    uint64_t
        since; /* of the last RQLITE_CHANGES_END that was dealt with, or of a write */
    const char *const *tables; /* only rows of these, at most 256; none: of all */
    size_t n_tables;
    bool ddl; /* RQLITE_CHANGE_DDL, too; of all tables */
    /* For how long no node may serve it, each time; 0: the client's; negative: for ever. */
    int64_t timeout_ms;
    void (*on_ready)(struct rqlite_call *call, void *arg); /* as in rqlite_request */
    void *arg;
};

/* What comes is  ( SNAPSHOT change* )*  READY  ( change* END )* */
enum rqlite_change_kind {
    RQLITE_CHANGE_INSERT, /* table, new_row_id, columns, after */
    RQLITE_CHANGE_UPDATE, /* table, both ids, columns, before, after */
    RQLITE_CHANGE_DELETE, /* table, old_row_id, columns, before */
    RQLITE_CHANGE_DDL,    /* sql has changed the schema */
    RQLITE_CHANGE_LOAD,   /* a load, whose rows are not told: a copy begins anew */
    /* The rows there are follow.  If it comes again they broke off: drop those you have. */
    RQLITE_CHANGES_SNAPSHOT,
    RQLITE_CHANGES_READY, /* once: the changes behind index follow */
    /* All up to index has been given.  It ends each entry, and comes alone now and then when
     * entries had nothing for you. */
    RQLITE_CHANGES_END
};

struct rqlite_change {
    enum rqlite_change_kind kind;
    uint64_t index;   /* of the entry in the log */
    uint64_t time_ms; /* its time, since 1970; 0 in a snapshot, and where no change is */
    uint32_t commit;  /* so many commits of that entry have changed something before */
    const char *table, *sql;                   /* "" where there is none */
    int64_t new_row_id, old_row_id;            /* 0 where there is none */
    const char *const *columns;                /* names of those that are stored */
    const struct rqlite_value *before, *after; /* one for each column, or NULL */
    size_t n_columns;
};

/*
 * Start a call that follows what changes, in the order of the log; it needs the permissions
 * `query` and `changes`.
 * When its node fails, stops or is cut off it goes on at the next one that the client knows, just
 * behind what was taken: nothing is missing, nothing comes twice.  So name several nodes.  It
 * never says RQLITE_DONE, and is ended with rqlite_free().  error and the code are as for
 * rqlite_execute().
 */
RQLITE_API enum rqlite_code rqlite_follow(struct rqlite_call **out, struct rqlite *db,
                                          const struct rqlite_changes_request *request,
                                          struct rqlite_error *error);
/* The same, for a `since` that was saved with its rqlite_change_cluster(). A restored cluster
 * reuses indexes, and refuses those of another. 0: not checked. */
RQLITE_API enum rqlite_code
rqlite_follow_cluster(struct rqlite_call **out, struct rqlite *db,
                      const struct rqlite_changes_request *request, uint64_t cluster_id,
                      struct rqlite_error *error);
/* After RQLITE_CHANGES_READY: the cluster that the indexes belong to, or 0 if it is unknown. */
RQLITE_API uint64_t rqlite_change_cluster(const struct rqlite_call *call);

/*
 * As rqlite_next() and rqlite_try_next(), for these calls; each kind refuses the other's with
 * RQLITE_INVALID.  What came before a failure counts, up to the last READY or END.
 *
 *     RQLITE_TOO_OLD       no node that answers has the changes any more; the text says from where
 *                          on one does.  Begin with RQLITE_FROM_SNAPSHOT
 *     RQLITE_UNSUPPORTED   they all keep none, or are of an older version
 *     RQLITE_INVALID       the position belongs to another cluster
 */
RQLITE_API enum rqlite_code rqlite_next_change(struct rqlite_call *call,
                                               struct rqlite_change *change);
RQLITE_API enum rqlite_code rqlite_try_next_change(struct rqlite_call *call,
                                                   struct rqlite_change *change);

enum { RQLITE_LEGACY_ALTER_TABLE = 1, RQLITE_FOREIGN_KEYS = 2 };
/* After RQLITE_CHANGE_DDL: the PRAGMAs that a copy must turn on for its sql, as those bits. */
RQLITE_API unsigned rqlite_change_pragmas(const struct rqlite_call *call);

/* --- event loops ------------------------------------------------------------------ */

/* A descriptor that polls readable when rqlite_process() has something to do.  It stays
 * the same and is the client's: only poll it (POLLIN; level-triggered).  -1: out of
 * memory or descriptors. */
RQLITE_API int rqlite_fd(struct rqlite *db);

/* Do what can be done without waiting: read, write, connect, give up what took too long,
 * and call on_ready().  Also useful now and then in programs that only wait, to answer
 * the keep-alive pings of servers, which else close the connection after some 15 idle
 * seconds; the next call then makes a new one.  RQLITE_INVALID: from within on_ready().
 */
RQLITE_API enum rqlite_code rqlite_process(struct rqlite *db);

#ifdef __cplusplus
}
#endif

#endif
