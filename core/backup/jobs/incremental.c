/* SPDX-License-Identifier: MIT */
/*
 * incremental: each round adds to a history (core/backup/incremental) what was applied since the last
 * [backup-config#incremental].
 *
 *   base -- log -- log -- log -- delta -- log -- log ... log -- base -- log
 *
 * An image is the node's newest snapshot, and a log ends exactly there.  Images are due now
 * and then, so that a restore has little to apply; and when the log cannot lead on from where
 * the history ends.  Nothing is remembered but what the store says: so a new leader goes on
 * where the last one stopped, and a history that has lost an object gets a base.
 *
 * An image can take many intervals (image_job.h). Its number is reserved when it begins, and the
 * logs that follow it are uploaded meanwhile. A restore does not need an image between two
 * adjoining logs, so the chain is restorable at every moment, even if the image never arrives.
 * An image that begins a history or follows a gap is needed, so logs wait for that one.
 *
 * Only a new leader lists the whole store. After a failed upload the next round begins by looking
 * for that one object, so nothing piles up here while the store is down. Objects that others add or
 * remove are found by a scan, a page at a time (scan.h).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "core/backup/age/keys.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/log_index.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/rand.h"
#include "core/base/text.h"
#include "core/backup/jobs/image_job.h"
#include "core/backup/jobs/pruner.h"
#include "core/backup/jobs/earlier_chain.h"
#include "core/backup/jobs/restorer.h"
#include "core/backup/jobs/uploader.h"
#include "core/backup/incremental/origin.h"
#include "core/backup/incremental/replay.h"
#include "core/backup/incremental/scan.h"
#include "core/fsm/apply/command.h"
#include "core/net/rpc/frame.h"
#include "core/node/runtime/node.h"
#include "core/node/duties/past.h"

enum {
    CONFIRM_LOOK_NS = 10000000,
    URGENT_BYTES = 16 << 20, /* of the log: more do not wait for the interval */
    LISTED_A_ROUND = 100, /* objects, on average: a longer page is followed by a pause */
    AGED_A_ROUND = 10000, /* the same for the search for expired objects */
    DEFERRED_MAX = 1 << 16, /* entries; they are uploaded before the log drops them */
    IMAGE_LOOK_MS = 20,
    IMAGE_WAIT_NS = 1000000000, /* logs wait at most this long for an image */
    IMAGE_PAUSES = 10 /* one that has failed waits so many times as long as it took */
};

struct incremental {
    struct uploader_round *r;
    struct node *node;
    struct object_head head; /* what this node says of itself */
    uint32_t made;
    struct object_head earlier_head; /* the same two of the frozen program, if any */
    uint32_t earlier_made;

    struct catalog catalog;
    uint64_t listed_term; /* in which that was listed; 0 = never */
    struct scan scan;
    uint64_t scan_pause, expiry_pause; /* rounds to skip */
    struct link failed_log,
        failed_image; /* may be in the store nonetheless; sum 0 = none */
    uint64_t history; /* that this node wrote last; 0 = none */
    uint64_t
        vouched_sum; /* the link of it that it has written, or compared with its log */
    uint64_t damaged_sum; /* one that it could not read */
    uint64_t kept_sum;    /* the base before which everything has expired; 0 = none */
    struct pruner pruner;
    struct image_job job;
    struct past_mark job_mark; /* at which its image was begun */
    uint64_t job_began_ns;
    uint64_t image_after_ns; /* the last one has failed, for this reason */
    struct why image_failure;
    uint64_t log_bytes; /* past_log_bytes() at the last round */
    uint64_t end_sum,
        end_seen_ns; /* the history's last link, and since when it is known */

    struct past_mark mark;      /* of this round, as the next */
    struct catalog_chain chain; /* n = 0: a new history begins */
};

static struct link *incremental_newest(const struct incremental *k, bool base)
{
    for (size_t i = k->chain.n; i-- > 0;) {
        struct link *l = &k->chain.links[i];

        if (l->kind == LINK_BASE || (l->kind == LINK_DELTA && !base)) return l;
    }
    return NULL;
}

/* A running upload may finish: its data is committed, and the logs that follow it may be in the
 * store. */
static void incremental_end_image(struct incremental *k, bool stopping)
{
    if (k->job.step == IMAGE_IDLE) return;
    if (!stopping && k->job.step == IMAGE_UPLOAD && !image_job_wait(&k->job, 0)) return;
    if (k->job.step == IMAGE_UPLOAD) k->failed_image = k->job.link;
    image_job_reset(&k->job);
    if (k->job.corrupt_sum) k->damaged_sum = k->job.corrupt_sum;
}

