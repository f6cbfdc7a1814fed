/* SPDX-License-Identifier: MIT */
#include "core/backup/jobs/uploader.h"

#include <stdlib.h>
#include <sys/param.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/repeats.h"
#include "core/base/text.h"
#include "core/node/duties/past.h"
#include "core/node/runtime/node.h"

#define PAUSE_MIN_NS UINT64_C(1000000)
#define URGENT_NS    UINT64_C(250000000)
#define RETRY_NS     UINT64_C(60000000000) /* a daily backup that fails waits no day */
#define FIRST_NS                                                                         \
    UINT64_C(300000000000) /* nor does that of a node that is restarted daily */
#define CHECK_PAUSE_MAX_NS UINT64_C(240000000000)

enum { ABOUT_UPLOADS = 1, ABOUT_FAULT };
enum { FINAL_LOOK_MS = 10 };

struct uploader {
    struct chore chore;
    struct archive_config config;
    const struct uploader_mode *mode;
    struct uploader_round round; /* the chore's; its store is owned */
    char where[STORE_WHERE_MAX];
    struct repeats said; /* the chore's, as the next two */
    uint64_t
        idle_ns; /* since then all rounds have succeeded without an upload; 0: not the last */
    uint64_t check_ns;            /* when such a round next checks the store */
    _Atomic uint64_t final_index; /* uploader_finish() waits for it; 0: not called */

    struct { /* under the chore's lock; times since 1970, 0 = never */
        uint64_t upload_ns, took_ns, index;
        uint64_t current_ns; /* what was written before it is in the store */
        uint64_t failures;   /* in a row, while it leads */
        struct why failure;
        struct why retried; /* of a request that has not ended; no text = none */
    } last;
};

/* On the thread of any of the uploader's stores. Retries can last a minute, and the operator
 * should not have to wait for their end. */
static void uploader_on_retry(void *arg, const struct why *failure)
{
    struct uploader *u = arg;

    if (failure)
        logger_warn(u->chore.logger, "uploader", "retrying a request to %s: %s", u->where,
                    failure->text);
    pthread_mutex_lock(&u->chore.lock);
    u->last.retried = failure ? *failure : (struct why){0};
    pthread_mutex_unlock(&u->chore.lock);
}

bool uploader_leads(const struct uploader_round *r)
{
    struct node_progress p;

    node_progress(r->chore->node, &p);
    return p.leader && !p.disowned;
}

/* A full backup of a former leader could replace its successor's. */
static bool uploader_may_retry(void *arg)
{
    const struct uploader *u = arg;

    return u->config.mode != ARCHIVE_FULL || uploader_leads(&u->round);
}

enum err uploader_open(struct uploader **out, const char *path, struct logger *logger,
                       struct metrics *metrics, struct why *why)
{
    struct uploader *u = *out = calloc(1, sizeof *u);
    enum err e;

    if (!u) return why_set(why, ERR_NOMEM, "out of memory");
    chore_init(&u->chore, logger, metrics);
    u->round = (struct uploader_round){
        .chore = &u->chore, .config = &u->config, .where = u->where};
    e = archive_config_read(&u->config, path, ARCHIVE_BACKUP, why);
    if (e) return e;
    archive_config_warn(&u->config, path, logger);
    u->mode = u->config.mode == ARCHIVE_FULL ? &full_backups : &incremental_backups;
    u->config.store.on_retry = uploader_on_retry;
    u->config.store.may_retry = uploader_may_retry;
    u->config.store.retry_arg = u;
    e = store_open(&u->round.store, &u->config.store, &u->chore.stop, why);
    if (!e) store_where(u->round.store, u->config.name, u->where);
    return e;
}

/* --- rounds ----------------------------------------------------------------------- */

static void uploader_note(struct uploader *u, const struct why *failure)
{
    pthread_mutex_lock(&u->chore.lock);
    u->last.failures = failure ? u->last.failures + 1 : 0;
    if (failure) u->last.failure = *failure;
    pthread_mutex_unlock(&u->chore.lock);
}

static void uploader_failed(struct uploader *u, const struct why *why)
{
    char more[REPEATS_MORE];

    if (repeats_tell(&u->said, ABOUT_UPLOADS, why->code, chore_now_ns() / 1000000, more))
        logger_error(u->chore.logger, "uploader", "failed to upload to %s: %s%s",
                     u->where, why->text, more);
    uploader_note(u, why);
    metrics_add(u->chore.metrics, METRIC_uploader_num_uploads_fail, 1);
}

