/* SPDX-License-Identifier: MIT */
#include "core/db/engine/content_check.h"

#include <string.h>

#include "core/db/engine/internal.h"

/* Its length distinguishes it from the payloads of uploads.c and delivered.c. */
static const uint8_t PAYLOAD[] = {0, 'C'};

struct blob *content_check_payload(void)
{
    return blob_copy(PAYLOAD, sizeof PAYLOAD);
}

/* Keeps the watchdog informed, and ends the scan when the node stops. */
static int content_check_progress(void *arg)
{
    struct db_steps *steps = arg;

    steps->used += STEP_BLOCK;
    return steps_given_up(steps);
}

enum err content_check_apply(struct db *d, const struct blob *payload, struct why *why)
{
    if (payload->len != sizeof PAYLOAD ||
        memcmp(payload->data, PAYLOAD, sizeof PAYLOAD) != 0)
        return ERR_OK;
    enum err e = db_commit(d, why);
    if (e) return e;

    steps_begin(&d->steps, UINT64_MAX / 2, DB_RULES_CONTENT_CHECK);
    sqlite3_progress_handler(d->w->sqlite, STEP_BLOCK, content_check_progress, &d->steps);
    int rc = db_effect_contents(d);
    sqlite3_progress_handler(d->w->sqlite, STEP_BLOCK, steps_hook, &d->steps);
    e = db_whose_fault(d, rc);
    if (e) return why_set(why, e, "content check: %s", sqlite3_errstr(rc));
    db_effect_comparable(d, true);
    db_effect_end(d);
    atomic_store(&d->content_checked, true);
    return ERR_OK;
}

bool content_check_applied(const struct db *d)
{
    return atomic_load(&d->content_checked);
}