/* Leadership is lost, or the node stops. */
static void incremental_rest(struct uploader_round *r, bool stopping)
{
    struct incremental *k = r->own;

    pruner_collect(&k->pruner, &k->catalog, true);
    incremental_end_image(k, stopping);
}

/* --- where the history ends --------------------------------------------------------- */

static enum err incremental_take_print(void *print, const struct raft_entry *e,
                                       uint64_t hash, bool skipped, struct why *why)
{
    uint8_t head[9] = {e->type};
    uint32_t crc;

    (void)hash, (void)skipped, (void)why;
    put_le64(head + 1, e->term);
    crc = crc32c(0, head, sizeof head);
    if (e->payload) crc = crc32c(crc, e->payload->data, e->payload->len);
    *(uint32_t *)print = crc | 1;
    return ERR_OK;
}

static uint32_t incremental_print(struct incremental *k, uint64_t index)
{
    uint32_t print = 0;
    const struct past_reader reader = {incremental_take_print, &print,
                                       &k->r->chore->stop};

    return past_read(node_past(k->node), index, index, &reader, NULL) ? 0 : print;
}

static uint64_t incremental_cluster(const struct incremental *k)
{
    return (rand_mix(k->mark.cluster_id) | UINT64_C(1) << 32) >> 32;
}

/* An old copy of the disks is the same cluster, with another past.  So a history goes on only
 * where its end is known to be ours. */
static bool incremental_is_foreign(struct incremental *k, const struct link *end)
{
    uint64_t hash = past_hash_at(node_past(k->node), end->to);
    uint32_t print;

    if (end->to > k->mark.index || (hash && end->hash && hash != end->hash)) return true;
    if (k->job.step == IMAGE_UPLOAD && end->sum == k->job.link.sum)
        k->vouched_sum = end->sum; /* listed while it is read back */
    if (end->sum == k->vouched_sum) return false;
    print = incremental_print(k, end->to);
    if (print && end->print && print != end->print) return true;
    if (!(hash && end->hash) && !(print && end->print)) return true;
    k->vouched_sum = end->sum;
    return false;
}

/* The one that it wrote last in this term; else the cluster's newest, by no clock. */
static void incremental_find_history(struct incremental *k)
{
    struct catalog_chain best = {0};

    for (struct catalog_chain h = {0}; catalog_next(&k->catalog, &h);) {
        if (h.links->history >> 32 != incremental_cluster(k)) continue;
        if (k->history
                ? h.links->history == k->history
                : !best.n || catalog_last(&h)->number > catalog_last(&best)->number)
            best = h;
    }
    k->chain = best;
}

/* After a listing, which may have added the damaged link. */
static void incremental_mark_damaged(struct incremental *k)
{
    bool changed = false;

    for (size_t i = 0; k->damaged_sum && i < k->catalog.n; i++) {
        struct link *l = &k->catalog.links[i];

        changed |= l->damaged != (l->sum == k->damaged_sum);
        l->damaged = l->sum == k->damaged_sum;
    }
    if (changed) catalog_judge(&k->catalog);
}

static enum err incremental_list_all(struct incremental *k, struct why *why)
{
    pruner_collect(&k->pruner, &k->catalog, true);
    k->scan.running = false;
    k->failed_log.sum = k->failed_image.sum = k->expiry_pause = 0;
    const enum err e = catalog_list(&k->catalog, k->r->store, k->r->config->name, why);

    k->scan_pause = k->catalog.n / LISTED_A_ROUND;
    return e;
}

static enum err incremental_look_up(struct incremental *k, struct link *failed,
                                    struct why *why)
{
    if (!failed->sum) return ERR_OK;
    const enum err e =
        scan_look_up(&k->catalog, k->r->store, k->r->config->name, failed, why);

    if (!e) failed->sum = 0;
    return e;
}

static bool incremental_has_failed_upload(const struct incremental *k)
{
    return k->failed_log.sum || k->failed_image.sum;
}

static bool incremental_page_is_due(struct incremental *k)
{
    if (!image_job_wait(&k->job, 0)) return false; /* logs must share the link already */
    if (k->scan_pause > 0) {
        k->scan_pause--;
        return false;
    }
    return k->scan.running || k->r->check_is_due ||
           uploader_needed_index(k->r) != k->mark.data_index;
}