/* A fault counts as a failure in /status and for the alert, but the data is in the store. */
static void uploader_note_fault(struct uploader *u)
{
    const struct why *fault = &u->round.fault;
    char more[REPEATS_MORE];

    uploader_note(u, fault->code ? fault : NULL);
    if (!fault->code)
        (void)repeats_forget(&u->said, ABOUT_FAULT);
    else if (repeats_tell(&u->said, ABOUT_FAULT, fault->code, chore_now_ns() / 1000000,
                          more))
        logger_error(u->chore.logger, "uploader",
                     "the backup in %s needs attention: %s%s", u->where, fault->text,
                     more);
}

uint64_t uploader_needed_index(const struct uploader_round *r)
{
    const struct past *past = node_past(r->chore->node);

    return r->config->defer_renewals ? past_data_index(past) : past_changed_index(past);
}

/* Deferred lease renewals count as stored. Scripts wait until this index has reached
 * db_applied_index. */
static uint64_t uploader_covered_index(const struct uploader *u)
{
    const struct past *past = node_past(u->chore.node);
    struct node_progress p;

    node_progress(u->chore.node, &p);
    uint64_t changed = past_changed_index(past);

    /* An entry that is still being applied may yet change data. */
    if (uploader_needed_index(&u->round) > u->round.index) return u->round.index;
    return MAX(u->round.index, MIN(changed, p.applied_index));
}

static void uploader_succeeded(struct uploader *u, uint64_t began_wall_ns,
                               uint64_t took_ns)
{
    char size[TEXT_SIZE_MAX], took[TEXT_DURATION_MAX];
    struct metrics *m = u->chore.metrics;
    uint64_t bytes = u->round.bytes, index = uploader_covered_index(u);

    (void)repeats_forget(&u->said, ABOUT_UPLOADS);
    uploader_note_fault(u);
    pthread_mutex_lock(&u->chore.lock);
    u->last.current_ns = began_wall_ns;
    u->last.index = index;
    if (bytes > 0) {
        u->last.upload_ns = clock_wall_ns(clock_real());
        u->last.took_ns = took_ns;
    }
    pthread_mutex_unlock(&u->chore.lock);
    if (bytes == 0) return;
    text_size(size, bytes);
    text_duration(took, (int64_t)took_ns);
    logger_info(u->chore.logger, "uploader", "completed auto upload of %s to %s in %s",
                size, u->where, took);
    metrics_add(m, METRIC_uploader_total_upload_bytes, (int64_t)bytes);
    metrics_set(m, METRIC_uploader_last_upload_bytes, (int64_t)bytes);
    metrics_add(m, METRIC_uploader_num_uploads_ok, 1);
}

/* Stores bill each request, so the pause between checks doubles while the database is idle. */
static void uploader_plan_check(struct uploader *u, bool is_idle, uint64_t began_ns)
{
    if (!is_idle) {
        u->idle_ns = u->check_ns = 0;
    } else if (u->round.check_is_due) {
        if (!u->idle_ns) u->idle_ns = began_ns;
        u->check_ns = began_ns + MIN(began_ns - u->idle_ns, CHECK_PAUSE_MAX_NS);
    }
}

/* False: it has failed. */
static bool uploader_tick(struct uploader *u)
{
    uint64_t began_ns = chore_now_ns(), wall_ns = clock_wall_ns(clock_real());
    struct node_progress p;
    struct why why = {0};

    node_progress(u->chore.node, &p);
    if (!p.leader || p.disowned)
        uploader_note(u, NULL); /* it is another one's business */
    if (!p.leader || p.disowned || !p.caught_up) {
        if (u->mode->rest) u->mode->rest(&u->round, false);
        uploader_plan_check(u, false, began_ns);
        return true;
    }
    u->round.bytes = 0;
    u->round.began_ns = began_ns;
    u->round.check_is_due = began_ns >= u->check_ns;
    why.code = u->mode->round(&u->round, &why);
    uploader_plan_check(u, !why.code && u->round.bytes == 0, began_ns);
    if (!why.code) uploader_succeeded(u, wall_ns, chore_now_ns() - u->round.began_ns);
    if (!why.code || why.code == ERR_NOTHING || atomic_load(&u->chore.stop)) return true;
    uploader_failed(u, &why);
    return false;
}

/* Until the next round; one that has failed is not hurried.  False: it is to stop. */
static bool uploader_wait(struct uploader *u, uint64_t ns, bool good)
{
    const bool may_hurry = good && u->mode->is_urgent;
    const uint64_t until_ns = chore_now_ns() + MAX(ns, PAUSE_MIN_NS);

    for (uint64_t now_ns; (now_ns = chore_now_ns()) < until_ns;) {
        chore_doze(&u->chore, MIN(until_ns - now_ns, may_hurry ? URGENT_NS : UINT64_MAX));
        if (atomic_load(&u->chore.stop)) return false;
        if (u->final_index || (may_hurry && u->mode->is_urgent(&u->round))) break;
    }
    return !atomic_load(&u->chore.stop);
}

