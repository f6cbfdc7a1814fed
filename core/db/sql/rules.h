/* SPDX-License-Identifier: MIT */
/*
 * rules: by which an entry is judged, as they change from version to version.
 */
#ifndef CORE_SQL_RULES_H
#define CORE_SQL_RULES_H

#include <stdint.h>

/* What is new since each number, besides what has a name below:
 *
 *  1  - all that a step goes through counts (steps.c)
 *  2  - of a new table only what is in its generated columns is limited
 *     - a write can look for rows beside values that are larger than its own may be
 *  5  - nobody's idempotency keys are forgotten for those of others (remember.h)
 *  6  - common table expressions are limited by the work that they make, as views are, and
 *       not by their number
 *  7  - a long text may have any number of words, as what it takes to read them counts
 *     - a chain of triggers may have 1,000, whose small values count, as all do that are
 *       compared
 *     - an entry ends with the step that is too much
 *  8  - full-text search writes nothing that it only has in memory
 *     - values have less memory where little is free, and that of a schema is limited
 *     - no row is changed or deleted by a statement that was given none of its parameters
 *  9  - the parts of a SQLite file follow the rules that they name (command.c)
 *     - scripts may have a view of any name that no virtual table keeps for itself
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
 *     - indexes are what the extensions that are loaded make of them (renew.c)
 *     - no row is changed or deleted by a statement that was given no value for one of its
 *       names
 *     - an entry says itself whether foreign keys are enforced (db_context.keys)
 * 10  - VACUUM gives no row of a file in an old format another number
 *     - what we run between two statements shows in no counter (counters.c)
 *     - no row of a long INSERT sees those before it by IN
 *     - what is made is read without the rest of the schema (made.c)
 *     - to change a name takes no longer for each other that the schema has (renames.c)
 *     - of the results of queued writes only a tally is told, and kept (tally.h)
 *     - what is kept of a failed request says if nothing of it stays (once.c)
 *     - nobody knows before which words full-text search looks for in one list (lists.c)
 *     - names that are compared for a statement count, and all that its tables are used by
 *     - no schema is read anew to add rows after an index, a view or a trigger */
enum { DB_RULES = 18 };
enum {
    /* A dump that ignores CHECK constraints does so for itself alone. */
    DB_RULES_CHECKS_AGAIN = 1,

    /* Scripts may list SQLite's own tables and fill those behind virtual ones. */
    DB_RULES_SCRIPT_OWN_TABLES = 2,

    /* VACUUM gives no row another number. */
    DB_RULES_VACUUM_KEEPS_ROWIDS = 3,
    /* What a script sets ends with it. */
    DB_RULES_SCRIPT_SETS_ALONE = 3,
    /* A dump leaves the counters of other tables. */
    DB_RULES_OTHERS_COUNTERS_STAY = 3,

    /* Scripts may have rows for virtual tables that show those of others. */
    DB_RULES_SCRIPT_SHOWN_ROWS = 4,
    /* They may have U+FEFF anywhere. */
    DB_RULES_SCRIPT_MARKS = 4,
    /* They have neither rows for what is behind a virtual table of another text nor half
     * of one. */
    DB_RULES_SCRIPT_OWN_VIRTUAL = 4,
    /* They may have a trigger as a row of the schema, drop the table of the counters, and
     * name the columns of a row behind a virtual table. */
    DB_RULES_SCRIPT_MORE_FORMS = 4,
    /* No encoding is set that would change nothing, or take temporary tables with it. */
    DB_RULES_ENCODING_TAKES_NOTHING = 4,
    /* A script that is no dump empties the counters as it says. */
    DB_RULES_SCRIPT_RESETS_COUNTERS = 4,

    /* Scripts may have rows for sqlite_stat2. */
    DB_RULES_SCRIPT_STAT2 = 7,
    /* The name of a virtual table may have a $. */
    DB_RULES_DOLLAR_IN_NAMES = 7,
    /* An index costs the steps that make it. */
    DB_RULES_INDEX_COSTS_STEPS = 7,

    /* Scripts may have PRAGMA wal_checkpoint. */
    DB_RULES_SCRIPT_CHECKPOINTS = 8,
    /* They may drop what is behind a virtual table that they have made. */
    DB_RULES_SCRIPT_DROPS_BEHIND = 8,
    /* They may come from a recovered database in UTF-16. */
    DB_RULES_SCRIPT_RECOVERED_UTF16 = 8,
    /* Each statement costs some steps, more if it has many names to look for, as does a
     * search in a large B-tree. */
    DB_RULES_STATEMENT_COSTS = 8,

