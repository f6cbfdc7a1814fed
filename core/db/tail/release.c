/* SPDX-License-Identifier: MIT */
#include "core/db/tail/release.h"

#include "core/base/sql_lex.h"

/* clang-format off */
static const char *const FUNCTIONS[] = {
    /* Not in every v10. rqlite's usual builds have no mathematical functions. */
    "acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "ceil", "ceiling", "cos",
    "cosh", "degrees", "exp", "floor", "ln", "log", "log10", "log2", "mod", "pi", "pow",
    "power", "radians", "sin", "sinh", "sqrt", "tan", "tanh", "trunc", "soundex",
    "json_array_insert", "jsonb_array_insert", "sqlite_version", "sqlite_source_id",
    "sqlite_compileoption_get", "sqlite_compileoption_used", "fts5_source_id",
    /* Only in rqlite. */
    "auth_enabled", "auth_user_add", "auth_user_change", "auth_user_delete", "authenticate", NULL,
    /* After SQLite 3.44, which v8.0 has. */
    "if", "json_pretty", "jsonb", "jsonb_array", "jsonb_extract", "jsonb_group_array",
    "jsonb_group_object", "jsonb_insert", "jsonb_object", "jsonb_patch", "jsonb_remove",
    "jsonb_replace", "jsonb_set", "unistr", "unistr_quote", "fts5_get_locale", "fts5_insttoken",
    "fts5_locale",
    /* Since v8.30. */
    "geopoly_area", "geopoly_bbox", "geopoly_blob", "geopoly_ccw", "geopoly_contains_point",
    "geopoly_debug", "geopoly_group_bbox", "geopoly_json", "geopoly_overlap", "geopoly_regular",
    "geopoly_svg", "geopoly_within", "geopoly_xform", NULL,
    /* After SQLite 3.36, which v7.0 has. */
    "->", "->>", "concat", "concat_ws", "format", "json_error_position", "octet_length",
    "string_agg", "subtype", "timediff", "unhex", "unixepoch", NULL,
};

static const char *const SHARED_ERRORS[] = {
    "already exists", "ambiguous column name", "AUTOINCREMENT", "Cannot add a",
    "cannot drop", "cannot INSERT into generated", "cannot modify", "cannot UPDATE generated",
    "cannot VACUUM", "duplicate column name", "error in index", "error in table",
    "error in trigger", "error in view", "foreign key mismatch", "has no column named",
    "incomplete input", "integer overflow", "is not constant", "JSON path", "malformed JSON",
    "may not be", "misuse of", "more than one primary key", "no such ",
    "no transaction is active", "ON CONFLICT clause does not match", "PRIMARY KEY missing",
    "prohibited in", "same number of", "syntax error", "there is already",
    "too many SQL variables", "unknown column", "unknown database", "unknown datatype",
    "unknown function", "unknown table option", "unrecognized token", "use DROP ",
    " values for ", "values were supplied", "within a transaction",
    "cannot add a", "cannot be dropped", "cannot create ",
    "cannot join using", "cannot rename columns", "columns assigned", "constraint failed",
    "generated column", "in foreign key", "JSON cannot hold", "json_object() ",
    "missing datatype", "non-deterministic ", "not allowed in views", "number of arguments",
    "qualified table names", "reserved for internal use", "row value misused",
    "should reference only one", "sub-select returns", "term out of range",
    "trigger cannot use variables", "unable to identify the object",
    /* Full-text queries */
    "malformed MATCH", "unable to use function", "unknown special query", "unterminated string",
    /* sqlite-vec */
    "Dimension mismatch",
};
/* clang-format on */

const char *release_next_function(enum tail_release release, size_t *pos)
{
    size_t groups = 0;

    for (size_t i = 0; groups <= (size_t)(TAIL_V10 - release); i++) {
        if (FUNCTIONS[i] == NULL) {
            groups++;
        } else if (i >= *pos) {
            *pos = i + 1;
            return FUNCTIONS[i];
        }
    }
    return NULL;
}

bool release_shares_error(const char *message)
{
    for (size_t i = 0; i < sizeof SHARED_ERRORS / sizeof *SHARED_ERRORS; i++)
        if (strstr(message, SHARED_ERRORS[i])) return true;
    return false;
}

struct token {
    const char *at;
    size_t len; /* 0 at the end */
};

