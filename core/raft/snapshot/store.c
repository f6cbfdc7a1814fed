/* SPDX-License-Identifier: MIT */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/blob.h"
#include "core/base/bytes.h"
#include "core/base/logger.h"
#include "core/raft/snapshot/internal.h"

#define MANIFEST     "manifest"
#define MANIFEST_NEW "manifest.new"

void store_path(const struct snapshot_store *s, char out[PATH_BYTES], const char *name)
{
    snprintf(out, PATH_BYTES, "%s/%s", s->dir, name);
}

void store_unlink(struct snapshot_store *s, const char *name)
{
    char path[PATH_BYTES];

    store_path(s, path, name);
    (void)s->io->ops->unlink(s->io, path, NULL);
}

/* --- states ------------------------------------------------------------------------- */

static struct state *store_state_new(uint32_t room)
{
    struct state *st = calloc(1, sizeof *st);

    if (st == NULL) return NULL;
    st->layers = calloc(room > 0 ? room : 1, sizeof *st->layers);
    if (st->layers == NULL) {
        free(st);
        return NULL;
    }
    atomic_init(&st->refs, 1);
    snapshot_meta_init(&st->meta);
    return st;
}

struct state *store_state_ref(struct state *st)
{
    atomic_fetch_add_explicit(&st->refs, 1, memory_order_relaxed);
    return st;
}

void store_state_unref(struct state *st)
{
    if (st == NULL) return;
    if (atomic_fetch_sub_explicit(&st->refs, 1, memory_order_acq_rel) != 1) return;
    for (uint32_t i = 0; i < st->n; i++) layer_unref(st->layers[i]);
    free(st->layers);
    snapshot_meta_fini(&st->meta);
    blob_unref(st->bytes);
    free(st);
}

struct state *store_state(struct snapshot_store *s)
{
    struct state *st;

    pthread_mutex_lock(&s->lock);
    st = store_state_ref(s->state);
    pthread_mutex_unlock(&s->lock);
    return st;
}

struct state *store_state_clone(const struct state *st, uint32_t n)
{
    struct state *out = store_state_new(n + 2);

    if (out == NULL) return NULL;
    if (snapshot_meta_copy(&out->meta, &st->meta) != ERR_OK) {
        store_state_unref(out);
        return NULL;
    }
    memcpy(out->base, st->base, sizeof out->base);
    out->generation = st->generation;
    out->folding = st->folding;
    for (; out->n < n; out->n++) out->layers[out->n] = layer_ref(st->layers[out->n]);
    out->bytes = blob_ref(st->bytes);
    out->marker_len = st->marker_len;
    memcpy(out->marker, st->marker, st->marker_len);
    return out;
}

static bool store_has_name(const struct state *st, const char *name)
{
    for (uint32_t i = 0; i < st->n; i++)
        if (strcmp(st->layers[i]->name, name) == 0 ||
            strcmp(st->layers[i]->sums_name, name) == 0)
            return true;
    return false;
}

/* --- the manifest on disk ----------------------------------------------------------- */

static struct blob *store_state_encode(const struct state *st)
{
    struct manifest m = {.generation = st->generation,
                         .folding = st->folding,
                         .n = st->n,
                         .meta = st->bytes != NULL ? st->bytes->data : NULL,
                         .meta_len = st->bytes != NULL ? st->bytes->len : 0,
                         .marker = st->marker,
                         .marker_len = st->marker_len};
    struct blob *out = NULL;

    memcpy(m.base, st->base, sizeof m.base);
    m.layers = calloc(st->n > 0 ? st->n : 1, sizeof *m.layers);
    if (m.layers == NULL) return NULL;
    for (uint32_t i = 0; i < st->n; i++) {
        const struct layer *l = st->layers[i];

        memcpy(m.layers[i].id, l->id, sizeof l->id);
        m.layers[i].pages = l->pages;
        m.layers[i].n = l->n;
        m.layers[i].sum = l->sum;
    }
    out = manifest_encode(&m);
    manifest_fini(&m);
    return out;
}

enum { MARK_BYTES = 4 }; /* the checksum at a manifest's end */

