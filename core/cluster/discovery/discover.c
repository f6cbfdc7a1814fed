/* SPDX-License-Identifier: MIT */
#include "core/cluster/discovery/discover.h"

#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/cluster/discovery/internal.h"

enum {
    LOOK_MS = 100,     /* at whether this node leads */
    REPORT_MS = 10000, /* while it does */
    RETRY_MS = 3000
};

static const struct discover_mode {
    const char *name, *component;
    const char *failure; /* what is said before what is wrong with the configuration */
    const struct kv_kind *store;
    bool srv;
} MODES[] = {
    {"dns", "disco-dns", "error reading DNS configuration", NULL, false},
    {"dns-srv", "disco-dnssrv", "error reading DNS configuration", NULL, true},
    {"consul-kv", "disco", "failed to start discovery service: create Consul config",
     &consul_kind, false},
    {"etcd-kv", "disco", "failed to start discovery service: create etcd config",
     &etcd_kind, false},
};

struct discover_count {
    uint64_t all, failed;
};

struct discover {
    const struct discover_mode *mode;
    struct logger *logger;
    struct arena texts;
    struct dns_query query;
    struct dns_lookup *pending; /* owned */
    struct dns_answer answer;   /* its found is that of a store, too */
    struct why skipped;         /* as it was logged last */
    struct kv store;
    struct kv_link link;

    struct discover_reporter {
        pthread_t thread;
        bool running;
        struct kv_link link; /* its stop_fd is owned */
        const char *value, *api_url;
        bool (*leads)(void *arg);
        void *arg;
    } reporter;

    pthread_mutex_t lock; /* guards the rest, which /status shows */
    struct discover_found last;
    uint64_t contact_ns;
    struct why error; /* of the last call */
    struct discover_count lookups, reports;
};

static const struct discover_mode *discover_mode(const char *name)
{
    for (size_t i = 0; i < sizeof MODES / sizeof *MODES; i++)
        if (strcmp(MODES[i].name, name) == 0) return &MODES[i];
    return NULL;
}

bool discover_is_mode(const char *mode)
{
    return discover_mode(mode) != NULL;
}

bool discover_is_store(const char *mode)
{
    return discover_is_mode(mode) && discover_mode(mode)->store;
}

enum err discover_open(struct discover **out, const struct discover_options *o,
                       struct why *why)
{
    struct discover *d = calloc(1, sizeof *d);
    struct config c;
    enum err e;

    if (d == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    d->mode = discover_mode(o->mode);
    CHECK(d->mode != NULL);
    d->logger = o->logger;
    d->store = (struct kv){.kind = d->mode->store, .connect_ms = KV_CONNECT_MS};
    d->link = d->reporter.link = (struct kv_link){.store = &d->store, .stop_fd = -1};
    arena_init(&d->texts, 0);
    pthread_mutex_init(&d->lock, NULL);
    config_init(&c, o->config, &d->texts);
    c.logger = o->logger;
    if (d->store.kind)
        d->store.kind->configure(&d->store, &c, o->key);
    else
        dns_configure(&d->query, &c, d->mode->srv, o->port);
    e = config_fini(&c, why);
    if (e) {
        err_wrap(why, e, "%s", d->mode->failure);
        discover_close(d);
        return e;
    }
    *out = d;
    return ERR_OK;
}

void discover_close(struct discover *d)
{
    if (d == NULL) return;
    discover_stop(d);
    if (d->reporter.link.stop_fd >= 0) close(d->reporter.link.stop_fd);
    dns_abandon(d->pending);
    free(d->link.token_header);
    free(d->reporter.link.token_header);
    arena_fini(&d->texts);
    pthread_mutex_destroy(&d->lock);
    free(d);
}

/* contact: a success is what last_contact is about. */
static void discover_note(struct discover *d, struct discover_count *count,
                          const struct why *result, bool contact)
{
    if (result->code == ERR_CANCELLED) return;
    pthread_mutex_lock(&d->lock);
    count->all++;
    count->failed += result->code != ERR_OK;
    d->error = *result;
    if (contact && !result->code) d->contact_ns = clock_wall_ns(clock_real());
    pthread_mutex_unlock(&d->lock);
}

/* --- finding ---------------------------------------------------------------------- */

static void discover_keep_addresses(struct discover *d)
{
    const struct discover_found *f = &d->answer.found;
    bool same = f->n == d->last.n;
    struct buf list;

    if (d->answer.skipped.code && strcmp(d->skipped.text, d->answer.skipped.text) != 0)
        logger_info(d->logger, d->mode->component, "skipping a target of %s: %s",
                    d->query.srv, d->answer.skipped.text);
    d->skipped = d->answer.skipped;
    for (size_t i = 0; same && i < f->n; i++) same = strcmp(f->at[i], d->last.at[i]) == 0;
    if (same) return;
    pthread_mutex_lock(&d->lock);
    d->last = *f;
    pthread_mutex_unlock(&d->lock);
    buf_init(&list, 0);
    for (size_t i = 0; i < f->n; i++) buf_printf(&list, "%s%s", i ? " " : "", f->at[i]);
    if (!buf_error(&list))
        logger_info(d->logger, d->mode->component, "resolved addresses: [%.*s]",
                    (int)list.len, (const char *)list.data);
    buf_fini(&list);
}

static enum err discover_read_key(struct discover *d, struct why *why)
{
    struct discover_found *f = &d->answer.found;
    const char *addr, *founder;
    struct buf value;
    json_t *v;
    enum err e;

