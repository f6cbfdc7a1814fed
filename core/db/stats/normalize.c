/* SPDX-License-Identifier: MIT */
#include "core/db/stats/normalize.h"

#include <sqlite3.h>
#include <string.h>

#include "core/db/sql/text.h"

/* What a token says about the ones after it. */
enum role {
    ROLE_OTHER,
    ROLE_OPERAND,
    ROLE_OPERATOR,  /* a sign after it is unary */
    ROLE_SEPARATOR, /* "(" or "," */
    ROLE_BEFORE_NAME,
    ROLE_BEFORE_TARGET, /* a name, then optionally a list of columns */
    ROLE_TARGET,
    ROLE_AS,
    ROLE_TYPE,
    ROLE_BY,
    ROLE_CLAUSE,
    ROLE_DEFAULT,
    ROLE_DISTINCT,
    ROLE_DOT,
    ROLE_IN,
    ROLE_LIKELIHOOD,
    ROLE_ON,
    ROLE_OPAQUE, /* its arguments may be unquoted strings or generated names */
    ROLE_VALUES
};

/* What the current pair of parentheses, or clause in it, contains. */
enum scope {
    SCOPE_EXPRESSIONS,
    SCOPE_IN,
    SCOPE_ROW,
    SCOPE_COLUMNS,
    SCOPE_TYPE,
    SCOPE_LIKELIHOOD,
    SCOPE_ORDERING
};

enum { DEPTH_MAX = 64 };

struct normalizer {
    struct normalized *out;
    struct pattern_names *names;
    const char *at, *end;
    const char *fixed; /* start of the text that is not in the pattern yet */
    struct db_token token;
    bool space;     /* precedes the token */
    bool in_body;   /* past the keywords that give the type of statement */
    bool opaque;    /* one of them was ROLE_OPAQUE */
    bool first;     /* the token follows "(" */
    bool awaits_on; /* CREATE INDEX or TRIGGER, before the ON that names its table */
    bool indexes;   /* past that ON, where columns may be expressions */
    enum role previous;
    size_t depth;
    enum scope scopes[DEPTH_MAX];
};

static enum scope normalize_scope(const struct normalizer *n)
{
    return n->depth < DEPTH_MAX ? n->scopes[n->depth] : SCOPE_EXPRESSIONS;
}

static void normalize_set_scope(struct normalizer *n, enum scope scope)
{
    if (n->depth < DEPTH_MAX) n->scopes[n->depth] = scope;
}

static void normalize_emit(struct normalizer *n, const char *text, size_t len)
{
    struct normalized *out = n->out;

    out->truncated |= len >= sizeof out->sql - out->len;
    if (out->truncated) return;
    if (n->space && out->len > 0) out->sql[out->len++] = ' ';
    memcpy(out->sql + out->len, text, len);
    out->len += len;
    out->parameters += *text == '?';
}

static void normalize_hole(struct normalizer *n, enum pattern_hole hole,
                           const char *start, const char *end)
{
    pattern_append(&n->out->pattern, n->fixed, (size_t)(start - n->fixed), hole);
    n->fixed = end;
}

static bool normalize_next(struct normalizer *n)
{
    const char *gap = n->at;
    bool more = sql_token(&n->at, n->end, &n->token) && *n->token.at != '\0';

    n->space = n->token.at > gap;
    if (n->token.at > gap + 1 && sql_behind_space(gap, n->token.at) < n->token.at)
        normalize_hole(n, HOLE_SPACE, gap, n->token.at);
    return more;
}

/* The first character of the next token, or 0. */
static char normalize_peek(const struct normalizer *n)
{
    const char *next = pattern_skip(HOLE_SPACE, n->at, n->end, n->names);

    if (next >= n->end) return '\0';
    return *next;
}

static bool normalize_is_letter(char c)
{
    return ((c | ' ') >= 'a' && (c | ' ') <= 'z') || c == '_' || (uint8_t)c >= 0x80;
}

