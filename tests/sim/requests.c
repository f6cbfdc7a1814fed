/* SPDX-License-Identifier: MIT */
/*
 * What operators and supervisors ask of a node, by core/node/runtime's own calls.
 *
 * Whatever becomes of it, each request is answered once, at the latest when the node ends.
 */
#include <stdlib.h>
#include <string.h>

#include "core/fsm/apply/stored_users.h"
#include "core/cluster/membership/membership.h"
#include "core/cluster/router/router.h"
#include "core/base/doc.h"
#include "core/node/duties/past.h"
#include "tests/sim/sim.h"

struct errand {
    struct host *h;
    const char *what;
    struct arena arena;
    bool answered, steps_down;
    struct host *removes; /* may be NULL */
    uint64_t first_joins; /* of that host, at the beginning */
    union {
        struct request base; /* each begins with it */
        struct request_ready ready;
        struct request_status status;
        struct request_snapshot snapshot;
        struct request_reap reap;
        struct request_step_down step_down;
        struct request_remove remove;
        struct request_assign_role role;
        struct request_query query;
    } u;
};

static void settled(struct request *c)
{
    struct errand *e = LIST_ITEM(c, struct errand, u.base);

    if (e->removes) e->h->w->removals--;
    if (e->removes && !c->why.code && e->removes->first_joins == e->first_joins)
        e->removes->dismissed_at = e->u.remove.change.index;
    if (e->answered) sim_violated(e->h->w, "%s answers \"%s\" twice", e->h->id, e->what);
    e->answered = true;
    e->h->errands--;
    e->h->w->step_downs -= e->steps_down;
    sim_say(e->h->w, 2, e->h, "%s: %s", e->what, c->why.code ? c->why.text : "fine");
    arena_fini(&e->arena);
    free(e);
}

static struct errand *begin(struct host *h, const char *what)
{
    struct errand *e = calloc(1, sizeof *e);

    CHECK(e != NULL);
    arena_init(&e->arena, 0);
    e->h = h;
    e->what = what;
    e->u.base.settled = settled;
    h->errands++;
    return e;
}

static void ready(struct host *h)
{
    struct errand *e = begin(h, "are you ready?");

    e->u.ready.sync = sim_chance(h->w, 500);
    serve_ready(node_serve(h->node), &e->u.base);
}

static void status(struct host *h)
{
    struct errand *e = begin(h, "how are you?");

    e->u.status.into = doc_object(&e->arena);
    e->u.status.figures = sim_chance(h->w, 500);
    node_status(h->node, &e->u.base);
}

static void snapshot(struct host *h)
{
    struct errand *e = begin(h, "take a snapshot");

    e->u.snapshot.trailing = sim_below(h->w, 12);
    serve_snapshot(node_serve(h->node), &e->u.base);
}

static void reap(struct host *h)
{
    serve_reap(node_serve(h->node), &begin(h, "fold your snapshots")->u.base);
}

static struct errand *begin_step_down(struct host *h)
{
    struct errand *e = begin(h, "let another lead");

    e->steps_down = true;
    h->w->step_downs++;
    return e;
}

static void step_down(struct host *h)
{
    struct errand *e = begin_step_down(h);

    if (sim_chance(h->w, 500)) e->u.step_down.id = h->w->hosts[sim_below(h->w, HOSTS)].id;
    e->u.step_down.wait = sim_chance(h->w, 500);
    serve_transfer_leadership(node_serve(h->node), &e->u.base);
}

void requests_hand_over(struct host *h, const struct host *to)
{
    struct errand *e = begin_step_down(h);

    e->u.step_down.id = to ? to->id : NULL;
    serve_transfer_leadership(node_serve(h->node), &e->u.base);
    lanes_look(h->node->loop);
}

void requests_remove(struct host *h, const struct host *member)
{
    struct errand *e = begin(h, "remove a member");

    h->w->removals++;
    e->removes = &h->w->hosts[member->number - 1];
    e->first_joins = member->first_joins;
    e->u.remove.id = member->id;
    serve_remove(node_serve(h->node), &e->u.base);
}

void requests_assign_role(struct host *h, const struct host *member, bool voter)
{
    struct errand *e = begin(h, "assign a role");

    e->u.role.id = member->id;
    e->u.role.voter = voter;
    membership_assign_role(router_membership(h->router), &e->u.role);
}

static void user_changed(struct request *c)
{
    blob_unref(LIST_ITEM(c, struct errand, u.base)->u.query.write.request);
    settled(c);
}

void requests_change_user(struct host *h, const char *name, const char *record)
{
    struct errand *e = begin(h, "change a user");
    const char *before = stored_users_find(applier_users(h->applier), name, &e->arena);

    e->u.base.settled = user_changed;
    e->u.query.write.request = stored_users_change(name, before, record);
    serve_propose_marker(node_serve(h->node), &e->u.base);
    lanes_look(h->node->loop);
}

void requests_chaos(struct host *h)
{
    static void (*const kinds[])(struct host *h) = {ready,    ready, status,   status,
                                                    snapshot, reap,  step_down};

    kinds[sim_below(h->w, sizeof kinds / sizeof kinds[0])](h);
    lanes_look(h->node->loop); /* some ask in a box that the wal lane may answer, too */
}

void requests_check_end(const struct host *h)
{
    if (h->errands)
        sim_violated(h->w, "%s ends with %zu requests unanswered", h->id, h->errands);
}
