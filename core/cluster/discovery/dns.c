/* SPDX-License-Identifier: MIT */
/*
 * dns: the addresses of a name, or of its SRV records.
 *
 * The system's resolver is asked, so that a name means here what it means to every other
 * program (hosts file, search domains).  It cannot be interrupted.  So it runs on a thread
 * that nobody has to wait for, and of which there is one at most.
 */
#include <arpa/nameser.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <resolv.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/text.h"
#include "core/cluster/discovery/internal.h"

#define HOSTS "RQLITE_DISCO_DNS_HOSTS"

enum {
    WAIT_MS = 3000, /* by one call */
    LOOK_MS = 50,
    FRESH_MS = 10000 /* an answer that has lain longer is not used */
};

struct dns_lookup {
    atomic_int users; /* the thread, and who has started it: the last one frees */
    atomic_bool done; /* the thread has written what follows fd */
    int fd;           /* readable then */
    struct dns_query query;
    struct dns_answer answer;
    size_t records; /* of the type SRV */
    uint64_t done_ms;
};

static void dns_take_name(char *out, size_t cap, struct config *c, const char *key)
{
    const char *name = config_text(c, c->root, key, NULL);

    if (strlen(name) >= cap || !text_is_plain(name) || strpbrk(name, " /") ||
        (strchr(name, ':') && strchr(name, ':') == strrchr(name, ':')))
        config_refuse(c, "\"%s\" must be a name for DNS, without a scheme or a port",
                      key);
    snprintf(out, cap, "%s", *name ? name : "rqlite");
}

void dns_configure(struct dns_query *q, struct config *c, bool srv, uint16_t port)
{
    uint64_t n = 0;

    config_known(c, c->root, srv ? "name service" : "name port");
    dns_take_name(q->name, sizeof q->name, c, "name");
    if (!srv && (fields_count(&n, c->root, "port", NULL) || n > UINT16_MAX))
        config_refuse(c, "\"port\" must be a number from 1 to 65535");
    q->port = n ? (uint16_t)n : port;
    if (!srv) return;
    dns_take_name(q->service, sizeof q->service, c, "service");
    snprintf(q->srv, sizeof q->srv, "_%s._tcp.%s", q->service, q->name);
}

/* --- answers ---------------------------------------------------------------------- */

/* In its place, and once. */
static void dns_add(struct discover_found *f, const char *at)
{
    size_t i = 0;

    while (i < f->n && strcmp(f->at[i], at) < 0) i++;
    if (f->n == DISCOVER_FOUND_MAX || (i < f->n && strcmp(f->at[i], at) == 0)) return;
    memmove(f->at + i + 1, f->at + i, (f->n++ - i) * sizeof f->at[0]);
    snprintf(f->at[i], sizeof f->at[i], "%s", at);
}

/* 0, or what getaddrinfo() says. */
static int dns_add_host(struct discover_found *f, const char *host, uint16_t port)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all;
    int rc = getaddrinfo(host, NULL, &hints, &all);
    char ip[128], at[160];

    if (rc != 0) return rc;
    for (const struct addrinfo *a = all; a; a = a->ai_next) {
        if (getnameinfo(a->ai_addr, a->ai_addrlen, ip, sizeof ip, NULL, 0,
                        NI_NUMERICHOST))
            continue;
        snprintf(at, sizeof at, strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
        dns_add(f, at);
    }
    freeaddrinfo(all);
    return 0;
}

static void dns_explain(struct why *why, const char *name, int rc)
{
    why_set(why, ERR_UNREACHABLE, "lookup %s: %s", name,
            rc == EAI_NONAME || rc == EAI_NODATA ? "no such host" : gai_strerror(rc));
}

static uint16_t dns_u16(const uint8_t *p)
{
    return (uint16_t)(p[0] << 8 | p[1]);
}

/* RFC 1035, 4.1; RFC 2782. */
bool dns_each_srv(const uint8_t *message, size_t len, void *arg,
                  void (*each)(void *arg, const char *target, uint16_t port))
{
    const uint8_t *end = message + len, *p;
    char name[NS_MAXDNAME];
    unsigned questions, all;

    if (len < NS_HFIXEDSZ) return false;
    p = message + NS_HFIXEDSZ;
    questions = dns_u16(message + 4);
    all = questions + dns_u16(message + 6);
    for (unsigned i = 0; i < all; i++) {
        int fixed = i < questions ? NS_QFIXEDSZ : NS_RRFIXEDSZ;
        int n = dn_expand(message, end, p, name, sizeof name);
        uint16_t type, size;

        if (n < 0 || end - p < n + fixed) return false;
        type = dns_u16(p + n);
        p += n + fixed;
        if (i < questions) continue;
        size = dns_u16(p - 2);
        if (end - p < size) return false;
        if (type == ns_t_srv) { /* priority, weight, port, target */
            if (size < 7 || dn_expand(message, end, p + 6, name, sizeof name) < 0)
                return false;
            each(arg, name, dns_u16(p + 4));
        }
        p += size;
    }
    return true;
}

