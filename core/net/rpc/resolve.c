/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/resolve.h"

#include <errno.h>
#include <event2/event.h>
#include <netdb.h>
#include <netinet/in.h>
#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/hostport.h"
#include "core/base/mailbox.h"

/* --- addresses -------------------------------------------------------------------- */

enum err resolve_split(const char *address, char host[RESOLVE_HOST_MAX + 1],
                       uint16_t *port, struct why *why)
{
    struct hostport hp;
    unsigned long number = 0;

    if (!hostport_split(&hp, address))
        return why_set(why, ERR_INVALID, "address %s: %s", address, hp.error);
    for (const char *p = hp.port; *p; p++) {
        if (*p < '0' || *p > '9' || number > UINT16_MAX) number = UINT16_MAX + 1UL;
        number = number * 10 + (unsigned long)(*p - '0');
    }
    if (*hp.port == '\0' || number > UINT16_MAX)
        return why_set(why, ERR_INVALID, "address %s: bad port", address);
    if (!hostport_copy_host(&hp, host, RESOLVE_HOST_MAX + 1))
        return why_set(why, ERR_INVALID, "address %.40s...: host is too long", address);
    *port = (uint16_t)number;
    return ERR_OK;
}

enum err resolve_now(struct net_addresses *out, const char *host, uint16_t port,
                     bool numeric_only, bool passive, struct why *why)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC}, *list;
    char service[8];
    int rc;

    out->n = 0;
    hints.ai_flags = AI_NUMERICSERV;
    if (numeric_only && host[0]) hints.ai_flags |= AI_NUMERICHOST;
    if (passive) hints.ai_flags |= AI_PASSIVE;
    snprintf(service, sizeof service, "%u", port);
    rc = getaddrinfo(host[0] ? host : NULL, service, &hints, &list);
    if (rc == EAI_SYSTEM) return why_errno(why, "look up %s", host);
    if (rc == EAI_MEMORY) return why_set(why, ERR_NOMEM, "look up %s: no memory", host);
    if (rc != 0)
        return why_set(why, ERR_NOT_FOUND, "look up %s: %s", host, gai_strerror(rc));
    for (struct addrinfo *i = list; i && out->n < RESOLVE_ADDRESSES_MAX; i = i->ai_next) {
        struct net_address *a = &out->a[out->n];

        if (i->ai_addrlen > sizeof a->sa) continue;
        memset(&a->sa, 0, sizeof a->sa);
        memcpy(&a->sa, i->ai_addr, i->ai_addrlen);
        a->len = i->ai_addrlen;
        out->n++;
    }
    freeaddrinfo(list);
    if (out->n == 0) return why_set(why, ERR_NOT_FOUND, "look up %s: no address", host);
    return ERR_OK;
}

bool resolve_is_numeric(const char *host)
{
    struct net_addresses found;

    return resolve_now(&found, host, 0, true, false, NULL) == ERR_OK;
}

bool resolve_contains(const struct net_addresses *all, const struct net_address *one)
{
    for (size_t i = 0; i < all->n; i++)
        if (all->a[i].len == one->len && memcmp(&all->a[i].sa, &one->sa, one->len) == 0)
            return true;
    return false;
}

static bool resolve_is_loopback(const struct net_address *a)
{
    const struct sockaddr_in *v4 = (const void *)&a->sa;
    const struct sockaddr_in6 *v6 = (const void *)&a->sa;

    if (a->sa.ss_family == AF_INET) return ntohl(v4->sin_addr.s_addr) >> 24 == 127;
    return a->sa.ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

bool resolve_loopback(const struct net_addresses *a)
{
    for (size_t i = 0; i < a->n; i++)
        if (!resolve_is_loopback(&a->a[i])) return false;
    return a->n > 0;
}

/* Only what is here can be bound. */
bool resolve_is_here(const char *address)
{
    char host[RESOLVE_HOST_MAX + 1];
    struct net_addresses a;
    uint16_t port;
    bool here;
    int fd;

    if (resolve_split(address, host, &port, NULL) != ERR_OK ||
        resolve_now(&a, host, 0, true, false, NULL) != ERR_OK)
        return false;
    fd = socket(a.a[0].sa.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    here = fd >= 0 && bind(fd, (const struct sockaddr *)&a.a[0].sa, a.a[0].len) == 0;
    if (fd >= 0) close(fd);
    return here;
}

void resolve_print(const struct sockaddr *sa, char *out, size_t cap)
{
    const struct sockaddr_in *v4 = (const void *)sa;
    const struct sockaddr_in6 *v6 = (const void *)sa;
    char text[INET6_ADDRSTRLEN] = "?";

    if (sa->sa_family == AF_INET) {
        inet_ntop(AF_INET, &v4->sin_addr, text, sizeof text);
        snprintf(out, cap, "%s:%u", text, ntohs(v4->sin_port));
    } else if (sa->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, text, sizeof text);
        snprintf(out, cap, "%s:%u", text, ntohs(v6->sin6_port));
    } else if (sa->sa_family == AF_INET6) {
        inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof text);
        snprintf(out, cap, "[%s]:%u", text, ntohs(v6->sin6_port));
    } else {
        snprintf(out, cap, "?");
    }
}

