/* SPDX-License-Identifier: MIT */
/* status: the sections of /status that are about the process and the machine
 * [http-api#status]. */
#ifndef CORE_SERVER_STATUS_H
#define CORE_SERVER_STATUS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/server/certificates.h"

struct cdc;
struct discover;
struct doc;
struct extensions;
struct options;
struct otlp;
struct restorer;
struct uploader;

/* What they are about; nothing changes once open is set. */
struct status_source {
    const struct options *opt;
    const struct extensions *extensions;
    struct discover *discover; /* NULL without -disco-mode */
    struct uploader *uploader; /* may be NULL, as the next */
    struct restorer *restorer;
    struct cdc *cdc;   /* NULL without -cdc-config */
    struct otlp *otlp; /* NULL without -otlp-endpoint */
    struct certificates certificates;
    const char *raft_bound;      /* where the Raft port really is */
    const char *upgrade_warning; /* "" if there is none */
    uint64_t started_wall_ns, started_mono_ns;
    atomic_bool open; /* the node is; some sections are there only then */
};

void status_init(struct status_source *s);

/* source: a struct status_source.  Numbers for /metrics go into "figures", if root has that.
 * Any thread. */
void status_add(void *source, struct doc *root);

#endif
