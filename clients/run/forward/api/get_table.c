/* SPDX-License-Identifier: MIT */
/* sqlite3_get_table(). SQLite's own may be linked directly to its sqlite3_exec(). */
#include "clients/run/forward/api/api.h"

struct table {
    struct buf cells; /* the first holds their number, for sqlite3_free_table() */
    int rows, columns;
};

static bool table_add_cells(struct table *table, char **texts)
{
    for (int i = 0; i < table->columns; i++) {
        if (!buf_reserve(&table->cells, sizeof(char *))) return false;
        char *copy = texts[i] ? sqlite3_mprintf("%s", texts[i]) : NULL;

        if (texts[i] && !copy) return false;
        buf_append(&table->cells, &copy, sizeof copy);
    }
    return true;
}

static int table_add_row(void *context, int n, char **values, char **names)
{
    struct table *table = context;

    if (table->rows++ == 0) {
        table->columns = n;
        if (!table_add_cells(table, names)) return 1;
    }
    return n != table->columns || !table_add_cells(table, values);
}

int sqlite3_get_table(sqlite3 *db, const char *sql, char ***out, int *rows, int *columns,
                      char **error)
{
    struct session *s = api_find(db);
    struct table table = {0};

    if (!s) return REAL(get_table)(db, sql, out, rows, columns, error);
    API_ENTER(s);
    buf_append(&table.cells, &(char *){NULL}, sizeof(char *));
    int code = api_exec(s, sql, table_add_row, &table);
    char **cells = (void *)table.cells.data,
         **result = code ? NULL : sqlite3_malloc64(table.cells.len);
    uintptr_t n = table.cells.len / sizeof *cells;

    if (result) {
        memcpy(result, cells, table.cells.len);
        memcpy(result, &n, sizeof n);
    } else {
        while (n > 1) sqlite3_free(cells[--n]);
        if (!code) code = session_status(s, SQLITE_NOMEM);
    }
    buf_fini(&table.cells);
    *out = result ? result + 1 : NULL;
    if (rows) *rows = result ? table.rows : 0;
    if (columns) *columns = result ? table.columns : 0;
    if (error) *error = code ? sqlite3_mprintf("%s", session_message(s)) : NULL;
    return api_code(s, code);
}
