/* SPDX-License-Identifier: MIT */
/*
 * sqltext: where statements end, what kind they are, and how text is quoted.  Pure.
 *
 * A statement ends with ';', by the rule of sqlite3_complete(): the scan knows strings, quoted
 * names, comments and CREATE TRIGGER ... END; and parameters, as SQLite itself does.  Text without
 * any ';' may hold one statement per line, as the reference's shell wants it: see sqltext_rows().
 */
#ifndef CLI_TEXT_SQLTEXT_H
#define CLI_TEXT_SQLTEXT_H

#include <stdbool.h>
#include <stddef.h>

#include "core/base/buf.h"

enum sqltext_end {
    SQLTEXT_BLANK, /* nothing but white space and comments since the last ';' or the start
                    */
    SQLTEXT_OPEN,  /* the statement must go on */
    SQLTEXT_MAYBE, /* it may end here, or go on */
    SQLTEXT_DONE   /* it was ended by ';' */
};

enum sqltext_kind {
    SQLTEXT_OTHER,     /* nothing that we know: the server will judge */
    SQLTEXT_READS,     /* SELECT, VALUES, EXPLAIN, WITH ... SELECT */
    SQLTEXT_ASKS,      /* PRAGMA, which may also set something */
    SQLTEXT_WRITES,    /* rows */
    SQLTEXT_DEFINES,   /* tables and the like */
    SQLTEXT_TRANSACTS, /* BEGIN, COMMIT, SAVEPOINT ... */
};

struct sqltext {
    char inside; /* the closing quote of an open string or name, or '*' in a comment */
    int depth;   /* open parentheses */
    int cases;   /* CASE without END */
    int words;   /* keywords and names of the statement so far */
    bool needs_body;  /* INSERT without VALUES or SELECT, WITH or ALTER TABLE without a
                         verb */
    bool needs_next;  /* the last token can't be a statement's last */
    bool create;      /* the words so far are CREATE [TEMP] */
    bool trigger;     /* in CREATE TRIGGER: ';' does not end it ... */
    bool trigger_end; /* ... unless it follows END, which must follow another ';' */
    bool after_semicolon;
    bool explain;           /* whatever follows only reads */
    bool with;              /* the tables of WITH: the verb is still to come */
    enum sqltext_kind kind; /* stays behind the ';' */
    enum sqltext_end end;
};

void sqltext_init(struct sqltext *s); /* at the start of a statement */

/* Take the next line, with its newline if it has one. */
void sqltext_line(struct sqltext *s, const char *line, size_t len);

/* Take text up to the ';' that ends a statement, or all; gives how much that was. */
size_t sqltext_take(struct sqltext *s, const char *text, size_t len);

enum sqltext_end sqltext_state(const struct sqltext *s);

/* Does the text begin a statement?  Some words that do may be names, too, as in "SELECT 1 /
 * end FROM t", so that what follows them counts. */
bool sqltext_starts(const char *text);

/* A row is a line that a statement can end with, and those before it that none can.  Gives the
 * end of the first, and in *s what it is. */
const char *sqltext_row(const char *text, struct sqltext *s);

/* Where the next begins, behind comments and remarks; NULL: there is none. */
const char *sqltext_next_row(const char *text);

/* Is every row of a text without ';' a statement?  The first may begin with any word. */
enum sqltext_rows {
    SQLTEXT_ROWS_NOT,  /* no: it must not be cut */
    SQLTEXT_ROWS_READ, /* yes, and all only read */
    SQLTEXT_ROWS_ANY
};
enum sqltext_rows sqltext_rows(const char *text);

/* Of what SQLite can't read: may a ';' be missing between its lines? */
bool sqltext_may_be_several(const char *sql);

/* And may it be the head of a trigger, a procedure or the like, whose statements come behind? */
bool sqltext_may_have_body(const char *sql);

/* Can the word alone be a statement, as VACUUM is and UPDATE is not? */
bool sqltext_is_whole(const char *word, size_t len);

enum sqltext_kind sqltext_kind(const char *sql);

/* The word, parameter, name in quotes or other sign that comes next, behind white space and
 * comments; *len is 0 at the end. */
const char *sqltext_token(const char *sql, size_t *len);

/* Is the token this word, in any case? */
bool sqltext_is(const char *token, size_t len, const char *word);

/* Does it stand in the statement, and not just in a text, a name in quotes or a comment? */
bool sqltext_has(const char *sql, const char *word);

/* Is the next token this word?  Then go behind it. */
bool sqltext_skip(const char **at, const char *word);

/* A token as it stands in the text, with its quotes. */
struct sqltext_word {
    const char *at;
    size_t len; /* 0 at the end */
};

/* The next one, and *at behind it. */
struct sqltext_word sqltext_next(const char **at);

/* Is nothing left of the statement but its ';'? */
bool sqltext_is_over(const char *at);

/* Would SQLite take it for a name? */
bool sqltext_is_name(struct sqltext_word w);

/* Is it the same name, whatever its case and its quotes? */
bool sqltext_same(struct sqltext_word a, struct sqltext_word b);
bool sqltext_is_called(struct sqltext_word w, const char *name);

/* Append it as a string or a name: quote is ' or ", and doubled in it. */
void sqltext_quote(struct buf *out, char quote, const char *text, size_t len);

/* Statements that follow each other in memory, each with its NUL. */
struct sqltext_list {
    const char *first;
    size_t n;
};

/* Take the first statement off the list. Returns NULL if it is empty. */
const char *sqltext_pop(struct sqltext_list *list);

/* Past the mark that a file may begin with: commands begin there. */
const char *sqltext_unmarked(const char *line);

/* "# ...": a comment of the sqlite3 shell, which no SQL begins with. */
bool sqltext_is_remark(const char *line, size_t len);

/* Does the line end the statement before it by a word of the sqlite3 shell, "go" or "/"?
 */
bool sqltext_goes(const struct sqltext *s, const char *line, size_t len);

/* Nothing but white space, or a comment of the form "-- ..." */
bool sqltext_ignorable(const char *line, size_t len);

#endif
