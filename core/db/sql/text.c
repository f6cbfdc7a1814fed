/* SPDX-License-Identifier: MIT */
/*
 * text: what can be told from SQL text alone, without SQLite.  Pure; any thread.
 */
#include <limits.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sql_lex.h"
#include "core/db/sql/text.h"

static char text_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

static const char *text_skip_space(const char *p, const char *end)
{
    return p < end ? p + sql_lex_space(p, (size_t)(end - p)) : p;
}

const char *sql_behind_space(const char *sql, const char *end)
{
    return text_skip_space(sql, end);
}

/* Past white space, comments and lone semicolons. */
static const char *text_skip_noise(const char *p, const char *end)
{
    for (;;) {
        p = text_skip_space(p, end);
        if (p < end && *p == ';') {
            p++;
        } else if (end - p >= 2 && p[0] == '-' && p[1] == '-') {
            const char *nl = memchr(p, '\n', (size_t)(end - p));
            p = nl ? nl + 1 : end;
        } else if (end - p >= 2 && p[0] == '/' && p[1] == '*') {
            const char *close = memmem(p + 2, (size_t)(end - p - 2), "*/", 2);
            p = close ? close + 2 : end;
        } else {
            return p;
        }
    }
}

const char *sql_skip_noise(const char *sql, const char *end)
{
    return text_skip_noise(sql, end);
}

/* Does the word at p equal the lower-case word?  Then *p is behind it. */
static bool text_take_word(const char **p, const char *end, const char *word)
{
    const char *at = *p;
    for (; *word; at++, word++)
        if (at >= end || text_lower(*at) != *word) return false;
    if (at < end && sql_lex_is_word(*at)) return false;
    *p = at;
    return true;
}

enum db_word sql_first_word(const char *sql, size_t len)
{
    static const struct {
        const char *text;
        enum db_word word;
    } words[] = {
        {"select", WORD_SELECT},   {"insert", WORD_INSERT}, {"update", WORD_UPDATE},
        {"delete", WORD_DELETE},   {"with", WORD_WITH},     {"replace", WORD_REPLACE},
        {"values", WORD_VALUES},   {"pragma", WORD_PRAGMA}, {"vacuum", WORD_VACUUM},
        {"explain", WORD_EXPLAIN}, {"create", WORD_CREATE}, {"alter", WORD_ALTER},
    };
    const char *end = sql + len, *p = text_skip_noise(sql, end);

    if (p >= end || *p == '\0') return WORD_NONE;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (text_take_word(&p, end, words[i].text)) return words[i].word;
    return WORD_OTHER;
}

/* Past the string, name or comment that begins at p; p itself if none does. */
static const char *text_skip_quoted(const char *p, const char *end, const char **closing)
{
    char quote[2] = {*p == '[' ? ']' : *p, '\0'};
    const char *close;

    if (end - p >= 2 && p[0] == '-' && p[1] == '-') {
        close = memchr(p, '\n', (size_t)(end - p));
        if (!close) *closing = "\n";
        return close ? close + 1 : end;
    }
    if (end - p >= 2 && p[0] == '/' && p[1] == '*') {
        close = memmem(p + 2, (size_t)(end - p - 2), "*/", 2);
        if (!close) *closing = "*/";
        return close ? close + 2 : end;
    }
    if (*p != '\'' && *p != '"' && *p != '`' && *p != '[') return p;
    close = memchr(p + 1, quote[0], (size_t)(end - p - 1));
    return close ? close + 1 : end; /* a doubled quote just opens again */
}

/* Past the parameter, word or sign at p. */
static const char *text_skip_bare(const char *p, const char *end)
{
    const char *next = p + sql_lex_word(p, (size_t)(end - p));

    if (next > p) return next;
    while (next < end && sql_lex_is_word(*next)) next++;
    return next > p ? next : p + 1;
}

bool sql_token(const char **sql, const char *end, struct db_token *t)
{
    const char *p = text_skip_space(*sql, end), *closing;

    while (end - p >= 2 && ((p[0] == '-' && p[1] == '-') || (p[0] == '/' && p[1] == '*')))
        p = text_skip_space(text_skip_quoted(p, end, &closing), end);
    t->at = p;
    if (p < end) {
        char quote = *p == '[' ? ']' : *p;
        const char *next = text_skip_quoted(p, end, &closing);

        /* A doubled quote is one of the text. */
        while (next > p && quote != ']' && next < end && *next == quote)
            next = text_skip_quoted(next, end, &closing);
        t->quoted = next > p;
        p = t->quoted ? next : text_skip_bare(p, end);
    }
    t->len = (size_t)(p - t->at);
    *sql = p;
    return t->len > 0;
}

bool sql_token_is(const struct db_token *t, const char *word)
{
    const char *p = t->at, *end = t->at + t->len;

    if (t->len == 1 && !sql_lex_is_word(*p)) return *p == *word && word[1] == '\0';
    return !t->quoted && text_take_word(&p, end, word) && p == end;
}

