/* SPDX-License-Identifier: MIT */
/* verdict: how the adopted data relates to rqlite's database file, for the log and /status
 * [adoption-results#the-verdict]. Thread: any, once it no longer changes. */
#ifndef CORE_ADOPTION_VERDICT_H
#define CORE_ADOPTION_VERDICT_H

#include "core/base/buf.h"

#define VERDICT_PAGE "docs/guides/adoption-results.md"

struct doc;
struct logger;

struct verdict { /* zeroed, there is none */
    enum verdict_result {
        VERDICT_NONE,
        VERDICT_EQUAL,
        VERDICT_DIFFERS,
        VERDICT_UNCONFIRMED,
        VERDICT_RECEIVED
    } result; /* stored by number, as the next */
    enum verdict_source { VERDICT_LOG, VERDICT_FILE, VERDICT_CLUSTER } source;
    struct buf warnings; /* each ends with a newline */
};

void verdict_fini(struct verdict *v); /* leaves it zeroed */
void verdict_warn(struct verdict *v, const char *format, ...) PRINTF_LIKE(2, 3);

/* Durable when it returns. */
MUST_USE enum err verdict_save(const struct verdict *v, const char *dir, struct why *why);
/* *v is zeroed. ERR_NOT_FOUND if dir has none. */
MUST_USE enum err verdict_load(struct verdict *v, const char *dir, struct why *why);

void verdict_log(const struct verdict *v, struct logger *logger);
void verdict_add_status(const struct verdict *v, struct doc *into);

#endif
