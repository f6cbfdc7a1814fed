/* SPDX-License-Identifier: MIT */
#include "clients/c/reach.h"

#include "core/base/fnv.h"
#include "core/base/sql_lex.h"

struct token {
    const char *at;
    size_t len;
};

struct scan {
    const char *at, *end;
    struct token previous;
    bool has_from;   /* a comma or a parenthesis may precede a table */
    bool is_virtual; /* any argument may name one */
};

static size_t reach_length_through(const char *at, size_t skipped, const char *closing)
{
    const char *found = strstr(at + skipped, closing);

    return found ? (size_t)(found - at) + strlen(closing) : strlen(at);
}

static bool reach_next_token(struct scan *s, struct token *t)
{
    for (;;) {
        s->at += sql_lex_space(s->at, (size_t)(s->end - s->at));
        if (s->at[0] == '-' && s->at[1] == '-')
            s->at += reach_length_through(s->at, 2, "\n");
        else if (s->at[0] == '/' && s->at[1] == '*')
            s->at += reach_length_through(s->at, 2, "*/");
        else
            break;
    }
    if (!*s->at) return false;
    const char quote[] = {*s->at == '[' ? ']' : *s->at, 0};

    *t = (struct token){s->at, 1};
    if (strchr("'\"`[", *t->at)) {
        t->len = reach_length_through(t->at, 1, quote);
        while (*t->at != '[' && t->at[t->len] == *quote) /* doubled */
            t->len = reach_length_through(t->at, t->len + 1, quote);
    } else if (sql_lex_is_word(*t->at)) {
        t->len = sql_lex_word(t->at, (size_t)(s->end - t->at));
    }
    s->at += t->len;
    return true;
}

/* Is it one of the words, each of which ends in a space? */
static bool reach_is(struct token t, const char *words)
{
    for (size_t len; *words; words += len + 1)
        if ((len = strcspn(words, " ")) == t.len && !strncasecmp(words, t.at, len))
            return true;
    return false;
}

/* Ignores case and quotes. */
static uint64_t reach_hash(struct token t)
{
    uint64_t hash = FNV_BEGIN;

    for (size_t i = 0; i < t.len; i++) {
        char c = t.at[i] >= 'A' && t.at[i] <= 'Z' ? (char)(t.at[i] - 'A' + 'a') : t.at[i];

        if (!strchr("'\"`[]", c)) hash = fnv_bytes(hash, &c, 1);
    }
    return hash;
}

/* Finds the next name that stands where a table or view can. */
static bool reach_next_table(struct scan *s, uint64_t *hash, bool *is_parent)
{
    for (struct token t, dot; reach_next_token(s, &t);) {
        struct token before = s->previous;
        struct scan ahead = *s;
        bool is_table =
            reach_is(before, "into update from join in table exists references "
                             "rollback abort fail ignore replace ") ||
            (s->has_from && reach_is(before, ", ( ")) || s->is_virtual;

        if (is_table && reach_next_token(&ahead, &dot) && *dot.at == '.') {
            s->at = ahead.at; /* that was a schema */
            continue;
        }
        s->previous = t;
        s->has_from = reach_is(t, "from ") || (s->has_from && *t.at != ';');
        s->is_virtual |= reach_is(before, "create ") && reach_is(t, "virtual ");
        if (!is_table || !(sql_lex_is_word(*t.at) || strchr("'\"`[", *t.at))) continue;
        *hash = reach_hash(t);
        *is_parent = reach_is(before, "references ");
        return true;
    }
    return false;
}

static bool reach_has(const uint64_t *hashes, size_t n, uint64_t hash)
{
    for (size_t i = 0; i < n; i++)
        if (hashes[i] == hash) return true;
    return false;
}

static bool reach_is_reader(const struct reach *reach, uint64_t hash)
{
    return reach_has((const void *)reach->readers.data, reach->readers.len / sizeof hash,
                     hash);
}

void reach_fini(struct reach *reach)
{
    buf_fini(&reach->readers);
    buf_fini(&reach->links);
}

void reach_add_object(struct reach *reach, const char *table, const char *sql,
                      bool reads_counters)
{
    uint64_t owner = reach_hash((struct token){table, strlen(table)}), other;
    struct scan s = {.at = sql, .end = sql + strlen(sql)};

    if (reads_counters) buf_append(&reach->readers, &owner, sizeof owner);
    for (bool is_parent; reach_next_table(&s, &other, &is_parent);) {
        /* A change of the parent may cascade to this table. */
        uint64_t link[] = {is_parent ? other : owner, is_parent ? owner : other};

        buf_append(&reach->links, link, sizeof link);
    }
}

bool reach_resolve(struct reach *reach)
{
    const uint64_t *links = (const void *)reach->links.data;

    for (size_t before = 0; before != reach->readers.len;) {
        before = reach->readers.len;
        for (size_t i = 0; i < reach->links.len / sizeof *links; i += 2)
            if (reach_is_reader(reach, links[i + 1]) && !reach_is_reader(reach, links[i]))
                buf_append(&reach->readers, &links[i], sizeof *links);
    }
    return !buf_error(&reach->readers) && !buf_error(&reach->links);
}

void reach_add_names(struct reach_names *names, const char *sql)
{
    struct scan s = {.at = sql, .end = sql + strlen(sql)};
    uint64_t hash;

    for (bool is_parent;
         names->n <= REACH_NAMES_MAX && reach_next_table(&s, &hash, &is_parent);) {
        if (reach_has(names->hashes, names->n, hash)) continue;
        if (names->n < REACH_NAMES_MAX) names->hashes[names->n] = hash;
        names->n++;
    }
}

bool reach_includes(const struct reach *reach, const struct reach_names *names)
{
    if (names->n > REACH_NAMES_MAX) return reach->readers.len > 0;
    for (size_t i = 0; i < names->n; i++)
        if (reach_is_reader(reach, names->hashes[i])) return true;
    return false;
}
