/* SPDX-License-Identifier: MIT */
/* Runs a request as a job on a reader thread. */
#include "core/node/serve/internal.h"

#include <stdio.h>

#include "core/fsm/transaction/transactions.h"

struct request *job_dequeue(struct reader_job *j)
{
    struct request *c = LIST_ITEM(j, struct request, job);

    if (c->kind == REQUEST_TRANSACT)
        transactions_dequeue(serve_transactions(c->owner),
                             LIST_ITEM(c, struct request_query, base));
    return c;
}

void job_refuse_late(struct reader_job *j, const char *why)
{
    char text[128];

    snprintf(text, sizeof text, "%s; try again later", why);
    request_fail(job_dequeue(j), ERR_BUSY, text);
}

void serve_submit(struct serve *s, struct request *c, enum reader_kind kind,
                  void (*run)(struct reader_job *j, struct db_reader *r))
{
    c->job.kind = kind;
    c->job.run = run;
    c->job.refuse = job_refuse_late;
    c->job.interrupted = &c->interrupted;
    request_set_stage(c, STAGE_AWAITS_READER);
    if (c->kind == REQUEST_TRANSACT)
        transactions_enqueue(s->tx.all, LIST_ITEM(c, struct request_query, base));
    readers_submit(*s->o.readers, &c->job);
}

enum err job_check_schema(const Rqlite__QueryRequest *q, struct db_reader *r,
                          struct why *why)
{
    int64_t version = q->schema_version
                          ? db_reader_schema_version(r, *q->tx ? 0 : q->conn_settings)
                          : -1;

    if (version < 0 || (uint64_t)version + 1 == q->schema_version) return ERR_OK;
    return why_set(why, ERR_STALE, "database schema has changed");
}

bool job_view_query(struct db_request *out, struct request_query *c, struct db_reader *r)
{
    struct why why = {0};

    request_set_stage(&c->base, STAGE_ON_READER);
    if (r == NULL)
        (void)why_set(&why, ERR_IO, "no read connection");
    else if (!job_check_schema(c->request, r, &why) &&
             command_query(out, c->arena, c->request, &why) == ERR_OK)
        return true;
    request_fail(&c->base, why.code, why.text);
    return false;
}

struct db_stop job_stop_of(const struct request *c)
{
    return (struct db_stop){.cancelled = &c->cancelled,
                            .interrupted = &c->interrupted,
                            .in_the_way = c->job.in_the_way,
                            .awaited = c->job.awaited};
}
