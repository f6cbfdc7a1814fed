/* SPDX-License-Identifier: MIT */
/* full: each backup is a whole SQLite file, as the reference makes and reads them
 * [backup#automatic-backups]. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/backup/age/keys.h"
#include "core/backup/store/names.h"
#include "core/backup/store/packing.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/backup/jobs/restorer.h"
#include "core/backup/jobs/uploader.h"
#include "core/db/engine/uploads.h"
#include "core/node/runtime/node.h"
#include "core/node/duties/past.h"

enum { COPY_RETRIES = 10, COPY_PAUSE_NS = 500000000, APPLIED_LOOK_NS = 5000000 };

struct full_object {
    char version[STORE_VERSION_MAX]; /* "" = not told */
    uint64_t sum;                    /* of its bytes */
};

struct full {
    char name[STORE_NAME_MAX + 1];   /* of the object that has the round's index, */
    struct full_object last;         /* and which that is */
    char newest[STORE_NAME_MAX + 1]; /* timestamped name that was listed or uploaded */
    bool has_kept_for_stop;          /* PATH.before-stop has the last scheduled backup */
    bool tried;                      /* to upload, in this process */
};

static uint64_t full_sum(uint64_t size, uint32_t crc)
{
    return size << 32 | crc;
}

/* --- the copy --------------------------------------------------------------------- */

/* An entry counts as a change while it is still at work: a copy would lack it. */
static enum err full_wait_applied(struct chore *c, uint64_t index, struct why *why)
{
    struct node_progress p;

    do {
        node_progress(c->node, &p);
        if (!p.leader) return why_set(why, ERR_NOTHING, "not leader");
        if (p.applied_index >= index) return ERR_OK;
    } while (chore_sleep(c, APPLIED_LOOK_NS));
    return why_set(why, ERR_CANCELLED, "stopped");
}

struct full_copy {
    struct store_put put;
    struct virtual_file *image; /* instead of put.fd, until it is packed */
};

static struct readable full_content(const struct full_copy *copy)
{
    return (struct readable){copy->put.fd, copy->image};
}

static bool full_is_packed(const struct uploader_round *r)
{
    return !r->config->no_compress || r->config->store.keys;
}

static enum err full_copy(struct uploader_round *r, struct full_copy *copy,
                          struct why *why)
{
    enum err e;

    for (int retries = 0;; retries++) {
        struct chore_request q = {
            .backup = {.format = r->config->vacuum ? DB_BACKUP_VACUUM : DB_BACKUP_WAL,
                       .streams = full_is_packed(r),
                       .fd = -1}};

        e = chore_ask(r->chore, serve_backup, &q, why);
        copy->put.fd = q.backup.fd;
        copy->put.size = q.backup.size;
        copy->image = q.backup.image;
        if (e == ERR_NOT_LEADER || e == ERR_NO_LEADER) return ERR_NOTHING;
        if ((e != ERR_BUSY && e != ERR_NOT_READY && e != ERR_TIMEOUT) ||
            retries == COPY_RETRIES || !chore_sleep(r->chore, COPY_PAUSE_NS))
            break;
    }
    metrics_add(r->chore->metrics,
                e ? METRIC_store_num_provider_provides_fail
                  : METRIC_store_num_provider_provides,
                1);
    return e ? err_wrap(why, e, "copying the database") : ERR_OK;
}

static enum err full_pack(struct uploader_round *r, struct full_copy *copy, uint64_t *sum,
                          struct why *why)
{
    struct packing_file packed = {.dir = node_scratch_dir(r->chore->node),
                                  .stop = &r->chore->stop};
    enum err e = io_scratch_file(&packed.fd, packed.dir, why);

    if (e) return e;
    e = packing_pack(&packed, full_content(copy), copy->put.size, !r->config->no_compress,
                     r->config->store.keys, why);
    readable_close(full_content(copy));
    copy->image = NULL;
    copy->put.fd = packed.fd;
    copy->put.size = packed.size;
    *sum = full_sum(packed.size, packed.crc32c);
    return e ? err_wrap(why, e, "%s the copy",
                        r->config->no_compress ? "encrypting" : "compressing")
             : ERR_OK;
}

/* Of one that is not packed. */
static enum err full_sum_copy(struct uploader_round *r, const struct store_put *copy,
                              uint64_t *sum, struct why *why)
{
    uint8_t piece[64 << 10];
    uint32_t crc = 0;

    for (uint64_t at = 0, n; at < copy->size; at += n) {
        n = copy->size - at < sizeof piece ? copy->size - at : sizeof piece;
        if (atomic_load(&r->chore->stop)) return why_set(why, ERR_CANCELLED, "stopped");
        if (io_read_all(copy->fd, (int64_t)at, piece, n) != (int64_t)n)
            return why_set(why, ERR_IO, "the copy of the database cannot be read");
        crc = crc32c(crc, piece, n);
    }
    *sum = full_sum(copy->size, crc);
    return ERR_OK;
}

