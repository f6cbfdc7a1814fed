/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/alter_column.h"

#include <stdlib.h>
#include <strings.h>

#include "core/base/grants.h"
#include "core/db/sql/text.h"

#define COPY GRANTS_SCRATCH_TABLE

/* Returns the statements before CREATE TABLE, that statement, and those after it. Rows go to
 * an untyped copy and back, because renaming a table would rewrite or break views. Rowids,
 * indexes, triggers and the AUTOINCREMENT counter are kept. a.target is the table; a.stored
 * is the column if it will hold values, which it keeps even if they were generated. */
static const char query[] =
    "SELECT format('CREATE TABLE " COPY "(%s); INSERT INTO " COPY
    " SELECT %s FROM main.\"%w\";', cols, cols, name)"
    " || format(move_counter, '" COPY
    "', name) || format('DROP TABLE main.\"%w\";', name),"
    " sql,"
    " ';' || format(move_counter, name, '" COPY "')"
    " || format('INSERT OR ABORT INTO main.\"%w\"(%s) SELECT * FROM " COPY
    ";', name, cols)"
    " || format('%s DROP TABLE " COPY "', dependents),"
    " EXISTS (SELECT 1 FROM a, sqlite_schema o, pragma_foreign_key_list(o.name) k"
    "  WHERE o.type = 'table' AND k.\"table\" = a.target COLLATE NOCASE) "
    "FROM (SELECT t.name, t.sql,"
    " iif(l.wr, '', '_rowid_,') || (SELECT group_concat(format('\"%w\"', c.name))"
    "  FROM pragma_table_xinfo(t.name, 'main') c"
    "  WHERE NOT c.hidden OR c.name = a.stored COLLATE NOCASE) AS cols,"
    " iif(EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'),"
    "  'UPDATE sqlite_sequence SET name = %Q WHERE name = %Q;', ' ') AS move_counter,"
    " (SELECT group_concat(d.sql || char(10) || ';', '' ORDER BY d.rowid)"
    "  FROM sqlite_schema d"
    "  WHERE d.type IN ('index', 'trigger') AND d.tbl_name = t.name COLLATE NOCASE) AS "
    "dependents"
    " FROM a, sqlite_schema t, pragma_table_list(t.name) l"
    " WHERE t.type = 'table' AND l.schema = 'main' AND l.type = 'table'"
    " AND t.name COLLATE NOCASE = a.target)";

static const char *alter_unquote(const struct db_token *t, struct arena *arena)
{
    char *text = sql_token_text(t);
    const char *copy = text ? arena_strdup(arena, text) : NULL;

    free(text);
    return copy;
}

static bool alter_token_names(const struct db_token *t, const char *name)
{
    char *text = sql_token_text(t);
    bool same = text && strcasecmp(text, name) == 0;

    free(text);
    return same;
}

static bool alter_is_generated(const char *at, const char *end)
{
    int depth = 0;

    for (struct db_token t; sql_token(&at, end, &t);) {
        depth += (*t.at == '(') - (*t.at == ')');
        if (depth == 0 && sql_token_is(&t, "as")) return true;
    }
    return false;
}

static const char *alter_last_token_end(const char *at, const char *end)
{
    const char *last = at;

    for (struct db_token t; sql_token(&at, end, &t);) last = at;
    return last;
}

struct alter_column *alter_column_parse(const char *sql, const char *end,
                                        struct arena *arena)
{
    enum { TABLE = 2, COLUMN = 5, DEFINITION = 7, TOKENS };
    static const char *const words[TOKENS] = {"alter",  "table", NULL, "alter",
                                              "column", NULL,    "to", NULL};
    struct db_token t[TOKENS];

    for (size_t i = 0; i < TOKENS; i++)
        if (!sql_token(&sql, end, &t[i]) || (words[i] && !sql_token_is(&t[i], words[i])))
            return NULL;
    end = alter_last_token_end(sql, end);

