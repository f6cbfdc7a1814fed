/* SPDX-License-Identifier: MIT */
/*
 * own_tables: what SQLite and its modules keep in tables of their own.
 */
#ifndef CORE_SQL_OWN_TABLES_H
#define CORE_SQL_OWN_TABLES_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

/* Does a virtual table keep one for itself whose name ends so ("_data" of "f_data" behind
 * "f")?  That is for its module to say, and for what it was made with, which the text in
 * the schema has.  Pure, any thread. */
enum db_own { OWN_NO, OWN_YES, OWN_UNKNOWN /* it is no module of SQLite */ };
enum db_own own_keeps(const char *module, const char *made, const char *suffix);

/* All such ends, as rows for SQL. */
#define DB_OWN_SUFFIXES                                                                  \
    "VALUES('_config'), ('_content'), ('_data'), ('_docsize'), ('_idx'), ('_node'),"     \
    " ('_parent'), ('_rowid'), ('_segdir'), ('_segments'), ('_stat')"

/* The name of something that is no table where SQLite or a module reads one of its own,
 * for sqlite3_free().  NULL: there is none, if *rc is SQLITE_OK. */
char *own_taken(sqlite3 *sqlite, int *rc);
#define DB_OWN_TAKEN                                                                     \
    "%s has to be a table, which SQLite or a virtual table keeps for itself"
/* The name of a table that a module of SQLite needs for that virtual one and does not find,
 * for sqlite3_free().  NULL: there is none, if *rc is SQLITE_OK. */
char *own_missing(sqlite3 *sqlite, const char *name, const char *module, const char *made,
                  int *rc);
/* Is there a table of that name in main, and no view or virtual one, whatever the other columns
 * of its row say? */
bool own_is_ordinary(sqlite3 *sqlite, const char *name);
/* Has the schema table rows that SQLite reads, but that VACUUM and a dump would miss?  Only a
 * file that an earlier release has loaded can have brought them (dbfile/catalog.c). */
bool own_misread(sqlite3 *sqlite);
/* Is sqlite_sequence a view or a virtual table?  That comes from such a file, too. */
bool own_sequence_taken(sqlite3 *sqlite);
struct own_size {
    uint64_t rows, bytes;
};
/* Of sqlite_stat1 in that database, which SQLite reads with each schema. */
struct own_size own_figures(sqlite3 *sqlite, const char *db);
/* That size with the row that was inserted last, in whichever database; or more. */
struct own_size own_figures_with_last(sqlite3 *sqlite, struct own_size size);
bool own_figures_fit(struct own_size figures);
/* Are those of all databases too much?  *read, unless NULL: what was gone through to see. */
bool own_too_large(sqlite3 *sqlite, struct own_size *read);
#define DB_OWN_TOO_LARGE                                                                 \
    "sqlite_stat1 is for the planner's figures and may have 32 MiB: delete rows of it"

#endif
