/* SPDX-License-Identifier: MIT */
/*
 * Three indexes follow each other, each of an entry up to which all changes ...
 *
 *     past_delivered()   <=   taken               <=   batched
 *     are known to all to     the endpoint has         are in the batch, if not taken
 *     have been taken
 *
 * Whatever goes wrong, the batch is dropped and the reading begins anew behind taken.
 */
#include "gateway/cdc/cdc.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/repeats.h"
#include "core/node/runtime/chore.h"
#include "core/db/engine/delivered.h"
#include "core/db/feed/feed.h"
#include "core/node/runtime/node.h"
#include "core/node/duties/past.h"
#include "core/cluster/router/borrow.h"
#include "core/node/startup/options.h"
#include "gateway/cdc/batch.h"

#define LOOK_NS UINT64_C(100000000) /* who leads */
#define BORROW_NS                                                                        \
    UINT64_C(60000000000) /* for a voter that is away, and may have what is missing */
enum { REDIRECTS = 10 };
enum subject { ABOUT_ENDPOINT = 1, ABOUT_NODE, ABOUT_GAP };

struct cdc {
    struct chore chore;
    struct cdc_config config;
    struct router *router;
    struct feed *feed;
    struct feed_waiter waiter;
    cdc_backlog backlog;

    /* The chore's. */
    struct web *web; /* owned */
    struct repeats said;
    uint64_t term; /* in which it leads; 0: it does not */
    struct feed_cursor cursor;
    uint64_t borrows_to; /* from others, up to there; 0: the node's own are read */
    uint64_t lacks_ns;   /* since when those have not answered; 0: they have */
    struct buf records;  /* read, and from at on not yet in the batch */
    size_t at;
    struct batch batch;
    uint64_t batched, batch_ns, marked_ns;
    struct cdc_backlog_reader reader;
    bool owes_backlog; /* this term has not sent it yet */

    /* Written under the chore's lock. */
    bool started, leads;
    uint64_t taken;
    struct why failure; /* of the last attempt */
};

static void cdc_count(struct cdc *c, enum metric m, uint64_t n)
{
    metrics_add(c->chore.metrics, m, (int64_t)n);
}

static void cdc_note_failure(struct cdc *c, enum subject about, const struct why *why)
{
    char more[REPEATS_MORE];

    if (!why)
        (void)repeats_forget(&c->said, about);
    else if (repeats_tell(&c->said, about, why->code, chore_now_ns() / 1000000, more))
        logger_warn(c->chore.logger, "cdc-service", "changes wait for %s: %s%s",
                    c->config.shown, why->text, more);
    pthread_mutex_lock(&c->chore.lock);
    c->failure = why ? *why : (struct why){0};
    pthread_mutex_unlock(&c->chore.lock);
}

static void cdc_set_taken(struct cdc *c, uint64_t index)
{
    pthread_mutex_lock(&c->chore.lock);
    c->taken = index;
    pthread_mutex_unlock(&c->chore.lock);
}

static void cdc_begin_anew(struct cdc *c)
{
    c->cursor = (struct feed_cursor){.since = c->taken};
    c->batched = c->taken;
    c->borrows_to = c->at = 0;
    buf_fini(&c->records);
    batch_clear(&c->batch);
}

/* --- leading -------------------------------------------------------------------------- */

/* 0: this node does not lead, or is not sure yet of the mark. */
static uint64_t cdc_term_led(struct cdc *c)
{
    struct node_progress p;

    node_progress(c->chore.node, &p);
    return p.leader && p.caught_up && !p.disowned && !atomic_load(&c->chore.stop) ? p.term
                                                                                  : 0;
}

static void cdc_look_who_leads(struct cdc *c)
{
    const uint64_t term = cdc_term_led(c),
                   mark = past_delivered(node_past(c->chore.node));
    struct feed_state feed;

    feed_delivered(c->feed, mark);
    if (term == c->term) return;
    if (!term != !c->term)
        logger_info(c->chore.logger, "cdc-service",
                    "leadership changed, this node (ID:%s) %s", c->batch.node_id,
                    term ? "now leader, starting CDC transmission"
                         : "no longer leader, pausing CDC transmission");
    feed_state(c->feed, &feed);
    pthread_mutex_lock(&c->chore.lock);
    c->leads = term != 0;
    c->taken = mark || !term ? mark : feed.first_floor;
    c->failure = (struct why){0};
    pthread_mutex_unlock(&c->chore.lock);
    c->term = term;
    c->lacks_ns = c->marked_ns = 0;
    c->reader.after = mark;
    c->owes_backlog = true;
    cdc_begin_anew(c);
}

