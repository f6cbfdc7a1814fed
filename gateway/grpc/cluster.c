/* SPDX-License-Identifier: MIT */
/* The Cluster service, and Database.Identify. */
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"
#include "gateway/json/json_doc.h"
#include "proto/grpc/cluster.pb-c.h"

/* Field numbers in cluster.proto. */
enum { RESPONSE_NODES = 1 };
enum {
    NODE_ID = 1,
    NODE_URL,
    NODE_VERSION,
    NODE_VOTER,
    NODE_LEADER,
    NODE_REACHABLE,
    NODE_ERROR
};
enum { STATUS_NODE = 1, STATUS_LEADER, STATUS_VERSION, STATUS_JSON };

/* Finish with the request's error, or with the message that put (may be NULL) writes. */
static void grpc_cluster_respond(struct grpc_call *c,
                                 void (*put)(struct grpc_call *, struct buf *))
{
    const struct request *q = c->state;
    struct buf out = {0};

    if (q->why.code) {
        grpc_end(
            c, grpc_status_of(q->why.code, q->why.text,
                              q->kind == REQUEST_REMOVE || q->kind == REQUEST_STEP_DOWN));
        return;
    }
    size_t frame = grpc_frame_open(&out);
    if (put) put(c, &out);
    grpc_frame_close(&out, frame);
    grpc_finish(c, GRPC_SUCCESS, &out);
}

static void grpc_put_nodes(struct grpc_call *c, struct buf *out)
{
    const struct request_nodes *q = c->state;

    for (size_t i = 0; i < q->n; i++) {
        const struct node_view *n = &q->nodes[i];
        size_t node = grpc_field_open(out, RESPONSE_NODES);

        grpc_put_string(out, NODE_ID, n->id);
        grpc_put_string(out, NODE_URL, n->api_addr);
        grpc_put_string(out, NODE_VERSION, n->version);
        grpc_put_number(out, NODE_VOTER, n->voter);
        grpc_put_number(out, NODE_LEADER, n->leader);
        grpc_put_number(out, NODE_REACHABLE, n->reachable);
        grpc_put_string(out, NODE_ERROR, n->error);
        grpc_field_close(out, node);
    }
}

static void grpc_nodes_done(struct grpc_call *c)
{
    grpc_cluster_respond(c, grpc_put_nodes);
}

void grpc_nodes(struct grpc_call *c)
{
    struct request_nodes *q = grpc_request_new(c, REQUEST_NODES, sizeof *q);

    if (!q) return;
    q->arena = &c->x->arena;
    q->nonvoters = true;
    q->base.timeout_ns /= 2; /* report a silent member before the deadline */
    grpc_submit(c, &q->base, grpc_nodes_done);
}

static void grpc_put_node_id(struct buf *out, unsigned field, const struct doc *parent)
{
    const struct doc *id = doc_get(parent, "node_id");

    if (id && id->type == DOC_TEXT) grpc_put_text(out, field, id->v.text.s, id->v.text.n);
}

static void grpc_put_status(struct grpc_call *c, struct buf *out)
{
    const struct request_status *q = c->state;
    const struct doc *store = doc_get(q->into, "store");
    struct json json;

    grpc_put_node_id(out, STATUS_NODE, store);
    grpc_put_node_id(out, STATUS_LEADER, doc_get(store, "leader"));
    grpc_put_string(out, STATUS_VERSION, c->x->thread->gateway->options.version);
    size_t field = grpc_field_open(out, STATUS_JSON);
    json_init(&json, out, false);
    json_doc(&json, q->into);
    grpc_field_close(out, field);
    if (arena_failed(&c->x->arena)) out->error = ERR_NOMEM;
}

static void grpc_status_done(struct grpc_call *c)
{
    grpc_cluster_respond(c, grpc_put_status);
}

void grpc_node_status(struct grpc_call *c)
{
    const struct gateway_options *o = &c->x->thread->gateway->options;
    struct request_status *q = grpc_request_new(c, REQUEST_STATUS, sizeof *q);

    if (!q) return;
    q->into = doc_object(&c->x->arena);
    if (!q->into) {
        http_respond_no_memory(c->x);
        return;
    }
    if (o->add_status) o->add_status(o->add_status_arg, q->into);
    grpc_submit(c, &q->base, grpc_status_done);
}