    f->n = f->founder = 0;
    buf_init(&value, 0);
    e = kv_get(&d->link, &value, why);
    v = e ? NULL : json_loads((char *)value.data, 0, NULL);
    addr = json_string_value(json_object_get(v, "addr"));
    founder = json_string_value(json_object_get(v, "founder"));
    if (!e && (addr == NULL || !config_is_address(addr)))
        e = why_set(why, ERR_CORRUPT,
                    "the key %s in %s holds no address of a node: delete it, or choose "
                    "another -disco-key",
                    d->store.key, d->store.kind->name);
    if (!e) snprintf(f->at[f->n++], sizeof f->at[0], "%s", addr);
    if (!e && founder) f->founder = strtoull(founder, NULL, 16);
    json_decref(v);
    buf_fini(&value);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

enum err discover_find(struct discover *d, const struct discover_wait *w,
                       const struct discover_found **out, struct why *why)
{
    struct why *result = &d->answer.why;

    if (d->store.kind) {
        d->link.stop_fd = w->cancel_fd;
        result->code = discover_read_key(d, result);
    } else {
        dns_find(&d->pending, &d->query, w, &d->answer);
        if (!result->code) discover_keep_addresses(d);
    }
    discover_note(d, &d->lookups, result, d->store.kind == NULL);
    *out = &d->answer.found;
    return result->code ? why_set(why, result->code, "%s", result->text) : ERR_OK;
}

/* --- the key ---------------------------------------------------------------------- */

/* malloc'd; NULL when out of memory. */
static char *discover_value(const struct discover_self *self, bool founds)
{
    char founder[17], *text;
    json_t *v;

    snprintf(founder, sizeof founder, "%016" PRIx64, self->directory);
    v = json_pack("{s:s,s:s,s:s,s:s*}", "id", self->id, "api_addr", self->api_url, "addr",
                  self->raft_addr, "founder", founds ? founder : NULL);
    text = v ? json_dumps(v, JSON_COMPACT) : NULL;
    json_decref(v);
    return text;
}

enum err discover_claim(struct discover *d, const struct discover_self *self,
                        int cancel_fd, struct why *why)
{
    char *value = discover_value(self, true);
    struct why result = {0};

    d->link.stop_fd = cancel_fd;
    result.code = value ? kv_put(&d->link, value, true, &result)
                        : why_set(&result, ERR_NOMEM, "out of memory");
    free(value);
    discover_note(d, &d->reports, &result, false);
    return result.code ? why_set(why, result.code, "%s", result.text) : ERR_OK;
}

/* *last: how the one before went.  A store that is down is worth one line. */
static void discover_report_once(struct discover *d, bool elected, struct why *last)
{
    struct discover_reporter *r = &d->reporter;
    struct why result = {0};

    result.code = kv_put(&r->link, r->value, false, &result);
    discover_note(d, &d->reports, &result, true);
    if (!result.code && (elected || last->code))
        logger_info(d->logger, "disco", "updated Leader API address to %s%s", r->api_url,
                    elected ? " due to leadership change" : "");
    else if (result.code && result.code != ERR_CANCELLED &&
             (elected || result.code != last->code))
        logger_warn(d->logger, "disco",
                    "failed to update discovery service with Leader details: %s. The "
                    "cluster goes on, but new nodes may not find it",
                    result.text);
    *last = result;
}

static void *discover_report_main(void *arg)
{
    struct discover *d = arg;
    struct discover_reporter *r = &d->reporter;
    struct pollfd stop = {.fd = r->link.stop_fd, .events = POLLIN};
    uint64_t due_ms = 0; /* 0: it did not lead at the last look */
    struct why last = {0};

    while (poll(&stop, 1, LOOK_MS) <= 0) {
        uint64_t now = clock_mono_ns(clock_real()) / 1000000;

        if (!r->leads(r->arg)) {
            due_ms = 0;
        } else if (now >= due_ms) {
            discover_report_once(d, due_ms == 0, &last);
            due_ms = now + (last.code ? RETRY_MS : REPORT_MS);
        }
    }
    return NULL;
}

enum err discover_report(struct discover *d, const struct discover_self *self, void *arg,
                         struct why *why, bool (*leads)(void *arg))
{
    struct discover_reporter *r = &d->reporter;
    char *value = discover_value(self, false);

