/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/api/api.h"

#include <pthread.h>

#include "clients/run/forward/session/execute.h"
#include "core/base/map.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct map handles;
static _Atomic uint64_t handles_version;

static _Thread_local struct {
    struct session *entered;
    volatile bool locking;
    /* The latest two lookups, so that using a statement and its connection takes no lock. */
    struct api_lookup {
        const void *handle;
        void *object;
        uint64_t version;
    } recent[2];
} thread;

static void api_lock(void)
{
    thread.locking = true;
    pthread_mutex_lock(&mutex);
}

static void api_unlock(void)
{
    pthread_mutex_unlock(&mutex);
    thread.locking = false;
}

/* First, so that fork() takes this lock last: SQLite calls our exports under the others. */
__attribute__((constructor(101))) static void api_init(void)
{
    pthread_atfork(api_lock, api_unlock, api_unlock);
}

bool api_register(const void *key, void *object)
{
    api_lock();
    enum err e = map_put(&handles, key, sizeof(void *), object, NULL);

    handles_version++;
    api_unlock();
    return e == ERR_OK;
}

void api_unregister(const void *handle)
{
    api_lock();
    map_remove(&handles, &handle, sizeof handle);
    handles_version++;
    api_unlock();
}

__attribute__((noinline)) static void *api_look_up(const void *handle)
{
    api_lock();
    void *object = map_get(&handles, &handle, sizeof handle);

    thread.recent[1] = thread.recent[0];
    thread.recent[0] = (struct api_lookup){handle, object, handles_version};
    api_unlock();
    return object;
}

void *api_find(const void *handle)
{
    for (int i = 0; i < 2; i++)
        if (thread.recent[i].handle == handle &&
            thread.recent[i].version == handles_version)
            return thread.recent[i].object;
    return api_look_up(handle);
}

bool api_interrupt(sqlite3 *db)
{
    if (thread.locking) return true; /* dropping it is better than a deadlock */
    api_lock();
    struct session *s = map_get(&handles, &db, sizeof(void *));

    if (s) s->interrupted = true;
    api_unlock();
    return s;
}

struct session *api_session(sqlite3 *db, const void *caller)
{
    struct session *s = api_find(db);

    return s && s == thread.entered && real_is_library_code(caller) ? NULL : s;
}

struct statement *api_statement(sqlite3_stmt *handle, const void *caller)
{
    struct statement *t = api_find(handle);

    return t && t->session == thread.entered && real_is_library_code(caller) ? NULL : t;
}

bool api_is_entered(void)
{
    return thread.entered;
}

/* Release the calls that never returned. */
static void api_unwind(struct session *s, int depth)
{
    for (; s->depth > depth; s->depth--) sqlite3_mutex_leave(sqlite3_db_mutex(s->db));
}

struct api_scope api_enter(struct session *s, struct frame frame)
{
    struct session *outer = thread.entered;

    sqlite3_mutex_enter(sqlite3_db_mutex(s->db));
    if (s->depth && frame_is_gone(s->frame, frame)) {
        if (outer == s) outer = NULL;
        thread.entered = s;
        s->frame = frame;
        execute_recover(s);
        api_unwind(s, 0);
    }
    struct api_scope scope = {s, outer, s->depth, s->evaluating};

    if (s->depth++ == 0) s->frame = frame;
    thread.entered = s;
    return scope;
}

void api_leave(struct api_scope *scope)
{
    struct session *s = scope->session;

    api_unwind(s, scope->depth + 1);
    s->evaluating = scope->evaluating;
    bool unused = --s->depth == 0 && s->closed && !s->users;

    thread.entered = scope->outer;
    sqlite3_mutex_leave(sqlite3_db_mutex(s->db));
    if (!unused) return;
    api_unregister(s->db);
    session_free(s);
}
