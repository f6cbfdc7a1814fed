/* SPDX-License-Identifier: MIT */
#include "gateway/http/aside.h"

#include "core/base/lane.h"
#include "core/base/list.h"
#include "gateway/http/server.h"

static void aside_deliver(struct mail *m, void *thread)
{
    struct aside *a = LIST_ITEM(m, struct aside, mail);
    struct http_exchange *x = a->x;

    (void)thread;
    a->then(a);
    http_release(x);
}

static int aside_turn(void *owner, struct mail *mail)
{
    (void)owner;
    for (struct mail *next; mail; mail = next) {
        struct aside *a = LIST_ITEM(mail, struct aside, mail);

        next = mail->next;
        a->work(a);
        mail->deliver = aside_deliver;
        gateway_post(a->x->thread, mail);
    }
    return LANE_NO_MATTER;
}

enum err aside_start(struct lane **out, struct why *why)
{
    const struct lane_options o = {.name = "http-aside", .turn = aside_turn};
    enum err e = lane_new(out, &o, why);

    return e ? e : lane_start(*out, why);
}

void aside_submit(struct aside *a)
{
    http_hold(a->x);
    CHECK(lane_post(a->x->thread->gateway->aside, &a->mail));
}