/* The first one says where the endpoint begins, so it is never 0.  One that fails is tried again. */
static void cdc_mark_if_due(struct cdc *c)
{
    const uint64_t index = c->taken ? c->taken : 1;
    struct chore_request q = {.query = {.request = NULL}};
    uint8_t bytes[DELIVERED_BYTES];

    if (index <= past_delivered(node_past(c->chore.node)) ||
        (c->marked_ns &&
         chore_now_ns() - c->marked_ns < (uint64_t)c->config.mark_interval_ns))
        return;
    c->marked_ns = chore_now_ns();
    delivered_encode(bytes, index);
    q.query.write.request = blob_copy(bytes, sizeof bytes);
    if (q.query.write.request)
        (void)!chore_ask(&c->chore, serve_propose_marker, &q, NULL);
    blob_unref(q.query.write.request);
}

/* False: it does not lead any more. */
static bool cdc_pause(struct cdc *c, uint64_t ns)
{
    for (uint64_t until = chore_now_ns() + ns, now; cdc_term_led(c) == c->term;) {
        cdc_mark_if_due(c);
        if ((now = chore_now_ns()) >= until) return true;
        (void)chore_sleep(&c->chore, until - now < LOOK_NS ? until - now : LOOK_NS);
    }
    return false;
}

/* --- sending -------------------------------------------------------------------------- */

static enum err cdc_ignore(void *arg, const void *data, size_t n, struct why *why)
{
    (void)arg;
    (void)data;
    (void)n;
    (void)why;
    return ERR_OK;
}

static enum err cdc_send_once(struct cdc *c, const void *body, uint64_t len,
                              struct why *why)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    const struct web_request q = {.url = c->config.url,
                                  .headers = headers,
                                  .tls = c->config.tls,
                                  .redirects = REDIRECTS,
                                  .body = body,
                                  .body_bytes = len - 1, /* it is no line there */
                                  .write = cdc_ignore,
                                  .total_ms =
                                      ((uint64_t)c->config.timeout_ns / 1000000 + 1) *
                                      (1 + len / BATCH_BYTES),
                                  .stop = &c->chore.stop};
    struct web_answer a;

    if (!q.url)
        return io_write_all(STDOUT_FILENO, IO_HERE, body, len) ? ERR_OK
                                                               : why_errno(why, "write");
    enum err e = web_call(c->web, &q, &a, why);
    web_answer_fini(&a);
    if (e) return err_wrap(why, e, "error sending HTTP request");
    if (a.status / 100 == 2) return ERR_OK;
    return why_set(why, ERR_IO, "HTTP request failed with status %d", a.status);
}

/* Said when it happens: the endpoint may hear of it only days later. */
static void cdc_look_for_gap(struct cdc *c)
{
    struct feed_state feed;
    char more[REPEATS_MORE];

    feed_state(c->feed, &feed);
    if (!c->borrows_to && feed.floor > c->cursor.since &&
        repeats_tell(&c->said, ABOUT_GAP, 0, chore_now_ns() / 1000000, more))
        logger_warn(c->chore.logger, "cdc-service",
                    "this node has given up the changes of entries %" PRIu64
                    " to %" PRIu64 ", which %s has not taken (max_queue_size)",
                    c->cursor.since + 1, feed.floor, c->config.shown);
}

/* ERR_OK also if it is dropped, as the configuration may want.  Without again, ERR_CANCELLED after
 * one attempt and its pause. */
static enum err cdc_send_line(struct cdc *c, const void *body, uint64_t len, bool again,
                              struct why *why)
{
    const struct cdc_config *config = &c->config;
    int64_t pause_ns = config->pause_ns;

