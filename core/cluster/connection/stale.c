/* SPDX-License-Identifier: MIT */
/* After a write with an unknown outcome, SQL cannot use a counter until it has been set again. */
#include "core/cluster/connection/internal.h"

enum counter { COUNTER_ROWID, COUNTER_CHANGES, COUNTER_TOTAL, COUNTERS };

static const char *const functions[COUNTERS] = {"last_insert_rowid", "changes",
                                                "total_changes"};

static uint32_t stale_set_by(enum sql_verb verb, bool changes_rows)
{
    if (verb != SQL_INSERT && verb != SQL_UPDATE) return 0;
    return 1U << COUNTER_CHANGES |
           (verb == SQL_INSERT && changes_rows ? 1U << COUNTER_ROWID : 0);
}

void stale_mark(struct connection *c)
{
    c->state->stale_counters = (1U << COUNTERS) - 1;
}

void stale_note_success(struct connection *c)
{
    if (!c->call->in->describe)
        c->state->stale_counters &=
            ~stale_set_by(connection_verb(c, c->at), c->state->changes > 0);
}

static const char *stale_called(const char *sql, uint32_t stale)
{
    const char *end = sql + strlen(sql);

    for (struct db_token t; sql_token(&sql, end, &t);)
        for (enum counter i = 0; i < COUNTERS; i++)
            if ((stale >> i & 1) && sql_token_names(&t, functions[i]) &&
                sql_take(&sql, end, "(") && sql_take(&sql, end, ")"))
                return functions[i];
    return NULL;
}

void stale_check(struct connection *c)
{
    uint32_t stale = c->state->stale_counters;

    for (size_t i = 0; stale && i < c->n_steps && !c->invalid.code; i++) {
        const char *function = stale_called(c->steps[i].message->sql, stale);

        if (function && connection_verb(c, i) < SQL_CREATE)
            (void)why_set(&c->invalid, ERR_STALE,
                          "%s() is unknown after a write with an unknown outcome; "
                          "nothing was executed; check the data and reconnect",
                          function);
        stale &= ~stale_set_by(connection_verb(c, i), true);
    }
}
