/* SPDX-License-Identifier: MIT */
/*
 * The exported sqlite3_* functions. Each looks up its handle, and passes a call on any
 * other database to the system's SQLite. ../symbols.txt classifies all of them.
 *
 * SQLite also calls its own exports while it works on the mirror. Those calls pass
 * through, unlike the ones that an application's callback makes at the same time.
 */
#ifndef CLIENTS_RUN_FORWARD_API_API_H
#define CLIENTS_RUN_FORWARD_API_API_H

#include "clients/run/forward/session/statement.h"

#define API_SESSION(db)       api_session((db), __builtin_return_address(0))
#define API_STATEMENT(handle) api_statement((handle), __builtin_return_address(0))
/* Hold the session's mutex until the end of the block. At most once per stack frame. */
#define API_ENTER(s)                                                                     \
    __attribute__((cleanup(api_leave), unused)) struct api_scope scope =                 \
        api_enter(s, FRAME_CURRENT)

struct api_scope {
    struct session *session, *outer;
    int depth, evaluating;
};

/* NULL if the call belongs to the system's SQLite. */
struct session *api_session(sqlite3 *db, const void *caller);
struct statement *api_statement(sqlite3_stmt *handle, const void *caller);
bool api_is_entered(void); /* is this thread inside a call on a session? */
struct api_scope api_enter(struct session *s, struct frame frame);
/* Frees a closed session that has no more users. */
void api_leave(struct api_scope *scope);

/* Handles of all types, for any thread. The key is the address of a field that holds the
 * handle, and must stay valid until it is removed. */
bool api_register(const void *key, void *object);
void api_unregister(const void *handle);
void *api_find(const void *handle);
/* Safe in a signal handler. Returns false if the handle is not a session's. */
bool api_interrupt(sqlite3 *db);

static inline int api_code(const struct session *s, int code)
{
    return s->extended_codes ? code : code & 0xff;
}

/* As statement_prepare() and statement_finalize(), with a registered handle. */
int api_prepare(struct session *s, const char *sql, int len, unsigned flags,
                struct statement **out, const char **tail);
int api_finalize(struct statement *t);
int api_exec(struct session *s, const char *sql, sqlite3_callback callback,
             void *context);

#endif
