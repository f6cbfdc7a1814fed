/* SPDX-License-Identifier: MIT */
#include "core/backup/jobs/restorer.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/backup/store/encryption.h"
#include "core/base/bytes.h"
#include "core/base/doc.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/text.h"
#include "core/backup/incremental/kinds.h"
#include "core/backup/incremental/link.h"
#include "core/backup/incremental/origin.h"
#include "core/node/duties/past.h"
#include "core/node/runtime/node.h"

enum {
    LOOK_NS = 10000000,
    AGAIN_NS = 500000000,
    AGAIN_TIMES = 20,
    SILENCE_MS = 30000,      /* of the store, if no "timeout" is given */
    PATIENCE_NS = 2000000000 /* with a leader that does not say that it restores */
};

enum restorer_state { PENDING, RESTORED, SKIPPED, FAILED };

struct restorer {
    struct chore chore;
    struct archive_config config;
    struct restorer_fetch fetch; /* its store and file are owned */
    char path[PATH_MAX];
    bool given; /* that file, by an operator: it stays unless it is loaded */
    uint64_t size;
    struct why fetched;
    void (*on_fatal)(void *arg, const struct why *why);
    void *on_fatal_arg;

    enum restorer_state state; /* changed under the chore's lock, as the next two */
    struct why failure;
    bool loading; /* this node has proposed the load */
};

static struct restorer *restorer_new(struct logger *logger, struct metrics *metrics)
{
    struct restorer *r = calloc(1, sizeof *r);

    if (!r) return NULL;
    chore_init(&r->chore, logger, metrics);
    r->fetch = (struct restorer_fetch){
        .chore = &r->chore, .config = &r->config, .path = r->path, .fd = -1};
    return r;
}

enum err restorer_open_file(struct restorer **out, const char *path,
                            struct logger *logger, struct metrics *metrics,
                            struct why *why)
{
    struct restorer *r = *out = restorer_new(logger, metrics);

    if (!r) return why_set(why, ERR_NOMEM, "out of memory");
    r->given = true;
    r->fetch.history = ORIGIN_FILE;
    snprintf(r->path, sizeof r->path, "%s", path);
    snprintf(r->fetch.where, sizeof r->fetch.where, "%s", path);
    return ERR_OK;
}

void restorer_log_retry(void *logger, const struct why *failure)
{
    if (!failure) return;
    logger_warn(logger, "restore", "retrying a request to the store: %s", failure->text);
}

enum err restorer_open(struct restorer **out, const char *path, struct logger *logger,
                       struct metrics *metrics, struct why *why)
{
    struct restorer *r = *out = restorer_new(logger, metrics);
    struct link_until until;
    enum err e;

    if (!r) return why_set(why, ERR_NOMEM, "out of memory");
    e = archive_config_read(&r->config, path, ARCHIVE_RESTORE, why);
    if (e) return e;
    archive_config_warn(&r->config, path, logger);
    r->fetch.config_path = path;
    if (r->config.mode == ARCHIVE_FULL && *r->config.until)
        return why_set(why, ERR_INVALID, "\"until\" needs \"mode\": \"incremental\"");
    r->config.store.on_retry = restorer_log_retry;
    r->config.store.retry_arg = logger;
    e = link_parse_until(&until, r->config.until, r->config.history, why);
    if (!e) e = store_open(&r->fetch.store, &r->config.store, &r->chore.stop, why);
    if (e) return e;
    store_where(r->fetch.store, r->config.name, r->fetch.where);
    if (!r->config.timeout_ns) store_set_silence(r->fetch.store, SILENCE_MS);
    return ERR_OK;
}

static void restorer_drop_file(struct restorer *r)
{
    if (r->fetch.fd < 0) return;
    close(r->fetch.fd);
    r->fetch.fd = -1;
    if (!r->given) (void)unlink(r->path);
}

static void restorer_end(struct restorer *r, enum restorer_state state,
                         const struct why *failure)
{
    if (state == RESTORED) r->given = false;
    restorer_drop_file(r);
    pthread_mutex_lock(&r->chore.lock);
    r->state = state;
    if (failure) r->failure = *failure;
    pthread_mutex_unlock(&r->chore.lock);
}

/* --- before the node starts ------------------------------------------------------- */

static enum err restorer_fetch(struct restorer *r, struct why *why)
{
    const char *dir = node_scratch_dir(r->chore.node);
    struct restorer_fetch *f = &r->fetch;
    const int64_t limit_ns =
        r->config.timeout_ns ? r->config.timeout_ns : SILENCE_MS * INT64_C(1000000);
    char timeout[TEXT_DURATION_MAX];
    uint64_t began_ns = chore_now_ns();
    enum err e;

