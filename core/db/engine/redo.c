/* SPDX-License-Identifier: MIT */
/*
 * redo: the requests that the shared transaction holds, in case it is lost.
 *
 * For some errors of one statement SQLite undoes the whole transaction
 * (https://sqlite.org/lang_transaction.html, 3.1), and with it what other entries did.
 * They are then run again, each by itself.  So they are copied here: the callers'
 * requests live no longer than their entry.
 */
#include <string.h>

#include "core/db/engine/internal.h"

enum { REDO_BYTES_MAX = 1 << 20 };

void db_redo_init(struct db_redo *o)
{
    memset(o, 0, sizeof *o);
    arena_init(&o->arena, REDO_BYTES_MAX);
    o->end = &o->first;
}

void db_redo_fini(struct db_redo *o)
{
    arena_fini(&o->arena);
}

void db_redo_clear(struct db_redo *o)
{
    if (o->arena.used == 0) return;
    arena_reset(&o->arena);
    o->first = NULL;
    o->end = &o->first;
}

static struct db_value redo_copy_value(struct arena *a, struct db_value v)
{
    if (v.type == DB_TEXT || v.type == DB_BLOB) v.u.s.p = arena_dup(a, v.u.s.p, v.u.s.n);
    return v;
}

static void redo_copy_statement(struct arena *a, struct db_stmt *out,
                                const struct db_stmt *in)
{
    struct db_param *params = NULL;

    if (in->n_params > 0) params = arena_alloc(a, in->n_params * sizeof *params);
    for (size_t i = 0; params && i < in->n_params; i++) {
        const char *name = in->params[i].name;
        params[i].name = name && *name ? arena_strdup(a, name) : NULL;
        params[i].value = redo_copy_value(a, in->params[i].value);
    }
    *out = *in;
    out->sql = arena_strndup(a, in->sql, in->sql_len);
    out->params = params;
}

static const struct db_told *redo_copy_told(struct arena *a, const struct db_told *in)
{
    struct db_told *out = arena_dup(a, in, sizeof *in);

    if (out && in->packed_len > 0) out->packed = arena_dup(a, in->packed, in->packed_len);
    return out;
}

bool db_redo_add(struct db_redo *o, const struct db_context *ctx,
                 const struct db_request *req, uint64_t effect)
{
    struct arena *a = &o->arena;
    struct db_redone *r = arena_alloc(a, sizeof *r);
    struct db_stmt *stmts = arena_alloc(a, req->n * sizeof *stmts);
    const struct db_told *told = req->told ? redo_copy_told(a, req->told) : NULL;
    const char *grants = req->grants ? arena_strdup(a, req->grants) : NULL;
    const uint8_t *ids =
        req->commit_ids_len ? arena_dup(a, req->commit_ids, req->commit_ids_len) : NULL;

    for (size_t i = 0; i < req->n && !arena_failed(a); i++)
        redo_copy_statement(a, &stmts[i], &req->stmts[i]);
    if (arena_failed(a)) return false;
    *r = (struct db_redone){.ctx = *ctx, .req = *req, .effect = effect};
    r->req.stmts = stmts;
    r->req.told = told;
    r->req.commit_ids = ids;
    r->req.grants = grants;
    *o->end = r;
    o->end = &r->next;
    return true;
}
