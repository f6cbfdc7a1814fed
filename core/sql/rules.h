/* SPDX-License-Identifier: MIT */
/*
 * rules: by which an entry is judged, as they change from version to version.
 */
#ifndef CORE_SQL_RULES_H
#define CORE_SQL_RULES_H

#include <stdint.h>

/* What is new since each number:
 *
 *  1  - all that a step goes through counts (steps.c)
 *     - a dump that ignores CHECK constraints does so for itself alone
 *  2  - scripts may list SQLite's own tables and fill those behind virtual ones
 *     - of a new table only what is in its generated columns is limited
 *     - a write can look for rows beside values that are larger than its own may be
 *  3  - VACUUM gives no row another number
 *     - what a script sets ends with it
 *  4  - scripts may have rows for virtual tables that show those of others, and U+FEFF
 *       anywhere, but neither rows for what is behind a virtual table of another text nor
 *       half of one
 *  5  - nobody's idempotency keys are forgotten for those of others (remember.h)
 *  6  - common table expressions are limited by the work that they make, as views are, and
 *       not by their number
 *  7  - a long text may have any number of words, as what it takes to read them counts
 *     - scripts may have rows for sqlite_stat2
 *     - a chain of triggers may have 1,000, whose small values count, as all do that are
 *       compared
 *     - an index costs the steps that make it
 *     - an entry ends with the step that is too much
 *  8  - scripts may have PRAGMA wal_checkpoint, drop what is behind a virtual table that
 *       they have made, and come from a recovered database in UTF-16
 *     - full-text search writes nothing that it only has in memory
 *     - values have less memory where little is free, and that of a schema is limited
 *     - each statement costs some steps, more if it has many names to look for, as does a
 *       search in a large B-tree
 *     - no row is changed or deleted by a statement that was given none of its parameters
 *  9  - the parts of a SQLite file follow the rules that they name (command.c)
 *     - no statement runs as far as a NUL
 *     - scripts leave out no table for its name, empty behind a virtual table only what they
 *       list, and leave none that they have filled in part
 *     - they pass over no row that comes once, leave out a virtual table that lacks something
 *       and not all else, and have the row of one deleted that comes anew
 *     - they tell the counters of their tables in any form, may have any number of rows in an
 *       INSERT, a view of any name that no virtual table keeps for itself, semicolons among
 *       the arguments of one, and line breaks in the rows behind it
 *     - VACUUM keeps tables of any text; PRAGMA optimize does no more than its argument says
 *     - a function counts for each thing that it finds, passes or writes
 *     - so do pages that are checked, or of a table that is dropped; nodes of an R*Tree;
 *       places where a deleted row of full-text search may stand; columns of a row before the
 *       one that is read; cursors and savepoints that are gone through
 *     - so do statements that others have prepared, or that are prepared in vain, plans that
 *       are compared, the columns of the views in one, and a schema that is read again
 *     - what a statement reads with, sorts and keeps apart is a part of its memory
 *     - no plan follows from a statement before that has changed no schema
 *     - no virtual table is made that would take one of others for its own
 *     - no R*Tree is changed that is higher, or has larger nodes, than SQLite makes them
 *     - what a string sets that then fails ends with its request, and so does a request with
 *       an error that ends its own transaction
 *     - what a virtual table has kept in memory saves nothing
 *     - views and triggers that name tables which no write may read are in no other's way
 *     - indexes are what the extensions that are loaded make of them (renew.c)
 *     - no row is changed or deleted by a statement that was given no value for one of its
 *       names
 *     - an entry says itself whether foreign keys are enforced (db_context.keys)
 * 10  - where a statement was when it had added too much does not show
 *     - scripts bring no larger schema than other writes, and virtual tables that the schema
 *       has with IF NOT EXISTS
 *     - VACUUM gives no row of a file in an old format another number
 *     - what we run between two statements shows in no counter (counters.c)
 *     - no row of a long INSERT sees those before it by IN
 *     - what is made is read without the rest of the schema (made.c)
 *     - to prepare a statement takes no more than is left of the entry's budget, of which
 *       expressions that are compared for it take their part
 *     - to change a name takes no longer for each other that the schema has (renames.c)
 *     - of the results of queued writes only a tally is told, and kept (tally.h)
 *     - foreign keys and triggers follow nothing that is done to take a script's rows in, or
 *       away again (adopt.c)
 *     - what is kept of a failed request says if nothing of it stays (once.c)
 *     - nobody knows before which words full-text search looks for in one list (lists.c)
 *     - names that are compared for a statement count, and all that its tables are used by
 *     - a script that drops the table of the counters finds them there until it tells its own
 *     - no schema is read anew to add rows after an index, a view or a trigger
 * 11  - what is named below */
enum { DB_RULES = 11 };
enum {
    /* Nothing stays of a statement that has failed, whoever shares its transaction. */
    DB_RULES_NOTHING_STAYS = 11,
    /* PRAGMAs and attached databases show nothing of what the connection did before. */
    DB_RULES_NO_HISTORY = 11,
    /* A script that rolls back keeps the virtual tables that it has told before.  It gives
     * counters back only if it makes tables, and none to one that it makes or changes.  No view
     * is read for it in the place of a table of SQLite's own. */
    DB_RULES_SCRIPT_EXACT = 11,
    /* Nothing is done in the place of a script's statement that goes on otherwise than in dumps. */
    DB_RULES_SCRIPT_WHOLE_STATEMENTS = 11,
    /* A script can take away a virtual table that its module cannot open; DROP TABLE says how. */
    DB_RULES_UNOPENED_GOES = 11,
    /* A write is told of a collation that a table lacks, and which ATTACH it may have. */
    DB_RULES_WRITES_TOLD_MORE = 11,
    /* No VACUUM runs that would miss rows of the schema table. */
    DB_RULES_VACUUM_WHOLE = 11,
    /* For each request of a queued batch changes() and total_changes() count anew. */
    DB_RULES_QUEUED_COUNT_ALONE = 11,
    /* The effect hash has the numbers of rows after a VACUUM, and the texts that SQLite writes
     * into the schema itself. */
    DB_RULES_HASH_REWRITES = 11,
    /* Who has virtual tables connected anew pays for those that take long.  No large value is
     * put very deep into JSON. */
    DB_RULES_WORK_BOUND = 11,
};
/* What versions know that do not say it to others (net_settings.rules). */
enum { DB_RULES_UNTOLD = 3 };
#define DB_MAX_STEPS UINT64_C(6000000000) /* about five minutes */

/* Of the stack of every thread that applies or reads: several times what SQLite is let
 * use of it (allowance.c). */
enum { DB_STACK_BYTES = 16 << 20 };

enum { DB_PAGE = 4096 }; /* bytes */

#endif
