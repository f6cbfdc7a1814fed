/* SPDX-License-Identifier: MIT */
/*
 * Cheap replacements for two computations that no check depends on. A run starts nodes and opens
 * connections hundreds of times, and would spend a quarter of its time in them.
 */
#include <sqlite3.h>
#include <string.h>

#include "core/net/tls/seal.h"

int __real_sqlite3_get_table(sqlite3 *db, const char *sql, char ***rows, int *n,
                             int *columns, char **error);
int __wrap_sqlite3_get_table(sqlite3 *db, const char *sql, char ***rows, int *n,
                             int *columns, char **error);
void __real_sqlite3_free_table(char **rows);
void __wrap_sqlite3_free_table(char **rows);
enum err __wrap_seal_agree(uint8_t out[SEAL_KEY_BYTES], const struct seal_pair *mine,
                           const uint8_t theirs[SEAL_KEY_BYTES]);

/* SQLite's built-in functions and modules, as core/db/conn/allowed.c requests them. */
static struct listing {
    const char *table;
    char **rows; /* kept until the process exits */
    int n, columns;
} listings[] = {{.table = "FROM pragma_function_list"},
                {.table = "FROM pragma_module_list"}};

enum { LISTINGS = sizeof listings / sizeof *listings };

int __wrap_sqlite3_get_table(sqlite3 *db, const char *sql, char ***rows, int *n,
                             int *columns, char **error)
{
    for (struct listing *l = listings; l < listings + LISTINGS; l++) {
        if (!strstr(sql, l->table)) continue;
        if (!l->rows)
            CHECK(__real_sqlite3_get_table(db, sql, &l->rows, &l->n, &l->columns,
                                           error) == SQLITE_OK);
        *rows = l->rows;
        *n = l->n;
        *columns = l->columns;
        return SQLITE_OK;
    }
    return __real_sqlite3_get_table(db, sql, rows, n, columns, error);
}

void __wrap_sqlite3_free_table(char **rows)
{
    for (const struct listing *l = listings; l < listings + LISTINGS; l++)
        if (l->rows == rows) return;
    __real_sqlite3_free_table(rows);
}

/* Like X25519, it gives both sides the same key, and another to every other pair. */
enum err __wrap_seal_agree(uint8_t out[SEAL_KEY_BYTES], const struct seal_pair *mine,
                           const uint8_t theirs[SEAL_KEY_BYTES])
{
    for (size_t i = 0; i < SEAL_KEY_BYTES; i++) out[i] = mine->public[i] ^ theirs[i];
    return ERR_OK;
}
