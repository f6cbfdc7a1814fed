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

enum err content_check_apply(struct db *d, const struct blob *payload, struct why *why)
{
    if (payload->len != sizeof PAYLOAD ||
        memcmp(payload->data, PAYLOAD, sizeof PAYLOAD) != 0)
        return ERR_OK;
    enum err e = db_commit(d, why);
    if (e) return e;

    db_scan_begin(d);
    int rc = db_effect_contents(d);
    db_scan_end(d);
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