static uint64_t uploader_first_pause_ns(const struct uploader *u)
{
    uint64_t interval = (uint64_t)u->config.interval_ns;

    return interval < FIRST_NS ? interval : FIRST_NS;
}

static void uploader_run(void *arg)
{
    struct uploader *u = arg;
    uint64_t interval = (uint64_t)u->config.interval_ns, first = chore_now_ns();
    uint64_t pause = uploader_first_pause_ns(u), retry = RETRY_NS;
    char text[TEXT_DURATION_MAX];
    bool good = true;

    text_duration(text, (int64_t)pause);
    if (pause < interval)
        logger_info(u->chore.logger, "uploader", "the first round is in %s", text);
    while (uploader_wait(u, pause, good)) {
        const uint64_t final_index = u->final_index;

        u->round.is_final = final_index != 0;
        good = uploader_tick(u);
        if (final_index && (!good || u->round.index >= final_index)) break;
        pause =
            interval - (chore_now_ns() - first) % interval; /* a slow one skips ticks */
        if (good) {
            retry = RETRY_NS;
        } else if (retry < pause) {
            pause = retry;
            retry *= 2;
        }
        if (u->final_index) pause = FINAL_LOOK_MS * UINT64_C(1000000);
    }
    if (u->mode->rest) u->mode->rest(&u->round, true);
    logger_info(u->chore.logger, "uploader", "upload service shutting down");
}

enum err uploader_start(struct uploader *u, struct node *n, struct restorer *restorer,
                        struct why *why)
{
    char interval[TEXT_DURATION_MAX];

    u->chore.node = n;
    u->round.restorer = restorer;
    if (u->mode->start && u->mode->start(&u->round, why)) return why->code;
    text_duration(interval, u->config.interval_ns);
    logger_info(u->chore.logger, "uploader", "starting upload to %s every %s", u->where,
                interval);
    return chore_start(&u->chore, "uploader", uploader_run, u, why);
}

static bool uploader_covers(struct uploader *u, uint64_t index)
{
    pthread_mutex_lock(&u->chore.lock);
    const bool covers = u->last.index >= index;

    pthread_mutex_unlock(&u->chore.lock);
    return covers;
}

void uploader_finish(struct uploader *u, uint64_t end_ms)
{
    const uint64_t index = uploader_needed_index(&u->round);

    if (uploader_covers(u, index)) return;
    logger_info(u->chore.logger, "uploader", "uploading the last writes before shutdown");
    u->final_index = index;
    chore_wake(&u->chore);
    const uint64_t now_ms = clock_real_ms();

    (void)chore_join(&u->chore, end_ms > now_ms ? end_ms - now_ms : 0);
    if (!uploader_covers(u, index))
        logger_error(u->chore.logger, "uploader",
                     "the backup in %s lacks the last writes; keep the data directory, "
                     "from which the next start uploads them",
                     u->where);
}

bool uploader_stop(struct uploader *u, uint64_t ms)
{
    if (!u) return true;
    chore_stop(&u->chore);
    return chore_join(&u->chore, ms);
}

void uploader_free(struct uploader *u)
{
    if (!u) return;
    if (u->round.own) u->mode->end(u->round.own);
    store_close(u->round.store);
    archive_config_fini(&u->config);
    chore_fini(&u->chore);
    free(u);
}

void uploader_status(struct uploader *u, struct doc *root, struct doc *figures)
{
    struct doc *d;

    doc_add_bool(figures, "backup_enabled", u != NULL);
    if (!u) return;
    d = doc_add_object(root, "auto_backups");
    doc_add_text(d, "upload_destination", u->where);
    doc_add_duration(d, "upload_interval", u->config.interval_ns);
    doc_add_real(figures, "backup_interval", (double)u->config.interval_ns / 1e9);
    pthread_mutex_lock(&u->chore.lock);
    doc_add_time(d, "last_upload_time", u->last.upload_ns / 1000000000 * 1000000000);
    doc_add_duration(d, "last_upload_duration", (int64_t)u->last.took_ns);
    doc_addf(d, "last_index", "%llu", (unsigned long long)u->last.index);
    const bool retrying = *u->last.retried.text;
    const uint64_t failures = MAX(u->last.failures, retrying);

    if (failures)
        doc_add_text(d, "last_error",
                     retrying ? u->last.retried.text : u->last.failure.text);
    doc_add_uint(figures, "backup_success", u->last.current_ns / 1000000000);
    doc_add_uint(figures, "backup_upload", u->last.upload_ns / 1000000000);
    doc_add_real(figures, "backup_duration", (double)u->last.took_ns / 1e9);
    doc_add_uint(figures, "backup_index", u->last.index);
    doc_add_uint(figures, "backup_failures", failures);
    pthread_mutex_unlock(&u->chore.lock);
}
