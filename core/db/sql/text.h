/* SPDX-License-Identifier: MIT */
/*
 * text: what can be told from SQL text alone, without a database.  Pure; any thread.
 */
#ifndef CORE_SQL_TEXT_H
#define CORE_SQL_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum db_word {
    WORD_NONE,
    WORD_OTHER,
    WORD_SELECT,
    WORD_VALUES,
    WORD_WITH,
    WORD_INSERT,
    WORD_REPLACE,
    WORD_UPDATE,
    WORD_DELETE,
    WORD_PRAGMA,
    WORD_VACUUM,
    WORD_EXPLAIN,
    WORD_CREATE,
    WORD_ALTER
};
/* The statement that is prepared next: moves *sql to it, and gives its bytes. */
size_t sql_first(const char **sql, size_t len);
/* The number of tokens in the definitions of generated columns. */
size_t sql_computing(const char *sql, size_t len);
enum db_word sql_first_word(const char *sql, size_t len);
/* Bytes of the first statement, without the semicolon that ends it; what lies behind that
 * is not part of it, whatever a schema says.  *closing is what ends a comment that is
 * still open there, or "". */
size_t sql_statement(const char *sql, size_t len, const char **closing);
bool sql_blank(const char *sql,
               const char *end); /* nothing but white space up to end or a NUL */
/* Is there a NUL with more behind it than blanks and NULs?  SQLite reads no further. */
bool sql_cut(const char *sql, size_t len);
bool sql_contains(const char *sql, size_t len,
                  const char *lower); /* ignoring ASCII case */

/* Finds the names of the tables that go by PRAGMA case_sensitive_like, or may. */
#define DB_TABLES_WITH_LIKE                                                              \
    "SELECT tbl_name FROM sqlite_schema WHERE type IN ('table', 'index') AND "           \
    "lower(sql) GLOB '*[^a-z0-9_]like[^a-z0-9_]*'"

/* A word, digits, a parameter, a string or name in quotes, or one other character. */
struct db_token {
    const char *at;
    size_t len;
    bool quoted;
};
/* What begins there, at the latest at end, is no white space. */
const char *sql_behind_space(const char *sql, const char *end);
/* Skips white space, comments and semicolons. */
const char *sql_skip_noise(const char *sql, const char *end);
/* Whether the text has only white space, comments and semicolons. */
bool sql_has_no_statement(const char *sql, const char *end);
/* The next one of *sql, which then is behind it; white space and comments are none.
 * False: there is no more. */
bool sql_token(const char **sql, const char *end, struct db_token *t);
/* Is it this word (lower case, without quotes) or this character? */
bool sql_token_is(const struct db_token *t, const char *word);
/* Advance past the next token if it is this word or character. */
bool sql_take(const char **at, const char *end, const char *word);
/* Is it a name wherever one may stand: in quotes that end, or a word that is no keyword? */
bool sql_token_is_name(const struct db_token *t);
/* Without its quotes, for free(); NULL when out of memory. */
char *sql_token_text(const struct db_token *t);

enum db_creates {
    CREATES_OTHER,        /* or nothing */
    CREATES_FILLED_TABLE, /* CREATE TABLE ... AS */
    CREATES_QUERIES       /* a view or a trigger */
};
enum db_creates sql_creates(const char *sql, size_t len);

/* What a schema says of a virtual table; both names for free(). */
struct db_virtual_text {
    char *name, *module;
    size_t len; /* bytes of the statement: its arguments may have semicolons */
};
/* False: it is no CREATE VIRTUAL TABLE (len is 0), or memory is short, and there is nothing
 * to free. */
bool sql_virtual(const char *sql, size_t len, struct db_virtual_text *out);

/* Does the request contain one of the texts that refuse it as a whole ("disallowed
 * pragma", [sql])?  Pure, any thread. */
bool sql_disallowed(const char *sql, size_t len);
/* Does this value turn a boolean PRAGMA off? */
bool sql_is_off(const char *value, const char *end);

/* Make CR LF a line break where a program of Windows has written the text, in place.  The
 * new length.  Pure, any thread. */
size_t sql_undo_windows(char *sql, size_t len);

#endif
