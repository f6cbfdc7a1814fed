/* SPDX-License-Identifier: MIT */
#include "core/node/duties/schema_trial.h"

#include <stdio.h>

#include "core/base/buf.h"
#include "core/base/fnv.h"
#include "core/base/list.h"
#include "core/db/engine/schema_copy.h"

static void schema_trial_on_reader(struct reader_job *job, struct db_reader *r)
{
    struct schema_trial *t = LIST_ITEM(job, struct schema_trial, job);
    struct schema_trial_result *next = &t->next;
    struct why why = {.text = "no connection to the database"};
    struct buf schema;

    buf_init(&schema, 0);
    if (!r || schema_copy_write(r, &schema, &why)) {
        next->has_failed = true;
        snprintf(next->report, sizeof next->report, "%s", why.text);
    } else {
        const uint64_t hash = fnv_bytes(FNV_BEGIN, schema.data, schema.len);

        if (next->has_failed || next->schema_hash != hash)
            next->has_failed = !t->successor_opens(schema.data, schema.len, next->report,
                                                   sizeof next->report);
        next->schema_hash = hash;
    }
    buf_fini(&schema);
    next->is_known = true;
    atomic_store(&t->is_running, false);
}

void schema_trial_renew(struct schema_trial *t, struct readers *readers, uint64_t now_ms,
                        uint64_t since_ms)
{
    if (atomic_load(&t->is_running)) return;
    t->result = t->next;
    if (t->result.is_known && t->result.started_ms >= since_ms) return;
    t->next.started_ms = now_ms;
    t->job = (struct reader_job){.kind = READER_FIRST, .run = schema_trial_on_reader};
    atomic_store(&t->is_running, true);
    readers_submit(readers, &t->job);
}
