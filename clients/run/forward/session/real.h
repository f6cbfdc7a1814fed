/* SPDX-License-Identifier: MIT */
/*
 * The application's SQLite. Our exports shadow its symbols, so every call that must reach it
 * goes through REAL(). Functions that we do not replace are called by name. Any thread.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_REAL_H
#define CLIENTS_RUN_FORWARD_SESSION_REAL_H

#define SQLITE_ENABLE_PREUPDATE_HOOK
#define SQLITE_ENABLE_SESSION
#define SQLITE_API __attribute__((visibility("default")))
#include <sqlite3.h>
#include <stdbool.h>

/* It may be newer than the one that this was built with. */
#if SQLITE_VERSION_NUMBER < 3041000
SQLITE_API int sqlite3_is_interrupted(sqlite3 *db);
#endif
#if SQLITE_VERSION_NUMBER < 3043000
SQLITE_API int sqlite3_stmt_explain(sqlite3_stmt *statement, int mode);
#endif

#define REAL_SYMBOL(name)                                                                \
    (__extension__({                                                                     \
        static void *_Atomic cached;                                                     \
        void *real_known = cached;                                                       \
        (__typeof__(&(name)))(real_known ? real_known : real_find(#name, &cached));      \
    }))
#define REAL(name) REAL_SYMBOL(sqlite3_##name)

void *real_find(const char *name, void *_Atomic *cached);
/* Is the code at this address SQLite's or ours, and not the application's? */
bool real_is_library_code(const void *address);

#endif