/* --- what the store has ----------------------------------------------------------- */

struct likeness {
    const struct full_copy *copy;
    uint64_t at;
};

/* SQLite's header counts how often the file was changed, which differs from node to node. */
static bool full_is_counter(uint64_t at)
{
    return (at >= 24 && at < 28) || (at >= 40 && at < 44) || (at >= 92 && at < 100);
}

static enum err full_compare(void *arg, const void *data, size_t len, struct why *why)
{
    struct likeness *l = arg;
    const uint8_t *theirs = data;
    uint8_t ours[16 << 10];

    for (size_t n; len > 0; len -= n, theirs += n, l->at += n) {
        n = len < sizeof ours ? len : sizeof ours;
        if (readable_read(full_content(l->copy), l->at, ours, n, NULL))
            return why_set(why, ERR_CONFLICT, "it is longer");
        for (size_t i = 0; i < n && l->at + i < 100; i++)
            if (full_is_counter(l->at + i)) ours[i] = theirs[i];
        if (memcmp(ours, theirs, n) != 0) return why_set(why, ERR_CONFLICT, "it differs");
    }
    return ERR_OK;
}

/* An index does not prove it: a cluster that was restored counts anew, and an upload may have
 * been found wanting. */
static bool full_is_there(struct uploader_round *r, struct full *f,
                          const struct full_copy *copy)
{
    struct likeness l = {.copy = copy};
    char id[STORE_ID_MAX + 1], name[STORE_NAME_MAX + 1];
    struct packing_object got = {0};
    struct full_object there;
    struct why why = {0};
    enum err e = store_id(r->store, r->config->name, id, &why);

    if (e && e != ERR_CANCELLED) {
        logger_info(r->chore->logger, "uploader", "failed to get current ID from %s: %s",
                    r->where, why.text);
        metrics_add(r->chore->metrics, METRIC_uploader_num_sum_get_fail, 1);
    }
    if (e || strcmp(id, copy->put.id) != 0) return false;
    e = names_newest(r->store, r->config, "", name, &why);
    if (!e) e = store_version(r->store, name, there.version, &why);
    if (!e)
        e = packing_get(r->store, name, &(struct store_sink){full_compare, &l}, &got,
                        &why);
    if (e || l.at != copy->put.size || got.packed == r->config->no_compress ||
        got.stored.encrypted != (r->config->store.keys != NULL))
        return false;
    there.sum = full_sum(got.stored.bytes, got.stored.crc32c);
    memcpy(f->name, name, sizeof name);
    memcpy(f->newest, name, sizeof name);
    f->last = there;
    return true;
}

/* Nothing was written.  The object may be gone all the same, or somebody may have replaced it:
 * ERR_STALE. */
static enum err full_look(struct uploader_round *r, const struct full *f, struct why *why)
{
    char version[STORE_VERSION_MAX];
    enum err e = store_version(r->store, f->name, version, why);

    if (e == ERR_NOT_FOUND || (!e && strcmp(version, f->last.version) != 0)) {
        logger_warn(r->chore->logger, "uploader",
                    "the last backup in %s was %s: uploading it again", r->where,
                    e ? "removed" : "replaced");
        r->index = 0;
        return ERR_STALE;
    }
    return e ? err_wrap(why, e, "looking for the last backup") : ERR_OK;
}

/* --- the backup of another cluster ------------------------------------------------ */

static bool full_replaces(const struct uploader_round *r)
{
    return !r->config->timestamp && !r->config->store.no_read_back;
}

/* An object goes without a copy only if its bytes are known to be of this cluster's own past.
 * No index and no name of a cluster shows that: an old copy of the disks has the same. */
static bool full_is_ours(struct uploader_round *r, const struct full *f, uint64_t sum)
{
    struct uploads known;

    past_uploads(node_past(r->chore->node), &known);
    return sum == f->last.sum || sum == restorer_loaded_sum(r->restorer) ||
           uploads_has(&known, sum);
}

/* Stands among the known sums while no scheduled round has seen the object that a stop uploaded. */
static uint64_t full_stop_mark(uint64_t sum)
{
    return ~sum;
}

