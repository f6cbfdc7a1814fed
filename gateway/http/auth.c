/* SPDX-License-Identifier: MIT */
#include "gateway/http/auth.h"

#include <stddef.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "gateway/http/basic.h"
#include "gateway/http/conn.h"
#include "gateway/http/observe.h"
#include "gateway/http/server.h"

/* x->user and x->password, as they were sent. */
static void auth_read_credentials(struct http_exchange *x)
{
    const char *header;

    if (x->has_credentials) return;
    x->has_credentials = true;
    header = http_header(&x->request, "Authorization");
    /* Too long ones are nobody's, and do not fit a call to the leader. */
    if (header && basic_parse(header, &x->arena, &x->user, &x->password) &&
        (strlen(x->user) > AUTH_USER_MAX || strlen(x->password) > AUTH_PASSWORD_MAX))
        x->user = x->password = NULL;
}

static bool auth_is_believed(const struct http_exchange *x)
{
    return x->proved || !x->thread->gateway->options.auth;
}

void auth_credentials(struct http_exchange *x, const char **user, const char **password)
{
    auth_read_credentials(x);
    *user = auth_is_believed(x) ? x->user : NULL;
    *password = auth_is_believed(x) ? x->password : NULL;
}

bool auth_refuse_unseen(struct http_exchange *x)
{
    if (x->busy)
        http_respond_unexecuted(x, auth_busy_text(x->thread->gateway->options.auth));
    else if (x->slowed)
        http_respond_slowed(x,
                            "too many wrong passwords for this user from this address");
    return x->busy || x->slowed;
}

bool auth_is_doubtful(struct http_exchange *x)
{
    auth_read_credentials(x);
    return x->user && *x->user && !auth_is_believed(x);
}

struct question { /* in the exchange's arena, while the answer is on its way */
    struct auth_login login;
    struct mail mail;
    struct list link;            /* thread->slowed, or nowhere */
    struct gateway_timer *timer; /* owned; NULL: the answer need not wait */
    struct http_exchange *x;     /* held */
    void (*then)(struct http_exchange *x, void *arg);
    void *arg;
    struct list
        in_conn;    /* in its connection's password_checks, until x resumes or is gone */
    bool is_parked; /* its result is known, but an earlier request has not resumed */
};

static void auth_log_refusal(struct http_exchange *x, const char *what)
{
    char client[OBSERVE_CLIENT_MAX];

    observe_client(x, client);
    auth_report(x->thread->gateway->options.auth, "http", what, x->user, client);
}

/* --- answers that wait ------------------------------------------------------------- */

static struct hconn *auth_conn(struct http_exchange *x)
{
    return LIST_ITEM(x, struct exchange, x)->conn;
}

/* The nearest earlier or later check on q's connection with the same credentials, or NULL. */
static struct question *auth_find_same_login(struct question *q, bool later)
{
    if (!list_linked(&q->in_conn)) return NULL;
    for (struct list *l = &q->in_conn;
         (l = later ? l->next : l->prev) != &auth_conn(q->x)->password_checks;) {
        struct question *other = LIST_ITEM(l, struct question, in_conn);

        if (other->login.credentials == q->login.credentials) return other;
    }
    return NULL;
}

/* A cached password must not let a write overtake those that waited for its first check. */
static bool auth_park(struct question *q)
{
    q->is_parked = q->login.right && auth_find_same_login(q, false);
    return q->is_parked;
}

/* Removes q from its connection. Returns the check that was parked after it, which the caller must continue. */
static struct question *auth_dequeue(struct question *q)
{
    struct question *next = auth_find_same_login(q, true);

    if (list_linked(&q->in_conn)) list_remove(&q->in_conn);
    if (!next || !next->is_parked) return NULL;
    next->is_parked = false;
    return next;
}

static void auth_resume(struct question *q)
{
    struct http_exchange *x = q->x;

    x->question = NULL;
    x->granted = q->login.granted;
    x->grants = q->login.grants;
    x->busy = q->login.busy;
    x->proved = q->login.right;
    x->user_place = q->login.place;
    x->users_generation = q->login.generation;
    x->known = true;
    if (!x->gone) q->then(x, q->arg);
    http_release(x);
}

static void auth_tell(struct question *q)
{
    gateway_timer_free(q->timer);
    q->timer = NULL;
    if (list_linked(&q->link)) list_remove(&q->link);
    while (q && !auth_park(q)) {
        struct question *next = auth_dequeue(q);

        auth_resume(q);
        q = next;
    }
}

static void auth_on_unparked(struct mail *m, void *taker)
{
    (void)taker;
    auth_tell(LIST_ITEM(m, struct question, mail));
}

static void auth_on_time(void *q)
{
    auth_tell(q);
}