static const char *release_skip_past(const char *p, const char *end, const char *mark)
{
    const char *found = strstr(p, mark);

    return found ? found + strlen(mark) : end;
}

static struct token release_next_token(struct token last, const char *end)
{
    const char *p = last.at + last.len;

    for (;;) {
        p += sql_lex_space(p, (size_t)(end - p));
        if (strncmp(p, "--", 2) == 0)
            p = release_skip_past(p, end, "\n");
        else if (strncmp(p, "/*", 2) == 0)
            p = release_skip_past(p + 2, end, "*/");
        else
            break;
    }
    if (p == end) return (struct token){p, 0};
    if (strchr("'\"`[", *p)) {
        const char quote[] = {*p == '[' ? ']' : *p, '\0'};
        const char *after = p;

        do after = release_skip_past(after + 1, end, quote);
        while (*after == *quote);
        return (struct token){p, (size_t)(after - p)};
    }
    size_t len = sql_lex_word(p, (size_t)(end - p));

    return (struct token){p, len ? len : 1};
}

static bool release_is(struct token t, const char *word)
{
    return t.len == strlen(word) && strncasecmp(t.at, word, t.len) == 0;
}

bool release_begins_with(const char *sql, const char *keyword)
{
    const char *end = sql + strlen(sql);
    struct token t = {sql, 0};

    do t = release_next_token(t, end);
    while (release_is(t, ";"));
    return release_is(t, keyword);
}

static bool release_is_one_of(struct token t, const char *words)
{
    for (size_t len; *words; words += len + (words[len] == ' ')) {
        len = strcspn(words, " ");
        if (t.len == len && strncasecmp(t.at, words, len) == 0) return true;
    }
    return false;
}

bool release_is_storage_pragma(const char *name)
{
    return release_is_one_of(
        (struct token){name, strlen(name)},
        "busy_timeout cache_size hard_heap_limit journal_mode locking_mode mmap_size "
        "soft_heap_limit synchronous temp_store_directory threads wal_autocheckpoint "
        "wal_checkpoint");
}

enum release_pragma release_grade_pragma(const char *name, const char *value)
{
    static const char any_form[] =
        "analysis_limit application_id defer_foreign_keys foreign_key_check "
        "foreign_key_list foreign_keys index_info index_list index_xinfo integrity_check "
        "quick_check table_info table_list table_xinfo user_version";
    static const char without_value[] =
        "auto_vacuum automatic_index busy_timeout cache_size cache_spill cell_size_check "
        "checkpoint_fullfsync collation_list compile_options count_changes data_version "
        "database_list encoding freelist_count full_column_names fullfsync function_list "
        "hard_heap_limit ignore_check_constraints journal_mode journal_size_limit "
        "legacy_alter_table locking_mode max_page_count mmap_size module_list page_count "
        "page_size pragma_list query_only read_uncommitted recursive_triggers "
        "schema_version secure_delete short_column_names soft_heap_limit synchronous "
        "temp_store threads trusted_schema wal_autocheckpoint";
    static const char off_by_default[] =
        "case_sensitive_like ignore_check_constraints legacy_alter_table query_only "
        "recursive_triggers reverse_unordered_selects writable_schema";
    const struct token t = {name, strlen(name)};

    if (release_is_one_of(t, any_form))
        return value ? RELEASE_PRAGMA_ACCEPTED : RELEASE_PRAGMA_QUERY;
    if (!value)
        return release_is_one_of(t, without_value) ? RELEASE_PRAGMA_QUERY
                                                   : RELEASE_PRAGMA_HARMLESS;
    return release_is_one_of(t, off_by_default) &&
                   !release_is_one_of((struct token){value, strlen(value)},
                                      "0 false no off")
               ? RELEASE_PRAGMA_LASTING
               : RELEASE_PRAGMA_HARMLESS;
}

enum { LEVELS = 64, OLD_MAX_ARGUMENTS = 127 };

/* The statement, or a pair of parentheses in it. */
struct level {
    struct token name; /* before the parentheses */
    unsigned commas;
    bool is_query, is_grouped;
    bool is_stored; /* in a CHECK, an index or a generated column */
};

struct scan {
    struct token last, before_last;
    enum { VERB_NONE, VERB_CHANGE, VERB_ALTER, VERB_OTHER } verb;
    bool is_temp_trigger, is_index;
    unsigned depth;
    struct level levels[LEVELS], *level;
};

