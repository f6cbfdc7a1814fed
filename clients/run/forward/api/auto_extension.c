/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/api/auto_extension.h"

#include <pthread.h>

typedef void (*opaque_entry)(void);
typedef int (*entry_point)(sqlite3 *, char **, const sqlite3_api_routines *);

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct buf entries; /* of opaque_entry */
static const sqlite3_api_routines *_Atomic routines;
static _Thread_local bool opening_mirror;

static void auto_extension_lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void auto_extension_unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

__attribute__((constructor)) static void auto_extension_init(void)
{
    pthread_atfork(auto_extension_lock, auto_extension_unlock, auto_extension_unlock);
}

/* Under the lock. NULL after the last. */
static opaque_entry *auto_extension_at(size_t i)
{
    return i < entries.len / sizeof(opaque_entry)
               ? (opaque_entry *)(void *)entries.data + i
               : NULL;
}

static opaque_entry *auto_extension_find(opaque_entry entry)
{
    opaque_entry *slot;

    for (size_t i = 0; (slot = auto_extension_at(i)) && *slot != entry;) i++;
    return slot;
}

static int auto_extension_dispatch(sqlite3 *db, char **error,
                                   const sqlite3_api_routines *api)
{
    int code = SQLITE_OK;

    routines = api;
    for (size_t i = 0; !opening_mirror && !code; i++) {
        auto_extension_lock();
        opaque_entry entry = auto_extension_at(i) ? *auto_extension_at(i) : NULL;

        auto_extension_unlock();
        if (!entry) break;
        code = ((entry_point)entry)(db, error, api);
    }
    return code;
}

struct session *auto_extension_new_session(const char *path, int open_flags)
{
    opening_mirror = true;
    struct session *s = session_new(path, open_flags);

    opening_mirror = false;
    return s;
}

int auto_extension_load(struct session *s)
{
    char *error = NULL;
    int code = routines ? auto_extension_dispatch(s->db, &error, routines) : SQLITE_OK;

    if (code)
        session_fail(s, code, "automatic extension loading failed: %s",
                     error ? error : "");
    sqlite3_free(error);
    return code ? code : session_status(s, SQLITE_OK);
}

int sqlite3_auto_extension(opaque_entry entry)
{
    int code = entry ? REAL(auto_extension)((opaque_entry)auto_extension_dispatch)
                     : SQLITE_MISUSE;

    auto_extension_lock();
    if (!code && !auto_extension_find(entry)) buf_append(&entries, &entry, sizeof entry);
    if (entries.error) code = SQLITE_NOMEM;
    auto_extension_unlock();
    return code;
}

int sqlite3_cancel_auto_extension(opaque_entry entry)
{
    auto_extension_lock();
    opaque_entry *slot = auto_extension_find(entry);

    if (slot) {
        entries.len -= sizeof entry;
        memmove(slot, slot + 1, (size_t)(entries.data + entries.len - (uint8_t *)slot));
    }
    auto_extension_unlock();
    return slot != NULL;
}

void sqlite3_reset_auto_extension(void)
{
    auto_extension_lock();
    buf_clear(&entries);
    auto_extension_unlock();
    REAL(reset_auto_extension)();
}
