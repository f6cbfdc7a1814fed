/* SPDX-License-Identifier: MIT */
/*
 * wal_index: which version of each page a transaction sees, without asking SQLite for the
 * pages one by one.
 *
 * SQLite keeps the number of each page in the WAL, frame by frame, in the wal-index,
 * which is memory that all connections share (https://www.sqlite.org/walformat.html, 2;
 * numbers in the machine's byte order):
 *
 *     header      48    version 4, unused 4, change counter 4, initialised 1, ...,
 *                       frames 4 (at 16), pages of the database 4 (20), checksum 8,
 *                       salts 8 (32), checksum 8
 *     its copy    48
 *     checkpoint  40    frames copied back 4 (96), ...
 *     blocks            page numbers, then a hash table of 16 KiB: of 4062 frames in the
 *                       first block, which begins after the header, of 4096 in the others
 *
 * Content is read through SQLite's own file handles: opening the main file once more
 * would, when that is closed, drop the locks SQLite holds on it.
 */
#include <stdlib.h>
#include <string.h>

#include "core/db/vfs/wal_index.h"

enum {
    REGION_BYTES = 32768,
    WAL_VERSION = 3007000,
    AT_VERSION = 0, /* in words of 4 bytes */
    AT_CHANGE = 2,
    AT_FRAMES = 4,
    AT_PAGES = 5,
    AT_SALT = 8,
    AT_CHECKSUM = 10,
    HEADER_WORDS = 12,
    AT_COPIED = 24,
    AT_NUMBERS = 34,
    FIRST_BLOCK = 4062,
    BLOCK = 4096,
    SLOTS = 8192, /* of a hash table */
    HASH_FACTOR = 383
};

static enum err wal_index_damaged(struct why *why)
{
    return why_set(why, ERR_IO, "the database's wal-index cannot be read");
}

static sqlite3_file *wal_index_file_of(sqlite3 *sqlite, int which)
{
    sqlite3_file *f = NULL;

    /* NULL means main, without a search by name. */
    if (sqlite3_file_control(sqlite, NULL, which, &f) != SQLITE_OK) return NULL;
    return f && f->pMethods ? f : NULL;
}

static volatile uint32_t *wal_index_region(sqlite3_file *file, uint32_t n)
{
    volatile void *p = NULL;

    if (file->pMethods->iVersion < 2 ||
        file->pMethods->xShmMap(file, (int)n, REGION_BYTES, 0, &p) != SQLITE_OK)
        return NULL;
    return p;
}

enum err wal_index_files(sqlite3 *sqlite, struct db_wal *out, struct why *why)
{
    memset(out, 0, sizeof *out);
    out->main = wal_index_file_of(sqlite, SQLITE_FCNTL_FILE_POINTER);
    out->file = wal_index_file_of(sqlite, SQLITE_FCNTL_JOURNAL_POINTER);
    return out->main && out->file ? ERR_OK : wal_index_damaged(why);
}

enum err wal_index_look(sqlite3 *sqlite, struct db_wal *out, struct why *why)
{
    const volatile uint32_t *head;
    uint32_t h[HEADER_WORDS];
    sqlite3_int64 size;

    if (wal_index_files(sqlite, out, why) != ERR_OK ||
        !(head = wal_index_region(out->main, 0)))
        return wal_index_damaged(why);
    for (size_t i = 0; i < HEADER_WORDS; i++) h[i] = head[i];
    if (h[AT_VERSION] != WAL_VERSION) return wal_index_damaged(why);
    out->change = h[AT_CHANGE];
    out->frames = h[AT_FRAMES];
    out->copied = head[AT_COPIED];
    out->pages = h[AT_PAGES];
    memcpy(out->salt, h + AT_SALT, sizeof out->salt);
    if (out->pages == 0) {
        if (out->main->pMethods->xFileSize(out->main, &size) != SQLITE_OK)
            return wal_index_damaged(why);
        out->pages = (uint32_t)((uint64_t)size / DB_PAGE);
    }
    return ERR_OK;
}

static uint32_t wal_index_block_of(uint32_t frame)
{
    return frame <= FIRST_BLOCK ? 0 : 1 + (frame - FIRST_BLOCK - 1) / BLOCK;
}

struct block {
    const volatile uint32_t *numbers; /* of the pages in its frames */
    const volatile uint16_t *slots;   /* each is 0, or 1 + a place among the numbers */
    uint32_t before, room;            /* frames: in earlier blocks, and in this one */
};

static bool wal_index_block(sqlite3_file *main, uint32_t n, struct block *out)
{
    const volatile uint32_t *region = wal_index_region(main, n);

    if (!region) return false;
    *out = (struct block){.numbers = n ? region : region + AT_NUMBERS,
                          .slots = (const volatile uint16_t *)(region + BLOCK),
                          .before = n ? FIRST_BLOCK + (n - 1) * BLOCK : 0,
                          .room = n ? BLOCK : FIRST_BLOCK};
    return true;
}