/* Bring the catalog up to date. */
static enum err incremental_list(struct incremental *k, uint64_t term, struct why *why)
{
    enum err e = ERR_OK;

    pruner_collect(&k->pruner, &k->catalog, false);
    if (k->listed_term != term) {
        e = incremental_list_all(k, why);
    } else if (incremental_has_failed_upload(k)) {
        e = incremental_look_up(k, &k->failed_log, why);
        if (!e) e = incremental_look_up(k, &k->failed_image, why);
    } else if (incremental_page_is_due(k)) {
        e = scan_page(&k->scan, &k->catalog, k->r->store, k->r->config->name, why);
        k->scan_pause = (e ? k->catalog.n : k->scan.listed) / LISTED_A_ROUND;
    }
    incremental_mark_damaged(k);
    return e ? err_wrap(why, e, "listing what is there") : ERR_OK;
}

static enum err incremental_mark(struct incremental *k)
{
    enum err e = past_look(node_past(k->node), &k->mark);

    if (!k->r->config->defer_renewals) k->mark.data_index = k->mark.changed_index;
    return e;
}

/* The mark comes after the listing: so nothing there is ahead of a leader. */
static enum err incremental_begin(struct incremental *k, struct why *why)
{
    struct node_progress p;
    enum err e;

    node_progress(k->node, &p);
    if (p.term != k->mark.term) k->history = 0;
    if (p.term != k->job_mark.term) incremental_end_image(k, false);
    e = incremental_list(k, p.term, why);
    k->log_bytes = past_log_bytes(node_past(k->node));
    if (!e) e = incremental_mark(k);
    if (e) return e;
    if (k->mark.term != p.term) return ERR_NOT_LEADER;
    k->listed_term = p.term;
    incremental_find_history(k);
    if (k->chain.n && incremental_is_foreign(k, catalog_last(&k->chain))) {
        if (!k->image_after_ns)
            logger_warn(k->r->chore->logger, "uploader",
                        "history %016" PRIx64
                        " in %s ends with an entry that this node does "
                        "not know: it has left the log, or an old copy of the disks was "
                        "started. A new one begins",
                        k->chain.links->history, k->r->where);
        k->chain = (struct catalog_chain){0};
    }
    return ERR_OK;
}

/* --- objects ------------------------------------------------------------------------ */

static uint64_t incremental_new_history(const struct incremental *k)
{
    const bool recovered = k->mark.index >= LOG_INDEX_STEP;

    return origin_new_history((uint32_t)incremental_cluster(k), (uint32_t)rand_entropy(),
                              recovered ? ORIGIN_FILE
                                        : restorer_loaded_history(k->r->restorer));
}

/* What follows parent, or begins a history. */
static struct link incremental_next(struct incremental *k, const struct link *parent,
                                    uint64_t to, uint64_t hash, uint64_t time_ns)
{
    const struct link *image = incremental_newest(k, false);
    struct link l = {.history = parent ? parent->history : incremental_new_history(k),
                     .number =
                         parent ? parent->number + 1 : catalog_first_number(&k->catalog),
                     .time_ns = time_ns,
                     .to = to,
                     .hash = hash,
                     .print = incremental_print(k, to),
                     .made = k->made,
                     .kind = LINK_LOG};

    if (parent == NULL) return l;
    l.from = parent->to;
    l.image = parent->kind == LINK_LOG ? parent->image : parent->number;
    if (image)
        l.image = MAX(l.image, image->number); /* a delta that arrived after parent */
    l.parent = parent->sum;
    return l;
}

/* Is the place after the chain's last link reserved for the image in progress? */
static bool incremental_is_reserved(const struct incremental *k)
{
    return k->job.step >= IMAGE_PACK &&
           k->job.link.parent == catalog_last(&k->chain)->sum;
}

/* Move a log behind the image in progress. */
static void incremental_follow_image(struct link *log, const struct link *image)
{
    /* A link is a stray unless the next number has its checksum as parent. That is unknown
     * until the image is packed, so a number stays unused. */
    log->number = image->number + (image->sum ? 1 : 2);
    if (image->sum) log->parent = image->sum;
    /* A restore reads all images from a base to a delta, so a base that arrives late must not
     * land between them. This tells the next leader not to build on the older base. */
    if (image->kind == LINK_BASE) log->image = image->number;
}

