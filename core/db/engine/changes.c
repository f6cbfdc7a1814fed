/* SPDX-License-Identifier: MIT */
/*
 * changes: which pages differ from what was captured last.
 *
 * They are noted before the WAL that has them can start over, that is before every
 * checkpoint, and when asked.  Whatever cannot be known for sure makes all of them count.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/db/engine/internal.h"

enum { PIECE_PAGES = 64 };

void db_changes_init(struct db_changes *c)
{
    memset(c, 0, sizeof *c);
    c->set.unknown = true;
}

void db_changes_fini(struct db_changes *c)
{
    page_set_fini(&c->set);
    page_set_fini(&c->fresh);
    page_set_fini(&c->given);
}

static void changes_add_frame(void *arg, uint32_t page, uint32_t frame)
{
    (void)frame;
    page_set_add(arg, page);
}

void db_changes_look(struct db *d, struct db_wal *wal)
{
    struct db_changes *c = &d->changes;

    if (d->unguarded) {
        sums_forget(&d->sums);
        page_list_drop(d->page_list);
    }
    if (wal_index_look(d->w->sqlite, wal, NULL) != ERR_OK) {
        memset(wal, 0, sizeof *wal);
        c->fresh.unknown = true;
        return;
    }
    if (memcmp(c->salt, wal->salt, sizeof c->salt) != 0 || wal->frames < c->noted) {
        /* It has started over, which takes a checkpoint: was that ours, before which we
         * had looked? */
        if (d->unguarded) c->fresh.unknown = true;
        memcpy(c->salt, wal->salt, sizeof c->salt);
        c->noted = 0;
    }
    if (wal_index_each(wal, c->noted, changes_add_frame, &c->fresh, NULL) != ERR_OK)
        c->fresh.unknown = true;
    c->noted = wal->frames;
    atomic_store_explicit(
        &d->bytes_since,
        (c->set.unknown || c->fresh.unknown ? wal->pages : c->fresh.added) *
            (uint64_t)DB_PAGE,
        memory_order_relaxed);
    d->unguarded = d->path && !d->guarding;
    d->wal_frames = (int)wal->frames;
    db_wal_count(d);
}

void db_changes_none(struct db *d)
{
    struct db_wal wal;

    db_changes_look(d, &wal);
    page_set_clear(&d->changes.fresh);
    page_set_clear(&d->changes.set);
    page_set_clear(&d->changes.given);
    d->changes.set.unknown = wal.main == NULL;
    d->changes.pages = d->changes.pages_begun = d->changes.pages_given = wal.pages;
    if (wal.main) atomic_store_explicit(&d->bytes_since, 0, memory_order_relaxed);
}

void db_list_pages(struct db *d)
{
    struct page_set pages = {0};
    struct db_wal wal;

    db_changes_look(d, &wal);
    if (!d->page_list) return;
    if (!wal.main || !d->guarding ||
        wal_index_each(&wal, 0, changes_add_frame, &pages, NULL))
        pages.unknown = true;
    page_list_extend(d->page_list, &pages, wal.pages);
    page_set_fini(&pages);
}

uint64_t db_page_list_epoch(const struct db *d)
{
    return page_list_epoch(d->page_list);
}

/* --- given away --------------------------------------------------------------------- */

static bool changes_index_is_sound(struct db *d, const struct db_wal *wal)
{
    struct db_sums *s = sums_ref(&d->sums);
    bool sound = !s || sums_look_at_index(s, wal->main, true) == SQLITE_OK;

    sums_unref(s);
    return sound;
}

enum err db_changes_begin(struct db *d, uint32_t *pages, uint32_t *changed,
                          struct why *why)
{
    struct db_changes *c = &d->changes;
    struct db_wal wal;

    db_changes_look(d, &wal);
    if (!wal.main) return wal_index_look(d->w->sqlite, &wal, why);
    if (!changes_index_is_sound(d, &wal))
        return why_set(why, ERR_CORRUPT, "snapshot: %s is not what was written", d->file);
    page_set_take(&c->set, &c->fresh);
    /* New pages that were never written exist all the same: the one at 1 GiB. */
    for (uint64_t page = (uint64_t)c->pages + 1; page <= wal.pages && !c->set.unknown;
         page++)
        page_set_add(&c->set, (uint32_t)page);
    c->pages_begun = *pages = wal.pages;
    *changed = c->set.unknown ? UINT32_MAX : page_set_count(&c->set, wal.pages);
    return ERR_OK;
}