    /* No statement runs as far as a NUL. */
    DB_RULES_NO_NUL = 9,
    /* Scripts leave out no table for its name, empty behind a virtual table only what they
     * list, and leave none that they have filled in part. */
    DB_RULES_SCRIPT_LISTS = 9,
    /* They pass over no row that comes once. */
    DB_RULES_SCRIPT_LOSES_NO_ROW = 9,
    /* They leave out a virtual table that lacks something, and not all else. */
    DB_RULES_SCRIPT_LEAVES_OUT = 9,
    /* They may have the row of a virtual table deleted that comes anew. */
    DB_RULES_SCRIPT_DELETES_VIRTUAL = 9,
    /* They tell the counters of their tables in any form. */
    DB_RULES_SCRIPT_ANY_COUNTERS = 9,
    /* They may have any number of rows in an INSERT. */
    DB_RULES_SCRIPT_MANY_ROWS = 9,
    /* They may have semicolons among the arguments of a virtual table. */
    DB_RULES_SCRIPT_SEMICOLONS = 9,
    /* They may have line breaks in the rows behind one, and pay for the functions that
     * make them. */
    DB_RULES_SCRIPT_LINE_BREAKS = 9,
    /* The schema is read anew only for a statement that goes by it, or by the planner's
     * figures; not for each table of a dump. */
    DB_RULES_SCHEMA_READ_SELDOM = 9,
    /* What a string sets that then fails ends with its request, and so does a request with
     * an error that ends its own transaction. */
    DB_RULES_FAILED_SETS_ALONE = 9,
    /* What a virtual table has kept in memory saves nothing. */
    DB_RULES_VIRTUAL_SAVES_NOTHING = 9,
    /* Views and triggers that name tables which no write may read are in no other's way. */
    DB_RULES_UNREADABLE_IN_NO_WAY = 9,

    /* Where a statement was when it had added too much does not show. */
    DB_RULES_FULL_SHOWS_NOTHING = 10,
    /* Scripts bring no larger schema than other writes. */
    DB_RULES_SCRIPT_SCHEMA_LIMITED = 10,
    /* They may bring virtual tables that the schema has with IF NOT EXISTS. */
    DB_RULES_SCRIPT_IF_NOT_EXISTS = 10,
    /* To prepare a statement takes no more than is left of the entry's budget, of which
     * expressions that are compared for it take their part. */
    DB_RULES_PREPARE_WITHIN_BUDGET = 10,
    /* Foreign keys and triggers follow nothing that is done to take a script's rows in, or
     * away again. */
    DB_RULES_OUR_SQL_ALONE = 10,
    /* A script that drops the table of the counters finds them there until it tells its
     * own. */
    DB_RULES_DROPPED_COUNTERS_STAY = 10,