static enum err incremental_open(struct incremental *k, struct object_writer *w,
                                 const struct link *l, const struct object_head *head,
                                 struct why *why)
{
    return object_begin(w, l, head, node_scratch_dir(k->node), !k->r->config->no_compress,
                        k->r->config->store.keys, why);
}

static enum err incremental_put_entry(void *w, const struct raft_entry *e, uint64_t hash,
                                      bool skipped, struct why *why)
{
    return object_put_entry(w, &(struct object_entry){*e, hash, skipped}, why);
}

/* From the end of the history on.  ERR_NOT_FOUND: this node's log does not lead on from
 * there. */
static enum err incremental_write_log(struct incremental *k, struct object_writer *w,
                                      uint64_t to, uint64_t hash, uint64_t time_ns,
                                      struct why *why)
{
    const struct past_reader reader = {incremental_put_entry, w, &k->r->chore->stop};
    const struct link *end = k->chain.n ? catalog_last(&k->chain) : NULL;
    const bool is_earlier = to < k->mark.barrier;
    /* No program can replay across the barrier, so a base must come between. */
    const uint64_t first =
        is_earlier ? k->mark.first_of_any : MAX(k->mark.first, k->mark.barrier + 1);
    struct link l;
    enum err e;

    if (!end || end->sum != k->vouched_sum || end->to + 1 < first)
        return why_set(why, ERR_NOT_FOUND, "the log begins later");
    l = incremental_next(k, end, to, hash, time_ns);
    if (is_earlier) l.made = k->earlier_made;
    if (incremental_is_reserved(k)) incremental_follow_image(&l, &k->job.link);
    e = incremental_open(k, w, &l, is_earlier ? &k->earlier_head : &k->head, why);
    if (!e) e = past_read(node_past(k->node), l.from + 1, to, &reader, why);
    return e ? e : object_end(w, why);
}

static enum err incremental_confirm(struct incremental *k, const struct past_mark *mark,
                                    struct why *why)
{
    enum err e;

    while ((e = past_confirm(node_past(k->node), mark)) == ERR_BUSY)
        if (!chore_sleep(k->r->chore, CONFIRM_LOOK_NS))
            return why_set(why, ERR_CANCELLED, "stopped");
    return e;
}

/* l is in the store now. A listing may have found it already. */
static enum err incremental_record(struct incremental *k, const struct link *l,
                                   struct why *why)
{
    if (!catalog_search(&k->catalog, l) && catalog_insert(&k->catalog, l, why))
        return why->code;
    k->history = l->history;
    k->r->bytes += l->size;
    incremental_find_history(k);
    if (catalog_last(&k->chain)->sum == l->sum) k->vouched_sum = l->sum;
    return ERR_OK;
}

static enum err incremental_upload_log(struct incremental *k,
                                       const struct object_writer *w, struct why *why)
{
    enum err e = incremental_confirm(k, &k->mark, why);

    if (e) return e;
    e = catalog_put(k->r->store, k->r->config->name, &w->link, w->fd, why);
    if (!e) e = incremental_record(k, &w->link, why);
    if (e) k->failed_log = w->link;
    return e;
}

/* Deferred lease renewals wait for the next change of data. The last object must hold no such change
 * itself, because its loss would go unnoticed. */
static bool incremental_defers_log(const struct incremental *k, const struct link *end)
{
    const struct past_mark *m = &k->mark;

    return end->kind == LINK_LOG && m->data_index <= end->from &&
           m->changed_index > end->from && m->index - end->to < DEFERRED_MAX;
}

/* When nothing has happened, one more says that its parent was there: else nobody would miss
 * the last one. */
static enum err incremental_add_log(struct incremental *k, struct why *why)
{
    const struct past_mark *m = &k->mark;
    const struct link *end = catalog_last(&k->chain);
    struct object_writer w = {0};
    enum err e;

    if (end->to > m->index) return ERR_OK; /* an image that was taken since */
    if (incremental_defers_log(k, end)) return ERR_OK;
    if (end->to == m->index && (k->r->bytes || k->job.step != IMAGE_IDLE ||
                                (end->kind == LINK_LOG && end->from == end->to)))
        return ERR_OK;
    e = incremental_write_log(k, &w, m->index, m->hash, m->time_ns, why);
    if (!e) e = incremental_upload_log(k, &w, why);
    object_writer_fini(&w);
    return e;
}

