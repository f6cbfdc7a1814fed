/* SPDX-License-Identifier: MIT */
/* Cluster.Statements and Cluster.ResetStatements. */
#include "core/db/stats/stats.h"
#include "core/fsm/request/activity.h"
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"
#include "proto/grpc/cluster.pb-c.h"

/* Field numbers in cluster.proto. The counters are in the order of enum stats_counter. */
enum { RESPONSE_STATEMENTS = 1, RESPONSE_ENABLED, RESPONSE_SINCE, RESPONSE_EVICTED };
enum { ITEM_ID = 1, ITEM_SQL, ITEM_PARAMETERS, ITEM_TRUNCATED, ITEM_COUNTERS };

static void grpc_put_statement_stats(struct buf *out, const struct stats_statement *s)
{
    size_t item = grpc_field_open(out, RESPONSE_STATEMENTS);

    grpc_put_number(out, ITEM_ID, s->id);
    grpc_put_text(out, ITEM_SQL, s->sql, s->len);
    grpc_put_number(out, ITEM_PARAMETERS, s->parameters);
    grpc_put_number(out, ITEM_TRUNCATED, s->truncated);
    for (unsigned i = 0; i < STATS_COUNTERS; i++)
        grpc_put_number(out, ITEM_COUNTERS + i, s->counters[i]);
    grpc_field_close(out, item);
}

void grpc_statement_stats(struct grpc_call *c)
{
    const Rqlite__V1__StatementsRequest *in = c->message;
    struct stats *stats = backend_of(c->x)->stats;
    struct stats_report report;
    struct buf out = {0};
    struct why why;

    if (stats_report(stats, in->sort, in->limit, &c->x->arena, &report, &why)) {
        grpc_end(c, grpc_status_of(why.code, why.text, false));
        return;
    }
    size_t frame = grpc_frame_open(&out);

    if (activity_is_limited(c->x->grants)) report.n = 0;
    for (size_t i = 0; i < report.n; i++)
        grpc_put_statement_stats(&out, &report.statements[i]);
    grpc_put_number(&out, RESPONSE_ENABLED, stats != NULL);
    grpc_put_number(&out, RESPONSE_SINCE, report.since_ns);
    grpc_put_number(&out, RESPONSE_EVICTED, report.evicted);
    grpc_frame_close(&out, frame);
    grpc_finish(c, GRPC_SUCCESS, &out);
}

void grpc_reset_statement_stats(struct grpc_call *c)
{
    struct buf out = {0};

    stats_reset(backend_of(c->x)->stats);
    grpc_frame_close(&out, grpc_frame_open(&out));
    grpc_finish(c, GRPC_SUCCESS, &out);
}