/* By what it is told from another. */
static uint64_t store_mark(uint64_t len, const uint8_t *end)
{
    return len << 32 | get_le32(end - MARK_BYTES);
}

/* Under its temporary name, synced. */
static enum err store_write_new(struct snapshot_store *s, const struct blob *b,
                                struct why *why)
{
    struct io_file *f = NULL;
    char path[PATH_BYTES];
    enum err e;

    store_path(s, path, MANIFEST_NEW);
    (void)s->io->ops->unlink(s->io, path, NULL); /* a failed sync spoils its file */
    e = s->io->ops->open(s->io, &f, path, IO_EXCL, why);
    if (!e) e = s->io->ops->write(f, 0, b->data, b->len, why);
    if (!e) e = s->io->ops->sync(f, why);
    s->io->ops->close(f);
    if (e) store_unlink(s, MANIFEST_NEW);
    return e;
}

/* *unsure: it has, or may have, its name, but not surely for good. */
static enum err store_write_manifest(struct snapshot_store *s, const struct state *st,
                                     bool *unsure, struct why *why)
{
    struct blob *b = store_state_encode(st);
    char from[PATH_BYTES], to[PATH_BYTES];
    enum err e;

    *unsure = false;
    if (b == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (b->len > MANIFEST_MAX) {
        blob_unref(b);
        return why_set(why, ERR_TOO_BIG, "the manifest of the snapshots is too long");
    }
    uint64_t mark = store_mark(b->len, b->data + b->len);
    e = store_write_new(s, b, why);
    blob_unref(b);
    if (e) return e;
    store_path(s, from, MANIFEST_NEW);
    store_path(s, to, MANIFEST);
    e = s->io->ops->rename(s->io, from, to, why);
    atomic_store(&s->manifest_mark, e ? 0 : mark);
    *unsure = e != ERR_OK && e != ERR_NO_SPACE;
    if (e) return e;
    e = s->io->ops->sync_dir(s->io, s->dir, why);
    *unsure = e != ERR_OK;
    return e;
}

static void store_remove_unlisted(struct snapshot_store *s, const struct state *old,
                                  const struct state *now)
{
    for (uint32_t i = 0; i < old->n; i++) {
        const struct layer *l = old->layers[i];

        if (!store_has_name(now, l->name)) store_unlink(s, l->name);
        if (l->sums_name[0] != '\0' && !store_has_name(now, l->sums_name))
            store_unlink(s, l->sums_name);
    }
    for (size_t i = 0; i < s->n_doomed; i++)
        if (!store_has_name(now, s->doomed[i])) store_unlink(s, s->doomed[i]);
    free(s->doomed);
    s->doomed = NULL;
    s->n_doomed = 0;
}

enum err store_publish(struct snapshot_store *s, struct state *st, bool *unsure,
                       struct why *why)
{
    struct state *old;
    enum err e = store_write_manifest(s, st, unsure, why);

    if (e) {
        s->unsure |= *unsure;
        store_state_unref(st);
        return e;
    }
    s->unsure = false;
    pthread_mutex_lock(&s->lock);
    old = s->state;
    s->state = st;
    pthread_mutex_unlock(&s->lock);
    store_remove_unlisted(s, old, st);
    store_state_unref(old);
    return ERR_OK;
}

void store_doom(struct snapshot_store *s, const char *name, bool unsure)
{
    void *p;

    pthread_mutex_lock(&s->disk);
    if (!unsure || !s->unsure) {
        store_unlink(s, name);
    } else {
        p = realloc(s->doomed, (s->n_doomed + 1) * sizeof *s->doomed);
        if (p != NULL) { /* else the next opening removes it */
            s->doomed = p;
            snprintf(s->doomed[s->n_doomed++], FILE_NAME_MAX, "%s", name);
        }
    }
    pthread_mutex_unlock(&s->disk);
}

/* The manifest on disk may be that of a step that failed: put the current one there. */
static enum err store_settle(struct snapshot_store *s, struct why *why)
{
    enum err e = ERR_OK;
    bool unsure;

    pthread_mutex_lock(&s->disk);
    if (s->unsure) {
        struct state *st = store_state_clone(s->state, s->state->n);

        e = st != NULL ? store_publish(s, st, &unsure, why)
                       : why_set(why, ERR_NOMEM, "out of memory");
        if (e) err_wrap(why, e, "write the manifest again after a failure");
    }
    pthread_mutex_unlock(&s->disk);
    return e;
}

enum err store_begin_writing(struct snapshot_store *s, bool no_readers, struct why *why)
{
    bool busy;
    enum err e;

    pthread_mutex_lock(&s->lock);
    busy = s->writing || (no_readers && s->readers > 0);
    if (!busy) s->writing = true;
    pthread_mutex_unlock(&s->lock);
    if (busy) return why_set(why, ERR_BUSY, "the snapshots are in use");
    e = store_settle(s, why);
    if (e) store_end_writing(s);
    return e;
}

void store_end_writing(struct snapshot_store *s)
{
    pthread_mutex_lock(&s->lock);
    s->writing = false;
    pthread_mutex_unlock(&s->lock);
}

/* --- opening ------------------------------------------------------------------------ */

/* What a name in our directory stands for. */
enum kind { KIND_FOREIGN, KIND_OLD, KIND_PART, KIND_DATA };

static enum kind store_kind_of(const char *name)
{
    uint64_t term, index;
    const char *p;

    if (strcmp(name, MANIFEST_NEW) == 0) return KIND_PART;
    if (strncmp(name, "base-", 5) == 0) {
        p = meta_id_parse(name + 5, &term, &index);
        if (p == NULL) return KIND_FOREIGN;
        if (strcmp(p, ".sqlite") == 0) return KIND_DATA;
        if (strncmp(p, ".sums-", 6) != 0) return KIND_FOREIGN;
        p = meta_sums_parse(p + 6);
        return p != NULL && *p == '\0' ? KIND_DATA : KIND_FOREIGN;
    }
    p = meta_id_parse(name, &term, &index);
    if (p == NULL) return KIND_FOREIGN;
    if (*p == '\0') return KIND_OLD;
    return strcmp(p, ".delta") == 0 ? KIND_DATA : KIND_FOREIGN;
}

struct scan {
    struct names {
        char name[FILE_NAME_MAX];
        enum kind kind;
    } *found;
    size_t n, cap;
    bool failed;
};

static void store_scan_name(const char *name, void *arg)
{
    enum kind kind = store_kind_of(name);
    struct scan *sc = arg;

    if (kind == KIND_FOREIGN || strlen(name) >= FILE_NAME_MAX || sc->failed) return;
    if (sc->n == sc->cap) {
        size_t cap = sc->cap ? sc->cap * 2 : 16;
        void *p = realloc(sc->found, cap * sizeof *sc->found);

        sc->failed = p == NULL;
        if (sc->failed) return;
        sc->found = p;
        sc->cap = cap;
    }
    sc->found[sc->n].kind = kind;
    snprintf(sc->found[sc->n++].name, FILE_NAME_MAX, "%s", name);
}

/* Builds before this format kept each whole image in a directory of its own. */
static enum err store_refuse_old(struct snapshot_store *s, const struct scan *sc,
                                 struct why *why)
{
    for (size_t i = 0; i < sc->n; i++) {
        char path[PATH_BYTES];
        struct io_file *f = NULL;
        enum err e;

        if (sc->found[i].kind != KIND_OLD) continue;
        snprintf(path, sizeof path, "%s/%s/meta", s->dir, sc->found[i].name);
        e = s->io->ops->open(s->io, &f, path, IO_READ, NULL);
        s->io->ops->close(f);
        if (!e)
            return why_set(why, ERR_UNSUPPORTED,
                           "%s/%s is a snapshot in the format of an older build, which "
                           "this one does not read: take a backup with that build and "
                           "load it into an empty data directory",
                           s->dir, sc->found[i].name);
    }
    return ERR_OK;
}

/* *out: the caller's to free, NULL if there is no manifest. */
static enum err store_read_manifest(struct snapshot_store *s, uint8_t **out, size_t *len,
                                    struct why *why)
{
    struct io_file *f = NULL;
    char path[PATH_BYTES];
    uint64_t size = 0;
    enum err e;

    *out = NULL;
    store_path(s, path, MANIFEST);
    e = s->io->ops->open(s->io, &f, path, IO_READ, why);
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (!e) e = s->io->ops->size(f, &size, why);
    if (!e && size > MANIFEST_MAX)
        e = why_set(why, ERR_CORRUPT, "%s is too long: " REMEDY, path);
    if (!e) {
        *out = malloc(size > 0 ? (size_t)size : 1);
        if (*out == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    }
    if (!e) e = layer_read_file(s->io, f, 0, *out, (size_t)size, len, why);
    s->io->ops->close(f);
    if (e) {
        free(*out);
        *out = NULL;
    }
    return e;
}

enum err store_look_at_manifest(struct snapshot_store *s, struct why *why)
{
    struct manifest m;
    struct why cause = {0};
    uint8_t *bytes = NULL;
    size_t len = 0;
    bool unsure = false;
    enum err e;

    pthread_mutex_lock(&s->disk); /* so the state stays, too */
    e = store_read_manifest(s, &bytes, &len, &cause);
    if (!e && bytes == NULL) e = why_set(&cause, ERR_CORRUPT, "it has vanished");
    if (!e) {
        e = manifest_decode(&m, bytes, len, &cause);
        if (!e) manifest_fini(&m);
    }
    if (e && e != ERR_NOMEM) {
        logger_warn(s->logger, "snapshot-store",
                    "%s/" MANIFEST ": %s: it is written again", s->dir, cause.text);
        e = store_write_manifest(s, s->state, &unsure, why);
        s->unsure |= unsure;
    }
    pthread_mutex_unlock(&s->disk);
    free(bytes);
    return e;
}

static bool store_lacks(struct snapshot_store *s, const char *name, uint64_t least,
                        struct why *why)
{
    char path[PATH_BYTES];

    store_path(s, path, name);
    return io_lacks(s->io, path, least, why);
}

static bool store_lacks_manifest(struct snapshot_store *s, struct why *why)
{
    const struct io_ops *ops = s->io->ops;
    uint64_t mark = atomic_load(&s->manifest_mark), len = mark >> 32;
    struct io_file *f = NULL;
    uint8_t end[MARK_BYTES];
    char path[PATH_BYTES];
    size_t got = 0;

    if (store_lacks(s, MANIFEST, len, why)) return true;
    store_path(s, path, MANIFEST);
    if (mark != 0 && ops->open(s->io, &f, path, IO_READ, NULL) == ERR_OK)
        (void)ops->read(f, len - sizeof end, end, sizeof end, &got, NULL);
    ops->close(f);
    if (got < sizeof end || store_mark(len, end + sizeof end) == mark) return false;
    (void)why_set(why, ERR_NOT_FOUND, "%s is not the one that was written", path);
    return true;
}

bool snapshot_store_lacks(struct snapshot_store *s, struct why *why)
{
    struct state *st = store_state(s);
    bool lacks = st->n > 0 && store_lacks_manifest(s, why);

    for (uint32_t i = 0; i < st->n && !lacks; i++) {
        const struct layer *l = st->layers[i];
        /* A fold that was broken off may have cut the base. */
        uint64_t base = st->folding > 0 ? 0 : (uint64_t)l->pages * SNAPSHOT_PAGE;

        lacks = i > 0 ? store_lacks(s, l->name, layer_delta_bytes(l->n), why)
                      : store_lacks(s, l->name, base, why) ||
                            store_lacks(s, l->sums_name, layer_sums_bytes(l->pages), why);
    }
    store_state_unref(st);
    return lacks;
}

static void store_pass_name(const char *name, void *arg)
{
    (void)name, (void)arg;
}

bool snapshot_store_is_there(struct snapshot_store *s)
{
    return s->io->ops->list(s->io, s->dir, store_pass_name, NULL, NULL) == ERR_OK;
}

enum err store_check(struct snapshot_store *s, struct why *why)
{
    enum err e;

    pthread_mutex_lock(&s->lock);
    e = s->damage.code;
    if (e && why) *why = s->damage;
    pthread_mutex_unlock(&s->lock);
    return e;
}

/* The files that st's layers need, st->layers[i] being from m->layers[i].  ERR_CORRUPT:
 * they all have their names. */
static enum err store_open_layers(struct snapshot_store *s, struct state *st,
                                  const struct manifest *m, struct why *why)
{
    uint32_t least = UINT32_MAX;
    enum err e = ERR_OK;

    for (uint32_t i = 0; i < m->n; i++) {
        struct layer *l = layer_new(s->io, s->dir, m->layers[i].id);

        if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        st->layers[st->n++] = l;
        l->pages = m->layers[i].pages;
        l->n = m->layers[i].n;
        l->sum = m->layers[i].sum;
        if (l->pages < least) least = l->pages;
        if (i > 0) layer_delta_name(l->name, l->id);
    }
    if (m->n == 0) return ERR_OK;
    layer_base_name(st->layers[0]->name, m->base);
    layer_sums_name(st->layers[0]->sums_name, m->base, m->generation);
    for (uint32_t i = 1; i < m->n && !e; i++) e = layer_open_delta(st->layers[i], why);
    if (e) return e;
    return layer_open_base(st->layers[0], m->folding > 0 ? least : st->layers[0]->pages,
                           m->folding > 0, why);
}

static enum err store_load_meta(struct state *st, const struct manifest *m,
                                struct why *why)
{
    enum err e;

    if (m->n == 0) return ERR_OK;
    e = snapshot_meta_decode(&st->meta, m->meta, m->meta_len, why);
    if (e) return e;
    st->bytes = blob_copy(m->meta, m->meta_len);
    if (st->bytes == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (strcmp(st->meta.id, m->layers[m->n - 1].id) != 0 ||
        st->meta.pages != m->layers[m->n - 1].pages)
        return why_set(why, ERR_CORRUPT, "the description is of another snapshot");
    return ERR_OK;
}

static enum err store_load(struct snapshot_store *s, const uint8_t *bytes, size_t len,
                           struct why *why)
{
    struct manifest m;
    struct why local = {0};
    struct state *st;
    enum err e = manifest_decode(&m, bytes, len, &local);

    if (e) goto fail;
    atomic_store(&s->manifest_mark, store_mark(len, bytes + len));
    st = store_state_new(m.n + 1);
    if (st == NULL) {
        manifest_fini(&m);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    memcpy(st->base, m.base, sizeof st->base);
    st->generation = m.generation;
    st->folding = m.folding;
    st->marker_len = m.marker_len;
    memcpy(st->marker, m.marker, m.marker_len);
    s->state = st;
    e = store_load_meta(st, &m, &local);
    if (!e) {
        e = store_open_layers(s, st, &m, &local);
        manifest_fini(&m);
        if (e == ERR_CORRUPT)
            s->damage = local;
        else if (e && why)
            *why = local;
        return e == ERR_CORRUPT ? ERR_OK : e;
    }
    manifest_fini(&m);
fail:
    return why_set(why, e, "%s/" MANIFEST ": %s%s", s->dir, local.text,
                   e == ERR_CORRUPT ? ": " REMEDY : "");
}

enum err store_open_whole(struct snapshot_store *s, struct io_file **out,
                          const char *path, int flags, struct why *why)
{
    const struct io_ops *ops = s->io->ops;
    enum err e = ops->open(s->io, out, path, flags, why);

    if (e != ERR_NOT_FOUND || (flags & IO_CREATE) != IO_CREATE) return e;
    e = ops->mkdir(s->io, s->dir, why);
    if (!e) e = io_sync_parent(s->io, s->dir, why);
    return e ? e : ops->open(s->io, out, path, flags, why);
}

/* From now on there is a manifest whenever there is anything else, so that it cannot get
 * lost and the rest be taken for what a crash left. */
static enum err store_start_empty(struct snapshot_store *s, const struct scan *sc,
                                  struct why *why)
{
    bool unsure;
    enum err e;

    for (size_t i = 0; i < sc->n; i++)
        if (sc->found[i].kind == KIND_DATA)
            return why_set(why, ERR_CORRUPT,
                           "%s/" MANIFEST " is missing, but %s is there: " REMEDY, s->dir,
                           sc->found[i].name);
    s->state = store_state_new(1);
    if (s->state == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    e = store_write_manifest(s, s->state, &unsure, why);
    return e ? e : io_sync_parent(s->io, s->dir, why);
}

void snapshot_store_tidy(struct snapshot_store *s)
{
    struct scan sc = {0};

    if (s->damage.code) return; /* what it does not list may be all there is */
    (void)!s->io->ops->list(s->io, s->dir, store_scan_name, &sc, NULL);
    for (size_t i = 0; i < sc.n; i++) {
        const char *name = sc.found[i].name;

        if (sc.found[i].kind == KIND_OLD || store_has_name(s->state, name)) continue;
        logger_debug(s->logger, "snapshot-store", "removed %s, left by a crash", name);
        store_unlink(s, name);
    }
    free(sc.found);
}

bool snapshot_store_has_later(struct snapshot_store *s, uint64_t index)
{
    struct scan sc = {0};
    bool later = false;

    if (index < s->state->meta.index) index = s->state->meta.index;
    (void)!s->io->ops->list(s->io, s->dir, store_scan_name, &sc, NULL);
    for (size_t i = 0; i < sc.n && !later; i++) {
        const char *name = sc.found[i].name;
        uint64_t term, of;

        if (strncmp(name, "base-", 5) == 0) name += 5;
        later = sc.found[i].kind == KIND_DATA && meta_id_parse(name, &term, &of) &&
                of > index;
    }
    free(sc.found);
    return later;
}

enum err snapshot_store_copy(struct snapshot_store *s, const char *to, struct why *why)
{
    struct scan sc = {0};
    enum err e = s->io->ops->mkdir(s->io, to, why);

    if (!e) e = s->io->ops->list(s->io, s->dir, store_scan_name, &sc, why);
    if (!e && sc.failed) e = why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < sc.n && !e; i++)
        if (sc.found[i].kind == KIND_DATA)
            e = io_copy_file(s->io, s->dir, sc.found[i].name, to, why);
    free(sc.found);
    if (!e) e = io_copy_file(s->io, s->dir, MANIFEST, to, why);
    if (!e) e = s->io->ops->sync_dir(s->io, to, why);
    return e ? e : io_sync_parent(s->io, to, why);
}

static enum err store_open_dir(struct snapshot_store *s, struct scan *sc, struct why *why)
{
    uint8_t *bytes = NULL;
    size_t len = 0;
    enum err e = s->io->ops->mkdir(s->io, s->dir, why);

    if (!e) e = s->io->ops->list(s->io, s->dir, store_scan_name, sc, why);
    if (!e && sc->failed) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = store_refuse_old(s, sc, why);
    if (!e) e = store_read_manifest(s, &bytes, &len, why);
    if (e) return e;
    e = bytes != NULL ? store_load(s, bytes, len, why) : store_start_empty(s, sc, why);
    free(bytes);
    /* The manifest may have got its name just before the process died: what it does not
     * list may be needed again until that is durable. */
    if (!e && bytes != NULL) e = s->io->ops->sync_dir(s->io, s->dir, why);
    if (!e) incoming_look(s);
    return e;
}

enum err snapshot_store_open(struct snapshot_store **out, struct io *io, const char *dir,
                             struct logger *logger, struct why *why)
{
    struct snapshot_store *s = calloc(1, sizeof *s);
    struct scan sc = {0};
    enum err e = ERR_OK;

    *out = NULL;
    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    s->io = io;
    s->logger = logger;
    pthread_mutex_init(&s->disk, NULL);
    pthread_mutex_init(&s->lock, NULL);
    if ((size_t)snprintf(s->dir, sizeof s->dir, "%s", dir) >= sizeof s->dir)
        e = why_set(why, ERR_INVALID, "the snapshot directory's path is too long");
    if (!e) e = store_open_dir(s, &sc, why);
    free(sc.found);
    if (e) {
        snapshot_store_close(s);
        return e;
    }
    *out = s;
    return ERR_OK;
}

void snapshot_store_close(struct snapshot_store *s)
{
    if (s == NULL) return;
    CHECK(s->readers == 0);
    CHECK(!s->writing);
    store_state_unref(s->state);
    free(s->doomed);
    pthread_mutex_destroy(&s->lock);
    pthread_mutex_destroy(&s->disk);
    free(s);
}

/* --- what there is ------------------------------------------------------------------ */

enum err snapshot_newest(struct snapshot_store *s, struct snapshot_meta *out)
{
    struct state *st = store_state(s);
    enum err e = ERR_NOT_FOUND;

    if (st->n > 0)
        e = snapshot_meta_copy(out, &st->meta);
    else
        snapshot_meta_init(out);
    store_state_unref(st);
    return e;
}

void snapshot_pace(struct snapshot_store *s, uint64_t until_ms)
{
    atomic_store(&s->pace_until_ms, until_ms);
}

enum err store_sync_paced(struct snapshot_store *s, struct io_file *f, uint64_t offset,
                          struct why *why)
{
    if (s->io->ops->trickle)
        s->io->ops->trickle(f, offset, atomic_load(&s->pace_until_ms));
    return s->io->ops->sync(f, why);
}

void snapshot_stats(struct snapshot_store *s, struct snapshot_stats *out)
{
    struct state *st;

    pthread_mutex_lock(&s->lock);
    st = store_state_ref(s->state);
    *out = s->counts;
    pthread_mutex_unlock(&s->lock);
    out->snapshots = st->n;
    out->deltas = st->n > 0 ? st->n - 1 : 0;
    for (uint32_t i = 1; i < st->n; i++)
        out->delta_bytes += layer_delta_bytes(st->layers[i]->n);
    out->bytes = out->delta_bytes;
    if (st->n > 0 && st->meta.pages > st->layers[0]->pages)
        out->fold_bytes =
            (uint64_t)(st->meta.pages - st->layers[0]->pages) * SNAPSHOT_PAGE;
    if (st->n > 0)
        out->bytes += (uint64_t)st->layers[0]->pages * SNAPSHOT_PAGE +
                      layer_sums_bytes(st->layers[0]->pages);
    store_state_unref(st);
}

void snapshot_each(struct snapshot_store *s, void (*each)(const char *id, void *arg),
                   void *arg)
{
    struct state *st = store_state(s);

    for (uint32_t i = 0; i < st->n; i++) each(st->layers[i]->id, arg);
    store_state_unref(st);
}

/* --- the marker --------------------------------------------------------------------- */

size_t snapshot_marker(struct snapshot_store *s, uint8_t out[SNAPSHOT_MARKER_MAX])
{
    struct state *st = store_state(s);
    size_t len = st->marker_len;

    memcpy(out, st->marker, len);
    store_state_unref(st);
    return len;
}

static enum err store_set_marker(struct snapshot_store *s, uint64_t index,
                                 const void *data, size_t len, struct why *why)
{
    const struct state *now = s->state; /* only with s->disk does it change */
    struct state *st;
    bool unsure;

    if (now->n == 0 || now->meta.index != index)
        return why_set(why, ERR_STALE, "the newest snapshot is not at %" PRIu64, index);
    if (!s->unsure && now->marker_len == len &&
        (len == 0 || memcmp(now->marker, data, len) == 0))
        return ERR_OK;
    st = store_state_clone(now, now->n);
    if (st == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    st->marker_len = (uint32_t)len;
    if (len > 0) memcpy(st->marker, data, len);
    return store_publish(s, st, &unsure, why);
}

enum err snapshot_set_marker(struct snapshot_store *s, uint64_t index, const void *data,
                             size_t len, struct why *why)
{
    enum err e;

    if (len > SNAPSHOT_MARKER_MAX)
        return why_set(why, ERR_TOO_BIG, "the marker is over %d bytes",
                       SNAPSHOT_MARKER_MAX);
    pthread_mutex_lock(&s->disk);
    e = store_set_marker(s, index, data, len, why);
    pthread_mutex_unlock(&s->disk);
    return e ? err_wrap(why, e, "write the snapshot's marker") : ERR_OK;
}