static enum err incremental_take_time(void *earliest_ns, const struct raft_entry *e,
                                      uint64_t hash, bool skipped, struct why *why)
{
    uint64_t *time_ns = earliest_ns;
    struct command c;
    struct arena a;

    (void)hash;
    if (skipped || !command_is_write(e->type)) return ERR_OK;
    arena_init(&a, 0);
    const enum err result = command_decode(&c, &a, e->type, e->payload, why);

    if (!result && c.time_ns) *time_ns = MIN(*time_ns, c.time_ns - 1);
    arena_fini(&a);
    return result;
}

/* Uploads the entries that the frozen program had yet to upload at the switch. Their state lasts until
 * the first write after the barrier. */
static enum err incremental_add_earlier_log(struct incremental *k, struct why *why)
{
    const struct past_mark *m = &k->mark;
    const struct link *end = k->chain.n ? catalog_last(&k->chain) : NULL;
    uint64_t time_ns = m->time_ns;
    const struct past_reader reader = {incremental_take_time, &time_ns,
                                       &k->r->chore->stop};
    struct object_writer w = {0};

    if (!end || end->made != k->earlier_made || end->to + 1 >= m->barrier ||
        m->index < m->barrier || k->job.step != IMAGE_IDLE)
        return ERR_OK;
    const uint64_t to = m->barrier - 1;
    enum err e = past_read(node_past(k->node), m->barrier, m->index, &reader, why);

    if (!e)
        e = incremental_write_log(k, &w, to, past_hash_at(node_past(k->node), to),
                                  MAX(time_ns, end->time_ns), why);
    if (!e) e = incremental_upload_log(k, &w, why);
    object_writer_fini(&w);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

/* --- images ------------------------------------------------------------------------- */

static bool incremental_has_passed(const struct incremental *k, const struct link *since,
                                   int64_t ns)
{
    uint64_t now_ns = k->mark.time_ns;

    /* One from the future is of a clock that was wrong. */
    return k->mark.data_index > since->to &&
           (now_ns > since->time_ns ? now_ns - since->time_ns
                                    : since->time_ns - now_ns) >= (uint64_t)ns;
}

/* Nothing that follows could be restored, or only by way of more and more entries. */
static bool incremental_is_broken(const struct incremental *k)
{
    const struct link *image = incremental_newest(k, false);

    return image == NULL || !image->whole || !catalog_images_are_linear(&k->chain);
}

static bool incremental_image_is_due(const struct incremental *k)
{
    const struct archive_config *c = k->r->config;
    const struct link *image = incremental_newest(k, false);

    return incremental_is_broken(k) || !catalog_last(&k->chain)->good ||
           image->made != k->made ||
           incremental_has_passed(k, image, c->delta_interval_ns) ||
           incremental_has_passed(k, incremental_newest(k, true), c->base_interval_ns);
}

/* Also when the deltas have become more to download than their base. */
static bool incremental_base_is_due(const struct incremental *k)
{
    const struct link *base = incremental_newest(k, true);
    uint64_t deltas = 0;

    if (incremental_is_broken(k) || base->made != k->made) return true;
    for (const struct link *l = base; l <= catalog_last(&k->chain); l++)
        if (l->kind == LINK_DELTA) deltas += l->size;
    return deltas > base->size ||
           incremental_has_passed(k, base, k->r->config->base_interval_ns);
}

/* Begin the image's file, and write the log that leads to it if this node has the entries. */
static enum err incremental_open_image(struct incremental *k, struct object_writer *log,
                                       const struct snapshot_meta *m, enum link_kind kind,
                                       struct why *why)
{
    const struct link *parent = k->chain.n ? catalog_last(&k->chain) : NULL;
    uint64_t time_ns = m->time_ns > k->mark.time_ns ? m->time_ns : k->mark.time_ns;
    struct object_head head = k->head;
    struct link l;

    if (parent && parent->to < m->index) {
        enum err e =
            incremental_write_log(k, log, m->index, m->effect_hash, time_ns, why);

        if (e && e != ERR_NOT_FOUND) return e;
        if (!e) parent = &log->link;
    }
    l = incremental_next(k, parent, m->index, m->effect_hash, time_ns);
    l.kind = kind;
    head.meta = *m;
    head.image_sum = kind == LINK_DELTA ? k->job.known.image_sum : 0;
    return incremental_open(k, &k->job.writer, &l, &head, why);
}

/* It has all that was applied at the mark, which is made anew for it. */
static enum err incremental_open_snapshot(struct incremental *k,
                                          struct snapshot_reader **out, struct why *why)
{
    struct chore_request q = {.snapshot = {.trailing = 0}};
    uint64_t term = k->mark.term;
    enum err e = incremental_mark(k);