    snprintf(r->path, sizeof r->path, "%.4000s/auto-restore.sqlite", dir);
    f->fd = open(r->path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (f->fd < 0) return why_errno(why, "create %s", r->path);
    if (!*r->config.until && !*r->config.history &&
        (e = kinds_check(f->store, &r->config, &f->listed, r->chore.logger, why))) {
        f->mistaken = true;
        return err_wrap(why, e, "%s", f->where);
    }
    store_set_timeout(f->store, (uint64_t)r->config.timeout_ns);
    e = r->config.mode == ARCHIVE_FULL ? full_fetch(f, why) : incremental_fetch(f, why);
    if (e && encryption_last_fault(f->store)) f->mistaken = true;
    text_duration(timeout, limit_ns);
    if (e == ERR_TIMEOUT && chore_now_ns() - began_ns >= (uint64_t)limit_ns) {
        const struct why cause = *why;

        /* Released text: programs match it, also when no timeout is set. */
        (void)why_set(
            why, e, "not done within the \"timeout\" of %s: %s%s", timeout, cause.text,
            r->config.timeout_ns ? ""
                                 : " (no \"timeout\" is set: the limit applies to a "
                                   "silent store, not to the whole restore)");
    }
    return e ? err_wrap(why, e, "%s", f->where) : ERR_OK;
}

static void restorer_run_fetch(void *arg)
{
    struct restorer *r = arg;

    r->fetched.code = restorer_fetch(r, &r->fetched);
    catalog_fini(&r->fetch.listed);
}

/* What its first bytes tell (sqlite.org/fileformat2.html); the load looks at every page.
 * ERR_NOTHING: it is sound, and empty. */
static enum err restorer_check(struct restorer *r, struct why *why)
{
    int fd = open(r->path, O_RDONLY | O_CLOEXEC);
    const char *where = r->fetch.where;
    uint8_t h[108] = {0};
    uint64_t page, said;
    struct stat st;

    if (fd < 0) return why_errno(why, "open %s", r->path);
    if (r->fetch.fd >= 0) close(r->fetch.fd);
    r->fetch.fd = fd;
    if (fstat(fd, &st) != 0 || io_read_all(fd, 0, h, sizeof h) < 0)
        return why_errno(why, "read %s", r->path);
    r->size = (uint64_t)st.st_size;
    page = h[16] == 0 && h[17] == 1 ? 65536 : (uint64_t)h[16] << 8 | h[17];
    if (memcmp(h, "SQLite format 3", 16) != 0 || page < 512)
        return why_set(why, ERR_INVALID, "file %s is not a valid SQLite file%s", where,
                       r->size ? "" : ": it is empty");
    said = memcmp(h + 24, h + 92, 4) == 0 ? get_be32(h + 28) * page : 0;
    if (r->size < said || r->size % page != 0)
        return why_set(why, ERR_INVALID,
                       "file %s is not a valid SQLite file: it is cut off after %" PRIu64
                       " bytes",
                       where, r->size);
    if (h[100] == 13 && h[103] == 0 && h[104] == 0)
        return why_set(why, ERR_NOTHING, "%s is a database without any table", where);
    return ERR_OK;
}

static enum err restorer_give_up(struct restorer *r, bool go_on, struct why *why)
{
    restorer_end(r, FAILED, why);
    if (!go_on) return why->code;
    logger_error(r->chore.logger, "rqlited", "%s, continuing with node startup anyway",
                 why->text);
    return ERR_OK;
}

static enum err restorer_preload(struct restorer *r, struct why *why)
{
    enum err e = restorer_check(r, why);

