/* SPDX-License-Identifier: MIT */
/* Creates and closes the component, and passes simple requests to the node loop. */
#include "core/node/serve/internal.h"

#include <stdlib.h>

#include "core/fsm/transaction/transactions.h"
#include "core/node/replica/auto_transfer.h"
#include "core/node/snapshotter/snapshots.h"

enum err serve_open(struct serve **out, const struct serve_options *o, struct why *why)
{
    struct serve *s = *out = calloc(1, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    intake_init(&s->intake);
    turns_init(&s->backups);
    turns_init(&s->loads);
    return transact_open(s, why);
}

void serve_close_transactions(struct serve *s)
{
    lease_close(s->tx.lease);
    transactions_close(s->tx.all);
}

void serve_fail_waiting(struct serve *s)
{
    step_down_close(s);
    auto_transfer_end(s->o.transfer, true);
    members_fail_changes(s);
    ready_recheck(s, true);
    confirm_close(s);
    serve_end_pause(s, PAUSE_PLACEMENT | PAUSE_STEP_DOWN);
}

void serve_destroy(struct serve *s)
{
    if (!s) return;
    intake_fini(&s->intake);
    turns_fini(&s->backups);
    turns_fini(&s->loads);
    transactions_free(s->tx.all);
    lease_free(s->tx.lease);
    free(s);
}

bool serve_is_loading(struct serve *s)
{
    return turns_are_taken(&s->loads);
}

void serve_on_transfer(struct serve *s, bool succeeded)
{
    auto_transfer_end(s->o.transfer, false);
    step_down_on_transfer(s, succeeded);
}

struct withdrawal {
    struct mail mail;
    struct serve *serve;
};

static void serve_deliver_withdrawal(struct mail *m, void *host)
{
    struct withdrawal *w = LIST_ITEM(m, struct withdrawal, mail);

    (void)host;
    member_tick(w->serve->o.member, serve_now_ms(w->serve));
    free(w);
}

void serve_withdraw_cancelled(struct serve *s)
{
    struct withdrawal *w = malloc(sizeof *w);

    if (!w) return;
    *w = (struct withdrawal){.mail.deliver = serve_deliver_withdrawal, .serve = s};
    if (!loop_post(s->o.loop, &w->mail)) free(w);
}

static void serve_deliver_snapshot(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);

    (void)host;
    snapshots_take_for(s->o.snapshots, LIST_ITEM(m, struct request_snapshot, base.mail));
}

void serve_snapshot(struct serve *s, struct request *q)
{
    struct request_snapshot *c = LIST_ITEM(q, struct request_snapshot, base);
    if (serve_refuse(s, &c->base, ACCESS_LOCAL)) return;
    serve_post(s, &c->base, serve_deliver_snapshot);
}

static void serve_deliver_reap(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);

    (void)host;
    snapshots_reap_for(s->o.snapshots, LIST_ITEM(m, struct request_reap, base.mail));
}

void serve_reap(struct serve *s, struct request *q)
{
    struct request_reap *c = LIST_ITEM(q, struct request_reap, base);
    if (serve_refuse(s, &c->base, ACCESS_LOCAL)) return;
    serve_post(s, &c->base, serve_deliver_reap);
}
