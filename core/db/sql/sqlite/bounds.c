/* SPDX-License-Identifier: MIT */
/*
 * bounds: how much there may be of what SQLite does not limit, and then takes long over.
 *
 * Far above what people need, so that nobody has to count the work.  And where SQLite has
 * a limit that is not meant for what is there already.
 */

#include <stdbool.h>

/* Each is looked at for each page that changes, and for each RELEASE. */
void sqlite3Savepoint(Parse *parse, int op, Token *name)
{
    enum { MOST = 1000 };

    if (op == SAVEPOINT_BEGIN && parse->db->nSavepoint >= MOST)
        sqlite3ErrorMsg(parse, "a transaction may have %d savepoints at a time", MOST);
    else
        plain_sqlite3Savepoint(parse, op, name);
}

/* How large a value may be (limits.c) is about those that a write makes.  A file may have
 * brought larger ones, and to find the rows beside them these are read, too. */
static int vdbeColumnFromOverflow(VdbeCursor *c, int column, u32 type, i64 at, u32 status,
                                  u32 counter, Mem *to)
{
    int *limit = &to->db->aLimit[SQLITE_LIMIT_LENGTH], most = *limit, rc;

    *limit = SQLITE_MAX_LENGTH;
    rc = plain_vdbeColumnFromOverflow(c, column, type, at, status, counter, to);
    *limit = most;
    return rc;
}

/* FTS4 repeats the name of a function for each column, in a text that it copies each time; and
 * each word for each prefix, of which FTS5 has 31 at most. */
static bool bounds_is_repeated(const Table *t, const char *argument)
{
    if (sqlite3StrICmp(t->u.vtab.azArg[0], "fts4") != 0) return false;
    return sqlite3_strnicmp(argument, "compress=", 9) == 0 ||
           sqlite3_strnicmp(argument, "uncompress=", 11) == 0 ||
           sqlite3_strnicmp(argument, "prefix=", 7) == 0;
}

/* What a virtual table is told when it is made, and whenever a connection first uses it:
 * each letter of tokenchars= is compared with all before it, and each name with all others.  To
 * fts3tokenize all arguments are for its tokenizer. */
static bool bounds_refuse(sqlite3 *db, const Table *t, char **error)
{
    enum { MOST = 10000, ALL_MOST = 200000, REPEATED_MOST = 200 };
    size_t all = 0;

    if (db->mallocFailed) return false; /* arguments may be missing; SQLite gives up */
    int all_most = sqlite3StrICmp(t->u.vtab.azArg[0], "fts3tokenize") ? ALL_MOST : MOST;
    for (int i = 3; i < t->u.vtab.nArg; i++) {
        size_t len = strlen(t->u.vtab.azArg[i]);

        all += len;
        if (len > REPEATED_MOST && bounds_is_repeated(t, t->u.vtab.azArg[i])) {
            *error =
                sqlite3MPrintf(db, "compress=, uncompress= and prefix= may have %d bytes",
                               REPEATED_MOST);
            return true;
        }
        if (len <= MOST) continue;
        *error =
            sqlite3MPrintf(db, "an argument of a virtual table may have %d bytes", MOST);
        return true;
    }
    if (all <= (size_t)all_most) return false;
    *error = sqlite3MPrintf(
        db, "the arguments of this virtual table may have %d bytes together", all_most);
    return true;
}

/* The content of a search index may be another one; and a foreign key to a table behind one may
 * lead to a trigger that writes to it again.  Where that would end for want of stack
 * depends on what the connection has prepared before, so it ends at a number. */
static bool bounds_too_nested(sqlite3 *db, sqlite3_vtab *t, const char *what)
{
    enum { MOST = 30 };

    if (db->nVdbeExec <= MOST) return false;
    sqlite3_free(t->zErrMsg);
    t->zErrMsg = sqlite3_mprintf("more than %d %s", MOST, what);
    return true;
}

static int bounds_update(sqlite3 *db, sqlite3_vtab *t, int argc, sqlite3_value **argv,
                         sqlite3_int64 *rowid)
{
    if (bounds_too_nested(db, t, "writes to virtual tables are within each other"))
        return SQLITE_ERROR;
    return t->pModule->xUpdate(t, argc, argv, rowid);
}

static const char CONTENTS[] = "search indexes are each other's content";

static int fts5FilterMethod(sqlite3_vtab_cursor *c, int index, const char *text, int argc,
                            sqlite3_value **argv)
{
    if (bounds_too_nested(((Fts5Table *)c->pVtab)->pConfig->db, c->pVtab, CONTENTS) ||
        reentry_refuse(c->pVtab))
        return SQLITE_ERROR;
    return plain_fts5FilterMethod(c, index, text, argc, argv);
}

static int fts3FilterMethod(sqlite3_vtab_cursor *c, int index, const char *text, int argc,
                            sqlite3_value **argv)
{
    if (bounds_too_nested(((Fts3Table *)c->pVtab)->db, c->pVtab, CONTENTS))
        return SQLITE_ERROR;
    return plain_fts3FilterMethod(c, index, text, argc, argv);
}

/* The name of a database is compared whenever something is looked for in it, also where
 * nothing could end that. */
static void attachFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    enum { LONGEST = 128 }; /* bytes */

    if (sqlite3_value_bytes(argv[1]) > LONGEST)
        sqlite3_result_error(c, "the name of an attached database may have 128 bytes",
                             -1);
    else
        plain_attachFunc(c, argc, argv);
}
