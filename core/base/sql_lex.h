/* SPDX-License-Identifier: MIT */
/*
 * SQLite's lexical rules, for the server and for the shell, which does not link SQLite.
 * Scans stop at len or at a NUL. Log entries are parsed with these, so the results are frozen.
 */
#ifndef CORE_BASE_SQL_LEX_H
#define CORE_BASE_SQL_LEX_H

#include <stdbool.h>
#include <string.h>
#include <strings.h>

static inline bool sql_lex_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool sql_lex_is_word(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           c == '_' || c == '$' || (unsigned char)c >= 0x80;
}

/* A byte order mark is white space, except within a word. */
static inline bool sql_lex_is_bom(const char *text, size_t len)
{
    return len >= 3 && text[0] == '\xef' && text[1] == '\xbb' && text[2] == '\xbf';
}

/* Length of the leading white space. */
static inline size_t sql_lex_space(const char *text, size_t len)
{
    size_t n = 0;

    while (n < len && (sql_lex_is_space(text[n]) || sql_lex_is_bom(text + n, len - n)))
        n += sql_lex_is_space(text[n]) ? 1 : 3;
    return n;
}

/* Length of the leading word or parameter; len > 0. As in Tcl, a parameter may contain "::" and
 * end in parentheses, inside which quotes, comments and semicolons have no meaning. */
static inline size_t sql_lex_word(const char *text, size_t len)
{
    bool named = false;
    size_t n = 0;

    if (*text == '?') {
        for (n = 1; n < len && text[n] >= '0' && text[n] <= '9';) n++;
        return n;
    }
    if (*text != '$' && *text != '@' && *text != ':' && *text != '#') {
        while (n < len && sql_lex_is_word(text[n])) n++;
        return n;
    }
    for (n = 1; n < len; n++) {
        if (sql_lex_is_word(text[n]))
            named = true;
        else if (len - n >= 2 && text[n] == ':' && text[n + 1] == ':')
            n++;
        else
            break;
    }
    if (!named || n == len || text[n] != '(') return n;
    while (n < len && text[n] && text[n] != ')' && !sql_lex_is_space(text[n])) n++;
    return n + (n < len && text[n] == ')');
}

/* SQLite accepts all other keywords as names. */
static inline bool sql_lex_is_reserved(const char *word, size_t len)
{
    static const char reserved[] =
        "add all alter and as autoincrement between case check collate commit constraint "
        "create default deferrable delete distinct drop else escape except exists "
        "foreign from group having in index insert intersect into is isnull join limit "
        "not nothing notnull null on or order primary references returning select set "
        "table then to transaction union unique update using values when where ";

    for (const char *p = reserved; *p; p += strcspn(p, " ") + 1)
        if (strcspn(p, " ") == len && strncasecmp(p, word, len) == 0) return true;
    return false;
}

#endif
