/* SPDX-License-Identifier: MIT */
#include "clients/run/common/resolver.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/common/child.h"
#include "clients/run/common/config.h"
#include "core/base/clock.h"

/* The nodes, and the addresses that leaders advertise. Further ones are not looked up. */
enum { NAMES_MAX = 4 * CONFIG_NODES_MAX, BRIEF_MS = 50 };

struct resolver_name {
    struct socket_addresses known;
    struct why failure; /* of the latest lookup */
    bool is_pending;
    uint64_t started_ms;
    char text[];
};

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t finished;
    struct resolver_name *names[NAMES_MAX]; /* never freed */
    size_t n_names;
    bool has_addresses;
} resolver = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void resolver_lock(void)
{
    pthread_mutex_lock(&resolver.mutex);
}

static void resolver_unlock(void)
{
    pthread_mutex_unlock(&resolver.mutex);
}

static void resolver_after_fork(void)
{
    for (size_t i = 0; i < resolver.n_names; i++) resolver.names[i]->is_pending = false;
    clock_cond_init(&resolver.finished);
    resolver_unlock();
}

__attribute__((constructor)) static void resolver_init(void)
{
    clock_cond_init(&resolver.finished);
    pthread_atfork(resolver_lock, resolver_unlock, resolver_after_fork);
}

/* Locked. The variable has a word NAME=ADDRESS for each address. */
static void resolver_inherit(struct resolver_name *name)
{
    char *copy = config.addresses ? strdup(config.addresses) : NULL, *rest = copy;
    size_t len = strlen(name->text);
    struct socket_addresses one;

    for (const char *word;
         name->known.n < SOCKET_ADDRESSES_MAX && (word = strsep(&rest, " "));)
        if (!strncmp(word, name->text, len) && word[len] == '=' &&
            !socket_resolve(&one, word + len + 1, AI_NUMERICHOST, NULL))
            name->known.list[name->known.n++] = *one.list;
    resolver.has_addresses |= name->known.n > 0;
    free(copy);
}

/* Locked. NULL if there is no space for another name. */
static struct resolver_name *resolver_get(const char *text)
{
    for (size_t i = 0; i < resolver.n_names; i++)
        if (!strcmp(resolver.names[i]->text, text)) return resolver.names[i];
    struct resolver_name *name =
        resolver.n_names < NAMES_MAX ? calloc(1, sizeof *name + strlen(text) + 1) : NULL;

    if (!name) return NULL;
    memcpy(name->text, text, strlen(text) + 1);
    resolver_inherit(name);
    return resolver.names[resolver.n_names++] = name;
}

static void *resolver_run(void *context)
{
    struct resolver_name *name = context;
    struct socket_addresses found;
    struct why why = {ERR_UNREACHABLE, "it has no address"};

    socket_resolve(&found, name->text, 0, &why);
    resolver_lock();
    if (found.n > 0) name->known = found;
    resolver.has_addresses |= found.n > 0;
    name->failure = why;
    name->is_pending = false;
    pthread_cond_broadcast(&resolver.finished);
    resolver_unlock();
    return NULL;
}

/* Locked. Waits until the lookup has ended or has taken so long, if that is not -1. */
static void resolver_await(const struct resolver_name *name, int wait_ms)
{
    uint64_t until_ms = name->started_ms + (uint64_t)wait_ms;
    struct timespec until = {(time_t)(until_ms / 1000),
                             (long)(until_ms % 1000) * 1000000};

    while (name->is_pending &&
           !(wait_ms < 0
                 ? pthread_cond_wait(&resolver.finished, &resolver.mutex)
                 : pthread_cond_timedwait(&resolver.finished, &resolver.mutex, &until)))
        continue;
}

/* Locked. Starts a lookup unless one is under way, and waits as resolver_await() does. */
static void resolver_refresh(struct resolver_name *name, int wait_ms)
{
    bool starts = !name->is_pending;
    pthread_t thread;

    if (starts) name->started_ms = clock_real_ms();
    name->is_pending = true;
    if (starts && (wait_ms < 0 || !child_start_thread(&thread, resolver_run, name))) {
        resolver_unlock();
        resolver_run(name);
        resolver_lock();
        return;
    }
    resolver_await(name, wait_ms);
    /* Programs that fork expect to have no thread besides their own. */
    if (starts && name->is_pending) pthread_detach(thread);
    if (starts && !name->is_pending) pthread_join(thread, NULL);
}

static enum err resolver_look_up(struct socket_addresses *out, const char *text,
                                 bool is_optional, struct why *why)
{
    enum err e = socket_resolve(out, text, AI_NUMERICHOST, why);

    if (!e || e == ERR_INVALID) return e;
    resolver_lock();
    struct resolver_name *name = resolver_get(text);

    if (!name) {
        resolver_unlock();
        return is_optional ? ERR_NOMEM : socket_resolve(out, text, 0, why);
    }
    resolver_refresh(name, is_optional || name->known.n ? BRIEF_MS
                           : resolver.has_addresses     ? config.patience_ms / 4
                                                        : -1);
    *out = name->known;
    if (out->n > 0)
        e = ERR_OK;
    else if (name->is_pending)
        e = why_set(why, ERR_TIMEOUT, "the name server has not responded");
    else
        e = why_set(why, name->failure.code, "%s", name->failure.text);
    resolver_unlock();
    return e;
}

enum err resolver_find(struct socket_addresses *out, const char *name, struct why *why)
{
    return resolver_look_up(out, name, false, why);
}

enum err resolver_find_quickly(struct socket_addresses *out, const char *name)
{
    return resolver_look_up(out, name, true, NULL);
}

void resolver_prefetch(void)
{
    struct socket_addresses numeric;

    resolver_lock();
    for (int i = 0; i < config.n_nodes; i++) {
        struct resolver_name *name =
            socket_resolve(&numeric, config.nodes[i], AI_NUMERICHOST, NULL)
                ? resolver_get(config.nodes[i])
                : NULL;

        if (name) resolver_refresh(name, 0);
    }
    resolver_unlock();
}

static void resolver_print(FILE *out, const struct resolver_name *name)
{
    char host[NI_MAXHOST], port[NI_MAXSERV];

    for (int i = 0; i < name->known.n; i++)
        if (!getnameinfo(&name->known.list[i].any, sizeof *name->known.list, host,
                         sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV))
            fprintf(out, "%s=[%s]:%s ", name->text, host, port);
}

void resolver_export(void)
{
    enum { WAIT_MS = 500 };
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);

    if (!out) return;
    resolver_lock();
    for (size_t i = 0; i < resolver.n_names; i++) {
        resolver_await(resolver.names[i], WAIT_MS);
        resolver_print(out, resolver.names[i]);
    }
    resolver_unlock();
    if (!fclose(out) && len > 0) setenv(CONFIG_ADDRESSES_VARIABLE, text, 1);
    free(text);
}