    /* Nothing stays of a statement that has failed, whoever shares its transaction. */
    DB_RULES_NOTHING_STAYS = 11,
    /* PRAGMAs and attached databases show nothing of what the connection did before, nor
     * does what a PRAGMA costs. */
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
     * put very deep into JSON.  Words that are compared with each phrase count, as do empty
     * columns and the prefixes of a search index; few of those may be in each other.  What a
     * search keeps is a part of its memory.  LIKE, GLOB and snippet() count all that
     * they do.  No temporary table has the name of a PRAGMA's.  No trigger writes behind a virtual
     * table, and few writes to such are within each other.  A plan that is made
     * of the values of parameters counts. */
    DB_RULES_WORK_BOUND = 11,
    /* defer_foreign_keys lasts as long as it does in a file, and is not handed on to the next
     * request of a queued batch.  A statement may ask for the check of a COMMIT (exec.c). */
    DB_RULES_DEFERS_AS_FILE = 11,
    /* case_sensitive_like takes effect at once, also beside an R*Tree, or fails. */
    DB_RULES_LIKE_AT_ONCE = 11,
    /* PRAGMA optimize keeps the figures of tables that are about as large as they say. */
    DB_RULES_OPTIMIZE_KEEPS = 11,
    /* What writes, and all of a script, runs to its last row, though nobody hears them. */
    DB_RULES_UNHEARD_ROWS = 11,
    /* An entry changes no more pages than it says (changed.h). */
    DB_RULES_CHANGES_BOUND = 11,
    /* The dump of a damaged database is an error, whatever follows it in the text. */
    DB_RULES_DAMAGE_IS_TOLD = 11,
    /* What we look up in the schema for a statement, or for its error, counts. */
    DB_RULES_OWN_LOOKS_COUNT = 11,
    /* The planner's figures are limited in rows with a NULL, too. */
    DB_RULES_FIGURES_WITH_NULL = 11,
    /* A parameter is one token to us as it is to SQLite, also $a(';). */
    DB_RULES_WHOLE_PARAMETERS = 11,
    /* What a script empties behind a virtual table has to come again. */
    DB_RULES_SCRIPT_ROWS_COME_AGAIN = 11,
    /* It passes over no row that the virtual table does not have in the end, and leaves none
     * unsound that it has written both through its module and behind it. */
    DB_RULES_SCRIPT_PROVES = 11,
    /* A full-text index that it brings is made anew if it has real numbers with other digits. */
    DB_RULES_SCRIPT_MENDS_DIGITS = 11,
    /* A script that empties the counters outside a transaction, and tells none, means all. */
    DB_RULES_SCRIPT_RESETS_ALONE = 11,
    /* No long INSERT is run in parts that calls a function in quotes, or one that reads tables. */
    DB_RULES_ROWS_CALL_NOTHING_HIDDEN = 11,

    /* The planner's figures count whenever they are read with the schema, and so does each
     * attempt at a plan that is refused. */
    DB_RULES_FIGURES_COUNT = 12,
    /* So do the bytes that are sorted, the levels by which JSON is indented, and the numbers
     * that are looked at for a search index. */
    DB_RULES_SORTS_COUNT = 12,
    /* And the tables that a PRAGMA goes through, the values of a wide row, the rows that
     * FTS3 passes, the modifiers of a date, sin() and its like, and the columns that are
     * passed for a foreign key. */
    DB_RULES_WALKS_COUNT = 12,
    /* And long names: of a result's columns and types, in an error, of a changed row's table,
     * of parameters, and those that a plan takes from the schema. */
    DB_RULES_NAMES_COUNT = 12,
    /* A script that sets case_sensitive_like for itself has the schema looked at. */
    DB_RULES_SCRIPT_TELLS_OF_CASE = 12,
    /* A script's proof knows what was rolled back. */
    DB_RULES_SCRIPT_PROOF_FOLLOWS = 12,

    /* What is noted of a script's tables and savepoints counts whenever it is gone through, and
     * the budget may end between two tables. */
    DB_RULES_SCRIPT_NOTES_COUNT = 13,
    /* Who knows these can read a snapshot that tells the terms of its entries. */
    DB_RULES_SNAPSHOTS_HAVE_TERMS = 13,
    /* And apply the entry of a transaction, for which it is kept when tables were changed. */
    DB_RULES_TRANSACTIONS = 13,

    /* So does what SQLite does around some statements, however little they find to do. */
    DB_RULES_SETTING_UP_COUNTS = 14,

    /* A jump back in time takes all of itself from the age of keys, and brings back no load
     * that was given up. */
    DB_RULES_ALL_TAKEN_BACK = 15,
    /* No VACUUM runs that would make a second sqlite_sequence. */
    DB_RULES_VACUUM_ONE_SEQUENCE = 15,
    /* A schema may take so much memory however it grows; one that has more may stay. */
    DB_RULES_SCHEMA_BOUND = 15,
    /* ALTER TABLE adds no generated column that CREATE TABLE would refuse. */
    DB_RULES_ADDED_COLUMNS_TRIED = 15,
    /* A new index does not pay for a look at all of the schema, and at the planner's figures. */
    DB_RULES_INDEX_MADE_ALONE = 15,
    /* A script's PRAGMA encoding counts also behind BEGIN or SAVEPOINT, and for main. */
    DB_RULES_SCRIPT_ENCODING_FIRST = 15,
    /* What virtual tables keep in memory has a bound (sqlite/kept.c). */
    DB_RULES_KEPT_BOUND = 15,
    /* A check of FTS4 that runs out of time says that, and not that it has found damage. */
    DB_RULES_CHECK_BROKEN_OFF = 15,
    /* A script looks whether the first and the last row of a search index are among its texts. */
    DB_RULES_STRAY_ROWS_TOLD = 15,
    /* A scan counts the pages that it has to read, as a search does. */
    DB_RULES_SCANS_COUNT = 15,
    /* No VACUUM runs whose copy is larger than its entry allows (db_context.max_copied). */
    DB_RULES_COPY_BOUND = 15,
    /* A statement that is too complex is not tried again for the text of an error alone. */
    DB_RULES_ERROR_NOT_KEPT = 15,

