/* SPDX-License-Identifier: MIT */
/*
 * chance: the random numbers that SQLite draws for itself.
 *
 * SQLite has one generator for the whole process, behind sqlite3_randomness().  Most of
 * what it gives leaves no trace in the data: names of temporary files, salts of a WAL.
 * Two uses do.  A table whose largest rowid is taken gets its next rows at random places
 * (https://sqlite.org/autoinc.html), and from the sixth column of one name on, CREATE
 * TABLE AS and views call them by random numbers.  These have to be the same on every
 * node, whatever other threads draw at the same time.
 *
 * So the generator keeps nothing from one call to the next.  SQLite asks the default VFS
 * for a new seed on the first call after sqlite3_randomness(0, NULL), and we make every
 * call such a first one: the generator is used under a mutex of its own, which is ours
 * (SQLITE_CONFIG_MUTEX), and whoever takes it forgets the old seed.  The seed then comes
 * from chance_give_seed(), on the thread that wants it.  No thread can disturb another, as
 * there is nothing left that they share.
 *
 * While a thread works on a statement of an entry, its seed follows from the entry and
 * from the number of rows that it has changed so far.  A seed serves for many calls: a
 * node that spills its cache in the middle draws a salt that others do not draw, and
 * still finds the same free rowid as they do.  It changes in the end, so that who looks
 * for a free name or rowid gets on.
 */
#include <sqlite3.h>
#include <pthread.h>
#include <string.h>
#include <sys/random.h>

#include "core/db/sql/chance.h"
#include "core/base/rand.h"
#include "core/db/sql/row_hash.h"

enum { CALLS_PER_SEED = 64 /* SQLite tries 100 times to find a free rowid */ };

static _Thread_local struct db_chance *here; /* NULL: this thread may differ */
static uint64_t own;                         /* set once, before anybody asks */

/* --- seeds -------------------------------------------------------------------------- */

void chance_begin(struct db_chance *c, uint64_t seed, const uint64_t *rows)
{
    *c = (struct db_chance){.seed = seed, .rows = rows};
    here = c;
}

bool chance_end(void)
{
    bool drawn = here && here->drawn;
    here = NULL;
    return drawn;
}

void chance_fill(void *out, size_t len)
{
    for (size_t got = 0; got < len;) {
        ssize_t n = getrandom((char *)out + got, len - got, 0);
        if (n > 0) got += (size_t)n;
    }
}

uint64_t chance_key(void)
{
    return here ? here->seed : own;
}

uint64_t chance_own(void)
{
    return own;
}

static int chance_give_seed(sqlite3_vfs *v, int len, char *out)
{
    struct db_chance *c = here;
    struct rand r;

    (void)v;
    if (!c) {
        chance_fill(out, (size_t)len);
        return len;
    }
    c->drawn = true;
    if (c->rows && c->at_row != *c->rows) {
        c->at_row = *c->rows;
        c->calls = 0;
    }
    rand_init(&r, row_hash_mum(c->seed ^ c->at_row, 0xa0761d6478bd642f) ^
                      c->calls++ / CALLS_PER_SEED);
    rand_fill(&r, out, (size_t)len);
    return len;
}

/* --- the mutex ---------------------------------------------------------------------- */

static sqlite3_mutex_methods usual;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static _Thread_local int depth;

/* SQLite only ever hands it back to us. */
static sqlite3_mutex *chance_generator(void)
{
    return (sqlite3_mutex *)(void *)&lock;
}

static sqlite3_mutex *chance_mutex_alloc(int type)
{
    return type == SQLITE_MUTEX_STATIC_PRNG ? chance_generator()
                                            : usual.xMutexAlloc(type);
}

static void chance_mutex_free(sqlite3_mutex *m)
{
    if (m != chance_generator()) usual.xMutexFree(m);
}

static void chance_mutex_enter(sqlite3_mutex *m)
{
    if (m != chance_generator()) {
        usual.xMutexEnter(m);
    } else if (depth++ == 0) {
        pthread_mutex_lock(&lock);
        sqlite3_randomness(0, NULL); /* comes back here, one deeper */
    }
}

static int chance_mutex_try(sqlite3_mutex *m)
{
    if (m != chance_generator()) return usual.xMutexTry(m);
    chance_mutex_enter(m);
    return SQLITE_OK;
}

static void chance_mutex_leave(sqlite3_mutex *m)
{
    if (m != chance_generator())
        usual.xMutexLeave(m);
    else if (--depth == 0)
        pthread_mutex_unlock(&lock);
}

void chance_configure(void)
{
    static sqlite3_vfs files;
    sqlite3_mutex_methods ours;

    chance_fill(&own, sizeof own);
    /* It knows the usual methods once it has run, and tells them while it does not. */
    sqlite3_initialize();
    sqlite3_shutdown();
    sqlite3_config(SQLITE_CONFIG_GETMUTEX, &usual);
    ours = usual;
    ours.xMutexAlloc = chance_mutex_alloc;
    ours.xMutexFree = chance_mutex_free;
    ours.xMutexEnter = chance_mutex_enter;
    ours.xMutexTry = chance_mutex_try;
    ours.xMutexLeave = chance_mutex_leave;
    sqlite3_config(SQLITE_CONFIG_MUTEX, &ours);
    sqlite3_initialize();

    files = *sqlite3_vfs_find(NULL);
    files.pNext = NULL;
    files.zName = "rq-files";
    files.xRandomness = chance_give_seed;
    sqlite3_vfs_register(&files, 1);
}