bool sql_take(const char **at, const char *end, const char *word)
{
    const char *next = *at;
    struct db_token t;

    if (!sql_token(&next, end, &t) || !sql_token_is(&t, word)) return false;
    *at = next;
    return true;
}

bool sql_token_is_name(const struct db_token *t)
{
    const char *end = t->at + t->len;
    char quote = *t->at == '[' ? ']' : *t->at;
    size_t quotes = 0;

    if (!t->quoted)
        return sql_lex_is_word(*t->at) && !(*t->at >= '0' && *t->at <= '9') &&
               *t->at != '$' && t->len <= INT_MAX &&
               !sqlite3_keyword_check(t->at, (int)t->len);
    for (const char *p = t->at + 1; p < end; p++) quotes += *p == quote;
    return quotes % 2 == 1;
}

char *sql_token_text(const struct db_token *t)
{
    char *text = malloc(t->len + 1), quote;
    size_t n = 0, last = t->len;

    if (!text) return NULL;
    if (!t->quoted) {
        memcpy(text, t->at, t->len);
        text[t->len] = '\0';
        return text;
    }
    quote = *t->at == '[' ? ']' : *t->at;
    if (last > 1 && t->at[last - 1] == quote) last--;
    for (size_t i = 1; i < last; i++) {
        text[n++] = t->at[i];
        if (t->at[i] == quote) i++;
    }
    text[n] = '\0';
    return text;
}

/*
 * Does CR LF stand for a line break?  A file that a program of Windows has written has it for
 * every one, also for those in values, and the sqlite3 shell reads it so anywhere.  But a
 * program that keeps values as they are may have some that do have CR LF.  So the end of the
 * first statement that ends a line decides, whatever comes before it, and whatever a shell
 * has added behind.  And a value with LF alone shows that values were kept.
 */
static bool text_is_windows(const char *sql, const char *end)
{
    const char *closing;
    bool found = false;

    for (const char *p = sql; p < end;) {
        const char *next = text_skip_quoted(p, end, &closing);

        for (const char *lf = p; *p == '\'' && lf < next; lf++)
            if (*lf == '\n' && lf[-1] != '\r') return false;
        if (next > p) {
            p = next;
            continue;
        }
        bool ends = *p == ';';
        p = sql_lex_is_bom(p, (size_t)(end - p)) ? p + 3 : text_skip_bare(p, end);
        if (!ends || found) continue;
        while (p < end && (*p == ' ' || *p == '\t')) p++;
        if (p < end && *p == '\n') return false;
        found = end - p >= 2 && p[0] == '\r' && p[1] == '\n';
    }
    return found;
}

size_t sql_undo_windows(char *sql, size_t len)
{
    size_t n = 0;

    if (!text_is_windows(sql, sql + len)) return len;
    for (size_t i = 0; i < len; i++)
        if (sql[i] != '\r' || i + 1 == len || sql[i + 1] != '\n') sql[n++] = sql[i];
    return n;
}

/* The rule is that of sqlite3_complete(): CREATE TRIGGER goes on to "; END". */
size_t sql_statement(const char *sql, size_t len, const char **closing)
{
    const char *end = sql + len, *p = sql;
    int trigger_at = -1; /* where in the statement that word would make it one */
    bool trigger = false, after_semicolon = false, over = false;

    *closing = "";
    for (int words = 0; p < end; words++) {
        const char *next = text_skip_space(p, end);
        bool no_token = next > p;

        if (!no_token) {
            next = text_skip_quoted(p, end, closing);
            no_token = next > p && (*p == '-' || *p == '/');
        }
        if (no_token) {
            p = next;
            words--;
            continue;
        }
        if (*p == ';') {
            if (!trigger || over) break;
            after_semicolon = true;
            p++;
            continue;
        }
        over = false;
        if (next > p) {
            p = next;
        } else if (words == 0 && text_take_word(&p, end, "create")) {
            trigger_at = 1;
        } else if (words == 1 && trigger_at == 1 &&
                   (text_take_word(&p, end, "temp") ||
                    text_take_word(&p, end, "temporary"))) {
            trigger_at = 2;
        } else if (words == trigger_at && text_take_word(&p, end, "trigger")) {
            trigger = true;
        } else if (after_semicolon && text_take_word(&p, end, "end")) {
            over = true;
        } else {
            p = text_skip_bare(p, end);
        }
        after_semicolon = false;
    }
    return (size_t)(p - sql);
}

size_t sql_first(const char **sql, size_t len)
{
    const char *end = *sql + len, *closing;

    *sql = text_skip_noise(*sql, end);
    return sql_statement(*sql, (size_t)(end - *sql), &closing);
}

size_t sql_computing(const char *sql, size_t len)
{
    enum { AROUND = 3 }; /* a name, AS and a comma */
    const char *end = sql + len;
    size_t n = 0, depth = 0;
    bool as = false;
    struct db_token t;

    while (sql_token(&sql, end, &t)) {
        bool opens = sql_token_is(&t, "(");

        if (depth == 0 && as && opens) n += AROUND;
        if (depth > 0 || (as && opens)) {
            n++;
            if (opens) depth++;
            if (sql_token_is(&t, ")")) depth--;
        }
        as = sql_token_is(&t, "as");
    }
    return n;
}

