/* SPDX-License-Identifier: MIT */
/*
 * The application's connection to the replicated database.
 *
 * Its handle is a real connection to the mirror: an in-memory database with the cluster's
 * schema and no rows. SQLite prepares statements there, and the cluster runs them.
 *
 * In this directory, a function that returns int returns an extended SQLite code, and has
 * stored any error in the session. The caller holds the handle's mutex.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_SESSION_H
#define CLIENTS_RUN_FORWARD_SESSION_SESSION_H

#include "clients/run/forward/session/frame.h"
#include "clients/run/forward/session/remote.h"
#include "clients/run/forward/session/replica.h"
#include "clients/run/forward/session/snapshot.h"
#include "clients/run/forward/session/transaction.h"

/* Ends the messages about what only a real file can do. */
#define SESSION_REMEDY "; rqlite-run --pages supports this"

enum extension_kind {
    EXTENSION_SCALAR,   /* deterministic, so a call table can replace it */
    EXTENSION_VOLATILE, /* scalar, but each call may have another result */
    EXTENSION_FUNCTION, /* any other function */
    EXTENSION_COLLATION,
    EXTENSION_MODULE
};

typedef void (*step_callback)(sqlite3_context *, int, sqlite3_value **);
typedef void (*final_callback)(sqlite3_context *);
typedef int (*compare_callback)(void *, int, const void *, int, const void *);

/* What registers a function or a collation with another connection. */
struct extension_code {
    int flags;
    void *context;
    step_callback scalar, step, inverse;
    final_callback final, value;
    compare_callback compare;
};

/* Application code that is registered with the mirror. */
struct extension {
    struct extension *next;
    enum extension_kind kind;
    int arguments;
    struct extension_code code;
    char name[];
};

struct callbacks {
    int (*authorize)(void *, int, const char *, const char *, const char *, const char *);
    int (*busy)(void *, int);
    int (*progress)(void *);
    int (*trace)(unsigned, void *, void *, void *);
    void (*trace_text)(void *, const char *);
    void (*profile)(void *, const char *, sqlite3_uint64);
    void *authorize_arg, *busy_arg, *progress_arg, *trace_arg, *profile_arg, *commit_arg,
        *rollback_arg, *update_arg, *preupdate_arg, *wal_arg;
    unsigned trace_mask;
    int progress_period;
    bool commit, rollback, update, preupdate,
        wal; /* these cannot be called, so writes fail */
};

/* What the outermost statement must undo, even if a callback leaves it by longjmp(). */
struct running {
    struct statement *statement;
    sqlite3_stmt *evaluator; /* the function call in progress */
    bool suspended_keys;
};

struct session {
    sqlite3 *db;
    const char *filename;
    bool read_only, extended_codes, open_failed, closed;
    int depth;          /* nested API calls */
    struct frame frame; /* of the outermost one */
    struct running running;
    int default_length_limit;
    int active; /* statements that have been stepped and not reset */
    int users;  /* open statements and blobs */
    _Atomic bool interrupted;
    _Atomic int code;
    int error_offset;
    char *message;
    sqlite3_value *message16;
    sqlite3_stmt *echo;
    struct counters counters; /* the server's, plus the effects of local statements */
    struct remote remote;
    struct tx_state tx;
    struct journal journal; /* of the open transaction */
    struct snapshot snapshot;
    struct replica replica;
    int writers;         /* unfinished statements with RETURNING */
    uint64_t seen_index; /* of the last change that PRAGMA data_version has counted */
    int64_t data_version;
    struct callbacks callbacks;
    struct extension *extensions;
    struct plan *plan;       /* being filled by the authorizer */
    unsigned generation;     /* changes when plans become invalid */
    uint32_t schema_version; /* the cluster's, if has_schema */
    bool has_schema, mirror_used;
    char schema_gap[256];    /* describes an object that the mirror lacks, or is empty */
    bool schema_uncommitted; /* a rollback may change the mirror's schema */
    bool holds_rows;         /* a local statement has filled the mirror */
    int evaluating;          /* depth of statements that may be calling the application */
};

struct saved_error {
    int code;
    char *message; /* owned; may be NULL */
};

struct session *session_new(const char *path, int open_flags);
/* Roll back and free. Closes the mirror, so its mutex must not be held. */
void session_free(struct session *s);
/* Make changes() and total_changes() on db return the session's. Stores no error. */
int session_register_counters(struct session *s, sqlite3 *db);

int session_fail(struct session *s, int code, const char *format, ...) PRINTF_LIKE(3, 4);
/* Store a code with SQLite's standard message. */
int session_status(struct session *s, int code);
/* Store the outcome of a call on the mirror. */
int session_check(struct session *s, int code);
int session_refuse(struct session *s, const char *what);
const char *session_message(const struct session *s);
/* Take the error out of the session during cleanup. If there was one, restoring it
 * replaces any later error. */
struct saved_error session_save_error(struct session *s);
int session_restore_error(struct session *s, struct saved_error error);
/* A progress handler: checks for an interrupt, and calls the application's. */
int session_is_cancelled(void *session);

/* A real value, so that type conversions are SQLite's. The caller frees it. */
sqlite3_value *session_make_value(struct session *s, struct value v);
sqlite3_value *session_make_text16(struct session *s, const void *text, int64_t len,
                                   int encoding);
bool session_is_attached(struct session *s, const char *schema);

#endif
