/* SPDX-License-Identifier: MIT */
/* What the HTTP port shows of an adoption. The ordinary gateway serves it, with TLS and -auth. */
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/base/progress.h"
#include "core/server/adoption_internal.h"
#include "gateway/rqlite/route.h"

void adoption_report(struct server *s, const char *state)
{
    struct adoption *a = s->adoption;

    if (strncmp(a->state, state, sizeof a->state - 1) == 0) return;
    pthread_mutex_lock(&a->lock);
    snprintf(a->state, sizeof a->state, "%s", state);
    pthread_mutex_unlock(&a->lock);
    logger_info(s->logger, "adoption", "%s", state);
}

/* These would return 503 anyway, and get the reason. */
static const struct explained {
    const char *path;
    uint32_t permissions;
    const char *text;
} EXPLAINED[] = {{"/readyz", AUTH_READY, "[+]node ok\n[+]leader does not exist"},
                 {"/db/query", AUTH_QUERY, "store not open"},
                 {"/db/execute", AUTH_EXECUTE, "store not open"},
                 {"/db/request", AUTH_QUERY | AUTH_EXECUTE, "store not open"}};

static struct adoption *adoption_of(const struct http_exchange *x)
{
    return LIST_ITEM(backend_of(x), struct server, backend)->adoption;
}

static void adoption_explain(struct http_exchange *x, void *arg)
{
    const struct explained *route = arg;
    struct adoption *a = adoption_of(x);
    char text[sizeof a->state + sizeof a->failures + 100];

    if (!(x->granted & route->permissions)) {
        route_app.dispatch(x);
        return;
    }
    pthread_mutex_lock(&a->lock);
    snprintf(text, sizeof text, "%s: adopting rqlite's data: %s%s", route->text, a->state,
             a->failures);
    pthread_mutex_unlock(&a->lock);
    http_respond_text(x, 503, text);
}

static void adoption_dispatch(struct http_exchange *x)
{
    const struct http_request *r = &x->request;
    const bool explains = atomic_load(&adoption_of(x)->is_running) &&
                          r->method != HTTP_OPTIONS &&
                          !(r->query && strstr(r->query, "noleader"));

    for (size_t i = 0; explains && i < sizeof EXPLAINED / sizeof *EXPLAINED; i++) {
        if (strcmp(r->path, EXPLAINED[i].path) != 0) continue;
        auth_then(x, EXPLAINED[i].permissions, adoption_explain, (void *)&EXPLAINED[i]);
        return;
    }
    route_app.dispatch(x);
}

static uint64_t adoption_tree_bytes(char *path)
{
    FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    uint64_t bytes = 0;

    if (!tree) return 0;
    for (const FTSENT *f; (f = fts_read(tree));)
        if (f->fts_info == FTS_F) bytes += (uint64_t)f->fts_statp->st_size;
    fts_close(tree);
    return bytes;
}

static void adoption_add_status(void *server, struct doc *root)
{
    struct server *s = server;
    struct adoption *a = s->adoption;

    status_add(&s->status, root);
    struct doc *d = doc_add_object(root, "adoption");

    if (!atomic_load(&a->is_running)) {
        doc_add_text(d, "state", "done");
        verdict_add_status(&a->verdict, d);
        doc_add_uint(d, "kept_bytes",
                     adoption_tree_bytes(PATH("%s/" FENCE_KEPT, s->opt->data_dir)));
        return;
    }
    pthread_mutex_lock(&a->lock);
    doc_addf(d, "state", "%s", a->state);
    pthread_mutex_unlock(&a->lock);
    progress_status(d);
}

void adoption_adapt_gateway(struct server *s, struct gateway_options *o)
{
    struct adoption *a = s->adoption;
    const char *dir = s->opt->data_dir, *tmpdir = getenv("TMPDIR");

    if (!atomic_load(&a->is_running) && !a->verdict.result &&
        !path_exists(PATH("%s/" FENCE_KEPT, dir)))
        return;
    o->add_status = adoption_add_status;
    o->add_status_arg = s;
    if (!atomic_load(&a->is_running)) return;
    /* As datadir_open() will choose. */
    o->scratch_dir =
        tmpdir && *tmpdir ? tmpdir : path_format(a->scratch, "%s/scratch", dir);
    a->routes = route_app;
    a->routes.dispatch = adoption_dispatch;
    for (size_t i = 0; i < GATEWAY_APPS; i++)
        if (o->apps[i].ops == &route_app) o->apps[i].ops = &a->routes;
}

enum err adoption_listen_http(struct server *s, struct why *why)
{
    atomic_store(&s->adoption->is_running, true);
    adoption_report(s, "starting");
    enum err e = server_open_auth(s, why);

    return e ? e : server_listen_http(s, why);
}