    const struct alter_column a = {
        alter_unquote(&t[TABLE], arena), alter_unquote(&t[COLUMN], arena),
        arena_strndup(arena, t[DEFINITION].at, (size_t)(end - t[DEFINITION].at)),
        alter_is_generated(sql, end)};
    if (!a.table || !a.column || !a.definition ||
        !alter_token_names(&t[DEFINITION], a.column))
        return NULL;
    return arena_dup(arena, &a, sizeof a);
}

static const char *alter_quote(const char *text, struct arena *arena)
{
    char *literal = arena_alloc(arena, 2 * strlen(text) + sizeof "''"), *at = literal;

    if (!literal) return NULL;
    *at++ = '\'';
    for (const char *p = text; *p; p++) {
        if (*p == '\'') *at++ = *p;
        *at++ = *p;
    }
    memcpy(at, "'", sizeof "'");
    return literal;
}

char *alter_column_query(const struct alter_column *a, struct arena *arena)
{
    const char *table = alter_quote(a->table, arena);
    const char *stored = a->generated ? "NULL" : alter_quote(a->column, arena);

    if (!table || !stored) return NULL;
    return arena_printf(arena, "WITH a(target, stored) AS (VALUES (%s, %s)) %s", table,
                        stored, query);
}

/* Narrow the text of a CREATE TABLE to the definition of a column. */
static bool alter_find_column(const char **from, const char **to, const char *column)
{
    const char *at = *from;
    bool starts = false, found = false;
    int depth = 0;

    for (struct db_token t; sql_token(&at, *to, &t);) {
        if (found && depth == 1 && (*t.at == ',' || *t.at == ')')) {
            *to = t.at;
            return true;
        }
        if (starts && alter_token_names(&t, column)) {
            found = true;
            *from = t.at;
        }
        depth += (*t.at == '(') - (*t.at == ')');
        starts = depth == 1 && (*t.at == '(' || *t.at == ',');
    }
    return false;
}

/* Narrow a column definition to its clause that starts with this keyword. */
static bool alter_find_key(const char **from, const char **to, const char *keyword)
{
    const char *at = *from;
    struct db_token t;
    int depth = 0;

    do {
        if (!sql_token(&at, *to, &t)) return false;
        depth += (*t.at == '(') - (*t.at == ')');
    } while (depth > 0 || !sql_token_is(&t, keyword));
    *from = t.at;
    if (sql_token_is(&t, "collate")) (void)sql_token(&at, *to, &t);
    if (sql_take(&at, *to, "key") && !sql_take(&at, *to, "asc"))
        (void)sql_take(&at, *to, "desc");
    if (sql_take(&at, *to, "on") && sql_take(&at, *to, "conflict"))
        (void)sql_token(&at, *to, &t);
    (void)sql_take(&at, *to, "autoincrement");
    *to = at;
    return true;
}

/* Tools omit these clauses from the new definition, because libSQL cannot change them. */
static void alter_keep_key(struct buf *out, const char *definition, const char *from,
                           const char *to, const char *keyword)
{
    const char *end = definition + strlen(definition);

    if (!alter_find_key(&definition, &end, keyword) &&
        alter_find_key(&from, &to, keyword))
        buf_printf(out, " %.*s", (int)(to - from), from);
}

bool alter_column_script(struct buf *out, const struct alter_column *a,
                         const struct db_value *row, size_t n)
{
    if (n != 4 || row[0].type != DB_TEXT || row[1].type != DB_TEXT ||
        row[2].type != DB_TEXT)
        return false;
    const char *create = row[1].u.s.p, *end = create + row[1].u.s.n, *from = create,
               *to = end;

    if (!alter_find_column(&from, &to, a->column)) return false;
    buf_append(out, row[0].u.s.p, row[0].u.s.n);
    buf_printf(out, "%.*s%s", (int)(from - create), create, a->definition);
    alter_keep_key(out, a->definition, from, to, "collate");
    alter_keep_key(out, a->definition, from, to, "primary");
    alter_keep_key(out, a->definition, from, to, "unique");
    buf_printf(out, "%.*s\n", (int)(end - to), to);
    buf_append(out, row[2].u.s.p, row[2].u.s.n);
    return row[3].u.i != 0;
}
