/* SPDX-License-Identifier: MIT */
/* Callbacks. The session keeps them, so that they never observe the mirror's own work. */
#include "clients/run/forward/api/api.h"

static void *hooks_exchange(void **slot, void *context)
{
    void *old = *slot;

    *slot = context;
    return old;
}

typedef int (*commit_hook)(void *);
typedef void (*rollback_hook)(void *);
typedef void (*trace_hook)(void *, const char *);
typedef void (*profile_hook)(void *, const char *, sqlite3_uint64);
typedef void (*update_hook)(void *, int, const char *, const char *, sqlite3_int64);
typedef void (*preupdate_hook)(void *, sqlite3 *, int, const char *, const char *,
                               sqlite3_int64, sqlite3_int64);
typedef int (*wal_hook)(void *, sqlite3 *, const char *, int);

#define HOOK(name, field)                                                                \
    void *sqlite3_##name(sqlite3 *db, field##_hook callback, void *context)              \
    {                                                                                    \
        struct session *s = API_SESSION(db);                                             \
        if (!s) return REAL(name)(db, callback, context);                                \
        API_ENTER(s);                                                                    \
        s->callbacks.field = callback;                                                   \
        return hooks_exchange(&s->callbacks.field##_arg, context);                       \
    }
HOOK(commit_hook, commit)
HOOK(rollback_hook, rollback)
HOOK(profile, profile)
HOOK(update_hook, update)
HOOK(preupdate_hook, preupdate)
HOOK(wal_hook, wal)

/* SQLite implements this with a WAL hook, which must not count as the application's. */
int sqlite3_wal_autocheckpoint(sqlite3 *db, int pages)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(wal_autocheckpoint)(db, pages);
    API_ENTER(s);
    s->callbacks.wal = false;
    return REAL(wal_autocheckpoint)(db, pages);
}

void *sqlite3_trace(sqlite3 *db, trace_hook callback, void *context)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(trace)(db, callback, context);
    API_ENTER(s);
    s->callbacks.trace_mask = 0;
    s->callbacks.trace_text = callback;
    return hooks_exchange(&s->callbacks.trace_arg, context);
}

int sqlite3_trace_v2(sqlite3 *db, unsigned mask,
                     int (*callback)(unsigned, void *, void *, void *), void *context)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(trace_v2)(db, mask, callback, context);
    API_ENTER(s);
    s->callbacks.trace_text = NULL;
    s->callbacks.trace_mask = callback ? mask : 0;
    s->callbacks.trace = callback;
    s->callbacks.trace_arg = context;
    return SQLITE_OK;
}

void sqlite3_progress_handler(sqlite3 *db, int period, int (*callback)(void *),
                              void *context)
{
    struct session *s = API_SESSION(db);

    if (!s) {
        REAL(progress_handler)(db, period, callback, context);
        return;
    }
    API_ENTER(s);
    s->callbacks.progress = period > 0 ? callback : NULL;
    s->callbacks.progress_arg = context;
    s->callbacks.progress_period = period;
}

int sqlite3_set_authorizer(sqlite3 *db,
                           int (*callback)(void *, int, const char *, const char *,
                                           const char *, const char *),
                           void *context)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(set_authorizer)(db, callback, context);
    API_ENTER(s);
    s->callbacks.authorize = callback;
    s->callbacks.authorize_arg = context;
    s->generation++;
    return REAL(set_authorizer)(db, plan_authorize, s); /* expires the statements */
}