    if (e || k->mark.term != term) return ERR_NOT_LEADER;
    e = chore_ask(k->r->chore, serve_snapshot, &q, why);
    if (!e || e == ERR_NOTHING)
        e = snapshot_reader_open(past_snapshots(node_past(k->node)), out, why);
    return e ? err_wrap(why, e, "taking a snapshot") : ERR_OK;
}

static void incremental_say_image(const struct incremental *k, const struct link *l)
{
    struct logger *logger = k->r->chore->logger;

    logger_info(logger, "uploader",
                "history %016" PRIx64 " has a new %s, at entry %" PRIu64, l->history,
                link_kind_name(l->kind), l->to);
    if (l->image && l->from < l->to && l->from + 1 != k->mark.barrier)
        logger_warn(logger, "uploader",
                    "entries %" PRIu64 " to %" PRIu64
                    " had left the log before they could be uploaded: no point among "
                    "them can be restored",
                    l->from + 1, l->to);
}

static enum err incremental_pack_image(struct incremental *k, enum link_kind kind,
                                       struct why *why)
{
    struct snapshot_reader *reader = NULL;
    struct object_writer log = {0};
    enum err e = incremental_open_snapshot(k, &reader, why);

    k->job_mark = k->mark;
    if (!e) e = incremental_open_image(k, &log, snapshot_reader_meta(reader), kind, why);
    if (e)
        snapshot_reader_close(reader);
    else
        e = image_job_pack(&k->job, reader, why);
    if (!e && log.link.sum) e = incremental_upload_log(k, &log, why);
    object_writer_fini(&log);
    return e;
}

static enum err incremental_begin_image(struct incremental *k, struct why *why)
{
    const struct link *image = incremental_newest(k, false);

    if (incremental_base_is_due(k)) return incremental_pack_image(k, LINK_BASE, why);
    if (image_job_knows(&k->job, image))
        return incremental_pack_image(k, LINK_DELTA, why);
    k->job_mark = k->mark;
    return image_job_learn(&k->job, incremental_newest(k, true), image, why);
}

/* The job's step has ended: start the next, or finish the image. */
static enum err incremental_advance_image(struct incremental *k, struct why *why)
{
    struct image_job *job = &k->job;
    enum err e = job->result.code;

    if (job->corrupt_sum) {
        logger_warn(k->r->chore->logger, "uploader", "%s: %s; a base is uploaded",
                    k->r->where, job->result.text);
        k->damaged_sum = job->corrupt_sum;
        incremental_mark_damaged(k);
    }
    if (job->step == IMAGE_LEARN && (job->corrupt_sum || e == ERR_UNSUPPORTED))
        return incremental_pack_image(k, LINK_BASE, why);
    if (e && job->step == IMAGE_UPLOAD) k->failed_image = job->link;
    if (e) return why_set(why, e, "%s", job->result.text);
    if (job->step == IMAGE_LEARN) return incremental_begin_image(k, why);
    if (job->step == IMAGE_PACK) {
        e = incremental_confirm(k, &k->job_mark, why);
        return e ? e : image_job_upload(job, why);
    }
    e = incremental_record(k, &job->link, why);
    if (e) {
        k->failed_image = job->link;
        return e;
    }
    incremental_say_image(k, &job->link);
    k->r->began_ns = MIN(k->r->began_ns, k->job_began_ns);
    k->image_after_ns = 0;
    image_job_reset(job);
    return ERR_OK;
}

/* Could a log that is uploaded now be restored without the image in progress? */
static bool incremental_logs_may_pass(const struct incremental *k)
{
    const struct link *image = &k->job.link;

    if (k->chain.n == 0 || !catalog_last(&k->chain)->good) return false;
    return k->job.step == IMAGE_LEARN || (image->history == k->chain.links->history &&
                                          image->parent && image->from == image->to);
}

/* Advance the image as far as its steps have ended. The round that begins it waits a little,
 * which suffices for a small one. */
static enum err incremental_await_image(struct incremental *k, struct why *why)
{
    const uint64_t until_ns =
        k->job_began_ns + (uint64_t)MIN(k->r->config->interval_ns / 4, IMAGE_WAIT_NS);
    enum err e = ERR_OK;