    /* A schema may cost so much to read, and who has it read pays what it does (cost.h). */
    DB_RULES_SCHEMA_COST = 16,
    /* The WITH of a view, a trigger or CREATE TABLE ... AS may be as long as any other. */
    DB_RULES_LONG_WITH = 16,
    /* The constraints of a new table count as they are compared with each other. */
    DB_RULES_CONSTRAINTS_COUNT = 16,
    /* So do the triggers of a statement that starts thousands, as long as it takes. */
    DB_RULES_MANY_TRIGGERS_COUNT = 16,
    /* The planner's figures have one limit, whatever the schema has, also for PRAGMA optimize.
     * That does all or nothing, and passes over a table whose collation is not here.  Those of
     * attached databases are a part of it, and their names are short. */
    DB_RULES_FIGURES_BOUND = 16,
    /* What FTS3 and FTS4 write at a savepoint leaves last_insert_rowid() as it is. */
    DB_RULES_FLUSH_KEEPS_ROWID = 16,
    /* REINDEX counts for the tables, indexes and columns that it passes, and so does ANALYZE. */
    DB_RULES_REINDEX_COUNTS = 16,
    /* A parameter ?N counts for those among which it is looked for, as one with a name does. */
    DB_RULES_NUMBERS_COUNT = 16,
    /* Responses stored for idempotent replay include SQLite's result codes. */
    DB_RULES_ERROR_CODES = 17,

    /* An entry may add all rows to the effect hash (content_check.h). */
    DB_RULES_CONTENT_CHECK = 17,
    /* A load of SQL text may have the options transaction and db_timeout. */
    DB_RULES_SCRIPT_OPTIONS = 17,
    /* An entry may carry connection settings. An interactive transaction may set them, and
     * create TEMP objects. */
    DB_RULES_CONN_SETTINGS = 17,
    /* A read inside an entry may use node-local functions and PRAGMA tables (local.h). */
    DB_RULES_LOCAL_READS = 17,

    /* Extensions get the entry's clock and random numbers. Their shadow tables can be renamed,
     * and their binary storage produces no change events. */
    DB_RULES_EXTENSIONS = 17,
    /* Table scans, LIKE, GLOB and instr() cost fewer steps. */
    DB_RULES_LIGHTER_SCANS = 17,
    /* DELETE without WHERE frees whole B-trees (sqlite/truncate.c). */
    DB_RULES_TRUNCATE = 17,
    /* SQL text may span several entries. */
    DB_RULES_CHUNKED_SCRIPTS = 17,
    /* Turning query_only or writable_schema off is ignored instead of rejected. */
    DB_RULES_HARMLESS_PRAGMAS = 17,

    /* An entry may carry a connection's counters and TEMP database (CONN_STATEFUL). */
    DB_RULES_CONNECTIONS = 18,
    /* Without a connection, changes() continues from the previous request, as in rqlite. */
    DB_RULES_SHARED_CHANGES = 18,
    /* A retry is refused if its sender's key may have been evicted. */
    DB_RULES_UNKNOWN_RETRIES = 18,
    /* A failed binding reports SQLite's own code, which stored responses contain. */
    DB_RULES_BIND_CODES = 18,
    /* A step of a transaction may carry the results of application functions. */
    DB_RULES_CALL_TABLES = 18,
    /* Long statements wait for a verdict, which can cancel them (gate.h). */
    DB_RULES_VERDICTS = 18,
};
/* What versions know that do not say it to others (net_settings.rules). */
enum { DB_RULES_UNTOLD = 3 };
#define DB_MAX_STEPS UINT64_C(6000000000) /* about five minutes */

/* Of the stack of every thread that applies or reads: several times what SQLite is let
 * use of it (allowance.c). */
enum { DB_STACK_BYTES = 16 << 20 };

enum { DB_PAGE = 4096 }; /* bytes */

#endif