    if (!e) {
        state_set(node_state(r->chore.node), NODE_RESTORING, NULL);
        return ERR_OK;
    }
    metrics_add(r->chore.metrics, METRIC_store_num_auto_restores_failed, 1);
    (void)err_wrap(why, e, "failed to preload auto-restore data");
    return restorer_give_up(r, e == ERR_NOTHING && r->config.continue_on_failure, why);
}

/* The cluster may be there, and have data: then no backup is needed. */
static enum err restorer_put_off(struct restorer *r, const struct why *failure)
{
    r->fetched = *failure;
    restorer_drop_file(r);
    logger_error(
        r->chore.logger, "rqlited",
        "%s; this node looks for its cluster, and ends if it is to lead an empty one",
        failure->text);
    state_set(node_state(r->chore.node), NODE_RESTORING, NULL);
    return ERR_OK;
}

enum err restorer_download(struct restorer *r, struct node *n, const char *data_dir,
                           bool in_group, int cancel_fd, struct why *why)
{
    struct pollfd cancel = {.fd = cancel_fd, .events = POLLIN};
    struct chore *c = &r->chore;
    uint64_t began_ns = chore_now_ns();
    char took[TEXT_DURATION_MAX];
    bool go_on;
    enum err e;

    c->node = n;
    if (node_holds_data(n)) {
        logger_info(c->logger, "rqlited",
                    "auto-restore requested, but data already exists in %s, skipping",
                    data_dir);
        restorer_end(r, SKIPPED, NULL);
        return ERR_OK;
    }
    if (r->given) return restorer_preload(r, why);
    logger_info(c->logger, "rqlited", "auto-restore requested, initiating download");
    e = chore_start(c, "restorer", restorer_run_fetch, r, why);
    if (e) return e;
    while (!chore_join(c, LOOK_NS / 1000000))
        if (poll(&cancel, 1, 0) > 0)
            return why_set(why, ERR_CANCELLED, "stopped by a signal");
    metrics_add(c->metrics, METRIC_downloader_download_bytes, (int64_t)r->fetch.bytes);
    if (r->fetched.code) {
        metrics_add(c->metrics, METRIC_downloader_num_downloads_fail, 1);
        (void)why_set(why, r->fetched.code, "failed to download auto-restore file: %s",
                      r->fetched.text);
        go_on = r->config.continue_on_failure && !r->fetch.mistaken;
        return in_group && !go_on ? restorer_put_off(r, why)
                                  : restorer_give_up(r, go_on, why);
    }
    metrics_add(c->metrics, METRIC_downloader_num_downloads_ok, 1);
    text_duration(took, (int64_t)(chore_now_ns() - began_ns));
    logger_info(c->logger, "rqlited", "auto-restore file downloaded in %s", took);
    return restorer_preload(r, why);
}

/* --- once it runs ----------------------------------------------------------------- */

static void restorer_finish(struct restorer *r, enum restorer_state state,
                            const struct why *failure)
{
    static const enum metric counters[] = {
        [RESTORED] = METRIC_store_num_auto_restores,
        [SKIPPED] = METRIC_store_num_auto_restores_skipped,
        [FAILED] = METRIC_store_num_auto_restores_failed};

    metrics_add(r->chore.metrics, counters[state], 1);
    restorer_end(r, state, failure);
    if (state == FAILED && (!r->config.continue_on_failure || r->fetch.mistaken))
        r->on_fatal(r->on_fatal_arg, failure); /* and it never was ready */
    else
        state_clear(node_state(r->chore.node), NODE_RESTORING);
}

/* Whether the load has come about shows in the database, whoever leads next. */
static bool restorer_may_pass(enum err e)
{
    return e == ERR_NOT_LEADER || e == ERR_NO_LEADER || e == ERR_LEADERSHIP_LOST ||
           e == ERR_TRANSFER || e == ERR_NOT_READY || e == ERR_BUSY || e == ERR_TIMEOUT ||
           e == ERR_EXISTS;
}

static void restorer_load(struct restorer *r, bool last_try)
{
    struct chore_request q = {.load = {.fd = r->fetch.fd, .size = r->size}};
    const char *where = r->fetch.where;
    struct chore *c = &r->chore;
    struct why why = {0};
    enum err e;

    logger_info(c->logger, "store", "this node is now leader, auto-restoring from %s",
                where);
    pthread_mutex_lock(&c->lock);
    r->loading = true;
    pthread_mutex_unlock(&c->lock);
    e = chore_ask(c, serve_restore, &q, &why);
    if (!e) {
        logger_info(c->logger, "store", "node auto-restored successfully from %s", where);
        restorer_finish(r, RESTORED, NULL);
    } else if (atomic_load(&c->stop)) {
        return;
    } else if (restorer_may_pass(e) && !last_try) {
        logger_warn(c->logger, "store", "auto-restore was interrupted: %s", why.text);
        (void)chore_sleep(c, AGAIN_NS);
    } else {
        (void)err_wrap(&why, e, "failed to auto-restore from %s", where);
        logger_error(c->logger, "store", "%s", why.text);
        restorer_finish(r, FAILED, &why);
    }
}

static void restorer_skip(struct restorer *r, bool leads)
{
    logger_info(r->chore.logger, "store", "%s, not performing auto-restore",
                leads ? "the cluster has data" : "different node became leader");
    if (r->given)
        logger_warn(
            r->chore.logger, "store",
            "%s is left as it is: if the cluster's data are others, give it to /db/load",
            r->path);
    restorer_finish(r, SKIPPED, NULL);
}

/* It does not end the node: the cluster serves already, or would lose a voter. */
static void restorer_stay_empty(struct restorer *r)
{
    struct why why;

    (void)why_set(
        &why, ERR_NOTHING, "%s",
        r->state == PENDING
            ? "the leader has restored nothing, and the database is empty: give "
              "-auto-restore to every node, and see the leader's log"
            : "the restore was skipped for requests in the log, but the database "
              "is empty: load the backup, or begin with new data directories");
    logger_error(r->chore.logger, "store", "%s", why.text);
    metrics_add(r->chore.metrics, METRIC_store_num_auto_restores_failed, 1);
    restorer_end(r, FAILED, &why);
    state_clear(node_state(r->chore.node), NODE_RESTORING);
}

/* Also if it was skipped at the start: what the log holds shows only once that is applied. */
static void restorer_run(void *arg)
{
    struct restorer *r = arg;
    struct node *n = r->chore.node;
    uint64_t seen_index = 0, seen_ns = chore_now_ns();
    const enum restorer_state began = r->state;
    unsigned tries = 0;

    do {
        uint64_t changed, now_ns = chore_now_ns(); /* what is seen next is no older */
        struct node_progress p;

        node_progress(n, &p);
        changed = past_changed_index(node_past(n));
        if (p.last_index != seen_index || p.applied_index < p.last_index || !p.filled ||
            !state_has_leader(node_state(n)) ||
            standing_leader_restores(node_standing(n)))
            seen_ns = chore_now_ns();
        seen_index = p.last_index;
        if (changed > 0) {
            if (began == SKIPPED) return;
            if (p.applied_index >= changed) restorer_skip(r, p.leader);
        } else if (p.leader) {
            if (p.caught_up && began == SKIPPED)
                restorer_stay_empty(r);
            else if (p.caught_up && r->fetched.code)
                restorer_finish(r, FAILED, &r->fetched);
            else if (p.caught_up)
                restorer_load(r, ++tries == AGAIN_TIMES);
        } else if (now_ns > seen_ns + PATIENCE_NS) {
            restorer_stay_empty(r);
        }
    } while (r->state == began && chore_sleep(&r->chore, LOOK_NS));
}

enum err restorer_start(struct restorer *r,
                        void (*on_fatal)(void *arg, const struct why *why), void *arg,
                        struct why *why)
{
    if (r->state == FAILED) return ERR_OK;
    r->on_fatal = on_fatal;
    r->on_fatal_arg = arg;
    return chore_start(&r->chore, "restorer", restorer_run, r, why);
}

uint64_t restorer_loaded_sum(struct restorer *r)
{
    bool restored;

    if (!r) return 0;
    pthread_mutex_lock(&r->chore.lock);
    restored = r->state == RESTORED;
    pthread_mutex_unlock(&r->chore.lock);
    return restored ? r->fetch.sum : 0;
}

/* The uploader can see the loaded data before the state is RESTORED. */
uint64_t restorer_loaded_history(struct restorer *r)
{
    if (!r) return 0;
    pthread_mutex_lock(&r->chore.lock);
    const bool loaded = r->loading && (r->state == PENDING || r->state == RESTORED);
    pthread_mutex_unlock(&r->chore.lock);
    return loaded ? r->fetch.history : 0;
}

bool restorer_stop(struct restorer *r, uint64_t ms)
{
    if (!r) return true;
    chore_stop(&r->chore);
    return chore_join(&r->chore, ms);
}

void restorer_free(struct restorer *r)
{
    if (!r) return;
    restorer_drop_file(r);
    store_close(r->fetch.store);
    archive_config_fini(&r->config);
    chore_fini(&r->chore);
    free(r);
}

void restorer_status(struct restorer *r, struct doc *root, struct doc *figures)
{
    static const char *const states[] = {"pending", "restored", "skipped", "failed"};
    struct doc *d;

    if (!r) return;
    d = doc_add_object(root, "auto_restore");
    pthread_mutex_lock(&r->chore.lock);
    doc_add_text(d, "state", states[r->state]);
    if (r->state == FAILED) doc_add_text(d, "error", r->failure.text);
    doc_add_bool(figures, "restore_pending", r->state == PENDING);
    doc_add_bool(figures, "restore_failed", r->state == FAILED);
    pthread_mutex_unlock(&r->chore.lock);
}
