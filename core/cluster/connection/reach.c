/* SPDX-License-Identifier: MIT */
/*
 * Asks the leader's SQLite whether a write can reach a source of a lost TEMP table
 * [sql#lost-temp-objects].
 *
 * One hidden read lists the schema, which gives the root pages of the sources, and then runs
 * EXPLAIN on each write. Its output includes the programs of triggers and foreign key actions.
 */
#include "core/cluster/connection/internal.h"
#include "core/db/sql/table_set.h"

enum { SCHEMA_NAME, SCHEMA_ROOT, SCHEMA_VIEW, SCHEMA_COLUMNS }; /* of REACH_SCHEMA */
enum { EXPLAIN_OPCODE = 1, EXPLAIN_P1, EXPLAIN_P2 };

static struct db_token reach_token(const struct db_value *v)
{
    return v->type == DB_TEXT ? (struct db_token){.at = v->u.s.p, .len = v->u.s.n}
                              : (struct db_token){.at = ""};
}

/* False: it is a source whose rows may be stored in any table. */
static bool reach_add_object(struct connection *c, const struct db_value *row)
{
    struct reach *r = c->reach;
    struct db_token name = reach_token(&row[SCHEMA_NAME]);
    struct db_token view = reach_token(&row[SCHEMA_VIEW]);

    if (!table_set_has(c->state->temp_sources, &name)) return true;
    r->missing &= ~table_set_of(&name);
    if (view.len > 0) {
        const char *sql = arena_strndup(c->arena, view.at, view.len);

        return sql && !(table_set_read_by(sql) & ~c->state->temp_sources);
    }
    if (r->n_roots == REACH_ROOTS_MAX) return false;
    r->roots[r->n_roots++] = row[SCHEMA_ROOT].u.i;
    return row[SCHEMA_ROOT].u.i != 0; /* else it is virtual */
}

static bool reach_spares_sources(const struct reach *r, const struct db_value *row)
{
    struct db_token opcode = reach_token(&row[EXPLAIN_OPCODE]);
    bool clears = sql_token_is(&opcode, "clear");

    if (!clears && !sql_token_is(&opcode, "openwrite"))
        return !sql_token_is(&opcode, "vupdate"); /* a module runs SQL of its own */
    for (size_t i = 0; i < r->n_roots; i++)
        if (r->roots[i] == row[clears ? EXPLAIN_P1 : EXPLAIN_P2].u.i) return false;
    return true;
}

void reach_note_row(struct connection *c, const struct db_value *row, size_t n)
{
    c->reach->spares_sources &=
        c->batch.n_results == 0 ? n == SCHEMA_COLUMNS && reach_add_object(c, row)
                                : n > EXPLAIN_P2 && reach_spares_sources(c->reach, row);
}

void reach_begin(struct connection *c, size_t end)
{
    if (!c->reach) c->reach = arena_alloc(c->arena, sizeof *c->reach);
    if (!c->reach) return;
    *c->reach =
        (struct reach){.first = c->at,
                       .spares_sources = true,
                       .missing = c->state->temp_sources & ~c->state->temp_local_names};
    send_reach(c, end);
}

bool reach_finish(struct connection *c)
{
    c->reach->spares_sources &= !c->reach->missing && !c->batch.failed &&
                                c->batch.n_results == c->batch.message.n_statements;
    return c->reach->spares_sources;
}