static void release_begin_scan(struct scan *s, const char *sql)
{
    *s = (struct scan){.last = {sql, 0}, .before_last = {sql, 0}, .level = s->levels};
    s->level->name = s->last;
}

static void release_advance(struct scan *s, struct token t)
{
    bool is_stored = s->level->is_stored;

    if (*t.at == ')' && s->depth > 0) s->depth--;
    if (*t.at == '(') s->depth++;
    s->level = &s->levels[s->depth % LEVELS];
    if (*t.at == '(')
        *s->level = (struct level){.name = s->last,
                                   .is_stored = is_stored || s->is_index ||
                                                release_is_one_of(s->last, "CHECK AS")};
    if (*t.at == ',') s->level->commas++;
    if (release_is_one_of(t, "SELECT VALUES"))
        *s->level = (struct level){.name = s->level->name, .is_query = true};
    s->level->is_grouped |= release_is(t, "GROUP");
    s->is_index |= release_is(t, "INDEX");
    s->is_temp_trigger |=
        release_is(t, "TRIGGER") && release_is_one_of(s->last, "TEMP TEMPORARY");
    s->before_last = s->last;
    s->last = t;
}

static const char *release_check_outer(struct scan *s, struct token t)
{
    if (s->verb == VERB_NONE) {
        if (release_is_one_of(t, "UPDATE DELETE")) s->verb = VERB_CHANGE;
        if (release_is(t, "ALTER")) s->verb = VERB_ALTER;
        if (release_is_one_of(t, "INTO SELECT CREATE")) s->verb = VERB_OTHER;
        return release_is(s->last, "REINDEX") && release_is(t, "EXPRESSIONS")
                   ? "REINDEX EXPRESSIONS"
                   : NULL;
    }
    if (s->verb == VERB_CHANGE && release_is_one_of(t, "LIMIT ORDER"))
        return "LIMIT in UPDATE or DELETE";
    if (s->verb == VERB_ALTER &&
        (release_is(t, "ALTER") || (release_is_one_of(s->last, "ADD DROP") &&
                                    release_is_one_of(t, "CONSTRAINT CHECK"))))
        return "ALTER TABLE on a constraint";
    if (s->is_temp_trigger && *t.at == '.' &&
        release_is_one_of(s->before_last, "INTO UPDATE FROM") &&
        release_is_one_of(s->last, "main temp"))
        return "a qualified table in a TEMP trigger";
    return NULL;
}

static const char *release_check_v8(const struct scan *s, struct token t)
{
    const struct level *l = s->level;

    if (*t.at >= '0' && *t.at <= '9' && memchr(t.at, '_', t.len))
        return "a number with underscores";
    if (release_is_one_of(t, "jsonb_each jsonb_tree")) return "a JSONB table function";
    if (release_is(s->last, "USING") && release_is(t, "geopoly")) return "Geopoly";
    if (release_is(l->name, "fts5") &&
        ((*t.at == '=' &&
          release_is_one_of(s->last, "contentless_unindexed locale tokendata")) ||
         (memmem(t.at, t.len, "trigram", strlen("trigram")) &&
          memmem(t.at, t.len, "remove_", strlen("remove_")))))
        return "a recent FTS5 option";
    if (*t.at != ')') return NULL;
    if (release_is(l->name, "iif") && l->commas != 2)
        return "iif() without three arguments";
    if (release_is(l->name, "json_valid") && l->commas > 0)
        return "json_valid() with flags";
    if (release_is(l->name, "RAISE") && l->commas == 1 &&
        !release_is(s->before_last, ","))
        return "an expression in RAISE()";
    if (l->commas >= OLD_MAX_ARGUMENTS &&
        release_is_one_of(
            l->name,
            "char coalesce concat concat_ws format json_array json_extract json_insert "
            "json_object json_remove json_replace json_set max min printf"))
        return "a call with over 127 arguments";
    return NULL;
}