    while (!e && k->job.step != IMAGE_IDLE) {
        if (image_job_wait(&k->job, IMAGE_LOOK_MS))
            e = incremental_advance_image(k, why);
        else if (atomic_load(&k->r->chore->stop))
            e = why_set(why, ERR_CANCELLED, "stopped");
        else if (incremental_logs_may_pass(k) && chore_now_ns() >= until_ns)
            break;
    }
    return e;
}

/* A store that lists but takes nothing must not have the node copy its data all the time. Waiting
 * for a store in an outage costs nothing, so only the time to pack counts then. */
static uint64_t incremental_image_pause_ns(const struct incremental *k, enum err e)
{
    const bool outage = e == ERR_UNREACHABLE || e == ERR_TIMEOUT;
    const uint64_t end_ns =
        outage ? MAX(k->job.packed_ns, k->job_began_ns) : chore_now_ns();

    return IMAGE_PAUSES * (end_ns - k->job_began_ns);
}

static enum err incremental_add_image(struct incremental *k, struct why *why)
{
    uint64_t now_ns = chore_now_ns();
    enum err e = ERR_OK;

    if (k->job.step == IMAGE_IDLE) {
        if (now_ns < k->image_after_ns)
            return why_set(why, k->image_failure.code, "%s", k->image_failure.text);
        k->job_began_ns = now_ns;
        e = incremental_begin_image(k, why);
    } else if (k->job_mark.term != k->mark.term) {
        return ERR_OK; /* an upload of an earlier term: incremental_end_image() ends it */
    }
    if (!e) e = incremental_await_image(k, why);
    if (!e) return ERR_OK;
    image_job_reset(&k->job);
    k->image_after_ns = e != ERR_NOT_LEADER && e != ERR_BUSY
                            ? chore_now_ns() + incremental_image_pause_ns(k, e)
                            : 0;
    k->image_failure = *why;
    k->image_failure.code = e;
    return e;
}

/* --- a round ------------------------------------------------------------------------ */

/* While an image is in progress or failing, a listed base may be corrupt and must not displace a
 * good one. So only a settled round expires more, and the others continue its deletions. */
static void incremental_expire(struct incremental *k, bool settled)
{
    const struct archive_config *c = k->r->config;
    struct catalog_keep keep = {.for_ns = (uint64_t)c->keep_for_ns,
                                .bases = c->keep_bases,
                                .base_sum = settled ? 0 : k->kept_sum};

    if (!settled && !k->kept_sum) return;
    if (k->end_sum != catalog_last(&k->chain)->sum) {
        k->end_sum = catalog_last(&k->chain)->sum;
        k->end_seen_ns = chore_now_ns();
    }
    if (!pruner_is_ready(&k->pruner)) return;
    if (k->expiry_pause > 0) {
        k->expiry_pause--;
        return;
    }
    keep.rested_ns = chore_now_ns() - k->end_seen_ns;
    k->kept_sum = catalog_expire(&k->catalog, &k->chain, &keep, k->mark.time_ns,
                                 pruner_add, &k->pruner);
    if (!pruner_start(&k->pruner)) k->expiry_pause = k->catalog.n / AGED_A_ROUND;
}

/* The entries go on while an image cannot be made. */
static enum err incremental_go_on(struct incremental *k, struct why *why)
{
    bool due = k->job.step != IMAGE_IDLE || incremental_image_is_due(k);
    enum err e = due ? incremental_add_image(k, why) : ERR_OK;
    struct why log = {0};

    if (k->job.step != IMAGE_IDLE && !incremental_logs_may_pass(k)) return ERR_NOTHING;
    if (k->chain.n == 0 || incremental_has_failed_upload(k) || e == ERR_NOT_LEADER)
        return e;
    log.code = incremental_add_log(k, &log);
    if (e) return e;
    if (log.code == ERR_NOT_FOUND && !due) e = incremental_add_image(k, why);
    if (log.code == ERR_NOT_FOUND && k->job.step != IMAGE_IDLE) return ERR_NOTHING;
    if (log.code == ERR_NOT_FOUND && !due) return e;
    return log.code ? why_set(why, log.code, "%s", log.text) : ERR_OK;
}

static enum err incremental_round(struct uploader_round *r, struct why *why)
{
    struct incremental *k = r->own;
    enum err e = incremental_begin(k, why);

