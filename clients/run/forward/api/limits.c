/* SPDX-License-Identifier: MIT */
/* Limits and compile options, as they hold for the replicated database. */
#include <limits.h>

#include "clients/run/common/config.h"
#include "clients/run/forward/api/api.h"
#include "clients/run/forward/session/dialect.h"

/* The mirror keeps the system's higher limits, which local statements may use. An application
 * that restores a value it has read therefore restores those. */
int sqlite3_limit(sqlite3 *db, int id, int value)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(limit)(db, id, value);
    if (value >= 0) s->replica.is_outdated = true;
    int most = dialect_limit(id),
        old = REAL(limit)(db, id, value == most ? INT_MAX : value);

    return old < most ? old : most;
}

/* SQLite calls the next two for its PRAGMA and its SQL functions, also on local files. */
static bool limits_describe_cluster(const void *caller)
{
    return config.text[CONFIG_DB] && (api_is_entered() || !real_is_library_code(caller));
}

const char *sqlite3_compileoption_get(int n)
{
    return limits_describe_cluster(__builtin_return_address(0))
               ? dialect_option(n)
               : REAL(compileoption_get)(n);
}

int sqlite3_compileoption_used(const char *name)
{
    const char *option;

    if (!limits_describe_cluster(__builtin_return_address(0)))
        return REAL(compileoption_used)(name);
    if (!sqlite3_strnicmp(name, "SQLITE_", 7)) name += 7;
    size_t len = strlen(name);

    for (int i = 0; (option = dialect_option(i)); i++)
        if (!sqlite3_strnicmp(name, option, (int)len) &&
            (!option[len] || option[len] == '='))
            return true;
    return false;
}