uint64_t db_bytes_since(const struct db *d)
{
    return atomic_load_explicit(&d->bytes_since, memory_order_relaxed) +
           atomic_load_explicit(&d->bytes_fresh, memory_order_relaxed);
}

uint64_t db_bytes(const struct db *d)
{
    return atomic_load_explicit(&d->room.pages, memory_order_relaxed) * (uint64_t)DB_PAGE;
}

uint64_t db_bytes_unused(const struct db *d)
{
    return atomic_load_explicit(&d->room.unused, memory_order_relaxed) *
           (uint64_t)DB_PAGE;
}

void db_captured(struct db *d)
{
    struct db_changes *c = &d->changes;
    struct page_set cleared = c->given;

    atomic_store_explicit(&d->bytes_since, 0, memory_order_relaxed);
    atomic_store_explicit(&d->steps_since, 0, memory_order_relaxed);
    page_set_clear(&cleared);
    c->given = c->set;
    c->set = cleared;
    c->pages_given = c->pages;
    c->pages = c->pages_begun;
}

void db_capture_lost(struct db *d)
{
    struct db_changes *c = &d->changes;

    page_set_take(&c->set, &c->given);
    c->pages = c->pages_given;
}

static enum err changes_put_changed(const struct page_set *s, struct db_image *im,
                                    uint8_t *piece, db_put_pages put, void *arg,
                                    struct why *why)
{
    uint32_t first = page_set_next(s, 1);
    enum err e = ERR_OK;

    while (first > 0 && first <= im->pages && !e) {
        uint32_t n = 1, next;

        while ((next = page_set_next(s, first + n)) == first + n && n < PIECE_PAGES &&
               next <= im->pages)
            n++;
        e = wal_index_image_read(im, first, n, piece, why);
        if (!e) e = put(arg, first, n, piece, why);
        first = next;
    }
    return e;
}

enum err db_capture(struct db *d, db_put_pages put, void *arg, struct why *why)
{
    struct db_image im = {0};
    struct db_wal wal;
    uint8_t *piece;
    enum err e;

    CHECK(!d->changes.set.unknown);
    e = wal_index_look(d->w->sqlite, &wal, why);
    if (!e) e = wal_index_image_of(&im, &wal, why);
    if (e) return e;
    piece = malloc((size_t)PIECE_PAGES * DB_PAGE);
    e = piece ? changes_put_changed(&d->changes.set, &im, piece, put, arg, why)
              : why_set(why, ERR_NOMEM, "snapshot: out of memory");
    free(piece);
    wal_index_image_fini(&im);
    return e;
}

/* --- from a pinned reader ----------------------------------------------------------- */

enum err db_snapshot_pin_changes(struct db *d, uint64_t wal_bytes, struct db_reader **out,
                                 struct why *why)
{
    enum err e = db_snapshot_pin(d, out, why);

    CHECK(!d->changes.set.unknown);
    if (e) return e;
    d->delta.wal_bytes = MIN(wal_bytes, wal_index_bytes_of((uint64_t)d->wal_valve));
    (*out)->is_delta = true;
    page_set_merge(&(*out)->changed, &d->changes.set);
    if (!(*out)->changed.unknown) return ERR_OK;
    db_reader_close(*out);
    *out = NULL;
    return why_set(why, ERR_NOMEM, "snapshot: out of memory");
}

void db_reader_begin_copy(struct db_reader *r)
{
    CHECK(r->is_delta && !r->is_copying);
    pthread_mutex_lock(&r->db->delta.copying);
    r->is_copying = true;
}

static enum err changes_put_all(struct db_image *im, uint8_t *piece, db_put_pages put,
                                void *arg, struct why *why)
{
    enum err e = ERR_OK;

    for (uint64_t first = 1; first <= im->pages && !e; first += PIECE_PAGES) {
        uint64_t left = im->pages - first + 1;
        uint32_t n = left < PIECE_PAGES ? (uint32_t)left : PIECE_PAGES;

        e = wal_index_image_read(im, (uint32_t)first, n, piece, why);
        if (!e) e = put(arg, (uint32_t)first, n, piece, why);
    }
    return e;
}

enum err db_reader_pages(struct db_reader *r, db_put_pages put, void *arg,
                         struct why *why)
{
    uint8_t *piece = malloc((size_t)PIECE_PAGES * DB_PAGE);

    CHECK(r->pinned);
    if (!piece) return why_set(why, ERR_NOMEM, "snapshot: out of memory");
    enum err e = r->is_delta
                     ? changes_put_changed(&r->changed, &r->image, piece, put, arg, why)
                     : changes_put_all(&r->image, piece, put, arg, why);

    free(piece);
    return e;
}
