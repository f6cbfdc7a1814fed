/* SPDX-License-Identifier: MIT */
/*
 * Until every node supports DB_RULES_CONNECTIONS, the engine cannot install a connection's
 * counters. Calls of their functions are then replaced with literals, and the new values are
 * derived from the results [upgrades#mixed-versions].
 */
#include <inttypes.h>

#include "core/cluster/connection/internal.h"

/* Around a literal. The comment holds the function's name, to restore column names. */
#define OPEN  "(/*counter:"
#define CLOSE "+0)"

static bool legacy_follows(const struct connection *c, const struct step *s,
                           enum sql_verb verb)
{
    while (s-- > &c->steps[c->at])
        if (s->class->verb == verb) return true;
    return false;
}

/* NULL if it is no counter, or an earlier statement of the request has set it. */
static const int64_t *legacy_value(const struct connection *c, const struct step *s,
                                   const struct db_token *t)
{
    if (sql_token_is(t, "last_insert_rowid"))
        return legacy_follows(c, s, SQL_INSERT) ? NULL : &c->state->rowid;
    bool total = sql_token_is(t, "total_changes");

    if ((!total && !sql_token_is(t, "changes")) || legacy_follows(c, s, SQL_INSERT) ||
        legacy_follows(c, s, SQL_UPDATE))
        return NULL;
    return total ? &c->state->total_changes : &c->state->changes;
}

static const char *legacy_stale_counter(struct connection *c, const struct step *s)
{
    const Rqlite__ConnectionState *state = c->state;
    const char *at = s->message->sql, *end = at + strlen(at);

    for (struct db_token t; state->stale_counters && sql_token(&at, end, &t);) {
        const int64_t *value = legacy_value(c, s, &t);
        uint32_t bit = value == &state->rowid     ? STALE_ROWID
                       : value == &state->changes ? STALE_CHANGES
                                                  : STALE_TOTAL;

        if (value && (state->stale_counters & bit) && sql_take(&at, end, "(") &&
            sql_take(&at, end, ")"))
            return arena_printf(c->arena, "%.*s" COUNTER_UNKNOWN_TEXT, (int)t.len, t.at);
    }
    return NULL;
}

const char *legacy_refusal(struct connection *c)
{
    bool together = c->call->in->transaction || connection_verb(c, c->at) == SQL_BEGIN ||
                    span_entry_end(c);
    size_t end = together ? c->n_steps : c->at + 1;
    const char *refusal = NULL;

    if (c->options->n_calls > 0) return "application functions" NEED_UPGRADE;
    if (!c->options->transaction_temp && !temp_fits_entry(c, end))
        return "lasting TEMP triggers" NEED_UPGRADE;
    for (size_t i = c->at; i < end && !refusal; i++)
        refusal = legacy_stale_counter(c, &c->steps[i]);
    return refusal;
}

const char *legacy_substitute(struct connection *c, const struct step *s)
{
    const char *at = s->message->sql, *copied = at, *end = at + strlen(at), *sql = NULL;
    enum sql_verb verb = s->class->verb;
    struct buf b = {0};

    if (verb != SQL_SELECT && verb != SQL_INSERT && verb != SQL_UPDATE) return NULL;
    for (struct db_token t; sql_token(&at, end, &t);) {
        const int64_t *value = legacy_value(c, s, &t);

        if (verb == SQL_INSERT && sql_token_is(&t, "returning"))
            break; /* sees the new row */
        if (!value || !sql_take(&at, end, "(") || !sql_take(&at, end, ")")) continue;
        buf_append(&b, copied, (size_t)(t.at - copied));
        buf_printf(&b, OPEN "%.*s*/%" PRId64 CLOSE, (int)t.len, t.at, *value);
        copied = at;
    }
    if (buf_error(&b))
        c->arena->failed = true;
    else if (b.len > 0)
        sql = arena_printf(c->arena, "%.*s%s", (int)b.len, (const char *)b.data, copied);
    buf_fini(&b);
    return sql;
}

/* Such an engine reports either rows or a rowid, so a query for the rowid must follow. */
bool legacy_needs_rowid(const struct step *s)
{
    return s->class->verb == SQL_INSERT && sql_has_word(s->message->sql, "returning");
}

const char *legacy_probe(struct connection *c, const struct step *s)
{
    if (s->class->name.len == 0 || sql_has_word(s->message->sql, "update"))
        return "SELECT last_insert_rowid()";
    return arena_printf(c->arena,
                        "SELECT last_insert_rowid() FROM sqlite_schema WHERE name = %s "
                        "COLLATE NOCASE AND lower(sql) GLOB '*)*without*rowid*'",
                        send_quote(c, control_name(c, s->class)));
}

const char *legacy_join(struct connection *c, size_t end)
{
    struct buf b = {0};

    for (const struct step *s = &c->steps[c->at]; s < &c->steps[end]; s++) {
        const char *sql = legacy_substitute(c, s);

        buf_printf(&b, "%s\n;", sql ? sql : s->message->sql);
    }
    c->arena->failed |= buf_error(&b) != ERR_OK;
    const char *joined =
        arena_strndup(c->arena, b.data ? (const char *)b.data : "", b.len);

    buf_fini(&b);
    return joined;
}

static const char *legacy_restore_name(const char *name, struct arena *arena)
{
    char *restored = arena_alloc(arena, strlen(name) + 1), *to = restored;
    const char *open, *close;

    if (!restored) return name;
    while ((open = strstr(name, OPEN)) && (close = strstr(open, CLOSE))) {
        to = mempcpy(to, name, (size_t)(open - name));
        open += strlen(OPEN);
        to = stpcpy(mempcpy(to, open, strcspn(open, "*+")), "()");
        name = close + strlen(CLOSE);
    }
    memcpy(to, name, strlen(name) + 1);
    return restored;
}

const struct row_column *legacy_columns(const struct row_column *cols, size_t n,
                                        struct arena *arena)
{
    struct row_column *copy = arena_calloc(arena, n, sizeof *copy);

    for (size_t i = 0; copy && i < n; i++)
        copy[i] = (struct row_column){legacy_restore_name(cols[i].name, arena),
                                      cols[i].declared, cols[i].origin};
    return copy ? copy : cols;
}

void legacy_count(struct connection *c, int64_t changes)
{
    enum sql_verb verb = connection_verb(c, c->at);

    if (verb != SQL_INSERT && verb != SQL_UPDATE) return;
    c->state->stale_counters &= ~(uint32_t)STALE_CHANGES;
    c->state->changes = changes;
    c->state->total_changes =
        (int64_t)((uint64_t)c->state->total_changes + (uint64_t)changes);
}

void legacy_note_rowid(struct connection *c, int64_t rowid)
{
    Rqlite__ConnectionState *s = c->state;
    bool unchanged = rowid == c->batch.rowid_before;

    c->batch.rowid_before = 0;
    if (connection_verb(c, c->at) != SQL_INSERT || s->changes == 0 ||
        (unchanged && rowid == 0))
        return;
    /* An upsert or a WITHOUT ROWID table leaves another client's, or the new one is the same. */
    if (unchanged && rowid != s->rowid) s->stale_counters |= STALE_ROWID;
    if (!unchanged) s->stale_counters &= ~(uint32_t)STALE_ROWID;
    s->rowid = rowid;
}