/* Slots of later frames come and go meanwhile, behind those that we look for. */
enum err wal_index_find(const struct db_wal *w, uint32_t page, uint32_t last,
                        uint32_t *frame, struct why *why)
{
    *frame = 0;
    for (uint32_t n = last ? wal_index_block_of(last) + 1 : 0; n-- > 0 && !*frame;) {
        const uint32_t key = page * HASH_FACTOR;
        struct block b;

        if (!wal_index_block(w->main, n, &b)) return wal_index_damaged(why);
        for (uint32_t i = 0, at; i < SLOTS; i++) {
            at = __atomic_load_n(&b.slots[(key + i) % SLOTS], __ATOMIC_RELAXED);
            if (at == 0) break;
            if (at > BLOCK) return wal_index_damaged(why);
            if (b.before + at <= last && b.before + at > *frame &&
                b.numbers[at - 1] == page)
                *frame = b.before + at;
        }
    }
    return ERR_OK;
}

enum err wal_index_each(const struct db_wal *w, uint32_t after, db_wal_frame *each,
                        void *arg, struct why *why)
{
    uint32_t frame = after + 1;

    while (frame <= w->frames) {
        struct block b;

        if (!wal_index_block(w->main, wal_index_block_of(frame), &b))
            return wal_index_damaged(why);
        for (; frame - b.before <= b.room && frame <= w->frames; frame++) {
            uint32_t page = b.numbers[frame - b.before - 1];

            if (page == 0) return wal_index_damaged(why);
            each(arg, page, frame);
        }
    }
    return ERR_OK;
}

/* --- is it sound? ------------------------------------------------------------------- */

bool wal_index_read_head(sqlite3_file *main, struct wal_index_head *out)
{
    const volatile uint32_t *head = wal_index_region(main, 0);

    if (!head) return false;
    for (size_t i = 0; i < 2 * HEADER_WORDS; i++) out->both[i] = head[i];
    out->copied = head[AT_COPIED];
    return true;
}

bool wal_index_is_whole(const struct wal_index_head *head)
{
    return memcmp(head->both, head->both + HEADER_WORDS, sizeof head->both / 2) == 0;
}

/* A search begins at the slot of its page, and ends at the first that is free.  Does one find
 * each of the first n frames of that block, and in one slot alone? */
static bool wal_index_finds_all(const volatile uint32_t *numbers,
                                const volatile uint16_t *slots, uint32_t n)
{
    bool seen[BLOCK + 1] = {false};
    uint32_t free = 0, taken = 0, found = 0; /* taken: slots in a row before this one */

    while (free < SLOTS && slots[free] != 0) free++;
    for (uint32_t i = 1; i <= SLOTS && free < SLOTS; i++) {
        uint32_t slot = (free + i) % SLOTS, at = slots[slot];

        if (at > BLOCK) return false;
        if (at > 0 && at <= n) {
            if (seen[at] || (slot - numbers[at - 1] * HASH_FACTOR) % SLOTS > taken)
                return false;
            seen[at] = true;
            found++;
        }
        taken = at > 0 ? taken + 1 : 0;
    }
    return found == n;
}

bool wal_index_is_sound(sqlite3_file *main, const struct wal_index_head *head,
                        uint32_t (*page_of)(void *arg, uint32_t frame), void *arg,
                        uint32_t *blocks)
{
    const uint32_t frames = head->both[AT_FRAMES];

    *blocks = 0;
    for (uint32_t before = 0, n; before < frames; before += n, ++*blocks) {
        struct block b;

        if (!wal_index_block(main, *blocks, &b)) return false;
        n = b.room < frames - before ? b.room : frames - before;
        for (uint32_t i = 0; i < n; i++) {
            uint32_t page = page_of(arg, before + i + 1);

            if (page != 0 && b.numbers[i] != page) return false;
        }
        if (!wal_index_finds_all(b.numbers, b.slots, n)) return false;
    }
    return true;
}

/* --- all of it, for us alone -------------------------------------------------------- */

bool wal_index_lock(sqlite3 *sqlite, struct db_wal *out)
{
    const int how = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;

    if (wal_index_look(sqlite, out, NULL) != ERR_OK) return false;
    if (out->main->pMethods->xShmLock(out->main, 0, SQLITE_SHM_NLOCK, how) != SQLITE_OK)
        return false;
    /* Another program may have written before the locks were ours. */
    if (wal_index_look(sqlite, out, NULL) == ERR_OK && out->frames == 0) return true;
    wal_index_unlock(out);
    return false;
}