static void grpc_membership_done(struct grpc_call *c)
{
    grpc_cluster_respond(c, NULL);
}

void grpc_remove(struct grpc_call *c)
{
    const Rqlite__V1__RemoveRequest *in = c->message;
    struct request_remove *q = grpc_request_new(c, REQUEST_REMOVE, sizeof *q);

    if (!q) return;
    q->id = in->id;
    if (*q->id)
        grpc_submit(c, &q->base, grpc_membership_done);
    else
        grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED, "id is required"));
}

void grpc_step_down(struct grpc_call *c)
{
    const Rqlite__V1__StepDownRequest *in = c->message;
    struct request_step_down *q = grpc_request_new(c, REQUEST_STEP_DOWN, sizeof *q);

    if (!q) return;
    q->id = *in->id ? in->id : NULL;
    q->wait = true;
    grpc_submit(c, &q->base, grpc_membership_done);
}

static void grpc_put_health(struct buf *out, struct router *router, bool in_full)
{
    enum {
        HEALTH_VOTERS = 1,
        HEALTH_SPARE,
        HEALTH_UNAVAILABLE,
        HEALTH_SPLIT,
        HEALTH_EXPIRY,
        HEALTH_EXPIRY_NODE,
        HEALTH_WRONG_CLOCKS,
        HEALTH_TIME
    };
    enum { VOTER_ID = 1, VOTER_FULL, VOTER_LASTING };
    struct node_vitals v;

    router_vitals(router, &v);
    grpc_put_number(out, HEALTH_TIME, (uint64_t)v.time_unix_ms);
    if (!in_full) return;
    grpc_put_number(out, HEALTH_VOTERS, v.voters);
    grpc_put_number(
        out, HEALTH_SPARE, /* a sint32 */
        (uint64_t)(v.spare_voters < 0 ? -2 * v.spare_voters - 1 : 2 * v.spare_voters));
    grpc_put_number(out, HEALTH_SPLIT, v.split);
    grpc_put_number(out, HEALTH_EXPIRY, (uint64_t)v.expiry_unix);
    for (const struct vitals_note *n = v.notes; n < v.notes + v.n_notes; n++) {
        if (n->flags & VITALS_EXPIRES_FIRST)
            grpc_put_string(out, HEALTH_EXPIRY_NODE, n->id);
        if (n->flags & VITALS_WRONG_CLOCK)
            grpc_put_string(out, HEALTH_WRONG_CLOCKS, n->id);
        if (!(n->flags & VITALS_UNAVAILABLE)) continue;
        size_t voter = grpc_field_open(out, HEALTH_UNAVAILABLE);

        grpc_put_string(out, VOTER_ID, n->id);
        grpc_put_number(out, VOTER_FULL, (n->flags & VITALS_FULL) != 0);
        grpc_put_number(out, VOTER_LASTING, (n->flags & VITALS_LASTING) != 0);
        grpc_field_close(out, voter);
    }
}

static void grpc_put_identity(struct grpc_call *c, struct buf *out)
{
    enum {
        IDENTITY_CLUSTER = 1,
        IDENTITY_FREE_BYTES,
        IDENTITY_HEALTH,
        IDENTITY_GENERATION
    };
    const struct request_ready *q = c->state;
    struct router *router = backend_of(c->x)->router;

    grpc_put_number(out, IDENTITY_CLUSTER, q->cluster_id);
    grpc_put_number(out, IDENTITY_FREE_BYTES, q->free_bytes);
    grpc_put_number(out, IDENTITY_GENERATION, router_lineage(router).recoveries + 1);
    size_t health = grpc_field_open(out, IDENTITY_HEALTH);

    grpc_put_health(out, router, c->x->granted & (AUTH_EXECUTE | AUTH_STATUS));
    grpc_field_close(out, health);
}

static void grpc_identify_done(struct grpc_call *c)
{
    const struct request_ready *q = c->state;

    if (q->cluster_id)
        grpc_cluster_respond(c, grpc_put_identity);
    else
        grpc_end(c, GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED,
                                "this node is not in a cluster yet"));
}

void grpc_identify(struct grpc_call *c)
{
    struct request_ready *q = grpc_request_new(c, REQUEST_READY, sizeof *q);

    if (!q) return;
    q->base.no_leader = true;
    grpc_submit(c, &q->base, grpc_identify_done);
}