static bool full_is_from_stop(struct uploader_round *r, uint64_t sum)
{
    struct uploads known;

    past_uploads(node_past(r->chore->node), &known);
    return uploads_has(&known, full_stop_mark(sum));
}

/* Before the upload: whoever leads next knows the object, whether that has come about or not. */
static enum err full_announce(struct uploader_round *r, const struct full *f,
                              uint64_t there, uint64_t next, struct why *why)
{
    struct chore_request q = {.query = {.request = NULL}};
    uint8_t bytes[UPLOADS_BYTES];
    struct uploads known;
    enum err e;

    past_uploads(node_past(r->chore->node), &known);
    for (int i = 0; i < UPLOADS_KEPT; i++)
        if (known.sums[i] == full_stop_mark(next)) known.sums[i] = 0;
    uploads_add(&known, there);
    if (f->has_kept_for_stop) uploads_add(&known, full_stop_mark(next));
    uploads_add(&known, next);
    uploads_encode(bytes, &known);
    q.query.write.request = blob_copy(bytes, sizeof bytes);
    if (!q.query.write.request) return why_set(why, ERR_NOMEM, "out of memory");
    e = chore_ask(r->chore, serve_propose_marker, &q, why);
    blob_unref(q.query.write.request);
    /* A log that does not get on is no reason to have no backup. */
    return !e || e == ERR_TIMEOUT ? ERR_OK : ERR_NOTHING;
}

struct aside {
    struct packing_file file;
    uint32_t crc;
};

static enum err full_take_aside(void *arg, const void *data, size_t len, struct why *why)
{
    struct aside *a = arg;

    a->crc = crc32c(a->crc, data, len);
    return packing_write(&a->file, data, len, why);
}

/* For keys that cannot write a copy to the store. */
static enum err full_keep_locally(struct uploader_round *r, const struct aside *a,
                                  struct why *why)
{
    char name[sizeof "replaced-backup-12345678"];
    const char *dir = past_options(node_past(r->chore->node))->data_dir;
    const struct store_options options = {.type = STORE_FILE, .dir = dir};
    const struct store_put put = {.name = name, .fd = a->file.fd, .size = a->file.size};
    struct store *local = NULL;
    enum err e = io_ask_room(dir, a->file.size, why);

    snprintf(name, sizeof name, "replaced-backup-%08" PRIx32, a->crc);
    if (!e) e = store_open(&local, &options, &r->chore->stop, why);
    if (!e) e = store_put(local, &put, why);
    store_close(local);
    if (e) return e;
    logger_warn(
        r->chore->logger, "uploader",
        "the backup in %s is not known to be of this cluster, and the keys cannot "
        "write %.100s.*: before it is replaced, it was saved as %s/%s",
        r->where, r->config->name, dir, name);
    return ERR_OK;
}

/* The copy is named after its bytes: however often this is begun, there is one. */
static enum err full_set_aside(struct uploader_round *r, const struct aside *a,
                               struct why *why)
{
    char name[STORE_NAME_MAX + 1], where[STORE_WHERE_MAX], version[STORE_VERSION_MAX];
    const struct store_put put = {.name = name, .fd = a->file.fd, .size = a->file.size};
    enum err e;

    snprintf(name, sizeof name, "%.1000s.replaced-%08" PRIx32, r->config->name, a->crc);
    store_where(r->store, name, where);
    e = store_put(r->store, &put, why);
    if (!e)
        logger_warn(r->chore->logger, "uploader",
                    "the backup in %s is not known to be of this cluster: before it is "
                    "replaced, it was set aside as %s",
                    r->where, where);
    /* Keys that were made for the reference may be good for the one object alone. */
    if (e != ERR_UNAUTHORIZED ||
        store_version(r->store, name, version, NULL) != ERR_UNAUTHORIZED ||
        store_version(r->store, r->config->name, version, NULL))
        return e;
    return full_keep_locally(r, a, why);
}

/* An operator who stops the node after a mistake needs the last scheduled backup, also after
 * further stops. */
static enum err full_keep_for_stop(struct uploader_round *r, struct full *f,
                                   const struct aside *a, struct why *why)
{
    char name[STORE_NAME_MAX + 1], where[STORE_WHERE_MAX];
    const struct store_put put = {.name = name, .fd = a->file.fd, .size = a->file.size};

    snprintf(name, sizeof name, "%.1000s.before-stop", r->config->name);
    store_where(r->store, name, where);
    const enum err e = full_is_from_stop(r, full_sum(a->file.size, a->crc))
                           ? ERR_OK
                           : store_put(r->store, &put, why);

    if (e) return e;
    f->has_kept_for_stop = true;
    logger_info(r->chore->logger, "uploader", "the last scheduled backup is kept as %s",
                where);
    return ERR_OK;
}