    for (uint64_t attempt = 1; cdc_send_once(c, body, len, why); attempt++) {
        if (why->code == ERR_CANCELLED) return why->code;
        cdc_note_failure(c, ABOUT_ENDPOINT, why);
        cdc_count(c, METRIC_cdc_service_num_events_tx_failed, c->batch.events);
        if (attempt == config->attempts) {
            logger_error(c->chore.logger, "cdc-service",
                         "failed to send request to endpoint after %" PRIu64
                         " retries, last error: %s",
                         attempt, why->text);
            cdc_count(c, METRIC_cdc_service_dropped_failed_to_send, 1);
            return ERR_OK;
        }
        cdc_look_for_gap(c);
        if (config->exponential)
            pause_ns =
                pause_ns < config->pause_max_ns / 2 ? 2 * pause_ns : config->pause_max_ns;
        if (!cdc_pause(c, (uint64_t)pause_ns) || !again)
            return why_set(why, ERR_CANCELLED, "it is not sent again");
        cdc_count(c, METRIC_cdc_service_retries, 1);
    }
    cdc_note_failure(c, ABOUT_ENDPOINT, NULL);
    cdc_count(c, METRIC_cdc_service_num_events_tx_ok, c->batch.events);
    cdc_count(c, METRIC_cdc_service_num_bytes_tx, len);
    return ERR_OK;
}

static enum err cdc_send(struct cdc *c, bool again, struct why *why)
{
    const void *body;
    uint64_t len;

    if (batch_finish(&c->batch, &body, &len, why)) return why->code;
    cdc_count(c, METRIC_cdc_service_batcher_reads, 1);
    cdc_count(c, METRIC_cdc_service_batcher_writes, c->batch.groups);
    cdc_count(c, METRIC_cdc_service_batcher_events_write, c->batch.events);
    return cdc_send_line(c, body, len, again, why);
}

/* --- the backlog ---------------------------------------------------------------------- */

/* The mark stays within the backlog, so a successor continues it, or reports a gap. */
static void cdc_enter_backlog(struct cdc *c, uint64_t index)
{
    c->reader.after = MAX(index, 1);
    cdc_set_taken(c, c->reader.after);
    cdc_mark_if_due(c);
}

static enum err cdc_send_old_batch(struct cdc_backlog_reader *reader, uint64_t index,
                                   struct buf *body, struct why *why)
{
    struct cdc *c = LIST_ITEM(reader, struct cdc, reader);

    cdc_enter_backlog(c, reader->after);
    buf_append_u8(body, '\n');
    if (buf_error(body)) return why_set(why, ERR_NOMEM, "out of memory");
    if (cdc_term_led(c) != c->term) return why_set(why, ERR_CANCELLED, "not leader");
    if (cdc_send_line(c, body->data, body->len, true, why)) return why->code;
    cdc_enter_backlog(c, index);
    return ERR_OK;
}

static enum err cdc_send_backlog(struct cdc *c, struct why *why)
{
    const char *dir = past_options(node_past(c->chore.node))->data_dir;
    struct feed_state feed;

    feed_state(c->feed, &feed);
    c->cursor.since = MAX(c->taken, feed.first_floor); /* what lies before is no gap */
    enum err e = c->backlog(dir, &c->reader, why);

    if (e && e != ERR_CORRUPT) return e;
    if (e && c->reader.after < feed.first_floor) {
        logger_error(c->chore.logger, "cdc-service",
                     "cannot read rqlite's undelivered events: %s", why->text);
        cdc_enter_backlog(c, c->reader.after);
    }
    if (!e) cdc_set_taken(c, MAX(c->taken, MIN(c->reader.end, feed.first_floor)));
    c->owes_backlog = false;
    cdc_begin_anew(c);
    return why->code = ERR_OK;
}

/* --- reading -------------------------------------------------------------------------- */

/* Nobody who answers has what is behind taken, up to there.  Unless all have answered, they are
 * asked again before each attempt. */
static enum err cdc_send_gap(struct cdc *c, uint64_t to, struct why *why)
{
    char more[REPEATS_MORE];

    if (repeats_tell(&c->said, ABOUT_GAP, ERR_NOT_FOUND, chore_now_ns() / 1000000, more))
        logger_error(c->chore.logger, "cdc-service",
                     "no voter%s has the changes of entries %" PRIu64 " to %" PRIu64
                     " any more: %s is notified of the gap",
                     c->lacks_ns ? " that responds" : "", c->taken + 1, to,
                     c->config.shown);
    batch_add_gap(&c->batch, c->taken + 1, to, clock_wall_ns(clock_real()) / 1000000);
    if (cdc_send(c, !c->lacks_ns, why)) return why->code;
    cdc_count(c, METRIC_db_dropped_cdc_events, 1);
    (void)repeats_forget(&c->said, ABOUT_GAP);
    cdc_set_taken(c, to);
    cdc_begin_anew(c);
    return ERR_OK;
}

