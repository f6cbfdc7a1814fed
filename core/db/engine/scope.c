/* SPDX-License-Identifier: MIT */
#include "core/db/engine/scope.h"

#include <stdio.h>
#include <string.h>

#include "core/db/engine/overlay.h"
#include "core/db/sql/classify.h"
#include "core/db/sql/text.h"

static bool scope_ends_with_write(enum conn_setting which)
{
    return which == CONN_IGNORE_CHECK_CONSTRAINTS || which == CONN_LEGACY_ALTER_TABLE ||
           which == CONN_RECURSIVE_TRIGGERS || which == CONN_REVERSE_UNORDERED_SELECTS ||
           which == CONN_AUTOMATIC_INDEX;
}

/* A write sets these for the cluster. Indexes can depend on the second. */
static bool scope_ends_with_read(enum conn_setting which)
{
    return which == CONN_FOREIGN_KEYS || which == CONN_CASE_SENSITIVE_LIKE;
}

enum conn_setting scope_find(const struct db_conn *c)
{
    if (c->overlay || !c->seen.session_pragma) return CONN_SETTINGS_COUNT;
    enum conn_setting which = conn_settings_find(c->seen.session_pragma->name);

    return scope_ends_with_write(which) || (!c->writer && scope_ends_with_read(which))
               ? which
               : CONN_SETTINGS_COUNT;
}

void scope_apply(struct db_conn *c, uint64_t settings)
{
    for (enum conn_setting i = 0; i < CONN_SETTINGS_COUNT; i++) {
        if (!scope_ends_with_write(i)) continue;
        int value = conn_settings_get(settings, i);

        if (value == CONN_UNSET) value = overlay_cluster_value(c, i);
        if (value != overlay_read(c, i)) overlay_set(c, i, value);
    }
}

static bool scope_sets_other(const char *sql, size_t len, const char *name)
{
    const struct sql_class c = sql_classify(sql, sql + len);
    char key[SQL_KEY_MAX + 1];

    if (c.verb != SQL_PRAGMA || c.value.len == 0 || sql_token_names(&c.name, name))
        return false;
    key[sql_token_key(&c.name, key)] = '\0';
    return authorizer_find_pragma(key) != NULL;
}

/* Whether the request goes on with more than other settings. A queued one ends where the next
 * begins. The search is bounded, so that a long list of PRAGMAs takes linear time. */
static bool scope_goes_on(const struct db_request *req, const struct db_stmt *in,
                          const char *at, const char *name)
{
    enum { MOST = 100 };

    for (int n = 0; n < MOST; n++) {
        size_t len = sql_next_statement(&at, in->sql + in->sql_len);

        if (len > 0 && !scope_sets_other(at, len, name)) return true;
        if (len == 0 && (++in == req->stmts + req->n || in->first)) return false;
        at = len > 0 ? at + len : in->sql;
    }
    return true;
}

enum scope_verdict scope_judge(struct db_conn *c, const struct db_request *req,
                               const struct db_stmt *in, const char *tail,
                               char text[DB_WORDS_MAX])
{
    enum conn_setting which = scope_find(c);
    const char *name = conn_settings_name(which), *said = c->seen.pragma_value;
    /* Inside a transaction, SQLite ignores foreign_keys. */
    int value = which == CONN_FOREIGN_KEYS ? !sql_is_off(said, said + strlen(said))
                                           : overlay_read(c, which);

    if (value == overlay_cluster_value(c, which) || scope_goes_on(req, in, tail, name))
        return SCOPE_KEEPS;
    /* Migration tools send it before a rebuild, which works without it [sql#drop-table]. */
    if (which == CONN_FOREIGN_KEYS && !value) return SCOPE_KEEPS;
    if (c->writer && value == (which == CONN_AUTOMATIC_INDEX)) return SCOPE_RESETS;
    const char *remedy =
        which == CONN_FOREIGN_KEYS
            ? "start the nodes with -fk, send it to /db/execute to set it "
              "for all clients"
        : scope_ends_with_read(which)
            ? "send it to /db/execute to set it for all clients"
            : "send it in one request with the statements that need it";

    snprintf(text, DB_WORDS_MAX,
             "PRAGMA %s has no effect, because it ends with this request and no "
             "statement follows it; %s, or use a connection",
             name, remedy);
    return SCOPE_IN_VAIN;
}
