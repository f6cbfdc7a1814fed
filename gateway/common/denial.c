/* SPDX-License-Identifier: MIT */
#include "gateway/common/denial.h"

#include <stdlib.h>
#include <string.h>

#include "core/db/sql/classify.h"
#include "gateway/common/build.h"

/* Plain execute would make the users file invalid for a user with query: patterns. */
static const char *denial_name(const struct http_exchange *x,
                               enum auth_permission permission)
{
    return permission == AUTH_EXECUTE && x->grants ? "execute:TABLE or schema:TABLE"
                                                   : auth_permission_name(permission);
}

const char *denial_missing(struct http_exchange *x, uint32_t needed, bool one_suffices)
{
    const char *text = NULL;

    if (auth_is_doubtful(x)) return NULL;
    if (needed == AUTH_EVERYTHING) return auth_permission_name(AUTH_EVERYTHING);
    for (uint32_t left = needed & ~x->granted; left; left &= left - 1) {
        const char *name = denial_name(x, (enum auth_permission)(left & -left));

        text = text ? arena_printf(&x->arena, "%s%s%s", text,
                                   one_suffices ? " or " : ", ", name)
                    : name;
    }
    return text;
}

/* The table of CREATE INDEX or CREATE TRIGGER. */
static struct db_token denial_table_after_on(const char *at, const char *end)
{
    struct db_token t, table = {};

    while (sql_token(&at, end, &t) && !sql_token_is(&t, "on")) continue;
    while (sql_token(&at, end, &table) && sql_token(&at, end, &t) && *t.at == '.')
        continue;
    return table;
}

/* What lets a limited user run this write; NULL if its text does not say. */
static const char *denial_pattern(const struct sql_class *c, const char *sql,
                                  const char *end, struct arena *arena)
{
    const bool writes_rows = c->verb == SQL_INSERT || c->verb == SQL_UPDATE;
    struct db_token name = c->name;

    if (c->verb >= SQL_ANALYZE) return auth_permission_name(AUTH_EXECUTE);
    if (c->temp || name.len == 0) return NULL;
    if (sql_token_is(&c->type, "index") || sql_token_is(&c->type, "trigger")) {
        if (c->verb == SQL_DROP) return "schema:TABLE";
        name = denial_table_after_on(sql, end);
    }
    char *table = name.len > 0 ? sql_token_text(&name) : NULL;
    const char *pattern =
        table && build_key_is_valid(table)
            ? arena_printf(arena, "%s:%s", writes_rows ? "execute" : "schema", table)
            : NULL;

    free(table);
    return pattern;
}

static const char *denial_first_pattern(const Rqlite__QueryRequest *in,
                                        struct arena *arena)
{
    for (size_t i = 0; i < in->n_statements; i++) {
        const char *sql = in->statements[i]->sql, *end = sql + strlen(sql);

        for (size_t len; (len = sql_next_statement(&sql, end)) > 0; sql += len) {
            const struct sql_class c = sql_classify(sql, sql + len);

            if (sql_verb_writes(c.verb)) return denial_pattern(&c, sql, sql + len, arena);
        }
    }
    return NULL;
}

const char *denial_missing_for_sql(const struct sql_call *s)
{
    struct http_exchange *x = s->x;

    if (!s->call.writes || (x->granted & AUTH_EXECUTE))
        return denial_missing(x, AUTH_QUERY, false);
    const char *pattern = x->grants ? denial_first_pattern(s->call.in, &x->arena) : NULL;

    return pattern ? pattern : denial_missing(x, AUTH_EXECUTE, false);
}

void denial_respond(struct http_exchange *x, const char *missing, const char *type)
{
    const struct http_response r = {.status = 401,
                                    .content_type = type,
                                    .headers = {{"Rqlite-Missing-Permission", missing}},
                                    .n_headers = missing != NULL};

    http_respond(x, &r, NULL);
}
