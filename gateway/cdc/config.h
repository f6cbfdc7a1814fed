/* SPDX-License-Identifier: MIT */
/*
 * config: what -cdc-config says [cdc].  The caller's thread.
 */
#ifndef GATEWAY_CDC_CONFIG_H
#define GATEWAY_CDC_CONFIG_H

#include "core/base/arena.h"
#include "core/net/web/web.h"
#include "gateway/json/group.h"

struct filter;
struct logger;

struct cdc_config {
    struct arena texts;
    const char *url;   /* NULL: standard output */
    const char *shown; /* the endpoint, without a password */
    const char *service_id;
    struct web_tls tls;
    struct filter *tables; /* owned; NULL: all */
    struct group_form form;
    bool schema_changes, exponential;
    uint64_t batch_size, queue_bytes;
    uint64_t attempts; /* 0: for ever */
    int64_t batch_delay_ns, mark_interval_ns, timeout_ns, pause_ns, pause_max_ns;
};

/* value: a URL, "stdout", or a file's path.  Whatever it returns, cdc_config_fini() follows. */
MUST_USE enum err cdc_config_read(struct cdc_config *c, const char *value,
                                  struct logger *logger, struct why *why);
void cdc_config_fini(struct cdc_config *c);

#endif
