/* SPDX-License-Identifier: MIT */
#include "core/db/engine/legacy.h"

#include <strings.h>

#include "core/db/engine/internal.h"

enum { LEGACY_REAL_DIGITS = 15 };

/* Built-in functions that SQLite 3.40.1 lacks, besides the families in legacy_lacks(). */
static const char *const newer[] = {"concat",
                                    "concat_ws",
                                    "fts5_get_locale",
                                    "fts5_insttoken",
                                    "fts5_locale",
                                    "if",
                                    "json_array_insert",
                                    "json_error_position",
                                    "json_pretty",
                                    "median",
                                    "octet_length",
                                    "percentile",
                                    "percentile_cont",
                                    "percentile_disc",
                                    "string_agg",
                                    "timediff",
                                    "unhex",
                                    "unistr",
                                    "unistr_quote"};

static uint64_t legacy_bit(const char *function)
{
    for (size_t i = 0; i < sizeof newer / sizeof *newer; i++)
        if (strcasecmp(function, newer[i]) == 0) return UINT64_C(1) << i;
    return 0;
}

static bool legacy_lacks(const struct db_legacy *legacy, const char *function)
{
    return (legacy_bit(function) & ~legacy->provided) != 0 ||
           strncasecmp(function, "jsonb", 5) == 0 ||
           strncasecmp(function, "geopoly_", 8) == 0;
}

/* A denial fails the statement while it is prepared, as an unknown function does. */
static int legacy_authorize(void *conn, int action, const char *a, const char *b,
                            const char *schema, const char *trigger)
{
    const struct db_conn *c = conn;

    if (action == SQLITE_FUNCTION && b && !c->internal && legacy_lacks(&c->db->legacy, b))
        return SQLITE_DENY;
    return authorizer_decide(conn, action, a, b, schema, trigger);
}

/* A row of PRAGMA function_list begins with the name and whether it is built in. */
static int legacy_note_function(void *legacy, int n, char **values, char **names)
{
    (void)n, (void)names;
    if (values[1][0] == '0' && strncasecmp(values[0], "fts5_", 5) != 0)
        ((struct db_legacy *)legacy)->provided |= legacy_bit(values[0]);
    return 0;
}

static void legacy_version(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    (void)argc, (void)argv;
    sqlite3_result_text(ctx, "3.40.1", -1, SQLITE_STATIC);
}

int legacy_configure(struct db_conn *c)
{
    int rc = SQLITE_OK;

    if (c->db->n_extensions > 0)
        rc = sqlite3_exec(c->sqlite, "PRAGMA function_list", legacy_note_function,
                          &c->db->legacy, NULL);
    if (rc != SQLITE_OK) return rc;
#ifdef SQLITE_DBCONFIG_FP_DIGITS /* versions without it always use 15 */
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_FP_DIGITS, LEGACY_REAL_DIGITS, NULL);
#endif
    sqlite3_set_authorizer(c->sqlite, legacy_authorize, c);
    return sqlite3_create_function(c->sqlite, "sqlite_version", 0,
                                   SQLITE_UTF8 | SQLITE_INNOCUOUS, NULL, legacy_version,
                                   NULL, NULL);
}

enum err legacy_select(struct db *d, bool legacy_entry, struct why *why)
{
    if (!d->legacy.enabled || d->legacy.active == legacy_entry) return ERR_OK;
    enum err e = db_commit(d, why);
    if (e) return e;
    d->legacy.active = legacy_entry;
    e = db_writer_reopen(d, true, why);
    if (e) return e;
    /* An expression index may hold a REAL as text, with the other mode's digits. */
    d->indexes_by = 0;
    db_renew_indexes(d);
    if (legacy_entry) d->indexes_by = 0; /* for a snapshot taken in this mode */
    return ERR_OK;
}