/* See to it that what is there may be replaced.  Its sum is 0 unless it is ours.
 * ERR_NOT_FOUND: nothing is. */
static enum err full_take_over(struct uploader_round *r, struct full *f,
                               struct full_object *there, struct why *why)
{
    struct aside a = {
        .file = {.dir = node_scratch_dir(r->chore->node), .stop = &r->chore->stop}};
    const bool keeps_ours = r->is_final && !f->has_kept_for_stop;
    enum err e = store_version(r->store, r->config->name, there->version, why);

    /* To keys that may not list, what is missing is forbidden. */
    if (e) return e == ERR_UNAUTHORIZED ? ERR_NOT_FOUND : e;
    if (!keeps_ours && *there->version && strcmp(there->version, f->last.version) == 0) {
        there->sum = f->last.sum;
        return ERR_OK;
    }
    e = io_scratch_file(&a.file.fd, a.file.dir, why);
    if (e) return e;
    e = store_get(r->store, r->config->name, &(struct store_sink){full_take_aside, &a},
                  why);
    if (!e && full_is_ours(r, f, full_sum(a.file.size, a.crc))) {
        there->sum = full_sum(a.file.size, a.crc);
        if (keeps_ours) e = full_keep_for_stop(r, f, &a, why);
    } else if (!e) {
        e = full_set_aside(r, &a, why);
    }
    close(a.file.fd);
    return e;
}

/* *version: as store_replace() takes it; it may point into there. */
static enum err full_make_way(struct uploader_round *r, struct full *f,
                              struct full_object *there, const char **version,
                              struct why *why)
{
    enum err e;

    *version = r->config->store.no_read_back ? NULL : "";
    if (!full_replaces(r)) return ERR_OK;
    e = full_take_over(r, f, there, why);
    if (!e) *version = *there->version ? there->version : NULL;
    if (!e || e == ERR_NOT_FOUND) return ERR_OK;
    return err_wrap(why, e, "keeping %s, in %.100s.*",
                    r->is_final ? "the last backup"
                                : "what another cluster may have left",
                    r->config->name);
}

/* --- a round ---------------------------------------------------------------------- */

/* Look for timestamped names after the newest known one. A restore needs the same listing. */
static void full_list(struct uploader_round *r, struct full *f)
{
    char newest[STORE_NAME_MAX + 1];
    struct why why = {0};
    const enum err e = names_newest(r->store, r->config, f->newest, newest, &why);

    if (!e) memcpy(f->newest, newest, sizeof newest);
    if (!e || e == ERR_NOT_FOUND) {
        r->fault.code = ERR_OK;
    } else if (e == ERR_INVALID) {
        r->fault = why;
        (void)err_wrap(&r->fault, e,
                       "backups are uploaded, but a restore cannot find them");
    } else if (e != ERR_CANCELLED) {
        logger_warn(r->chore->logger, "uploader",
                    "cannot see whether %s has a backup with a later time: %s", r->where,
                    why.text);
    }
}

/* By the cluster's time, and behind all that are there: a later backup is the newest whatever a
 * clock has said [A6].  The look comes after the listing, so no former leader passes its
 * successor. */
static enum err full_name(struct uploader_round *r, struct full *f,
                          char name[STORE_NAME_MAX + 1], struct why *why)
{
    struct past_mark mark = {0};

    if (!r->config->timestamp) return names_now(r->config, 0, "", name, why);
    if (!r->config->store.no_read_back) full_list(r, f);
    for (int retries = 0; past_look(node_past(r->chore->node), &mark); retries++)
        if (retries == COPY_RETRIES || !chore_sleep(r->chore, COPY_PAUSE_NS))
            return why_set(why, ERR_NOTHING, "not leader");
    return names_now(r->config, mark.time_ns, f->newest, name, why);
}

static enum err full_upload(struct uploader_round *r, struct full *f,
                            struct full_copy *content, struct why *why)
{
    struct store_put *copy = &content->put;
    struct full_object there = {.sum = 0}, made = {.sum = 0};
    char name[STORE_NAME_MAX + 1];
    const char *version = NULL;
    bool as_is = !full_is_packed(r);
    enum err e = as_is ? ERR_OK : full_pack(r, content, &made.sum, why);