/* Whether the token is a whole term of an index. */
static bool normalize_is_indexed_column(const struct normalizer *n)
{
    const char *at = n->at, next = normalize_peek(n);

    return *n->token.at != '\'' &&
           (next == ',' || next == ')' || sql_take(&at, n->end, "asc") ||
            sql_take(&at, n->end, "desc"));
}

/* Whether the grammar allows only an identifier where this quoted token is. */
static bool normalize_is_name(const struct normalizer *n)
{
    switch (n->previous) {
    case ROLE_OPERAND:
    case ROLE_BEFORE_NAME:
    case ROLE_BEFORE_TARGET:
    case ROLE_AS:
    case ROLE_DOT: return true;
    case ROLE_SEPARATOR:
        if (normalize_scope(n) == SCOPE_COLUMNS &&
            (!n->indexes || normalize_is_indexed_column(n)))
            return true;
        break;
    default: break;
    }
    const char *at = n->at;
    char next = normalize_peek(n);

    return next == '.' || next == '(' ||
           (sql_take(&at, n->end, "as") && sql_take(&at, n->end, "("));
}

/* ORDER BY 2 names a column, and affects the plan. */
static bool normalize_is_ordinal(const struct normalizer *n)
{
    if (normalize_scope(n) != SCOPE_ORDERING || *n->token.at < '1' ||
        *n->token.at > '9' || n->token.len > 2 ||
        (n->previous != ROLE_BY && n->previous != ROLE_SEPARATOR))
        return false;
    static const char *const ends[] = {",",      ")",       ";",     "asc",
                                       "desc",   "limit",   "order", "nulls",
                                       "having", "collate", "union", "window"};
    const char *at = n->at;

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (sql_take(&at, n->end, ends[i])) return true;
    return normalize_peek(n) == '\0';
}

/* Replace the token if it starts a value. */
static bool normalize_value(struct normalizer *n)
{
    const char *start = n->token.at, *end = NULL, *text = "?";
    enum scope scope = normalize_scope(n);
    enum pattern_hole hole = HOLE_LIST;

    if (n->first && scope == SCOPE_IN) end = pattern_skip(hole, start, n->end, n->names);
    if (!end) {
        hole = n->previous == ROLE_OPERATOR || n->previous == ROLE_SEPARATOR
                   ? HOLE_ELEMENT
                   : HOLE_VALUE;
        end = pattern_skip(hole, start, n->end, n->names);
    }
    if (!end || end > n->end || normalize_is_ordinal(n)) return false;
    if (n->token.quoted && normalize_is_name(n)) {
        pattern_add_name(n->names, start + 1, n->token.len - 2);
        return false;
    }
    /* SQLite accepts no parameter in these places. */
    if (scope == SCOPE_TYPE) text = "0";
    if (scope == SCOPE_LIKELIHOOD && n->previous == ROLE_SEPARATOR && !n->first)
        text = "0.5";
    /* Another value could merge with the preceding word, or be an ordinal. */
    n->out->pattern.unusable |=
        (hole == HOLE_VALUE && !n->space) || n->previous == ROLE_BY;
    normalize_emit(n, text, strlen(text));
    normalize_hole(n, hole, start, end);
    n->at = end;
    return true;
}