void wal_index_unlock(const struct db_wal *w)
{
    (void)w->main->pMethods->xShmLock(w->main, 0, SQLITE_SHM_NLOCK,
                                      SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

/* As SQLite writes it: the second copy first, for readers look at the first one first. */
void wal_index_renew(const struct db_wal *w, uint32_t pages)
{
    volatile uint32_t *head = wal_index_region(w->main, 0);
    uint32_t h[HEADER_WORDS], s1 = 0, s2 = 0;

    CHECK(head); /* it is mapped since wal_index_look() */
    for (size_t i = 0; i < HEADER_WORDS; i++) h[i] = head[i];
    h[AT_CHANGE]++;
    h[AT_FRAMES] = 0;
    h[AT_PAGES] = pages;
    h[AT_SALT]++;
    for (size_t i = 0; i < AT_CHECKSUM; i += 2) {
        s1 += h[i] + s2;
        s2 += h[i + 1] + s1;
    }
    h[AT_CHECKSUM] = s1;
    h[AT_CHECKSUM + 1] = s2;
    for (size_t i = 0; i < HEADER_WORDS; i++) head[HEADER_WORDS + i] = h[i];
    w->main->pMethods->xShmBarrier(w->main);
    for (size_t i = 0; i < HEADER_WORDS; i++) head[i] = h[i];
    w->main->pMethods->xShmBarrier(w->main);
}

/* --- an image ----------------------------------------------------------------------- */

static int wal_index_by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void wal_index_add_frame(void *arg, uint32_t page, uint32_t frame)
{
    struct db_image *im = arg;
    im->frames[im->n++] = (uint64_t)page << 32 | frame;
}

enum err wal_index_image_of(struct db_image *im, const struct db_wal *w, struct why *why)
{
    /* A reader that begins while all of the WAL is in the main file reads nothing of the
     * WAL, and does not keep it from starting over. */
    uint32_t frames = w->copied >= w->frames ? 0 : w->frames;
    enum err e;
    size_t n = 0;

    *im = (struct db_image){.main = w->main, .wal = w->file, .pages = w->pages};
    if (frames == 0) return ERR_OK;
    im->frames = malloc(frames * sizeof *im->frames);
    if (!im->frames) return why_set(why, ERR_NOMEM, "snapshot: out of memory");
    e = wal_index_each(w, 0, wal_index_add_frame, im, why);
    if (e) {
        wal_index_image_fini(im);
        return e;
    }
    qsort(im->frames, im->n, sizeof *im->frames, wal_index_by_number);
    for (size_t i = 0; i < im->n; i++) /* the newest of each page */
        if (i + 1 == im->n || im->frames[i] >> 32 != im->frames[i + 1] >> 32)
            im->frames[n++] = im->frames[i];
    im->n = n;
    return ERR_OK;
}

void wal_index_image_fini(struct db_image *im)
{
    free(im->frames);
    *im = (struct db_image){0};
}

static enum err wal_index_read_at(sqlite3_file *f, void *out, size_t len, uint64_t at,
                                  bool whole, struct why *why)
{
    int rc = f->pMethods->xRead(f, out, (int)len, (sqlite3_int64)at);

    if (rc == SQLITE_OK) return ERR_OK;
    /* Behind the end of the main file are pages nobody has written yet, of zeros. */
    if (rc == SQLITE_IOERR_SHORT_READ && !whole) return ERR_OK;
    return why_set(why, rc == SQLITE_IOERR_DATA ? ERR_CORRUPT : ERR_IO,
                   "read %s for a snapshot: %s", whole ? "WAL" : "database",
                   rc == SQLITE_IOERR_DATA ? "it is not what was written"
                                           : sqlite3_errstr(rc));
}

enum err wal_index_read(const struct db_wal *w, uint32_t page, uint32_t frame,
                        uint8_t *out, struct why *why)
{
    uint64_t at = frame ? wal_index_bytes_of(frame) : (uint64_t)page * DB_PAGE;

    return wal_index_read_at(frame ? w->file : w->main, out, DB_PAGE, at - DB_PAGE,
                             frame != 0, why);
}

enum err wal_index_image_read(struct db_image *im, uint32_t first, uint32_t n,
                              uint8_t *out, struct why *why)
{
    uint64_t end = (uint64_t)first + n, page = first;
    enum err e = ERR_OK;

    if (im->at > 0 && im->frames[im->at - 1] >> 32 >= first) im->at = 0;
    while (im->at < im->n && im->frames[im->at] >> 32 < first) im->at++;
    while (page < end && !e) {
        uint64_t next = im->at < im->n ? im->frames[im->at] >> 32 : UINT64_MAX;
        uint8_t *to = out + (page - first) * DB_PAGE;

        if (page == next) {
            uint64_t frame = (uint32_t)im->frames[im->at++];

            e = wal_index_read_at(im->wal, to, DB_PAGE,
                                  wal_index_bytes_of(frame) - DB_PAGE, true, why);
            page++;
        } else {
            uint64_t to_page = next < end ? next : end;

            e = wal_index_read_at(im->main, to, (to_page - page) * DB_PAGE,
                                  (page - 1) * DB_PAGE, false, why);
            page = to_page;
        }
    }
    return e;
}
