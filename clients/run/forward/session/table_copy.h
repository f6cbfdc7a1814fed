/* SPDX-License-Identifier: MIT */
/* Moves the rows of one table between the cluster and the mirror, with their rowids. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_TABLE_COPY_H
#define CLIENTS_RUN_FORWARD_SESSION_TABLE_COPY_H

#include "clients/run/forward/session/session.h"

struct table_copy {
    struct session *s;
    const char *schema, *name;
    struct buf columns,
        marks;              /* SQL lists: the rowid, if any, and the ordinary columns */
    struct buf is_ordinary; /* a byte for each column of the table */
    int width;
    bool has_rowid, has_virtual_columns;
    struct spool changes; /* operation, new values, old rowid */
};

/* Reduces the budget, or fails with SQLITE_TOOBIG. */
int table_copy_fetch(struct session *s, const char *schema, const char *name,
                     uint64_t *budget_bytes);

/* Insert all the mirror's rows on the cluster. */
int table_copy_upload(struct session *s, const char *schema, const char *name);

/* Record the mirror's changes to a table. Finalize the copy even after an error. */
int table_copy_watch(struct table_copy *copy, struct session *s, const char *schema,
                     const char *name);
/* Repeat them on the cluster, in order. */
int table_copy_send(struct table_copy *copy);
void table_copy_fini(struct table_copy *copy);

#endif