    if (!e) e = full_make_way(r, f, &there, &version, why);
    if (!e && full_replaces(r)) {
        if (as_is) e = full_sum_copy(r, copy, &made.sum, why);
        if (!e) e = full_announce(r, f, there.sum, made.sum, why);
    }
    if (!e) e = full_name(r, f, name, why);
    if (e) return e;
    /* Packing and retries take time, and without read-back the upload has no condition. */
    if (!uploader_leads(r)) return why_set(why, ERR_NOTHING, "not leader");
    copy->name = name;
    e = store_replace(r->store, copy, version, made.version, why);
    copy->name = NULL;
    if (e == ERR_EXISTS)
        return err_wrap(why, e, "another uploader has just replaced the backup");
    if (e) return e;
    memcpy(f->name, name, sizeof name);
    memcpy(f->newest, name, sizeof name);
    f->last = made;
    r->bytes = copy->size;
    return ERR_OK;
}

/* An age file does not name its recipients. The ID does, so a rotation uploads again. */
static void full_id(char id[STORE_ID_MAX + 1], uint64_t index,
                    const struct age_keys *keys)
{
    if (keys)
        snprintf(id, STORE_ID_MAX + 1, "%" PRIu64 "age%08" PRIx32, index,
                 age_recipients_checksum(keys));
    else
        snprintf(id, STORE_ID_MAX + 1, "%" PRIu64, index);
}

static enum err full_back_up(struct uploader_round *r, struct full *f, uint64_t index,
                             struct why *why)
{
    char id[STORE_ID_MAX + 1];
    struct full_copy copy = {.put = {.fd = -1, .id = id}};
    enum err e = full_wait_applied(r->chore, index, why);

    full_id(id, index, r->config->store.keys);
    if (!e) e = full_copy(r, &copy, why);
    if (e) return e;
    if (!f->tried && full_is_there(r, f, &copy)) {
        metrics_add(r->chore->metrics, METRIC_uploader_num_uploads_skipped_id, 1);
        if (!r->is_final && full_is_from_stop(r, f->last.sum))
            e = full_announce(r, f, 0, f->last.sum, why);
    } else {
        e = full_upload(r, f, &copy, why);
    }
    f->tried = true;
    readable_close(full_content(&copy));
    if (!e) r->index = index;
    return e;
}

/* A database that nobody has written to never takes the place of a backup.  That is a success
 * only if the store answers. */
static enum err full_probe(struct uploader_round *r, struct why *why)
{
    char id[STORE_ID_MAX + 1];
    enum err e = store_id(r->store, r->config->name, id, why);

    if (e == ERR_UNAUTHORIZED)
        return ERR_NOTHING; /* keys that cannot list, or wrong ones */
    return e && e != ERR_NOT_FOUND ? err_wrap(why, e, "looking for the store") : ERR_OK;
}

static enum err full_round(struct uploader_round *r, struct why *why)
{
    uint64_t index = uploader_needed_index(r);
    enum err e = ERR_OK;

    metrics_add(r->chore->metrics, METRIC_store_num_provider_checks, 1);
    if (r->is_final && !r->config->timestamp && r->config->store.no_read_back)
        return why_set(why, ERR_UNSUPPORTED,
                       "with no_read_back, a stop does not replace the last backup, "
                       "which it cannot copy");
    if (index > r->index) return full_back_up(r, r->own, index, why);
    if (r->check_is_due && r->fault.code) full_list(r, r->own);
    if (r->check_is_due && index == 0)
        e = full_probe(r, why);
    else if (r->check_is_due && !r->config->store.no_read_back)
        e = full_look(r, r->own, why);
    if (e == ERR_STALE) return full_back_up(r, r->own, index, why);
    if (!e) metrics_add(r->chore->metrics, METRIC_uploader_num_uploads_skipped, 1);
    return e;
}

static enum err full_start(struct uploader_round *r, struct why *why)
{
    r->own = calloc(1, sizeof(struct full));
    return r->own ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

const struct uploader_mode full_backups = {
    .start = full_start, .round = full_round, .end = free};

/* --- restoring -------------------------------------------------------------------- */

enum err full_fetch(struct restorer_fetch *f, struct why *why)
{
    struct packing_file file = {
        .fd = f->fd, .dir = node_scratch_dir(f->chore->node), .stop = &f->chore->stop};
    struct packing_object got = {0};
    char name[STORE_NAME_MAX + 1];
    enum err e = names_newest(f->store, f->config, "", name, why);

    if (e) return e;
    store_where(f->store, name, f->where);
    e = packing_get(f->store, name, &(struct store_sink){packing_write, &file}, &got,
                    why);
    f->bytes = got.stored.bytes;
    f->sum = full_sum(got.stored.bytes, got.stored.crc32c);
    return e;
}