/* --- lookups ---------------------------------------------------------------------- */

/* Held by the endpoint and by every lookup's thread: the last one frees it. */
struct resolver {
    atomic_uint refs;
    struct mailbox *box; /* owned */
    struct event *event; /* owned; the loop's thread */
};

struct lookup {
    struct mail mail;
    struct resolver *resolver;
    char host[RESOLVE_HOST_MAX + 1];
    uint16_t port;
    struct net_addresses found;
    struct why why;
    /* The loop's thread only: NULL when nobody waits any more. */
    void (*on_resolved)(void *arg, const struct net_addresses *found,
                        const struct why *why);
    void *arg;
};

static void resolver_unref(struct resolver *r)
{
    if (atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) > 1) return;
    mailbox_free(r->box);
    free(r);
}

static void resolve_deliver(struct mail *m, void *taker)
{
    struct lookup *l = (struct lookup *)(void *)m;

    (void)taker;
    if (l->on_resolved) l->on_resolved(l->arg, &l->found, &l->why);
    free(l);
}

static void *resolve_lookup_main(void *arg)
{
    struct lookup *l = arg;
    struct resolver *r = l->resolver;

    if (resolve_now(&l->found, l->host, l->port, false, false, &l->why)) l->found.n = 0;
    l->mail.deliver = resolve_deliver;
    if (mailbox_post_always(r->box, &l->mail) != ERR_OK)
        free(l); /* the endpoint closed */
    resolver_unref(r);
    return NULL;
}

static void resolve_on_mail(evutil_socket_t fd, short what, void *arg)
{
    struct resolver *r = arg;

    (void)fd;
    (void)what;
    for (struct mail *m = mailbox_take(r->box), *next; m; m = next) {
        next = m->next;
        m->deliver(m, r);
    }
}

enum err resolver_new(struct resolver **out, struct event_base *base, struct why *why)
{
    struct resolver *r = calloc(1, sizeof *r);
    enum err e;

    *out = NULL;
    if (r == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    atomic_init(&r->refs, 1);
    e = mailbox_new(&r->box, 0, true, why);
    if (e) {
        free(r);
        return e;
    }
    r->event =
        event_new(base, mailbox_fd(r->box), EV_READ | EV_PERSIST, resolve_on_mail, r);
    if (r->event == NULL || event_add(r->event, NULL) != 0) {
        resolver_free(r);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    *out = r;
    return ERR_OK;
}

void resolver_free(struct resolver *r)
{
    if (r == NULL) return;
    if (r->event) event_free(r->event);
    r->event = NULL;
    mailbox_close(r->box);
    for (struct mail *m = mailbox_take(r->box), *next; m; m = next) {
        next = m->next;
        free(m);
    }
    resolver_unref(r);
}

enum err resolver_start(struct lookup **out, struct resolver *r, const char *host,
                        uint16_t port, void *arg, struct why *why,
                        void (*on_resolved)(void *, const struct net_addresses *,
                                            const struct why *))
{
    struct lookup *l = calloc(1, sizeof *l);
    pthread_attr_t attr;
    pthread_t thread;
    sigset_t all, before;
    int rc;

    *out = NULL;
    if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    l->resolver = r;
    snprintf(l->host, sizeof l->host, "%s", host);
    l->port = port;
    l->on_resolved = on_resolved;
    l->arg = arg;
    atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);

    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attr, 256 << 10);
    sigfillset(&all); /* signals are for the main thread */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(&thread, &attr, resolve_lookup_main, l);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attr);
    if (rc != 0) {
        resolver_unref(r);
        free(l);
        errno = rc;
        return why_errno(why, "start a thread to look up %s", host);
    }
    *out = l;
    return ERR_OK;
}

void resolver_cancel(struct lookup *l)
{
    l->on_resolved = NULL;
}
