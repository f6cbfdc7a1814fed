/* SPDX-License-Identifier: MIT */
/*
 * words: what a client is told when SQLite fails.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/db/conn/conn.h"
#include "core/db/sql/message.h"
#include "core/db/sql/text.h"

/* The indexes that the program of the statement opens, as "a, b".  "": it opens none. */
static void words_list_indexes(struct db_conn *c, sqlite3_stmt *of, char *names,
                               size_t size)
{
    enum { OPCODE = 1, ROOT = 3, DATABASE = 4 }; /* columns of EXPLAIN */
    int looks = 32;                              /* at most */
    char *sql = sqlite3_mprintf("EXPLAIN %s", sqlite3_sql(of));
    sqlite3_stmt *program = NULL, *find = NULL;
    bool was = c->internal;
    size_t used = 0;

    names[0] = '\0';
    c->internal = true;
    if (sql && sqlite3_prepare_v2(c->sqlite, sql, -1, &program, NULL) == SQLITE_OK &&
        sqlite3_prepare_v2(c->sqlite,
                           "SELECT name FROM sqlite_schema"
                           " WHERE type = 'index' AND rootpage = ?1"
                           " AND instr(', ' || ?2 || ', ', ', ' || name || ', ') = 0",
                           -1, &find, NULL) == SQLITE_OK)
        while (sqlite3_step(program) == SQLITE_ROW && used < size && looks > 0) {
            const char *opcode = (const char *)sqlite3_column_text(program, OPCODE);

            if (!opcode || !strstr(opcode, "Open") ||
                sqlite3_column_int(program, DATABASE) != 0)
                continue;
            looks--;
            schema_pay_for_look(c);
            sqlite3_bind_int(find, 1, sqlite3_column_int(program, ROOT));
            sqlite3_bind_text(find, 2, names, -1, SQLITE_TRANSIENT);
            if (sqlite3_step(find) == SQLITE_ROW)
                used += (size_t)snprintf(names + used, size - used, "%s%s",
                                         used ? ", " : "", sqlite3_column_text(find, 0));
            sqlite3_reset(find);
        }
    sqlite3_finalize(program);
    sqlite3_finalize(find);
    sqlite3_free(sql);
    c->internal = was;
}

/* SQLite does not say to whom the table belongs, nor what to do.  False: to nobody. */
static bool words_name_owner(struct db_conn *c, const char *words,
                             char text[DB_WORDS_MAX])
{
    const char *made = message_after(words, MESSAGE_RESERVED_NAME);
    const char *name = made ? made : words + strlen("table ");
    const char *last = strrchr(words, '_');
    bool makes = made;
    char said[250], owner[100], ask[400];

    if (!last || last <= name || (!makes && !message_is(last, MESSAGE_TABLE_PROTECTED)))
        return false;
    snprintf(said, sizeof said, "%s", words); /* they do not last */
    snprintf(owner, sizeof owner, "%.*s", (int)(last - name), name);
    sqlite3_snprintf(sizeof ask, ask,
                     "SELECT count(*) FROM sqlite_schema WHERE type='table' AND"
                     " rootpage=0 AND name=%Q COLLATE NOCASE",
                     owner);
    if (schema_ask(c, ask) <= 0) return false;
    if (makes)
        snprintf(text, DB_WORDS_MAX,
                 "%s, as %s is a virtual table, which keeps one of that name for itself: "
                 "take another name",
                 said, owner);
    else
        snprintf(
            text, DB_WORDS_MAX,
            "%s, as it belongs to the virtual table %s, which alone changes it: a dump "
            "has to make %s in the same text",
            said, owner, owner);
    return true;
}

static bool words_has_collation(struct db_conn *c, const char *name)
{
    char *sql = sqlite3_mprintf("SELECT 'a' < 'b' COLLATE \"%w\"", name);
    bool has = !sql || dbconn_int(c, sql) >= 0;

    sqlite3_free(sql);
    return has;
}

/* SQLite does without an index whose collation it lacks, and does not say so where that is the
 * table itself. */
static const char *words_name_collations(struct db_conn *c, char text[DB_WORDS_MAX])
{
    static const char ask[] =
        "SELECT coll, group_concat(DISTINCT name) FROM ("
        " SELECT substr(x.coll, 1, 200) AS coll, substr(t.name, 1, 200) AS name"
        " FROM sqlite_schema AS t JOIN temp.pragma_index_xinfo(t.name) AS x"
        " WHERE t.type='table' AND x.key"
        " AND x.coll COLLATE NOCASE NOT IN ('BINARY', 'NOCASE', 'RTRIM') LIMIT 100)"
        " GROUP BY coll COLLATE NOCASE";
    size_t used = (size_t)snprintf(text, DB_WORDS_MAX, "no query solution");
    sqlite3_stmt *s = NULL;
    bool was = c->internal;

    if (c->writer) schema_pay(c, 2); /* a PRAGMA for each table */
    c->internal = true;
    (void)sqlite3_prepare_v2(c->sqlite, ask, -1, &s, NULL);
    while (s && used < DB_WORDS_MAX && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);

        if (name && !words_has_collation(c, name))
            used += (size_t)snprintf(
                text + used, DB_WORDS_MAX - used,
                "; no such collation sequence: %s, without which %s cannot be read", name,
                sqlite3_column_text(s, 1));
    }
    sqlite3_finalize(s);
    c->internal = was;
    return text;
}