    /* A database that nobody has written to is never the newest backup. */
    if (!e && k->mark.changed_index > 0) {
        e = incremental_add_earlier_log(k, why);
        if (!e) e = incremental_go_on(k, why);
        if (!e) r->index = catalog_last(&k->chain)->to;
        /* Every round that adds objects also deletes, or expired ones would pile up. */
        if (!e)
            incremental_expire(k, k->job.step == IMAGE_IDLE);
        else if (e != ERR_NOT_LEADER && r->bytes > 0 && !incremental_has_failed_upload(k))
            incremental_expire(k, false);
    }
    r->fault = pruner_fault(&k->pruner);
    if (!e && r->bytes == 0)
        metrics_add(r->chore->metrics, METRIC_uploader_num_uploads_skipped, 1);
    /* Snapshots wait for a load, which is no failure. */
    return e == ERR_NOT_LEADER || (e == ERR_BUSY && r->bytes > 0) ? ERR_NOTHING : e;
}

static bool incremental_is_urgent(struct uploader_round *r)
{
    struct incremental *k = r->own;
    struct node_progress p;

    if (k->job.step != IMAGE_IDLE && image_job_wait(&k->job, 0)) return true;
    node_progress(k->node, &p);
    return p.leader && p.caught_up &&
           (p.term != k->mark.term ||
            past_log_bytes(node_past(k->node)) - k->log_bytes >= URGENT_BYTES);
}

/* Fills the head of the objects that this SQLite writes, and returns their `made`. */
static uint32_t incremental_describe(const struct incremental *k,
                                     struct object_head *head, const char *sqlite)
{
    const struct net_settings *settings = past_settings(node_past(k->node));
    const struct archive_config *c = k->r->config;
    uint8_t rest[9] = {settings->foreign_keys};

    head->extensions = settings->extensions;
    head->foreign_keys = settings->foreign_keys;
    snprintf(head->sqlite, sizeof head->sqlite, "%s", sqlite);
    put_le64(rest + 1, settings->extensions);
    /* New recipients get a new base, so that restoring from there on needs no old key. */
    return crc32c(crc32c(0, rest, sizeof rest), sqlite, strlen(sqlite)) ^
           (c->store.keys ? age_recipients_checksum(c->store.keys) : 0);
}

static enum err incremental_start(struct uploader_round *r, struct why *why)
{
    struct incremental *k = r->own = calloc(1, sizeof *k);
    const char *predecessor =
        past_options(node_past(r->chore->node))->succession.predecessor;

    if (k == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    k->r = r;
    k->node = r->chore->node;
    k->made = incremental_describe(k, &k->head, db_sqlite_version());
    if (predecessor)
        k->earlier_made = incremental_describe(k, &k->earlier_head, predecessor);
    past_keep_log(node_past(k->node)); /* on all nodes: any may lead next */
    const enum err e = image_job_init(&k->job, r->config, why);
    const enum err pruning = pruner_init(&k->pruner, r->config, r->chore->logger, why);

    return pruning ? pruning : e;
}

static void incremental_end(void *own)
{
    struct incremental *k = own;

    catalog_fini(&k->catalog);
    pruner_fini(&k->pruner);
    image_job_fini(&k->job);
    free(k);
}

const struct uploader_mode incremental_backups = {.start = incremental_start,
                                                  .round = incremental_round,
                                                  .is_urgent = incremental_is_urgent,
                                                  .rest = incremental_rest,
                                                  .end = incremental_end};

/* --- restoring ---------------------------------------------------------------------- */

enum err incremental_fetch(struct restorer_fetch *f, struct why *why)
{
    const struct node_options *node = past_options(node_past(f->chore->node));
    const struct archive_config *c = f->config;
    struct replay_options o = {.from = {f->store, c->name, (uint64_t)c->timeout_ns},
                               .listed = &f->listed,
                               .until_is_kept = true,
                               .path = f->path,
                               .extensions = node->extensions,
                               .n_extensions = node->n_extensions,
                               .extensions_id =
                                   past_settings(node_past(f->chore->node))->extensions,
                               .has_predecessor = node->succession.predecessor != NULL,
                               .stop = &f->chore->stop,
                               .logger = f->chore->logger};
    struct replay_result result = {0};
    char text[REPLAY_TEXT_MAX];
    enum err e = link_parse_until(&o.until, c->until, c->history, why);

    if (!e) e = replay_restore(&result, &o, why);
    f->bytes = result.bytes;
    f->mistaken = result.ambiguous;
    if (e && !result.is_earlier) return e;
    f->history = result.history;
    if (e) return earlier_chain_fetch(f, why);
    replay_describe(text, &result);
    logger_info(o.logger, "restore", "the backup is %s", text);
    return ERR_OK;
}
