/* SPDX-License-Identifier: MIT */
#include "core/db/tail/release.h"

#include "core/base/sql_lex.h"

/* clang-format off */
static const char *const FUNCTIONS[] = {
    /* Not in every v10. rqlite's usual builds have no mathematical functions. */
    "acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "ceil", "ceiling", "cos",
    "cosh", "degrees", "exp", "floor", "ln", "log", "log10", "log2", "mod", "pi", "pow",
    "power", "radians", "sin", "sinh", "sqrt", "tan", "tanh", "trunc", "soundex",
    "json_array_insert", "jsonb_array_insert", "sqlite_version", "sqlite_source_id", NULL,
    /* After SQLite 3.44, which v8.0 has. */
    "if", "json_pretty", "jsonb", "jsonb_array", "jsonb_extract", "jsonb_group_array",
    "jsonb_group_object", "jsonb_insert", "jsonb_object", "jsonb_patch", "jsonb_remove",
    "jsonb_replace", "jsonb_set", "unistr", "unistr_quote", NULL,
    /* After SQLite 3.36, which v7.0 has. */
    "->", "->>", "concat", "concat_ws", "format", "json_error_position", "octet_length",
    "string_agg", "timediff", "unhex", "unixepoch", NULL,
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
    "wrong number of arguments",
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

/* A doubled quote yields two tokens, which makes no difference here. */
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

        return (struct token){p, (size_t)(release_skip_past(p + 1, end, quote) - p)};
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

struct scan {
    struct token last;
    enum { VERB_NONE, VERB_CHANGE, VERB_ALTER, VERB_OTHER } verb;
    unsigned depth;
    uint64_t sortable; /* by depth: the parentheses hold a query or a window */
};

static const char *release_check_outer(struct scan *s, struct token t)
{
    if (s->verb == VERB_NONE) {
        if (release_is(t, "UPDATE") || release_is(t, "DELETE")) s->verb = VERB_CHANGE;
        if (release_is(t, "ALTER")) s->verb = VERB_ALTER;
        if (release_is(t, "INTO") || release_is(t, "SELECT") || release_is(t, "CREATE"))
            s->verb = VERB_OTHER;
        return NULL;
    }
    if (s->verb == VERB_CHANGE && (release_is(t, "LIMIT") || release_is(t, "ORDER")))
        return "LIMIT in UPDATE or DELETE";
    if (s->verb == VERB_ALTER &&
        (release_is(t, "ALTER") ||
         ((release_is(s->last, "ADD") || release_is(s->last, "DROP")) &&
          (release_is(t, "CONSTRAINT") || release_is(t, "CHECK")))))
        return "ALTER TABLE on a constraint";
    return NULL;
}

static const char *release_check_v7(const struct scan *s, struct token t)
{
    if (s->depth == 0 && release_is(t, "STRICT")) return "STRICT";
    if (release_is(s->last, "DISTINCT") && release_is(t, "FROM"))
        return "IS DISTINCT FROM";
    if ((release_is(s->last, "RIGHT") || release_is(s->last, "FULL")) &&
        (release_is(t, "JOIN") || release_is(t, "OUTER")))
        return "a RIGHT or FULL JOIN";
    if (s->depth > 0 && release_is(t, "ORDER") && !(s->sortable >> s->depth % 64 & 1))
        return "ORDER BY in an aggregate";
    return NULL;
}

static void release_track_depth(struct scan *s, struct token t)
{
    if (*t.at == ')' && s->depth > 0) s->depth--;
    if (*t.at == '(') s->depth++;
    uint64_t bit = UINT64_C(1) << s->depth % 64;

    if (*t.at == '(') s->sortable &= ~bit;
    if (release_is(t, "SELECT") ||
        (*t.at == '(' && (release_is(s->last, "OVER") || release_is(s->last, "AS"))))
        s->sortable |= bit;
}

const char *release_find_syntax(enum tail_release release, const char *sql)
{
    const char *end = sql + strlen(sql), *found = NULL;
    struct scan s = {.last = {sql, 0}};

    for (struct token t; !found && (t = release_next_token(s.last, end)).len;
         s.last = t) {
        release_track_depth(&s, t);
        if (s.depth == 0) found = release_check_outer(&s, t);
        if (!found && release == TAIL_V7) found = release_check_v7(&s, t);
        if (release != TAIL_V10 && *t.at >= '0' && *t.at <= '9' &&
            memchr(t.at, '_', t.len))
            found = "a number with underscores";
        if (release != TAIL_V10 &&
            (release_is(t, "jsonb_each") || release_is(t, "jsonb_tree")))
            found = "a JSONB table function";
    }
    return found;
}