/* What this node lacks, others may have.  Only with an empty batch is a gap behind taken. */
static enum err cdc_borrow(struct cdc *c, struct why *why)
{
    const bool fresh = c->cursor.since == c->taken && !c->cursor.within;
    enum err e = borrow_changes(c->router, &c->cursor, c->borrows_to, &c->chore.stop,
                                &c->records, why);

    if (e != ERR_UNREACHABLE)
        c->lacks_ns = 0;
    else if (!c->lacks_ns)
        c->lacks_ns = chore_now_ns();
    if (fresh && e == ERR_NOT_FOUND) return cdc_send_gap(c, c->cursor.since, why);
    if (fresh && c->lacks_ns && chore_now_ns() - c->lacks_ns > BORROW_NS)
        return cdc_send_gap(c, c->borrows_to, why);
    if (e || !c->cursor.at_end) return e;
    c->cursor = (struct feed_cursor){.since = c->borrows_to};
    c->borrows_to = 0;
    return ERR_OK;
}

static enum err cdc_read(struct cdc *c, struct why *why)
{
    struct feed_state feed;

    buf_fini(&c->records);
    c->at = 0;
    if (c->borrows_to) return cdc_borrow(c, why);
    enum err e = feed_read(c->feed, &c->cursor, &c->records, why);
    if (e != ERR_NOT_FOUND) return e;
    if (c->batch.groups > 0 && !c->batch.open.index) { /* what it has is not lost */
        if (cdc_send(c, true, why)) return why->code;
        cdc_set_taken(c, c->batched);
    }
    feed_state(c->feed, &feed);
    cdc_begin_anew(c);
    c->borrows_to = feed.floor > c->taken ? feed.floor : 0;
    return ERR_OK;
}

/* Records into the batch, until it is full or none is left of those that were read. */
static enum err cdc_fill(struct cdc *c, struct why *why)
{
    struct feed_record r;

    for (size_t next = c->at; feed_record_next(&c->records, &next, &r); c->at = next) {
        if (batch_ends_before(&c->batch, &r)) batch_close(&c->batch);
        c->batched = r.index - 1;
        if (batch_is_full(&c->batch)) return ERR_OK;
        if (c->batch.groups == 0 && !c->batch.open.index) c->batch_ns = chore_now_ns();
        if (batch_add(&c->batch, &r, why)) return why->code;
    }
    if (c->cursor.within) return ERR_OK;
    struct feed_state feed;

    /* Not as far as the cursor: each mark is an entry, and would call for the next. */
    feed_state(c->feed, &feed);
    uint64_t to = feed.moved_at < c->cursor.since ? feed.moved_at : c->cursor.since;
    if (c->batched < to) c->batched = to;
    batch_close(&c->batch);
    return ERR_OK;
}

/* --- turns ---------------------------------------------------------------------------- */

static void cdc_wake(struct feed_waiter *w)
{
    chore_wake(&LIST_ITEM(w, struct cdc, waiter)->chore);
}

static void cdc_wait_for_news(struct cdc *c, uint64_t ns)
{
    if (feed_wait(c->feed, &c->waiter, c->cursor.news))
        chore_doze(&c->chore, ns < LOOK_NS ? ns : LOOK_NS);
    (void)feed_unwait(c->feed, &c->waiter);
}

static enum err cdc_turn(struct cdc *c, struct why *why)
{
    const uint64_t delay_ns = (uint64_t)c->config.batch_delay_ns;

    if (c->owes_backlog) return cdc_send_backlog(c, why);
    enum err e = c->at == c->records.len ? cdc_read(c, why) : ERR_OK;