static enum role normalize_keyword(const struct db_token *token)
{
#define KEYWORD(text, role)                                                              \
    {                                                                                    \
        text, sizeof(text) - 1, role                                                     \
    }
    static const struct {
        const char *text;
        size_t len;
        enum role role;
    } keywords[] = {KEYWORD("select", ROLE_CLAUSE),
                    KEYWORD("limit", ROLE_CLAUSE),
                    KEYWORD("from", ROLE_BEFORE_NAME),
                    KEYWORD("join", ROLE_BEFORE_NAME),
                    KEYWORD("update", ROLE_BEFORE_NAME),
                    KEYWORD("index", ROLE_BEFORE_NAME),
                    KEYWORD("collate", ROLE_BEFORE_NAME),
                    KEYWORD("view", ROLE_BEFORE_NAME),
                    KEYWORD("trigger", ROLE_BEFORE_NAME),
                    KEYWORD("column", ROLE_BEFORE_NAME),
                    KEYWORD("add", ROLE_BEFORE_NAME),
                    KEYWORD("drop", ROLE_BEFORE_NAME),
                    KEYWORD("rename", ROLE_BEFORE_NAME),
                    KEYWORD("constraint", ROLE_BEFORE_NAME),
                    KEYWORD("references", ROLE_BEFORE_TARGET),
                    KEYWORD("unique", ROLE_TARGET),
                    KEYWORD("on", ROLE_ON),
                    KEYWORD("exists", ROLE_BEFORE_TARGET),
                    KEYWORD("into", ROLE_BEFORE_TARGET),
                    KEYWORD("table", ROLE_BEFORE_TARGET),
                    KEYWORD("with", ROLE_BEFORE_TARGET),
                    KEYWORD("recursive", ROLE_BEFORE_TARGET),
                    KEYWORD("using", ROLE_TARGET),
                    KEYWORD("as", ROLE_AS),
                    KEYWORD("by", ROLE_BY),
                    KEYWORD("in", ROLE_IN),
                    KEYWORD("values", ROLE_VALUES),
                    KEYWORD("default", ROLE_DEFAULT),
                    KEYWORD("distinct", ROLE_DISTINCT),
                    KEYWORD("likelihood", ROLE_LIKELIHOOD),
                    KEYWORD("pragma", ROLE_OPAQUE),
                    KEYWORD("virtual", ROLE_OPAQUE),
                    KEYWORD("attach", ROLE_OPAQUE),
                    KEYWORD("vacuum", ROLE_OPAQUE),
                    KEYWORD("savepoint", ROLE_OPAQUE),
                    KEYWORD("release", ROLE_OPAQUE),
                    KEYWORD("to", ROLE_OPAQUE)};
#undef KEYWORD

    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (token->len == keywords[i].len && (*token->at | ' ') == *keywords[i].text &&
            sql_token_is(token, keywords[i].text))
            return keywords[i].role;
    return sqlite3_keyword_check(token->at, (int)token->len) ? ROLE_OTHER : ROLE_OPERAND;
}

static enum role normalize_word(struct normalizer *n)
{
    enum role role = n->token.quoted ? ROLE_OPERAND : normalize_keyword(&n->token);

    if (role == ROLE_BY) normalize_set_scope(n, SCOPE_ORDERING);
    if (role == ROLE_CLAUSE) normalize_set_scope(n, SCOPE_EXPRESSIONS);
    if (role == ROLE_OPAQUE && n->in_body && sql_token_is(&n->token, "to"))
        return ROLE_BEFORE_NAME; /* RENAME TO */
    if (role == ROLE_BEFORE_NAME && !n->in_body)
        n->awaits_on =
            sql_token_is(&n->token, "index") || sql_token_is(&n->token, "trigger");
    if (role == ROLE_ON && n->awaits_on) {
        n->awaits_on = false;
        n->indexes = true;
        return ROLE_BEFORE_TARGET;
    }
    /* IS DISTINCT FROM precedes a value. */
    if (role == ROLE_BEFORE_NAME && n->previous == ROLE_DISTINCT) return ROLE_OTHER;
    if (role != ROLE_OPERAND) return role;
    if (n->previous == ROLE_BEFORE_TARGET) return ROLE_TARGET;
    return n->previous == ROLE_AS || n->previous == ROLE_TYPE ? ROLE_TYPE : role;
}

static enum scope normalize_inner_scope(const struct normalizer *n)
{
    switch (n->previous) {
    case ROLE_IN: return SCOPE_IN;
    case ROLE_VALUES: return SCOPE_ROW;
    case ROLE_TARGET: return SCOPE_COLUMNS;
    case ROLE_TYPE: return SCOPE_TYPE;
    case ROLE_LIKELIHOOD: return SCOPE_LIKELIHOOD;
    default:
        return n->first && normalize_scope(n) == SCOPE_IN ? SCOPE_ROW : SCOPE_EXPRESSIONS;
    }
}