    r->value = value ? arena_strdup(&d->texts, value) : NULL;
    r->api_url = arena_strdup(&d->texts, self->api_url);
    r->leads = leads;
    r->arg = arg;
    free(value);
    if (!r->value || !r->api_url) return why_set(why, ERR_NOMEM, "out of memory");
    r->link.stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (r->link.stop_fd < 0) return why_errno(why, "make an event descriptor");
    r->running = pthread_create(&r->thread, NULL, discover_report_main, d) == 0;
    return r->running ? ERR_OK : why_set(why, ERR_NOMEM, "cannot start a thread");
}

void discover_stop(struct discover *d)
{
    if (d == NULL || !d->reporter.running) return;
    (void)eventfd_write(d->reporter.link.stop_fd, 1);
    pthread_join(d->reporter.thread, NULL);
    d->reporter.running = false;
}

/* --- /status ---------------------------------------------------------------------- */

static void discover_status_dns(const struct discover *d, struct doc *s)
{
    const struct dns_query *q = &d->query;
    struct doc *list;

    doc_add_text(s, "name", q->name);
    if (d->mode->srv) {
        doc_add_text(s, "service", q->service);
        /* The colon is the reference's. */
        doc_addf(s, "dns_name:", "%s%s", q->srv, strchr(q->srv, 0)[-1] == '.' ? "" : ".");
    } else {
        doc_add_int(s, "port", q->port);
    }
    if (d->contact_ns == 0) return;
    doc_add_time(s, "last_contact", d->contact_ns);
    list = doc_add_array(s, "last_addresses");
    for (size_t i = 0; i < d->last.n; i++) doc_add_text(list, NULL, d->last.at[i]);
}

static void discover_status_store(const struct discover *d, struct doc *s)
{
    doc_add_text(s, "key", d->store.key);
    doc_add_time(s, "last_contact", d->contact_ns);
    doc_add_int(s, "register_interval", RETRY_MS * INT64_C(1000000));
    doc_add_int(s, "report_interval", REPORT_MS * INT64_C(1000000));
    doc_add_uint(s, "num_reports", d->reports.all);
    doc_add_uint(s, "num_reports_failed", d->reports.failed);
}

void discover_status(struct discover *d, struct doc *root)
{
    struct doc *s;

    if (d == NULL) return;
    s = doc_add_object(root, "disco");
    doc_add_text(s, "mode", d->mode->name);
    pthread_mutex_lock(&d->lock);
    if (d->store.kind)
        discover_status_store(d, s);
    else
        discover_status_dns(d, s);
    if (d->error.code) doc_add_text(s, "last_error", d->error.text);
    doc_add_uint(s, "num_lookups", d->lookups.all);
    doc_add_uint(s, "num_lookups_failed", d->lookups.failed);
    pthread_mutex_unlock(&d->lock);
}