enum db_creates sql_creates(const char *sql, size_t len)
{
    const char *end = sql + len;
    struct db_token t;
    bool table = false, queries = false;

    if (sql_first_word(sql, len) != WORD_CREATE) return CREATES_OTHER;
    while (sql_token(&sql, end, &t) && !sql_token_is(&t, "(") && !sql_token_is(&t, ";")) {
        if (table && sql_token_is(&t, "as")) return CREATES_FILLED_TABLE;
        if (sql_token_is(&t, "as")) break;
        table |= sql_token_is(&t, "table");
        /* Behind TABLE these words are names. */
        queries |= !table && (sql_token_is(&t, "view") || sql_token_is(&t, "trigger"));
    }
    return queries ? CREATES_QUERIES : CREATES_OTHER;
}

bool sql_blank(const char *sql, const char *end)
{
    const char *p = text_skip_space(sql, end);
    return p >= end || *p == '\0';
}

bool sql_has_no_statement(const char *sql, const char *end)
{
    return sql >= end || sql_blank(text_skip_noise(sql, end), end);
}

bool sql_cut(const char *sql, size_t len)
{
    const char *nul = memchr(sql, '\0', len), *end = sql + len;

    while (nul && nul < end && *nul == '\0') nul = text_skip_space(nul + 1, end);
    return nul && nul < end;
}

bool sql_contains(const char *sql, size_t len, const char *word)
{
    size_t n = strlen(word);
    for (size_t i = 0; i + n <= len; i++) {
        size_t k = 0;
        while (k < n && text_lower(sql[i + k]) == word[k]) k++;
        if (k == n) return true;
    }
    return false;
}

/* [schema.] before a PRAGMA's name. */
static const char *text_skip_schema(const char *p, const char *end)
{
    const char *at = p;
    while (at < end && sql_lex_is_word(*at)) at++;
    return at > p && at < end && *at == '.' ? at + 1 : p;
}

static bool text_then_equals(const char *p, const char *end)
{
    p = text_skip_space(p, end);
    return p < end && *p == '=';
}

bool sql_is_off(const char *value, const char *end)
{
    const char *p = text_skip_space(value, end);

    if (p < end && (*p == '\'' || *p == '"')) p++;
    return text_take_word(&p, end, "0") || text_take_word(&p, end, "off") ||
           text_take_word(&p, end, "false") || text_take_word(&p, end, "no") ||
           text_take_word(&p, end, "reset");
}

bool sql_disallowed(const char *sql, size_t len)
{
    const char *end = sql + len, *p = text_skip_space(sql, end);

    if (!text_take_word(&p, end, "pragma") || text_skip_space(p, end) == p) return false;
    p = text_skip_space(p, end);
    if (text_take_word(&p, end, "wal_autocheckpoint")) return text_then_equals(p, end);
    p = text_skip_schema(p, end);
    if (text_take_word(&p, end, "wal_checkpoint")) return true;
    if (text_take_word(&p, end, "journal_mode") ||
        text_take_word(&p, end, "synchronous") || text_take_word(&p, end, "query_only"))
        return text_then_equals(p, end);
    return false;
}

/* Past the parentheses that begin there, if any do. */
static const char *text_skip_arguments(const char *sql, const char *end)
{
    const char *next = sql;
    struct db_token t;
    int depth = 0;

    do {
        if (!sql_token(&next, end, &t)) return depth > 0 ? end : sql;
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    } while (depth > 0);
    return sql_token_is(&t, ")") ? next : sql;
}

bool sql_virtual(const char *sql, size_t len, struct db_virtual_text *out)
{
    static const char *const before[] = {"create", "virtual", "table"};
    static const char *const unless[] = {"not", "exists"};
    const char *begin = sql, *end = sql + len;
    struct db_token t, name, module;

    *out = (struct db_virtual_text){0};
    for (size_t i = 0; i < sizeof before / sizeof *before; i++)
        if (!sql_token(&sql, end, &t) || !sql_token_is(&t, before[i])) return false;
    if (!sql_token(&sql, end, &name)) return false;
    bool if_not_exists = sql_token_is(&name, "if"); /* only in an edited schema */
    for (size_t i = 0; i < 2 && if_not_exists; i++)
        if (!sql_token(&sql, end, &t) || !sql_token_is(&t, unless[i])) return false;
    if (if_not_exists && !sql_token(&sql, end, &name)) return false;
    if (!sql_token(&sql, end, &t) || !sql_token_is(&t, "using") ||
        !sql_token(&sql, end, &module))
        return false;
    out->name = sql_token_text(&name);
    out->module = sql_token_text(&module);
    out->len = (size_t)(text_skip_arguments(sql, end) - begin);
    if (out->name && out->module) return true;
    free(out->name);
    free(out->module);
    return false;
}
