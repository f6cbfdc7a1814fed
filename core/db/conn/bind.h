/* SPDX-License-Identifier: MIT */
/*
 * bind: the values of a statement's parameters.
 */
#ifndef CORE_DBCONN_BIND_H
#define CORE_DBCONN_BIND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/db/sql/stmt.h"

struct db_conn;
struct db_prep;

struct db_binding {
    const struct db_stmt *in;
    bool named;           /* some entry has a name */
    uint64_t named_bytes; /* of the names, and in part of their texts */
    bool read_path;       /* the error counts what is left of the list */
    bool checked;         /* a statement without any entries is checked, too */
};
enum { DB_BIND_ERR_MAX = 320 };
/*
 * Bind the entries of b to p, which is the piece of its string after those that took
 * *used entries. Values are borrowed until the statement's next binding or end.  Returns
 * SQLITE_OK, or the code to report; then text says why [http-api#binding].
 */
int bind_params(struct db_conn *c, struct db_prep *p, const struct db_binding *b,
                size_t *used, char text[DB_BIND_ERR_MAX]);
/* What that takes, as so many bytes to go through (weight.h).  A write pays for it there. */
uint64_t bind_work(const struct db_binding *b, const struct db_prep *p);
/* False: a name does not begin with a letter. */
bool bind_init(struct db_binding *b, const struct db_stmt *in, bool read_path,
               bool limited, char text[DB_BIND_ERR_MAX]);

#endif
