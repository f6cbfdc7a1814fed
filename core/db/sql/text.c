/* SPDX-License-Identifier: MIT */
/*
 * text: what can be told from SQL text alone, without SQLite.  Pure; any thread.
 */
#include <limits.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sql_lex.h"
#include "core/db/sql/rules.h"
#include "core/db/sql/text.h"

static char text_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

/* Older versions took "$" for a sign by itself, and entries of theirs are still judged so:
 * then it is no letter. */
static bool text_is_letter(char c, bool dollar)
{
    return sql_lex_is_word(c) && (dollar || c != '$');
}

static const char *text_skip_old_word(const char *p, const char *end)
{
    while (p < end && text_is_letter(*p, false)) p++;
    return p;
}

static const char *text_skip_space(const char *p, const char *end)
{
    return p < end ? p + sql_lex_space(p, (size_t)(end - p)) : p;
}

bool sql_marked(const char *sql, const char *end)
{
    while (sql < end && sql_lex_is_space(*sql)) sql++;
    return sql_lex_is_bom(sql, (size_t)(end - sql));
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

static bool text_take_letters(const char **p, const char *end, const char *word,
                              bool dollar)
{
    const char *at = *p;
    for (; *word; at++, word++)
        if (at >= end || text_lower(*at) != *word) return false;
    if (at < end && text_is_letter(*at, dollar)) return false;
    *p = at;
    return true;
}

/* Does the word at p equal the lower-case word?  Then *p is behind it. */
static bool text_take_word(const char **p, const char *end, const char *word)
{
    return text_take_letters(p, end, word, true);
}

static bool text_take_old_word(const char **p, const char *end, const char *word)
{
    return text_take_letters(p, end, word, false);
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
static const char *text_skip_bare(const char *p, const char *end, uint32_t rules,
                                  bool dollar)
{
    const char *next =
        rules >= DB_RULES_WHOLE_PARAMETERS ? p + sql_lex_word(p, (size_t)(end - p)) : p;

    if (next > p) return next;
    while (next < end && text_is_letter(*next, dollar)) next++;
    return next > p ? next : p + 1;
}

static bool text_next_token(const char **sql, const char *end, uint32_t rules,
                            bool dollar, struct db_token *t)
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
        p = t->quoted ? next : text_skip_bare(p, end, rules, dollar);
    }
    t->len = (size_t)(p - t->at);
    *sql = p;
    return t->len > 0;
}

bool sql_token_by(uint32_t rules, const char **sql, const char *end, struct db_token *t)
{
    return text_next_token(sql, end, rules, true, t);
}

bool sql_token(const char **sql, const char *end, struct db_token *t)
{
    return sql_token_by(DB_RULES, sql, end, t);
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
        p = sql_lex_is_bom(p, (size_t)(end - p)) ? p + 3
                                                 : text_skip_bare(p, end, DB_RULES, true);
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
size_t sql_statement_by(uint32_t rules, const char *sql, size_t len, const char **closing)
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
            p = text_skip_bare(p, end, rules, true);
        }
        after_semicolon = false;
    }
    return (size_t)(p - sql);
}

size_t sql_statement(const char *sql, size_t len, const char **closing)
{
    return sql_statement_by(DB_RULES, sql, len, closing);
}

size_t sql_first_by(uint32_t rules, const char **sql, size_t len)
{
    const char *end = *sql + len, *closing;

    *sql = text_skip_noise(*sql, end);
    return sql_statement_by(rules, *sql, (size_t)(end - *sql), &closing);
}

size_t sql_first(const char **sql, size_t len)
{
    return sql_first_by(DB_RULES, sql, len);
}

size_t sql_tokens(const char *sql, size_t len)
{
    const char *end = sql + len, *p = text_skip_space(sql, end), *closing;
    size_t n = 0;

    for (; p < end; p = text_skip_space(p, end)) {
        const char *next = text_skip_quoted(p, end, &closing);

        n++;
        if (next > p)
            p = next;
        else if (text_is_letter(*p, false))
            p = text_skip_old_word(p, end);
        else
            p++;
    }
    return n;
}

size_t sql_computed(const char *sql, size_t len)
{
    const char *end = sql + len, *closing;
    bool as = false;

    for (const char *p = text_skip_space(sql, end); p < end;
         p = text_skip_space(p, end)) {
        const char *next = text_skip_quoted(p, end, &closing);

        if (next > p && (*p == '-' || *p == '/')) { /* a comment */
            p = next;
            continue;
        }
        if (as && *p == '(') return sql_tokens(sql, len);
        as = false;
        if (next > p)
            p = next;
        else if (text_take_old_word(&p, end, "as"))
            as = true;
        else if (text_is_letter(*p, false))
            p = text_skip_old_word(p, end);
        else
            p++;
    }
    return 0;
}