static const char *release_check_v7(const struct scan *s, struct token t)
{
    const struct level *l = s->level;

    if (s->depth == 0 && !l->is_query && s->verb == VERB_OTHER &&
        release_is(t, "STRICT") && release_is_one_of(s->last, ") ,"))
        return "STRICT";
    if (release_is(s->last, "DISTINCT") && release_is(t, "FROM"))
        return "IS DISTINCT FROM";
    if (release_is_one_of(s->last, "RIGHT FULL") && release_is_one_of(t, "JOIN OUTER"))
        return "a RIGHT or FULL JOIN";
    if (s->depth > 0 && release_is(t, "ORDER") && !l->is_query &&
        !release_is_one_of(l->name, "OVER AS"))
        return "ORDER BY in an aggregate";
    if (release_is(t, "HAVING") && !l->is_grouped) return "HAVING without GROUP BY";
    if (*t.at == ',' && s->depth > 1 && !l->is_query && release_is(l->name, "(") &&
        release_is(s->levels[(s->depth - 1) % LEVELS].name, "IN"))
        return "a list of row values";
    return release_is(t, "pragma_table_list") ? "pragma_table_list" : NULL;
}

const char *release_find_syntax(enum tail_release release, const char *sql)
{
    const char *end = sql + strlen(sql), *found = NULL;
    struct scan s;

    release_begin_scan(&s, sql);
    for (struct token t; !found && (t = release_next_token(s.last, end)).len;
         release_advance(&s, t)) {
        if (s.depth == 0) found = release_check_outer(&s, t);
        if (!found && release != TAIL_V10) found = release_check_v8(&s, t);
        if (!found && release == TAIL_V7) found = release_check_v7(&s, t);
    }
    return found;
}

bool release_stores_clock(const char *sql)
{
    const char *end = sql + strlen(sql);
    struct scan s;

    release_begin_scan(&s, sql);
    for (struct token t; (t = release_next_token(s.last, end)).len;
         release_advance(&s, t))
        if (s.level->is_stored &&
            release_is_one_of(t, "'now' \"now\" 'localtime' 'utc'") &&
            release_is_one_of(s.level->name,
                              "date datetime julianday strftime time timediff unixepoch"))
            return true;
    return false;
}

/* t is the name of a function. */
static bool release_is_null_guarded(struct token t, const char *end)
{
    static const char *const rest[] = {"(", NULL, ")", "OR", NULL, "IS", "NULL", ")"};
    const struct token column = release_next_token(release_next_token(t, end), end);

    for (size_t i = 0; i < sizeof rest / sizeof *rest; i++) {
        t = release_next_token(t, end);
        if (rest[i] ? !release_is(t, rest[i])
                    : t.len != column.len || memcmp(t.at, column.at, t.len) != 0)
            return false;
    }
    return *column.at != '?';
}

bool release_validates_null(const char *sql)
{
    const char *end = sql + strlen(sql);

    for (struct token t, last = {sql, 0}; (t = release_next_token(last, end)).len;
         last = t)
        if (release_is_one_of(t, "json_valid \"json_valid\" `json_valid` [json_valid]") &&
            !(release_is(last, "(") && release_is_null_guarded(t, end)))
            return true;
    return false;
}

const char *release_find_table_query(const char *sql)
{
    const char *end = sql + strlen(sql);
    struct token t = {sql, 0};

    do t = release_next_token(t, end);
    while (release_is_one_of(t, "; CREATE TEMP TEMPORARY"));
    if (!release_is(t, "TABLE")) return NULL;
    while (t.len && !release_is_one_of(t, "( AS")) t = release_next_token(t, end);
    return release_is(t, "AS") ? t.at + t.len : NULL;
}

void release_trim_query(char *query, bool first_arms)
{
    const char *end = query + strlen(query);
    char *rest = query;
    int depth = 0; /* in a later arm; 0 = outside */

    for (struct token t = {query, 0};
         (t = release_next_token(t, end)).len && *t.at != ';';) {
        if (depth)
            depth += (*t.at == '(') - (*t.at == ')');
        else if (first_arms && release_is_one_of(t, "UNION INTERSECT EXCEPT"))
            depth = 1;
        rest = query + (t.at - query) + t.len;
        if (depth) memset(rest - t.len, ' ', t.len);
    }
    memset(rest, ' ', (size_t)(end - rest));
}

bool release_declares_foreign_key(const char *sql)
{
    const char *end = sql + strlen(sql);

    for (struct token t = {sql, 0}; (t = release_next_token(t, end)).len;)
        if (release_is(t, "REFERENCES")) return true;
    return false;
}
