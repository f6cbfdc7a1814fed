/* SPDX-License-Identifier: MIT */
#include "core/adoption/bolt.h"

#include "core/base/bytes.h"
#include "core/base/fnv.h"

enum {
    HEADER_BYTES = 16,
    ELEMENT_BYTES = 16,
    BUCKET_BYTES = 16,
    META_BYTES = 64,
    PAGE_MIN = 512,
    PAGE_MAX = 65536,
    BRANCH = 1,
    LEAF = 2,
    DEPTH_MAX = 32
};

struct walk {
    const uint8_t *file;
    uint64_t page_bytes, pages, root, transaction;
    uint64_t visits_left; /* ends a cycle */
    bolt_visit visit;
    void *arg;
};

static enum err bolt_corrupt(struct why *why)
{
    return why_set(why, ERR_CORRUPT, "raft.db has a corrupt page");
}

static void bolt_consider_meta(struct walk *w, struct bolt_bytes file, size_t at)
{
    if (file.len < at + HEADER_BYTES + META_BYTES) return;
    const uint8_t *m = file.data + at + HEADER_BYTES;
    uint32_t page_bytes = get_le32(m + 8);

    if (get_le32(m) != 0xED0CDAED || get_le32(m + 4) != 2 ||
        get_le64(m + 56) != fnv_bytes(FNV_BEGIN, m, 56) || page_bytes < PAGE_MIN ||
        (at != 0 && at != page_bytes) ||
        (w->page_bytes && get_le64(m + 48) <= w->transaction))
        return;
    w->page_bytes = page_bytes;
    w->root = get_le64(m + 16);
    w->pages = get_le64(m + 40);
    w->transaction = get_le64(m + 48);
}

static enum err bolt_walk_page(struct walk *w, uint64_t number, unsigned depth,
                               struct why *why);

static enum err bolt_walk_elements(struct walk *w, struct bolt_bytes page, unsigned depth,
                                   struct why *why)
{
    if (page.len < HEADER_BYTES) return bolt_corrupt(why);
    unsigned kind = get_le16(page.data + 8);
    size_t end = HEADER_BYTES + (size_t)get_le16(page.data + 10) * ELEMENT_BYTES;
    enum err e = ERR_OK;

    if ((kind != BRANCH && kind != LEAF) || end > page.len) return bolt_corrupt(why);
    for (size_t at = HEADER_BYTES; !e && at < end; at += ELEMENT_BYTES) {
        const uint8_t *p = page.data + at;

        if (kind == BRANCH) {
            e = bolt_walk_page(w, get_le64(p + 8), depth + 1, why);
            continue;
        }
        uint64_t key_at = (uint64_t)at + get_le32(p + 4);
        size_t key_len = get_le32(p + 8), value_len = get_le32(p + 12);

        if (key_at + key_len + value_len > page.len) return bolt_corrupt(why);
        e = w->visit(w->arg, (struct bolt_bytes){page.data + key_at, key_len},
                     (struct bolt_bytes){page.data + key_at + key_len, value_len}, why);
    }
    return e;
}

static enum err bolt_walk_page(struct walk *w, uint64_t number, unsigned depth,
                               struct why *why)
{
    if (number < 2 || number >= w->pages || depth > DEPTH_MAX || w->visits_left-- == 0)
        return bolt_corrupt(why);
    const uint8_t *page = w->file + number * w->page_bytes;
    uint64_t span = (uint64_t)get_le32(page + 12) + 1;

    if (get_le64(page) != number || span > w->pages - number) return bolt_corrupt(why);
    return bolt_walk_elements(w, (struct bolt_bytes){page, span * w->page_bytes}, depth,
                              why);
}

struct search {
    const char *name;
    struct bolt_bytes found;
};

static enum err bolt_match(void *arg, struct bolt_bytes key, struct bolt_bytes value,
                           struct why *why)
{
    struct search *s = arg;

    (void)why;
    if (key.len == strlen(s->name) && memcmp(key.data, s->name, key.len) == 0)
        s->found = value;
    return ERR_OK;
}

enum err bolt_each(struct bolt_bytes file, const char *bucket, bolt_visit visit,
                   void *arg, struct why *why)
{
    struct search s = {.name = bucket};
    struct walk w = {.file = file.data, .visit = bolt_match, .arg = &s};

    bolt_consider_meta(&w, file, 0);
    for (size_t at = PAGE_MIN; at <= PAGE_MAX; at *= 2) bolt_consider_meta(&w, file, at);
    if (!w.page_bytes) return why_set(why, ERR_CORRUPT, "raft.db has no valid meta page");
    if (w.pages > file.len / w.page_bytes)
        return why_set(why, ERR_CORRUPT, "raft.db is truncated");
    w.visits_left = w.pages;
    enum err e = bolt_walk_page(&w, w.root, 0, why);

    if (e) return e;
    if (s.found.len < BUCKET_BYTES)
        return why_set(why, ERR_CORRUPT, "raft.db has no bucket \"%s\"", bucket);
    w.visit = visit;
    w.arg = arg;
    uint64_t root = get_le64(s.found.data);
    struct bolt_bytes inline_page = {s.found.data + BUCKET_BYTES,
                                     s.found.len - BUCKET_BYTES};

    return root ? bolt_walk_page(&w, root, 0, why)
                : bolt_walk_elements(&w, inline_page, 0, why);
}

uint64_t bolt_number(struct bolt_bytes b)
{
    return b.len == 8 ? (uint64_t)get_be32(b.data) << 32 | get_be32(b.data + 4) : 0;
}