/* The table of a DROP TABLE [IF EXISTS] [main.]name, for free(); NULL: it is something else. */
static char *words_dropped_table(const char *sql, const char *end)
{
    enum { MOST = 7 }; /* tokens */
    struct db_token t[MOST + 1];
    size_t len = sql_first(&sql, (size_t)(end - sql)), n = 0, name = 2;

    end = sql + len;
    while (n <= MOST && sql_token(&sql, end, &t[n])) n++;
    if (n < 3 || !sql_token_is(&t[0], "drop") || !sql_token_is(&t[1], "table"))
        return NULL;
    if (n > 4 && sql_token_is(&t[2], "if") && sql_token_is(&t[3], "exists")) name = 4;
    if (n > name + 2 && sql_token_is(&t[name], "main") && sql_token_is(&t[name + 1], "."))
        name += 2;
    return n == name + 1 ? sql_token_text(&t[name]) : NULL;
}

void words_of_drop(struct db_conn *c, int rc, const char *sql, const char *end,
                   char text[DB_WORDS_MAX])
{
    char *table = rc == SQLITE_ERROR || rc == SQLITE_CORRUPT_VTAB
                      ? words_dropped_table(sql, end)
                      : NULL;
    char own[DB_WORDS_MAX], said[DB_WORDS_MAX], ask[400];

    if (!table) return;
    /* To ask is to lose SQLite's words. */
    snprintf(said, sizeof said, "%s", words_of_sqlite(c, NULL, rc, own));
    sqlite3_snprintf(sizeof ask, ask,
                     "SELECT count(*) FROM main.sqlite_schema WHERE type='table' AND"
                     " rootpage=0 AND name=%Q COLLATE NOCASE",
                     table);
    if (schema_ask(c, ask) > 0 && !message_is(said, MESSAGE_SYNTAX_ERROR))
        sqlite3_snprintf(
            DB_WORDS_MAX, text,
            "%s; to drop this virtual table without opening it, send to /db/load: "
            "PRAGMA writable_schema=ON; DELETE FROM sqlite_schema WHERE name=%Q AND "
            "type='table';",
            said, table);
    else
        snprintf(text, DB_WORDS_MAX, "%s", said);
    free(table);
}

const char *words_of_sqlite(struct db_conn *c, const struct db_prep *p, int rc,
                            char text[DB_WORDS_MAX])
{
    const char *words = c->too_long ? c->too_long
                        : rc == SQLITE_TOOBIG || rc == SQLITE_NOMEM ||
                                sqlite3_errcode(c->sqlite) == SQLITE_OK
                            ? sqlite3_errstr(rc)
                            : sqlite3_errmsg(c->sqlite);
    int os = sqlite3_system_errno(c->sqlite), kind = rc & 0xff;
    const struct db_pragma *refused = c->seen.refused_pragma;
    char names[200];

    if (rc == SQLITE_IOERR_DATA) /* sums.c */
        return "disk corruption detected: this node is rebuilding its database; retry "
               "shortly";
    if (kind == SQLITE_AUTH && refused) {
        snprintf(text, DB_WORDS_MAX, "disallowed pragma: %s, as %s", refused->name,
                 refused->why);
        return text;
    }
    if (kind == SQLITE_AUTH && c->seen.refused) return c->seen.refused;
    if (kind == SQLITE_ERROR && message_is(words, MESSAGE_NOT_AUTHORIZED))
        return "not authorized: load_extension(), as every node loads the same when it "
               "starts (-extensions-path)";
    if (kind == SQLITE_ERROR && message_is(words, MESSAGE_OPTIMIZE_DENIED))
        return "not authorized to use function: optimize, as it writes from within a "
               "SELECT: INSERT INTO f(f) VALUES('optimize') does the same for a table f";
    if (kind == SQLITE_ERROR && message_is(words, MESSAGE_SCHEMA_NOT_MODIFIABLE))
        return "table sqlite_master may not be modified, as a damaged schema would stop "
               "every node: make a new table, copy the rows, drop the old one and rename "
               "the new";
    if (kind == SQLITE_ERROR && message_is(words, MESSAGE_NO_QUERY_SOLUTION))
        return words_name_collations(c, text);
    if (kind == SQLITE_ERROR && !c->writer &&
        message_is(words, MESSAGE_UNSAFE_VIRTUAL_TABLE)) {
        snprintf(text, DB_WORDS_MAX,
                 "%s, as no view may read it: name it in the query itself", words);
        return text;
    }
    if (kind == SQLITE_ERROR && words_name_owner(c, words, text)) return text;
    if (os && (kind == SQLITE_IOERR || kind == SQLITE_CANTOPEN || kind == SQLITE_FULL)) {
        snprintf(text, DB_WORDS_MAX, "%s: %s", words, strerror(os));
        return text;
    }
    if (kind == SQLITE_CORRUPT && p && p->handle) {
        int n = snprintf(text, DB_WORDS_MAX, "%s", words); /* they do not last */

        words_list_indexes(c, p->handle, names, sizeof names);
        if (*names && n < DB_WORDS_MAX)
            snprintf(text + n, DB_WORDS_MAX - (size_t)n,
                     ": an index may not fit its table (%s); REINDEX makes it "
                     "anew",
                     names);
        return text;
    }
    return words;
}
