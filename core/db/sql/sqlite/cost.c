/* SPDX-License-Identifier: MIT */
/*
 * cost: what it takes to read a schema is counted (../cost.h).
 *
 * All that SQLite does for a row of the schema table comes down to a few things: it allocates,
 * goes through letters, walks expressions, and looks through columns and indexes.  Each of them
 * adds to cost_done, wherever it is done.  A row costs what that has grown by; but no less than
 * its words and signs do, which is more for all ordinary ones.  The cost stays with the table,
 * index or trigger, in its list (lists.c), and goes with it.
 *
 * Nothing counts that depends on other rows than that of its table, or on the connection.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#include "core/db/sql/cost.h"

/* In parts of a step, as cost_done: each is a little less than a nanosecond. */
enum {
    COST_STEP = 64,
    COST_ROW = 40 * COST_STEP,
    COST_TOKEN = 5 * COST_STEP,
    COST_BYTE = 8,       /* of the text */
    COST_PIECE = 64,     /* that is allocated */
    COST_LOOKUP = 64,    /* of a name, */
    COST_LOOKED_UP = 10, /* and for each of its letters */
    COST_INDEX = 32      /* that is passed, as often as SQLite does for a constraint */
};

static _Thread_local u64 cost_most; /* of a schema, in steps; 0: no limit */
static _Thread_local bool cost_refused;

/* The row that is being read. */
static _Thread_local struct cost_row {
    u64 began;  /* cost_done then */
    u64 least;  /* by its text so far */
    u64 most;   /* 0: no limit, or no row */
    Hash *list; /* where something was put last */
    HashElem *made;
} cost_row;

static u64 cost_so_far(void)
{
    return MAX(cost_row.least, cost_done - cost_row.began);
}

static _Bool cost_is_over(void)
{
    return cost_row.most && cost_so_far() > cost_row.most;
}

/* False: the row has failed. */
static bool cost_goes_on(Parse *parse)
{
    if (!cost_is_over()) return true;
    sqlite3ErrorMsg(parse, DB_SCHEMA_TOO_SLOW);
    return false;
}

static u64 cost_of(const Schema *s)
{
    return s ? s->tblHash.cost + s->idxHash.cost + s->trigHash.cost : 0;
}

uint64_t cost_of_schemas(sqlite3 *db)
{
    u64 sum = 0;

    for (int i = 0; i < db->nDb; i++) sum += cost_of(db->aDb[i].pSchema);
    return sum;
}

void cost_limit(sqlite3 *db)
{
    cost_most = MAX(DB_COST_MOST, db ? cost_of(db->aDb[0].pSchema) : 0);
    cost_refused = false;
}

bool cost_unlimit(void)
{
    cost_most = 0;
    return cost_refused;
}

/* A row that makes nothing, as only a file has one, costs until all is read again. */
static void cost_keep(Schema *s, u64 steps)
{
    Hash *list = cost_row.list;

    if (list == &s->tblHash || list == &s->idxHash || list == &s->trigHash) {
        cost_row.made->cost = steps;
        list->cost += steps;
    } else {
        s->tblHash.cost += steps;
    }
}

/* SQLite makes these when it needs them, also in a schema that is full: its backup has to load. */
static bool cost_is_own_table(const char *sql)
{
    return strcmp(sql, "CREATE TABLE sqlite_stat1(tbl,idx,stat)") == 0 ||
           strcmp(sql, "CREATE TABLE sqlite_sequence(name,seq)") == 0;
}

int sqlite3InitCallback(void *arg, int n, char **row, char **names)
{
    InitData *init = arg;
    Schema *s = init->db->aDb[init->iDb].pSchema;
    u64 left = cost_most > cost_of(s) ? cost_most - cost_of(s) : 0;

    if (cost_most && cost_refused) {
        init->rc = SQLITE_TOOBIG;
        return 0;
    }
    /* The index of a constraint has no text, and the schema table itself no row. */
    if (!row || !row[4] || init->mxPage == 0 || cost_is_own_table(row[4]))
        return plain_sqlite3InitCallback(arg, n, row, names);
    cost_row = (struct cost_row){.least = COST_ROW + COST_BYTE * (u64)(strlen)(row[4]),
                                 .began = cost_done,
                                 .most = cost_most ? (left + 1) * COST_STEP - 1 : 0};
    int ends = plain_sqlite3InitCallback(arg, n, row, names);
    if (cost_is_over() && !init->db->mallocFailed) {
        sqlite3SetString(init->pzErrMsg, init->db, DB_SCHEMA_TOO_SLOW);
        init->rc = SQLITE_TOOBIG;
        cost_refused = true;
    } else if (init->rc == SQLITE_OK) {
        cost_keep(s, cost_so_far() / COST_STEP);
    }
    cost_row.most = 0;
    return ends;
}