size_t sql_computing(uint32_t rules, const char *sql, size_t len)
{
    enum { AROUND = 3 }; /* a name, AS and a comma */
    const char *end = sql + len;
    size_t n = 0, depth = 0;
    bool as = false, dollar = rules >= DB_RULES_DOLLAR_IN_NAMES;
    struct db_token t;

    while (text_next_token(&sql, end, rules, dollar, &t)) {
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

enum db_creates sql_creates(uint32_t rules, const char *sql, size_t len)
{
    const char *end = sql + len;
    struct db_token t;
    bool table = false, queries = false;

    if (sql_first_word(sql, len) != WORD_CREATE) return CREATES_OTHER;
    while (sql_token_by(rules, &sql, end, &t) && !sql_token_is(&t, "(") &&
           !sql_token_is(&t, ";")) {
        if (table && sql_token_is(&t, "as")) return CREATES_FILLED_TABLE;
        if (sql_token_is(&t, "as")) break;
        table |= sql_token_is(&t, "table");
        /* Behind TABLE these words are names. */
        queries |= !table && (sql_token_is(&t, "view") || sql_token_is(&t, "trigger"));
    }
    return queries ? CREATES_QUERIES : CREATES_OTHER;
}

/* --- common table expressions -------------------------------------------------------
 *
 * "c2 AS (SELECT a.x FROM c1 a, c1 b)" and seventeen more of its kind are 100,000
 * queries, and SQLite makes them all while it prepares the statement.  No budget counted
 * that once, so entries of before DB_RULES 16 were refused for it.  Expressions of the same
 * name count as one, wherever they are.
 */
enum { CTES_MAX = 1000, NAMES = 4096, USES_MAX = 200000, DEPTH_MAX = 1000 };

struct ctes {
    unsigned n, n_uses;
    uint16_t by_name[NAMES]; /* index + 1, by hash; 0 = none.  Open addressing */
    const char *names[CTES_MAX];
    size_t lens[CTES_MAX];
    struct {
        uint16_t in, of;
    } * uses; /* owned; in: CTES_MAX outside of all */
    unsigned cost[CTES_MAX + 1];
    uint8_t state[CTES_MAX + 1]; /* 1: being looked at, 2: its cost is known */
};

/* Where a name is in by_name, or would be. */
static uint16_t *text_ctes_slot(struct ctes *c, const char *name, size_t len)
{
    uint32_t h = 5381;

    for (size_t i = 0; i < len; i++) h = h * 33 + (unsigned char)text_lower(name[i]);
    for (uint32_t i = h % NAMES;; i = (i + 1) % NAMES) {
        uint16_t at = c->by_name[i];

        if (at == 0) return &c->by_name[i];
        if (c->lens[at - 1] != len) continue;
        size_t k = 0;
        while (k < len && text_lower(c->names[at - 1][k]) == text_lower(name[k])) k++;
        if (k == len) return &c->by_name[i];
    }
}

/* Does a table's name follow the word at p, as far as this one decides? */
static void text_ctes_word(const char *p, const char *end, bool *from, bool *table_next)
{
    static const char *const before[] = {"from", "join", "in"};
    static const char *const ends[] = {
        "select", "where",  "group", "having", "order",     "limit", "union",
        "except", "window", "with",  "values", "intersect", "set",   "returning"};

    *table_next = false;
    for (size_t i = 0; i < sizeof before / sizeof *before; i++)
        if (text_take_old_word(&p, end, before[i])) *table_next = true;
    if (*table_next) *from = true;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (text_take_old_word(&p, end, ends[i])) *from = false;
}

/* Go through the statement; once to learn the names, once to note their uses.  False: too
 * many. */
static bool text_ctes_scan(struct ctes *c, const char *sql, const char *end, bool uses)
{
    uint16_t open[DEPTH_MAX] = {0}; /* index + 1 of the one that a parenthesis opened */
    const char *name = NULL, *closing, *before_list = NULL;
    size_t len = 0, before_len = 0, depth = 0;
    bool as = false, table_next = false, from[DEPTH_MAX + 1] = {false};
    uint16_t in = CTES_MAX;

    for (const char *p = text_skip_space(sql, end); p < end;
         p = text_skip_space(p, end)) {
        const char *at = p, *next = text_skip_quoted(p, end, &closing);

        if (next > p && (*p == '-' || *p == '/')) { /* a comment */
            p = next;
        } else if (next > p || text_is_letter(*p, false)) {
            bool quoted = next > p;

            if (quoted)
                p = next;
            else
                p = text_skip_old_word(p, end);
            const char *word = at;
            if (!quoted && text_take_old_word(&word, end, "as")) {
                as = true;
                continue;
            }
            if (as && !quoted &&
                (text_take_old_word(&word, end, "not") ||
                 text_take_old_word(&word, end, "materialized")))
                continue;
            as = false;
            name = quoted ? at + 1 : at;
            len = quoted ? (size_t)(p - at >= 2 ? p - at - 2 : 0) : (size_t)(p - at);
            if (!uses) continue;
            uint16_t of = table_next ? *text_ctes_slot(c, name, len) : 0;
            if (quoted)
                table_next = false;
            else
                text_ctes_word(at, end, &from[depth], &table_next);
            if (of == 0) continue;
            if (c->n_uses == USES_MAX) return false;
            c->uses[c->n_uses].in = in;
            c->uses[c->n_uses++].of = (uint16_t)(of - 1);
        } else {
            if (*p == '(') {
                if (depth == DEPTH_MAX) return false;
                open[depth] = 0;
                if (as && name) {
                    uint16_t *slot = text_ctes_slot(c, name, len);

                    if (*slot == 0 && !uses) {
                        if (c->n == CTES_MAX) return false;
                        c->names[c->n] = name;
                        c->lens[c->n] = len;
                        *slot = (uint16_t)++c->n;
                    }
                    open[depth] = (uint16_t)(in + 1);
                    if (uses) in = (uint16_t)(*slot - 1);
                } else if (!before_list) { /* its columns, perhaps */
                    before_list = name;
                    before_len = len;
                }
                from[++depth] = table_next;
            } else if (*p == ')' && depth > 0) {
                depth--;
                if (uses && open[depth]) in = (uint16_t)(open[depth] - 1);
                name = before_list;
                len = before_len;
                before_list = NULL;
            } else if (*p == ',') {
                table_next = from[depth];
            } else {
                name = NULL;
            }
            as = false;
            p++;
        }
    }
    return true;
}

static unsigned text_ctes_cost(struct ctes *c, uint16_t of)
{
    unsigned sum = 1;

    if (c->state[of] == 2) return c->cost[of];
    if (c->state[of] == 1) return 0; /* it names itself */
    c->state[of] = 1;
    for (unsigned i = 0; i < c->n_uses && sum <= DB_QUERIES_MOST; i++)
        if (c->uses[i].in == of) sum += text_ctes_cost(c, c->uses[i].of);
    c->state[of] = 2;
    return c->cost[of] = sum;
}

unsigned sql_queries(const char *sql, size_t len)
{
    unsigned cost = DB_QUERIES_MOST + 1;
    struct ctes *c;

    if (!sql_contains(sql, len, "with")) return 1;
    c = calloc(1, sizeof *c);
    if (c && text_ctes_scan(c, sql, sql + len, false)) {
        c->uses = malloc(USES_MAX * sizeof *c->uses);
        if (c->n == 0)
            cost = 1;
        else if (c->uses && text_ctes_scan(c, sql, sql + len, true))
            cost = text_ctes_cost(c, CTES_MAX);
        free(c->uses);
    }
    free(c);
    return cost < DB_QUERIES_MOST ? cost : DB_QUERIES_MOST + 1;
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
static const char *text_skip_arguments(uint32_t rules, const char *sql, const char *end)
{
    const char *next = sql;
    struct db_token t;
    int depth = 0;

    do {
        if (!sql_token_by(rules, &next, end, &t)) return depth > 0 ? end : sql;
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    } while (depth > 0);
    return sql_token_is(&t, ")") ? next : sql;
}

bool sql_virtual(uint32_t rules, const char *sql, size_t len, struct db_virtual_text *out)
{
    static const char *const before[] = {"create", "virtual", "table"};
    static const char *const unless[] = {"not", "exists"};
    const char *begin = sql, *end = sql + len;
    bool dollar = rules >= DB_RULES_DOLLAR_IN_NAMES;
    struct db_token t, name, module;

    *out = (struct db_virtual_text){0};
    for (size_t i = 0; i < sizeof before / sizeof *before; i++)
        if (!text_next_token(&sql, end, rules, dollar, &t) ||
            !sql_token_is(&t, before[i]))
            return false;
    if (!text_next_token(&sql, end, rules, dollar, &name)) return false;
    out->if_not_exists = sql_token_is(&name, "if");
    for (size_t i = 0; i < 2 && out->if_not_exists; i++)
        if (!text_next_token(&sql, end, rules, dollar, &t) ||
            !sql_token_is(&t, unless[i]))
            return false;
    if (out->if_not_exists && !text_next_token(&sql, end, rules, dollar, &name))
        return false;
    if (!text_next_token(&sql, end, rules, dollar, &t) || !sql_token_is(&t, "using") ||
        !text_next_token(&sql, end, rules, dollar, &module))
        return false;
    out->name = sql_token_text(&name);
    out->module = sql_token_text(&module);
    out->len = (size_t)(text_skip_arguments(rules, sql, end) - begin);
    if (out->name && out->module) return true;
    free(out->name);
    free(out->module);
    return false;
}
