/* SPDX-License-Identifier: MIT */
#include "core/db/engine/variant.h"

#include <string.h>

#include "core/db/engine/db.h"

bool variant_is_evaluation(const char *engine)
{
    return strstr(engine, "plain") != NULL;
}

enum err variant_check(const char *engine, const char *what, struct why *why)
{
    if (variant_is_evaluation(engine)) return ERR_OK;
    if (db_sqlite_warning())
        return why_set(
            why, ERR_UNSUPPORTED,
            "%s needs the pinned SQLite %s, but this is an evaluation build with "
            "unpatched SQLite %s; nothing was changed. Rebuild with the pinned "
            "SQLite: make clean, then make with network access or SQLITE_SRC "
            "(docs/internals/sqlite.md)",
            what, engine, db_sqlite_version());
    if (strverscmp(engine, db_sqlite_version()) > 0)
        return why_set(
            why, ERR_UNSUPPORTED,
            "%s was written with SQLite %s, but this build has the older %s; "
            "nothing was changed. Use the rqlited that wrote it, or a later one",
            what, engine, db_sqlite_version());
    return ERR_OK;
}
