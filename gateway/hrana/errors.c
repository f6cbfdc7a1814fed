/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/errors.h"

#include <string.h>

/* https://sqlite.org/rescode.html */
struct hrana_error hrana_error_of_sqlite(int code, const char *message)
{
    enum { CONSTRAINT = 19, PRIMARY_CODES = 27, CONSTRAINT_CODES = 13 };
    static const char *const primary[PRIMARY_CODES] = {
        "SQLITE_ERROR",    "SQLITE_ERROR",     "SQLITE_INTERNAL", "SQLITE_PERM",
        "SQLITE_ABORT",    "SQLITE_BUSY",      "SQLITE_LOCKED",   "SQLITE_NOMEM",
        "SQLITE_READONLY", "SQLITE_INTERRUPT", "SQLITE_IOERR",    "SQLITE_CORRUPT",
        "SQLITE_NOTFOUND", "SQLITE_FULL",      "SQLITE_CANTOPEN", "SQLITE_PROTOCOL",
        "SQLITE_EMPTY",    "SQLITE_SCHEMA",    "SQLITE_TOOBIG",   "SQLITE_CONSTRAINT",
        "SQLITE_MISMATCH", "SQLITE_MISUSE",    "SQLITE_NOLFS",    "SQLITE_AUTH",
        "SQLITE_FORMAT",   "SQLITE_RANGE",     "SQLITE_NOTADB"};
    static const char *const constraints[CONSTRAINT_CODES] = {
        [1] = "SQLITE_CONSTRAINT_CHECK",   [3] = "SQLITE_CONSTRAINT_FOREIGNKEY",
        [5] = "SQLITE_CONSTRAINT_NOTNULL", [6] = "SQLITE_CONSTRAINT_PRIMARYKEY",
        [7] = "SQLITE_CONSTRAINT_TRIGGER", [8] = "SQLITE_CONSTRAINT_UNIQUE",
        [10] = "SQLITE_CONSTRAINT_ROWID",  [12] = "SQLITE_CONSTRAINT_DATATYPE"};
    unsigned low = (unsigned)code & 0xff, high = (unsigned)code >> 8;

    return (struct hrana_error){
        primary[low < PRIMARY_CODES ? low : 0], message,
        low == CONSTRAINT && high < CONSTRAINT_CODES ? constraints[high] : NULL};
}

static const char *errors_code_of(enum err code)
{
    switch (code) {
    case ERR_TOO_BIG: return "SQLITE_TOOBIG";
    case ERR_NO_SPACE: return "SQLITE_FULL";
    case ERR_NOMEM: return "SQLITE_NOMEM";
    case ERR_UNAUTHORIZED: return "SQLITE_AUTH";
    case ERR_CORRUPT: return "SQLITE_CORRUPT";
    case ERR_INVALID:
    case ERR_SQL:
    case ERR_UNSUPPORTED: return "SQLITE_ERROR";
    default: return NULL;
    }
}

struct hrana_error hrana_error_of_request(struct why *why, bool unknown)
{
    struct hrana_error e = {errors_code_of(why->code), why->text, NULL};

    if (!*why->text) why_set(why, why->code, "%s", err_name(why->code));
    if (unknown) {
        if (!e.code) e.code = "SQLITE_IOERR";
        if (why->code != ERR_TOO_BIG) /* its text says what happened */
            err_wrap(why, why->code,
                     "the write may have been applied; check before retrying");
    } else if (!e.code) {
        e.code = "SQLITE_BUSY";
        if (why->code == ERR_ABORTED) e.extended_code = "SQLITE_BUSY_SNAPSHOT";
        if (why->code != ERR_LOCKED) err_wrap(why, why->code, HRANA_LOCKED);
    }
    return e;
}
