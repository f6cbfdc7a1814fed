/* SPDX-License-Identifier: MIT */
/*
 * functions: random() and its like on the write connection, the same on every node
 * [E1], and on readers without SQLite's own generator, of which a process has
 * one.
 *
 * Registered under the built-in names, so defaults, triggers and views use them, too. The
 * generator is seeded from the entry's key, its seed and the number of the statement in it; every
 * call takes the next number, so rows differ.
 */
#include <stdio.h>
#include <string.h>

#include "core/db/conn/conn.h"
#include "core/db/sql/math.h"
#include "core/db/sql/row_hash.h"

/*
 * FTS5 gives each cursor a number, and a hidden column shows it.  It counts from the time
 * when the connection was opened, behind what it shows of itself (fts5_main.c, struct
 * Fts5Global: api, db, iNextId).  NULL if it isn't there.
 */
static int64_t *functions_find_fts5_cursors(sqlite3 *sqlite)
{
    enum { WORDS = 16 }; /* more than the api of any version has */
    sqlite3_stmt *s = NULL;
    fts5_api *api = NULL;

    if (sqlite3_prepare_v2(sqlite, "SELECT fts5(?1)", -1, &s, NULL) == SQLITE_OK) {
        sqlite3_bind_pointer(s, 1, (void *)&api, "fts5_api_ptr", NULL);
        sqlite3_step(s);
    }
    sqlite3_finalize(s);
    for (void **at = (void **)(void *)api, **end = at + WORDS; api && at < end; at++)
        if (*at == sqlite) return (int64_t *)(void *)(at + 1);
    return NULL;
}

void functions_next(struct db_conn *c)
{
    c->fn->stmt++;
    c->fn->seeded = false;
    if (c->fts5_cursors) *c->fts5_cursors = 0; /* none is open now */
}

static struct keystream *functions_generator(struct db_conn *c)
{
    struct db_functions *f = c->fn;

    if (!f->seeded) {
        keystream_init(&f->random, c->ctx->random_key,
                       f->seed ^ row_hash_mum(f->stmt + 1, 0x9e3779b97f4a7c15));
        f->seeded = true;
    }
    return &f->random;
}

/* Of a reader.  People make keys with it, so what one has seen must not tell what comes
 * next. */
static void functions_unpredictable(struct db_entropy *e, void *out, size_t len)
{
    if (len > sizeof e->bytes) {
        chance_fill(out, len);
        return;
    }
    if (len > e->left) {
        chance_fill(e->bytes, sizeof e->bytes);
        e->left = sizeof e->bytes;
    }
    e->left -= len;
    memcpy(out, e->bytes + e->left, len);
    memset(e->bytes + e->left, 0, len);
}

static void functions_fill(struct db_conn *c, void *out, size_t len)
{
    if (c->writer)
        keystream_fill(functions_generator(c), out, len);
    else
        functions_unpredictable(&c->entropy, out, len);
}

static void functions_fn_random(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    struct db_conn *c = sqlite3_user_data(ctx);
    uint64_t r;
    (void)argc;
    (void)argv;
    if (c->writer)
        r = keystream_u64(functions_generator(c));
    else
        functions_unpredictable(&c->entropy, &r, sizeof r);
    /* As SQLite: never the smallest integer, whose abs() is an error. */
    sqlite3_result_int64(ctx, (int64_t)(r >> 63 ? ~(r & 0x7fffffffffffffff) + 1 : r));
}

static void functions_fn_randomblob(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    struct db_conn *c = sqlite3_user_data(ctx);
    int64_t n = sqlite3_value_int64(argv[0]);
    (void)argc;

    if (n < 1) n = 1;
    if (n > sqlite3_limit(sqlite3_context_db_handle(ctx), SQLITE_LIMIT_LENGTH, -1)) {
        sqlite3_result_error_toobig(ctx);
        return;
    }
    void *p = sqlite3_malloc64((sqlite3_uint64)n);
    if (!p) {
        sqlite3_result_error_nomem(ctx);
        return;
    }
    functions_fill(c, p, (size_t)n);
    sqlite3_result_blob64(ctx, p, (sqlite3_uint64)n, sqlite3_free);
}

int functions_register(struct db_conn *c)
{
    static const struct {
        const char *name;
        int n_args;
        void (*fn)(sqlite3_context *, int, sqlite3_value **);
    } table[] = {
        {"random", 0, functions_fn_random},
        {"randomblob", 1, functions_fn_randomblob},
    };
    int rc = math_register(c->sqlite);

    if (rc == SQLITE_OK) rc = search_register(c->sqlite);
    for (size_t i = 0; i < sizeof table / sizeof *table && rc == SQLITE_OK; i++)
        rc = sqlite3_create_function_v2(c->sqlite, table[i].name, table[i].n_args,
                                        SQLITE_UTF8 | SQLITE_INNOCUOUS, c, table[i].fn,
                                        NULL, NULL, NULL);
    if (c->writer) c->fts5_cursors = functions_find_fts5_cursors(c->sqlite);
    return rc;
}