    if (!e) e = cdc_fill(c, why);
    if (e) return e;
    const uint64_t age_ns = chore_now_ns() - c->batch_ns;
    if (c->batch.groups > 0 &&
        (batch_is_full(&c->batch) || (!c->batch.open.index && age_ns >= delay_ns))) {
        if (cdc_send(c, true, why)) return why->code;
        batch_clear(&c->batch);
    }
    if (c->batch.groups == 0 && c->batched > c->taken) cdc_set_taken(c, c->batched);
    cdc_mark_if_due(c);
    if (c->cursor.at_end && c->at == c->records.len)
        cdc_wait_for_news(c, c->batch.groups > 0 && age_ns < delay_ns ? delay_ns - age_ns
                                                                      : LOOK_NS);
    return ERR_OK;
}

static void cdc_run(void *cdc)
{
    struct cdc *c = cdc;

    while (!atomic_load(&c->chore.stop)) {
        struct why why = {0};

        cdc_look_who_leads(c);
        if (c->term && !cdc_turn(c, &why)) continue;
        if (why.code) cdc_begin_anew(c);
        if (why.code && why.code != ERR_CANCELLED) cdc_note_failure(c, ABOUT_NODE, &why);
        (void)chore_sleep(&c->chore, LOOK_NS);
    }
    cdc_begin_anew(c);
}

/* --- life ----------------------------------------------------------------------------- */

enum err cdc_open(struct cdc **out, const char *value, struct logger *logger,
                  struct metrics *metrics, struct why *why)
{
    struct cdc *c = *out = calloc(1, sizeof *c);

    if (!c) return why_set(why, ERR_NOMEM, "out of memory");
    chore_init(&c->chore, logger, metrics);
    c->waiter.wake = cdc_wake;
    enum err e = cdc_config_read(&c->config, value, logger, why);
    return e ? err_wrap(why, e, "failed to create CDC config") : web_new(&c->web, why);
}

uint64_t cdc_queue_bytes(const struct cdc *c)
{
    return c ? c->config.queue_bytes : 0;
}

enum err cdc_start(struct cdc *c, struct node *n, struct router *r, cdc_backlog backlog,
                   struct why *why)
{
    const char *id = past_options(node_past(n))->id, *service = c->config.service_id;

    c->chore.node = n;
    c->router = r;
    c->backlog = backlog;
    c->reader.take = cdc_send_old_batch;
    c->feed = past_feed(node_past(n));
    batch_init(&c->batch, &c->config, id, node_scratch_dir(n));
    logger_info(c->chore.logger, "cdc-service", "service started with %s%s%snode ID %s",
                *service ? "ID " : "", service, *service ? ", " : "", id);
    pthread_mutex_lock(&c->chore.lock);
    c->started = true;
    pthread_mutex_unlock(&c->chore.lock);
    return chore_start(&c->chore, "cdc", cdc_run, c, why);
}

bool cdc_stop(struct cdc *c, uint64_t ms)
{
    if (!c) return true;
    chore_stop(&c->chore);
    return chore_join(&c->chore, ms);
}

void cdc_free(struct cdc *c)
{
    if (!c) return;
    web_free(c->web);
    cdc_config_fini(&c->config);
    chore_fini(&c->chore);
    free(c);
}

void cdc_status(struct cdc *c, struct doc *root)
{
    struct feed_state feed;

    if (!c) return;
    pthread_mutex_lock(&c->chore.lock);
    const bool started = c->started, leads = c->leads;
    const struct why failure = c->failure;
    uint64_t mark = c->taken;
    pthread_mutex_unlock(&c->chore.lock);
    if (!started) return;
    const struct node_options *node = past_options(node_past(c->chore.node));
    struct doc *d = doc_add_object(root, "cdc"), *fifo = doc_add_object(d, "fifo");

    if (!leads) mark = past_delivered(node_past(c->chore.node));
    feed_state(c->feed, &feed);
    const uint64_t waiting =
        feed.moved_at > mark ? (feed.moved_at - mark - 1) / c->config.batch_size + 1 : 0;
    doc_addf(d, "dir", "%s/changes", node->data_dir);
    doc_add_bool(fifo, "has_next", waiting > 0);
    doc_add_uint(fifo, "length", waiting);
    doc_add_uint(d, "highwater_mark", mark);
    doc_add_bool(d, "is_leader", leads);
    if (failure.code) doc_add_text(d, "last_error", failure.text);
    doc_add_text(d, "node_id", node->id);
    if (*c->config.service_id) doc_add_text(d, "service_id", c->config.service_id);
    doc_add_text(d, "sink", c->config.shown);
}