static void dns_on_srv(void *arg, const char *target, uint16_t port)
{
    struct dns_lookup *l = arg;
    struct dns_answer *a = &l->answer;
    char whole[NS_MAXDNAME + 1];
    int rc;

    /* "." says that there is no such service. */
    if (*target == '\0' || strcmp(target, ".") == 0 || port == 0) return;
    if (l->records++ >= DISCOVER_FOUND_MAX) return;
    /* With a dot no search domain is tried; the hosts file knows it only without. */
    snprintf(whole, sizeof whole, "%s.", target);
    rc = dns_add_host(&a->found, whole, port);
    if (rc != 0 && rc != EAI_AGAIN) rc = dns_add_host(&a->found, target, port);
    if (rc != 0 && a->found.nameless++ == 0) dns_explain(&a->skipped, target, rc);
}

static void dns_ask_srv(struct dns_lookup *l)
{
    struct dns_answer *a = &l->answer;
    uint8_t *message = malloc(NS_MAXMSG);
    struct __res_state state = {0};
    int n;

    if (message == NULL || res_ninit(&state) != 0) {
        why_set(&a->why, ERR_NOMEM, "out of memory");
        free(message);
        return;
    }
    n = res_nsearch(&state, l->query.srv, ns_c_in, ns_t_srv, message, NS_MAXMSG);
    if (n < 0)
        dns_explain(&a->why, l->query.srv,
                    state.res_h_errno == HOST_NOT_FOUND || state.res_h_errno == NO_DATA
                        ? EAI_NONAME
                        : EAI_AGAIN);
    else if (n > NS_MAXMSG || !dns_each_srv(message, (size_t)n, l, dns_on_srv))
        why_set(&a->why, ERR_CORRUPT, "lookup %s: the response is malformed",
                l->query.srv);
    else if (a->found.n == 0 && a->skipped.code)
        a->why = a->skipped;
    else if (a->found.n == 0)
        dns_explain(&a->why, l->query.srv, EAI_NONAME);
    res_nclose(&state);
    free(message);
}

/* What tests put in the place of DNS. */
static void dns_take_hosts(struct dns_answer *a, const char *list)
{
    for (const char *p = list; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL) {
        char at[DISCOVER_ADDR_MAX + 2];

        snprintf(at, sizeof at, "%.*s", (int)strcspn(p, ","), p);
        if (!config_is_address(at)) {
            why_set(&a->why, ERR_INVALID, HOSTS ": invalid address %s", at);
            return;
        }
        dns_add(&a->found, at);
    }
}

/* --- the thread ------------------------------------------------------------------- */

void dns_abandon(struct dns_lookup *l)
{
    if (l == NULL || atomic_fetch_sub(&l->users, 1) > 1) return;
    close(l->fd);
    free(l);
}

static void *dns_main(void *arg)
{
    struct dns_lookup *l = arg;
    const struct dns_query *q = &l->query;
    int rc = *q->service ? 0 : dns_add_host(&l->answer.found, q->name, q->port);

    if (rc != 0) dns_explain(&l->answer.why, q->name, rc);
    if (*q->service) dns_ask_srv(l);
    l->done_ms = clock_real_ms();
    atomic_store(&l->done, true);
    (void)eventfd_write(l->fd, 1);
    dns_abandon(l);
    return NULL;
}

static struct dns_lookup *dns_start(const struct dns_query *q)
{
    struct dns_lookup *l = calloc(1, sizeof *l);
    pthread_t thread;

    if (l == NULL) return NULL;
    l->query = *q;
    atomic_init(&l->users, 2);
    l->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (l->fd >= 0 && pthread_create(&thread, NULL, dns_main, l) == 0) {
        pthread_detach(thread);
        return l;
    }
    if (l->fd >= 0) close(l->fd);
    free(l);
    return NULL;
}

static enum err dns_wait(struct dns_lookup *l, const struct discover_wait *w,
                         struct why *why)
{
    struct pollfd fds[] = {{.fd = l->fd, .events = POLLIN},
                           {.fd = w->cancel_fd, .events = POLLIN}};
    uint64_t end = clock_real_ms() + WAIT_MS;

    for (;;) {
        (void)poll(fds, 2, LOOK_MS);
        if (atomic_load(&l->done)) return ERR_OK;
        if (fds[1].revents || (w->needless && w->needless(w->arg)))
            return why_set(why, ERR_CANCELLED, "canceled");
        if (clock_real_ms() >= end)
            return why_set(why, ERR_TIMEOUT,
                           "lookup %s: the name server has not responded yet",
                           *l->query.service ? l->query.srv : l->query.name);
    }
}

void dns_find(struct dns_lookup **pending, const struct dns_query *q,
              const struct discover_wait *w, struct dns_answer *out)
{
    const char *hosts = *q->service ? NULL : getenv(HOSTS);
    struct dns_lookup *l = *pending;

    memset(out, 0, sizeof *out);
    if (hosts && *hosts) {
        dns_take_hosts(out, hosts);
        return;
    }
    if (l && atomic_load(&l->done) && clock_real_ms() - l->done_ms > FRESH_MS) {
        dns_abandon(l);
        l = NULL;
    }
    *pending = l = l ? l : dns_start(q);
    if (l == NULL) {
        why_set(&out->why, ERR_NOMEM, "cannot start a thread");
    } else if (dns_wait(l, w, &out->why) == ERR_OK) {
        *out = l->answer;
        *pending = NULL;
        dns_abandon(l);
    }
}