/* False: it can be told now. */
static bool auth_wait(struct question *q)
{
    struct gateway_thread *t = q->x->thread;

    if (q->login.wait_ms == 0 || q->x->gone || atomic_load(&t->gateway->stopping) ||
        gateway_timer_new(&q->timer, t, auth_on_time, q) != ERR_OK)
        return false;
    gateway_timer_set(q->timer, q->login.wait_ms * UINT64_C(1000000));
    list_push_back(&t->slowed, &q->link);
    return true;
}

bool auth_is_delayed(const struct http_exchange *x)
{
    return x->question && x->question->timer;
}

void auth_hurry(struct gateway_thread *t)
{
    while (!list_empty(&t->slowed))
        auth_tell(LIST_ITEM(t->slowed.next, struct question, link));
}

void auth_gone(struct http_exchange *x)
{
    struct question *q = x->question;

    if (!q) return;
    struct question *next = auth_dequeue(q);

    if (next) { /* later, because the connection may be closing */
        next->mail.deliver = auth_on_unparked;
        gateway_post(x->thread, &next->mail);
    }
    if (q->is_parked || list_linked(&q->link))
        auth_tell(q);
    else
        auth_leave(x->thread->gateway->options.auth, &q->login);
}

/* --- asking ------------------------------------------------------------------------ */

static void auth_deliver(struct mail *m, void *taker)
{
    struct question *q = LIST_ITEM(m, struct question, mail);

    (void)taker;
    if (q->login.wrong && !q->x->gone) auth_log_refusal(q->x, AUTH_REPORT_WRONG);
    if (!auth_wait(q)) auth_tell(q);
}

static void auth_on_done(struct auth_login *l)
{
    struct question *q = LIST_ITEM(l, struct question, login);

    q->mail.deliver = auth_deliver;
    gateway_post(q->x->thread, &q->mail);
}

/* False: the answer comes later. */
static bool auth_ask_for(struct http_exchange *x, struct question *q, uint32_t wanted)
{
    struct auth *auth = x->thread->gateway->options.auth;

    auth_read_credentials(x);
    if (x->user && x->request.major == 2 && auth_conn(x))
        list_push_back(&auth_conn(x)->password_checks, &q->in_conn);
    http_hold(x); /* before it may come back */
    switch (auth_ask(auth, x->user, x->password, wanted, &x->granted, &q->login)) {
    case AUTH_LATER: return false;
    case AUTH_BUSY: x->busy = true; break;
    case AUTH_SLOWED:
        x->slowed = true;
        auth_log_refusal(x, AUTH_REPORT_SLOWED);
        break;
    case AUTH_NOW:
        if (q->login.wrong) auth_log_refusal(x, AUTH_REPORT_WRONG);
        if (auth_wait(q) || auth_park(q)) return false;
        x->proved = q->login.right;
        x->user_place = q->login.place;
        break;
    }
    x->grants = q->login.grants;
    x->users_generation = q->login.generation;
    if (list_linked(&q->in_conn)) list_remove(&q->in_conn);
    http_release(x);
    return true;
}

/* Who asks whether the node is ready is not named anywhere.  So where everybody may, no
 * probe waits for its password to be hashed. */
static bool auth_everybody_may(struct auth *auth, uint32_t wanted)
{
    return !auth || (wanted == AUTH_READY && (auth_everybody(auth) & AUTH_READY));
}

/* A body can take arbitrarily long to arrive, and the users may have changed meanwhile. */
static bool auth_is_outdated(struct http_exchange *x)
{
    return x->known && x->granted &&
           !auth_still_may(x->thread->gateway->options.auth, x->proved ? x->user : NULL,
                           x->password, x->granted, x->grants, &x->users_generation);
}

void auth_then(struct http_exchange *x, uint32_t wanted,
               void (*then)(struct http_exchange *x, void *arg), void *arg)
{
    if (auth_is_outdated(x)) {
        wanted = x->granted; /* no more, because the body was admitted on these terms */
        x->known = x->proved = false;
        x->granted = 0;
    }
    if (!x->known && wanted &&
        !auth_everybody_may(x->thread->gateway->options.auth, wanted)) {
        struct question *q = arena_calloc(&x->arena, 1, sizeof *q);

        x->busy = q == NULL;
        if (q) {
            *q = (struct question){.x = x, .then = then, .arg = arg};
            q->login.from = x->from;
            q->login.done = auth_on_done;
            list_init(&q->link);
            list_init(&q->in_conn);
            x->question = q;
            if (!auth_ask_for(x, q, wanted)) return;
            x->question = NULL;
        }
    } else if (!x->known) {
        x->granted = wanted;
    }
    x->known = true;
    then(x, arg);
}
