/* SPDX-License-Identifier: MIT */
#include "core/backup/jobs/pruner.h"

#include <inttypes.h>
#include <sys/param.h>

#include "core/base/logger.h"
#include "core/base/text.h"

enum { BATCH_MAX = 1000, CANCEL_LOOK_MS = 1000 };
#define RETRY_PAUSE_MAX_NS UINT64_C(300000000000)

static void pruner_on_retry(void *arg, const struct why *failure)
{
    struct pruner *p = arg;

    pthread_mutex_lock(&p->chore.lock);
    p->retried = failure ? *failure : (struct why){0};
    pthread_mutex_unlock(&p->chore.lock);
}

enum err pruner_init(struct pruner *p, const struct archive_config *config,
                     struct logger *logger, struct why *why)
{
    *p = (struct pruner){.name = config->name, .options = config->store};
    p->options.on_retry = pruner_on_retry;
    p->options.may_retry = NULL;
    p->options.retry_arg = p;
    chore_init(&p->chore, logger, NULL);
    return store_open(&p->store, &p->options, &p->chore.stop, why);
}

void pruner_fini(struct pruner *p)
{
    pruner_collect(p, &(struct catalog){0}, true);
    store_close(p->store);
    chore_fini(&p->chore);
}

bool pruner_is_ready(const struct pruner *p)
{
    return p->batch.n == 0 && chore_now_ns() >= p->retry_ns;
}

bool pruner_add(void *pruner, const struct link *l)
{
    struct pruner *p = pruner;

    return !catalog_add(&p->batch, l, NULL) && p->batch.n < BATCH_MAX;
}

static void pruner_log(const struct pruner *p)
{
    const struct link *end = p->batch.links + p->batch.n;
    char time[TEXT_TIME_MAX];
    unsigned count = 0;

    for (const struct link *l = p->batch.links; l < end && l->removed; l++) {
        count++;
        if (l + 1 < end && l[1].removed && l[1].history == l->history) continue;
        text_time(time, l->time_ns);
        logger_info(p->chore.logger, "uploader",
                    "removed %u old objects of history %016" PRIx64
                    ", up to %s (entry %" PRIu64 ")",
                    count, l->history, time, l->to);
        count = 0;
    }
}

static void pruner_run(void *arg)
{
    struct pruner *p = arg;
    char path[STORE_NAME_MAX + 1];
    enum err e = ERR_OK;

    for (size_t i = 0; !e && i < p->batch.n; i++) {
        catalog_path(path, p->name, &p->batch.links[i]);
        e = store_delete(p->store, path, &p->result);
        p->batch.links[i].removed = !e;
    }
    p->result.code = e;
    pruner_log(p);
}

bool pruner_start(struct pruner *p)
{
    if (p->batch.n == 0) {
        p->failure.code = ERR_OK;
        return false;
    }
    (void)!chore_start(&p->chore, "backup-prune", pruner_run, p, &p->result);
    return true;
}

/* A bucket lock can refuse deletion for months, so the pause grows with the fault's age. */
static void pruner_note_result(struct pruner *p)
{
    const uint64_t now_ns = chore_now_ns();

    if (!p->failure.code) p->failing_ns = now_ns;
    p->failure = p->result;
    if (!p->failure.code) return;
    p->retry_ns = now_ns + MIN((now_ns - p->failing_ns) / 4, RETRY_PAUSE_MAX_NS);
}

void pruner_collect(struct pruner *p, struct catalog *c, bool cancel)
{
    if (p->batch.n == 0) return;
    if (cancel) chore_stop(&p->chore);
    while (!chore_join(&p->chore, cancel ? CANCEL_LOOK_MS : 0))
        if (!cancel) return;
    atomic_store(&p->chore.stop, false);
    for (size_t i = 0; i < p->batch.n && p->batch.links[i].removed; i++) {
        struct link *l = catalog_search(c, &p->batch.links[i]);

        if (l) l->removed = true;
    }
    if (p->batch.links->removed) catalog_forget_removed(c);
    if (p->result.code != ERR_CANCELLED) pruner_note_result(p);
    catalog_fini(&p->batch);
}

struct why pruner_fault(struct pruner *p)
{
    pthread_mutex_lock(&p->chore.lock);
    struct why fault = p->retried.code ? p->retried : p->failure;
    pthread_mutex_unlock(&p->chore.lock);

    if (fault.code)
        (void)err_wrap(&fault, fault.code,
                       "all is uploaded, but what is old cannot be removed");
    return fault;
}