/* --- what counts ---------------------------------------------------------------------- */

static void cost_token(Parse *parse)
{
    cost_row.least += COST_TOKEN;
    (void)cost_goes_on(parse);
}

void *sqlite3DbMallocRawNN(sqlite3 *db, u64 n)
{
    cost_done += COST_PIECE + n / 2;
    return plain_sqlite3DbMallocRawNN(db, n);
}

/* A constraint of the table that is being made is compared with those before it: how many? */
static u64 cost_constraint(const Table *t)
{
    u64 n = 0;

    for (const Index *i = t ? t->pIndex : NULL; i; i = i->pNext) n++;
    cost_done += n * COST_INDEX;
    return n;
}

/* Of two constraints.  Once it is too much nothing is looked at, as nothing stays. */
static int cost_collations_differ(const char *one, const char *other)
{
    cost_done += 2;
    return cost_is_over() || (one != other && sqlite3StrICmp(one, other));
}

static int isDupColumn(Index *x, int columns, Index *key, int at)
{
    cost_done += (u64)columns;
    return cost_is_over() || plain_isDupColumn(x, columns, key, at);
}

static int hasColumn(const i16 *columns, int n, int column)
{
    cost_done += (u64)n;
    return plain_hasColumn(columns, n, column);
}

int sqlite3TableColumnToIndex(Index *x, int column)
{
    int at = plain_sqlite3TableColumnToIndex(x, column);

    cost_done += (u64)(at < 0 ? x->nColumn : at);
    return at;
}

/* --- what counts by a name alone -------------------------------------------------------
 *
 * What these have to do depends on what else the connection has, or has had. */

/* What cost_done is to be when that name has been looked for. */
static u64 cost_with(const char *name)
{
    return cost_done + COST_LOOKUP + (name ? COST_LOOKED_UP * (u64)(strlen)(name) : 0);
}

#define COST_OF_NAME(name, call)                                                         \
    u64 cost_then = cost_with(name);                                                     \
    __typeof__(call) found = call;                                                       \
    cost_done = cost_then;                                                               \
    return found

Table *sqlite3FindTable(sqlite3 *db, const char *name, const char *in)
{
    cost_done = cost_with(in);
    COST_OF_NAME(name, plain_sqlite3FindTable(db, name, in));
}

Index *sqlite3FindIndex(sqlite3 *db, const char *name, const char *in)
{
    cost_done = cost_with(in);
    COST_OF_NAME(name, plain_sqlite3FindIndex(db, name, in));
}

int sqlite3FindDbName(sqlite3 *db, const char *name)
{
    COST_OF_NAME(name, plain_sqlite3FindDbName(db, name));
}

static CollSeq *findCollSeqEntry(sqlite3 *db, const char *name, int make)
{
    COST_OF_NAME(name, plain_findCollSeqEntry(db, name, make));
}

FuncDef *sqlite3FindFunction(sqlite3 *db, const char *name, int n, u8 encoding, u8 make)
{
    COST_OF_NAME(name, make ? plain_sqlite3FindFunction(db, name, n, encoding, make)
                            : vector_find_function(db, name, n, encoding));
}

int sqlite3ShadowTableName(sqlite3 *db, const char *name, const char *in)
{
    COST_OF_NAME(name, plain_sqlite3ShadowTableName(db, name, in));
}

int sqlite3CheckObjectName(Parse *parse, const char *name, const char *type,
                           const char *table, const char *in)
{
    COST_OF_NAME(name, plain_sqlite3CheckObjectName(parse, name, type, table, in));
}
