/* SPDX-License-Identifier: MIT */
/* What --status has found out about one application, and its two forms. */
#ifndef CLIENTS_RUN_PAGES_COMMANDS_STATUS_VIEW_H
#define CLIENTS_RUN_PAGES_COMMANDS_STATUS_VIEW_H

#include "clients/run/pages/cluster/bulletin.h"
#include "clients/run/pages/cluster/roster.h"
#include "clients/run/pages/cluster/succession.h"

/* A backup has no owner, standbys, problems or history. */
struct status {
    struct store *store;
    int64_t now; /* in Unix seconds, by the voters' time */
    bool has_owner;
    struct roster standbys;
    struct bulletin problems; /* failures first */
    struct succession_history history;
    /* Of the directory. */
    uint64_t n_files, file_bytes, max_bytes, n_databases, database_bytes;
};

static inline uint64_t status_bytes(const struct store_file *file)
{
    return (uint64_t)file->content.pages * file->content.page_size;
}

void status_print_text(const struct status *s);
void status_put_json(const struct status *s, struct buf *out);

#endif