static enum role normalize_punctuation(struct normalizer *n)
{
    switch (*n->token.at) {
    case '(': {
        enum scope inner = normalize_inner_scope(n);

        n->depth++;
        normalize_set_scope(n, inner);
        return ROLE_SEPARATOR;
    }
    case ')':
        if (normalize_scope(n) == SCOPE_ROW) {
            normalize_hole(n, HOLE_ROWS, n->at,
                           pattern_skip(HOLE_ROWS, n->at, n->end, n->names));
            n->at = n->fixed;
        }
        if (n->depth > 0) n->depth--;
        return ROLE_OPERAND;
    case ',': return ROLE_SEPARATOR;
    case '.': return n->previous == ROLE_TARGET ? ROLE_BEFORE_TARGET : ROLE_DOT;
    default: return ROLE_OPERATOR;
    }
}

/* Drop the rest of an opaque statement if the token introduces its arguments. */
static void normalize_drop_arguments(struct normalizer *n)
{
    static const char *const openers[] = {"(",         "=",       "attach", "into",
                                          "savepoint", "release", "to"};
    char c = *n->token.at;
    bool opens = false;

    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++)
        opens |= sql_token_is(&n->token, openers[i]);
    if (!opens) return;
    n->space = normalize_is_letter(c) || (c == '=' && n->space);
    normalize_emit(n, "?)", c == '(' ? 2 : 1);
    n->out->pattern.unusable = true;
    n->at = n->end;
}

static enum role normalize_token(struct normalizer *n)
{
    const struct db_token *token = &n->token;
    bool word = token->quoted || normalize_is_letter(*token->at);

    if (normalize_value(n)) return ROLE_OPERAND;
    if (*token->at == ';' && (n->out->len == 0 || normalize_peek(n) == '\0'))
        return ROLE_OTHER;

    enum role role = word ? normalize_word(n) : normalize_punctuation(n);

    if (n->previous == ROLE_DEFAULT && word &&
        role == ROLE_OPERAND) /* an unquoted string */
        normalize_emit(n, "?", 1);
    else
        normalize_emit(n, token->at, token->len);
    /* Elsewhere these keywords may be column names. */
    n->opaque |= role == ROLE_OPAQUE && !n->in_body;
    n->in_body |=
        role == ROLE_CLAUSE || role == ROLE_BEFORE_NAME || role == ROLE_BEFORE_TARGET;
    if (n->opaque) normalize_drop_arguments(n);
    return role;
}

void normalize_sql(struct normalized *out, const char *sql, const char *end,
                   struct pattern_names *names)
{
    struct normalizer n = {
        .out = out, .names = names, .at = sql, .end = end, .fixed = sql};

    out->len = out->pattern.len = out->parameters = 0;
    out->truncated = out->pattern.unusable = false;
    while (!out->truncated && normalize_next(&n)) {
        n.previous = normalize_token(&n);
        n.first = *n.token.at == '(';
    }
    out->pattern.unusable |= out->truncated;
    normalize_hole(&n, HOLE_END, end, end);
}

static bool normalize_is_unterminated(const struct db_token *t)
{
    size_t quotes = 0;

    for (size_t i = 0; i < t->len; i++) quotes += t->at[i] == *t->at;
    return *t->at == '[' ? t->at[t->len - 1] != ']' : quotes % 2;
}

void normalize_unchecked_sql(struct normalized *out, const char *sql)
{
    struct pattern_names names = {0};
    const char *at = sql, *end = sql + strlen(sql), *first_end = NULL;

    for (struct db_token t; sql_token(&at, end, &t);) {
        if (!t.quoted) continue;
        if (normalize_is_unterminated(&t))
            end = first_end ? first_end : t.at;
        else if (normalize_is_letter(*at))
            end = at;
        if (!first_end && *t.at == '\'') first_end = at;
    }
    normalize_sql(out, sql, end, &names);
}
