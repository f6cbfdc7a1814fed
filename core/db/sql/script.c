/* SPDX-License-Identifier: MIT */
#include "core/db/sql/script.h"

#include <string.h>
#include <strings.h>

#include "core/base/buf.h"
#include "core/db/sql/text.h"

#define NESTED "rqlite_load"

/* With or without quotes. */
static bool script_token_says(const struct db_token *t, const char *word)
{
    return t->quoted ? t->len == strlen(word) + 2 &&
                           strncasecmp(t->at + 1, word, t->len - 2) == 0
                     : sql_token_is(t, word);
}

/* Of a PRAGMA outside a transaction, behind that word. */
static void script_see_pragma(struct script_says *says, const char *sql, const char *end,
                              bool early)
{
    struct db_token name, t;

    if (!sql_token(&sql, end, &name) || !sql_token(&sql, end, &t)) return;
    if (sql_token_is(&t, ".") &&
        !(sql_token(&sql, end, &name) && sql_token(&sql, end, &t)))
        return;
    if (!sql_token(&sql, end, &t)) return; /* it only asks */
    if (script_token_says(&name, "user_version") ||
        script_token_says(&name, "application_id"))
        says->transaction = false;
    if (!script_token_says(&name, "foreign_keys")) return;
    says->no_keys = (early || says->no_keys) &&
                    (script_token_says(&t, "off") || script_token_says(&t, "0") ||
                     script_token_says(&t, "false") || script_token_says(&t, "no"));
}

/* Of a ROLLBACK, behind that word. */
static bool script_names_savepoint(const char *sql, const char *end)
{
    struct db_token t;

    while (sql_token(&sql, end, &t))
        if (sql_token_is(&t, "to")) return true;
    return false;
}

struct script_says script_read_says(const char *sql, const char *end)
{
    enum { BEFORE, WITHIN, BEHIND } place = BEFORE;
    struct script_says says = {.transaction = true};
    struct db_token t;

    for (size_t len; (len = sql_first(&sql, (size_t)(end - sql))) > 0; sql += len) {
        const char *rest = sql;

        if (!sql_token(&rest, sql + len, &t)) continue;
        if (sql_token_is(&t, "pragma")) {
            if (place != WITHIN)
                script_see_pragma(&says, rest, sql + len, place == BEFORE);
        } else if (place == BEFORE && sql_token_is(&t, "begin")) {
            place = WITHIN;
        } else if (place != WITHIN) {
            says.transaction = false;
            place = BEHIND;
        } else if (sql_token_is(&t, "commit") || sql_token_is(&t, "end") ||
                   (sql_token_is(&t, "rollback") &&
                    !script_names_savepoint(rest, sql + len))) {
            place = BEHIND;
        }
    }
    return says;
}

/* Is the statement a PRAGMA that writes nothing to the database? */
static bool script_is_setting(const char *sql, size_t len)
{
    return sql_first_word(sql, len) == WORD_PRAGMA &&
           script_read_says(sql, sql + len).transaction;
}

/* What replaces a statement that begins or ends a transaction; NULL for any other. A BEGIN
 * inside a transaction stays, and fails as it would have. */
static const char *script_nested_form(const char *sql, const char *end, bool open)
{
    struct db_token t;

    if (!sql_token(&sql, end, &t)) return NULL;
    if (sql_token_is(&t, "begin")) return open ? NULL : "SAVEPOINT " NESTED;
    if (sql_token_is(&t, "commit") || sql_token_is(&t, "end")) return "RELEASE " NESTED;
    if (sql_token_is(&t, "rollback") && !script_names_savepoint(sql, end))
        return "ROLLBACK TO " NESTED "; RELEASE " NESTED;
    return NULL;
}

/* Is more in the statement than its keywords, as when a semicolon is missing? */
static bool script_has_excess(const char *sql, const char *end)
{
    struct db_token t;
    bool more;

    (void)sql_token(&sql, end, &t);
    more = sql_token(&sql, end, &t);
    if (more && (sql_token_is(&t, "deferred") || sql_token_is(&t, "immediate") ||
                 sql_token_is(&t, "exclusive")))
        more = sql_token(&sql, end, &t);
    if (more && sql_token_is(&t, "transaction")) {
        (void)sql_token(&sql, end, &t); /* its optional name */
        more = sql_token(&sql, end, &t);
    }
    return more;
}

/* The sqlite3 shell ends the dump of a corrupt database with ROLLBACK and this text. */
static const char FAILED_DUMP[] = "ROLLBACK; -- due to errors";

static bool script_is_failed_dump(const char *sql, const char *end)
{
    return (size_t)(end - sql) >= sizeof FAILED_DUMP - 1 &&
           memcmp(sql, FAILED_DUMP, sizeof FAILED_DUMP - 1) == 0;
}

/* Are foreign keys enforced after this PRAGMA, outside a transaction? */
static bool script_keys_after(const char *sql, const char *end, bool keys)
{
    struct script_says says = {.no_keys = !keys};
    struct db_token t;

    if (sql_token(&sql, end, &t)) script_see_pragma(&says, sql, end, true);
    return !says.no_keys;
}

bool script_make_atomic(struct buf *out, const char *sql, const char *end, bool keys)
{
    const char *copied = sql;
    bool open = false; /* one of the script's own transactions */
    size_t len;

    while ((len = sql_first(&sql, (size_t)(end - sql))) > 0 &&
           script_is_setting(sql, len)) {
        keys = script_keys_after(sql, sql + len, keys);
        sql += len;
    }
    bool wanted = keys;
    buf_append(out, copied, (size_t)(sql - copied));
    buf_append_str(out, "BEGIN; ");
    for (copied = sql; (len = sql_first(&sql, (size_t)(end - sql))) > 0;
         copied = sql += len) {
        const char *nested = script_nested_form(sql, sql + len, open), *closing;

        if (sql_first_word(sql, len) == WORD_PRAGMA) {
            if (!open) wanted = script_keys_after(sql, sql + len, wanted);
        } else if (keys && !wanted) {
            return false;
        }
        buf_append(out, copied, (size_t)(sql - copied));
        if (script_is_failed_dump(sql, end)) {
            buf_append_str(out, FAILED_DUMP);
            return true;
        }
        if (nested && !script_has_excess(sql, sql + len)) {
            open = !open;
            buf_append_str(out, nested);
            for (size_t i = 0; i < len; i++)
                if (sql[i] == '\n') buf_append_u8(out, '\n');
        } else {
            buf_append(out, sql, sql_statement(sql, len, &closing));
            buf_append_str(out, closing);
        }
    }
    /* A script that was cut off inside a transaction is rolled back with an error. */
    if (!open) buf_append_str(out, "; COMMIT;");
    return true;
}
