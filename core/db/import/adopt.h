/* SPDX-License-Identifier: MIT */
/*
 * adopt: what a SQL dump says of the schema table, of virtual tables and of counters, which
 * nobody's SQL may do as it stands.  adopt.c says what is done instead.
 *
 * Owner: whoever runs the text, on the write connection c.
 */
#ifndef CORE_SCRIPT_ADOPT_H
#define CORE_SCRIPT_ADOPT_H

#include "core/db/conn/conn.h"
#include "core/db/sql/text.h"

struct logger;

enum { ADOPT_TEXT = 600 };

/* What the database of the connection does for it. */
struct adopt_host {
    enum err (*whose_fault)(const struct db *d, int rc); /* ERR_OK: the statement's */
    /* Empty as it is, it keeps texts in that encoding.  Opens its connection anew. */
    enum err (*encode)(struct db *d, const char *encoding, struct why *why);
    int64_t *rows_affected; /* what it tells of statements that change nothing */
    struct db_steps *steps; /* of the entry */
    struct logger *logger;
};

/* Of one text.  Only adopt.c looks into it. */
struct adopt {
    struct adopt_host host;
    bool open;    /* PRAGMA writable_schema is on */
    bool creates; /* there was a CREATE: the text brings tables */
    bool deletes; /* there was a DELETE: it is no dump */
    bool tells;   /* and then counters of AUTOINCREMENT */
    bool resets;  /* they were emptied outside a transaction, which no dump does */
    bool drops;   /* their table was to be dropped, and no row for it has come since */
    bool brings;  /* there was a CREATE TABLE */
    bool lacks;   /* memory, to note what follows: */
    struct adopted *touched; /* tables that get no counter back */
    struct adopted *first, **end;
    struct adopt_mark *marks; /* where it may roll back to, the last first */
    struct adopted *made;     /* virtual tables that the text has created ... */
    bool filled;              /* ... and filled those behind one of them ... */
    struct adopted *listed;   /* ... of which these are to be emptied first */
    bool stale;               /* their modules may remember what was there before */
    bool due;                 /* something is to be done before the next statement */
    bool announces;           /* it begins by saying how texts are kept: */
    struct db_token encoding;
    char *counters;            /* owned; SQL that has them as they were; or NULL */
    char left_out[ADOPT_TEXT]; /* which virtual tables, in words; "" = none */
    char warning[ADOPT_TEXT];  /* the same for search indexes that stay in doubt */
};
enum adopt_result {
    ADOPT_NOTHING, /* an ordinary statement, to be run */
    ADOPT_DONE,    /* *sql is behind it */
    ADOPT_REFUSED  /* text says why; SQLite's code, if it was that, is *rc */
};
void adopt_init(struct adopt *a, struct adopt_host host);
/* Before its first statement.  The text has to outlive a. */
void adopt_begin(struct adopt *a, const char *sql, const char *end);
/* Tells schema if it has to be read anew for what the text did. */
void adopt_fini(struct adopt *a, struct db_schema *schema);
/* Look at the statement at *sql, and do what it says if it is of that kind.  c may
 * have been closed after that (adopt_host.encode). */
enum adopt_result adopt_next(struct adopt *a, struct db_conn *c, const char **sql,
                             const char *end, char text[ADOPT_TEXT], int *rc);
/* That statement of the text has run, or has failed to. */
void adopt_ran(struct adopt *a, struct db_conn *c, const char *sql, const char *end,
               bool ok);
/* After an INSERT that could not be prepared: make the table of SQLite's own that it names.
 * SQLITE_NOTFOUND: it was not for want of one. */
int adopt_missing(struct db_conn *c);
/* After that statement could not be prepared: does it make a table that SQLite makes by
 * itself, or drop it before, and so is not needed?  Where it would drop the counters, the
 * first row that comes for them empties their table. */
bool adopt_is_needless(struct adopt *a, struct db_conn *c, const char *sql, size_t len);
/* The statement that was prepared last makes a virtual table.  SQLite's code. */
int adopt_made(struct adopt *a, const struct db_conn *c);
/* After an INSERT that could not be prepared: is it a row of a table behind a virtual one?
 * Then it was put there, unless *rc says why not. The same for a DELETE of all its rows. */
bool adopt_row(struct adopt *a, struct db_conn *c, const char *sql, size_t len, int *rc);
/* That statement was prepared last, with these flags, and is to run.  True: not yet; it has to
 * go through adopt_next() and be prepared again. */
bool adopt_puts_off(struct adopt *a, struct db_conn *c, const char *sql, const char *end,
                    unsigned flags);
/* Would adopt_next() do something?  Then nothing else may share the transaction. */
bool adopt_wants(const struct adopt *a, const char *sql, const char *end);
/* At the end: make the tables that are still owed. */
enum adopt_result adopt_end(struct adopt *a, struct db_conn *c, char text[ADOPT_TEXT],
                            int *rc);
/* When the text has failed, and no transaction is open: take away virtual tables of its own
 * that it has filled only in part, since nobody could use them, nor drop some.  Into names,
 * "" = none.  piece: where it failed; NULL: what was done last was taken back, or it was
 * at the end.  SQLite's code. */
int adopt_clear(struct adopt *a, struct db_conn *c, const char *piece, const char *end,
                char names[ADOPT_TEXT]);
/* When the text has ended, also if it failed: give back what was taken from other tables.
 * SQLite's code. */
int adopt_close(struct adopt *a, struct db_conn *c);
/* The text was taken back, and with all else that it left out virtual tables. */
void adopt_undone(struct adopt *a);
/* Which virtual tables were left out, in words that last as long as a; NULL: none. */
const char *adopt_left_out(const struct adopt *a);
/* The same for what has worked, but the client should know. */
const char *adopt_warning(const struct adopt *a);

#endif
