/* SPDX-License-Identifier: MIT */
/* What a launcher in --pages mode knows, whether it is the owner or a standby. */
#ifndef CLIENTS_RUN_PAGES_APPLICATION_H
#define CLIENTS_RUN_PAGES_APPLICATION_H

#include "clients/run/pages/copies/directory.h"
#include "clients/run/pages/copies/local.h"
#include "clients/run/pages/options.h"

struct application {
    const struct pages_options *options;
    struct store store;
    /* By --db, as the store's first files. */
    struct local *locals;
    struct replica *replicas;
    size_t n_files;
    struct directory *directory; /* the store's next file, or NULL */
    uint64_t
        unhealthy_at_ms; /* when its last term ended with a failed health check, or 0 */
    bool has_moved;      /* its last term ended with a move */
    bool has_peers;      /* other launchers have stood by for it, or it for them */
    /* Why its last term ended under a program that may be a job. Otherwise, and from its
     * next term on, the code is 0. */
    struct why interruption;
    bool may_repeat_job; /* it went on after one only because of its peers */
    int64_t last_token;  /* 0 until this launcher has been the owner */
    /* The row at the start, if the command could not run then. Otherwise zero. */
    struct store_app without_command;
};

#endif
