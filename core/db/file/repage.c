/* SPDX-License-Identifier: MIT */
/*
 * repage: a database file with pages of any size becomes one with pages of 4096 bytes and
 * no reserved ones, as ours are.
 *
 * VACUUM would do it, too, but runs SQL of the file's schema, needs every collation and
 * function that it names, and may number rows anew.  So the b-trees are copied record by
 * record: same keys, same bytes, same order; nothing in them is looked at but the root
 * pages in the schema table.  The format is that of
 * https://www.sqlite.org/fileformat2.html; sections are cited by number.
 *
 * What is written is complete pages, one after the other; page 1 comes last.  Every
 * number that was read is checked before it is used: the file may be anybody's.
 *
 * With auto_vacuum the roots of all trees are the first pages, and pointer maps say which
 * page leads to each (1.8).
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/bytes.h"
#include "core/base/buf.h"
#include "core/base/io.h"
#include "core/db/file/internal.h"

enum {
    PAGE = DB_PAGE,
    FILE_HEAD = 100,
    LEAF_HEAD = 8,
    INNER_HEAD = 12,
    DEPTH_MAX = 40,
    LOCK_PAGE = 0x40000000 / PAGE + 1, /* never used (1.4) */
    MAP_ENTRY = 5,
    MAP_EVERY =
        PAGE / MAP_ENTRY + 1, /* pages, a pointer map and those that it is about */

    INDEX_INNER = 2, /* types of pages (1.6) */
    TABLE_INNER = 5,
    INDEX_LEAF = 10,
    TABLE_LEAF = 13,

    OF_ROOT = 1, /* what leads to a page (1.8): the schema, */
    OF_CELL = 3, /* a cell whose payload goes on there, */
    OF_PART = 4, /* the part of it before that, */
    OF_TREE = 5, /* a page above it */

    /* Bytes of a payload on its page, of pages of ours (1.6). */
    LOCAL_MIN = (PAGE - 12) * 32 / 255 - 23,
    TABLE_LOCAL_MAX = PAGE - 35,
    INDEX_LOCAL_MAX = (PAGE - 12) * 64 / 255 - 23,

    CELL_MIN = 3, /* beside its payload: the length, and the pointer to it */
    CELL_MAX = PAGE,
    RECORD_MAX = 256 << 20, /* of one that is held in memory */
    CHILDREN_MAX = 256      /* of a page of row numbers: at most 15 bytes each */
};

/* --- what is read ------------------------------------------------------------------- */

struct source {
    int fd;
    uint32_t page_bytes, usable, pages;
    uint64_t reads_left; /* more than there are pages: they form a circle */
    uint64_t bytes_left; /* of records; more than the file has: they lie in each other */
    struct db_allowance *allowance; /* borrowed */
};

/* A record, whole; of a table with its row's number. */
struct record {
    int64_t rowid;
    const uint8_t *data;
    size_t len;
};

typedef enum err take_record(void *arg, const struct record *r, struct why *why);

static enum err repage_damaged(struct why *why)
{
    return why_set(why, ERR_INVALID, "invalid SQLite data: its pages are corrupt");
}

static uint32_t repage_get16(const uint8_t *p)
{
    return (uint32_t)p[0] << 8 | p[1];
}

/* Bytes used; 0 if it does not end before end. */
static size_t repage_get_varint(const uint8_t *p, const uint8_t *end, uint64_t *out)
{
    uint64_t v = 0;

    for (size_t i = 0; i < 9 && p + i < end; i++) {
        if (i == 8) {
            *out = v << 8 | p[i];
            return 9;
        }
        v = v << 7 | (p[i] & 0x7f);
        if (p[i] < 0x80) {
            *out = v;
            return i + 1;
        }
    }
    return 0;
}

static enum err repage_source_read(struct source *s, uint32_t page, uint8_t *out,
                                   struct why *why)
{
    int64_t got;

    if (page == 0 || page > s->pages || s->reads_left-- == 0) return repage_damaged(why);
    if (allowance_over(s->allowance)) return why_set(why, ERR_CANCELLED, "cancelled");
    got = io_read_all(s->fd, (int64_t)(page - 1) * s->page_bytes, out, s->page_bytes);
    if (got < 0) return why_errno(why, "read the file");
    return (size_t)got < s->page_bytes ? repage_damaged(why) : ERR_OK;
}

/* The payload that begins at p and has len bytes in all, into *b. */
static enum err repage_source_payload(struct source *s, const uint8_t *p,
                                      const uint8_t *end, uint64_t len, bool table,
                                      struct buf *b, struct why *why)
{
    uint32_t u = s->usable, min = (u - 12) * 32 / 255 - 23;
    uint32_t max = table ? u - 35 : (u - 12) * 64 / 255 - 23;
    uint64_t local = len;
    uint8_t *page;
    enum err e = ERR_OK;

    buf_clear(b);
    if (len > s->bytes_left || s->bytes_left - len < CELL_MIN) return repage_damaged(why);
    s->bytes_left -= len + CELL_MIN;
    if (len > RECORD_MAX)
        return why_set(why, ERR_TOO_BIG,
                       "a row of the file has %llu bytes; run PRAGMA page_size=4096 and "
                       "VACUUM on the file first",
                       (unsigned long long)len);
    if (len > max) {
        local = min + (len - min) % (u - 4);
        if (local > max) local = min;
    }
    if (local + (local < len ? 4 : 0) > (uint64_t)(end - p)) return repage_damaged(why);
    buf_append(b, p, local);
    if (local == len) return buf_error(b) ? why_set(why, ERR_NOMEM, "out of memory") : e;

    page = malloc(s->page_bytes);
    if (!page) return why_set(why, ERR_NOMEM, "out of memory");
    for (uint32_t next = get_be32(p + local); !e && local < len; next = get_be32(page)) {
        uint64_t n = len - local < u - 4 ? len - local : u - 4;

        e = repage_source_read(s, next, page, why);
        if (!e) buf_append(b, page + 4, n);
        local += n;
    }
    free(page);
    if (!e && buf_error(b)) e = why_set(why, ERR_NOMEM, "out of memory");
    return e;
}

struct walk {
    struct source *from;
    bool table;
    struct buf payload;
    take_record *take;
    void *arg;
};

static enum err repage_walk_record(struct walk *w, const uint8_t *p, const uint8_t *end,
                                   struct why *why)
{
    struct record r = {0};
    uint64_t len = 0, rowid = 0;
    size_t n = repage_get_varint(p, end, &len), k = 0;

    if (n && w->table) k = repage_get_varint(p + n, end, &rowid);
    if (n == 0 || (w->table && k == 0)) return repage_damaged(why);
    enum err e =
        repage_source_payload(w->from, p + n + k, end, len, w->table, &w->payload, why);
    if (e) return e;
    r.rowid = (int64_t)rowid;
    r.data = w->payload.data ? w->payload.data : (const uint8_t *)"";
    r.len = w->payload.len;
    return w->take(w->arg, &r, why);
}

/* Every record below that page, in order. */
static enum err repage_walk_page(struct walk *w, uint32_t number, int depth,
                                 struct why *why)
{
    uint8_t *page = malloc(w->from->page_bytes);
    const uint8_t *head, *end;
    enum err e = page ? repage_source_read(w->from, number, page, why)
                      : why_set(why, ERR_NOMEM, "out of memory");

    if (e) goto out;
    head = page + (number == 1 ? FILE_HEAD : 0);
    end = page + w->from->usable;
    bool inner = head[0] == INDEX_INNER || head[0] == TABLE_INNER;
    bool table = head[0] == TABLE_LEAF || head[0] == TABLE_INNER;
    uint32_t cells = repage_get16(head + 3);
    const uint8_t *pointers = head + (inner ? INNER_HEAD : LEAF_HEAD);
    if ((!inner && head[0] != INDEX_LEAF && head[0] != TABLE_LEAF) || table != w->table ||
        depth > DEPTH_MAX || pointers + 2 * (size_t)cells > end) {
        e = repage_damaged(why);
        goto out;
    }
    for (uint32_t i = 0; i < cells && !e; i++) {
        const uint8_t *cell = page + repage_get16(pointers + 2 * (size_t)i);

        if (cell < pointers || cell + 4 > end) {
            e = repage_damaged(why);
            break;
        }
        if (inner) e = repage_walk_page(w, get_be32(cell), depth + 1, why);
        if (!e && !(inner && table))
            e = repage_walk_record(w, cell + (inner ? 4 : 0), end, why);
    }
    if (!e && inner) e = repage_walk_page(w, get_be32(head + 8), depth + 1, why);
out:
    free(page);
    return e;
}

/* --- what is written ---------------------------------------------------------------- */

struct target {
    int fd;
    uint32_t last; /* page written */
    bool maps;     /* has pointer maps */
    uint32_t root; /* the last of those at the front; 1: none */
};

static void repage_put32(uint8_t *p, uint32_t v)
{
    for (int i = 0; i < 4; i++) p[i] = (uint8_t)(v >> (24 - 8 * i));
}

static void repage_put16(uint8_t *p, uint32_t v)
{
    p[0] = (uint8_t)(v >> 8);
    p[1] = (uint8_t)v;
}

static size_t repage_put_varint(uint8_t *p, uint64_t v)
{
    uint8_t reversed[10];
    size_t n = 0;

    if (v >> 56) { /* nine bytes: the last has eight bits */
        p[8] = (uint8_t)v;
        v >>= 8;
        for (int i = 7; i >= 0; i--, v >>= 7) p[i] = (uint8_t)(v | 0x80);
        return 9;
    }
    do reversed[n++] = (uint8_t)(v & 0x7f);
    while (v >>= 7);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)(reversed[n - 1 - i] | (i + 1 < n ? 0x80 : 0));
    return n;
}

/* Bytes of such a payload on the page of its cell. */
static size_t repage_local_bytes(uint64_t len, bool table)
{
    size_t max = table ? TABLE_LOCAL_MAX : INDEX_LOCAL_MAX;

    if (len <= max) return (size_t)len;
    size_t local = LOCAL_MIN + (size_t)(len - LOCAL_MIN) % (PAGE - 4);
    return local > max ? LOCAL_MIN : local;
}

static enum err repage_target_put(struct target *t, off_t at, const uint8_t *p,
                                  size_t len, struct why *why)
{
    return io_write_all(t->fd, at, p, len) ? ERR_OK : why_errno(why, "write the file");
}

static enum err repage_target_write(struct target *t, uint32_t number,
                                    const uint8_t *page, struct why *why)
{
    return repage_target_put(t, (off_t)(number - 1) * PAGE, page, PAGE, why);
}

static bool repage_is_map(const struct target *t, uint32_t page)
{
    return t->maps && page >= 2 && (page - 2) % MAP_EVERY == 0;
}

/* The first page behind that one which can have content. */
static uint32_t repage_target_behind(const struct target *t, uint32_t page)
{
    do page++;
    while (page == LOCK_PAGE || repage_is_map(t, page));
    return page;
}

static uint32_t repage_target_next(const struct target *t)
{
    return repage_target_behind(t, t->last);
}

static enum err repage_target_append(struct target *t, const uint8_t *page,
                                     uint32_t *number, struct why *why)
{
    *number = t->last = repage_target_next(t);
    return repage_target_write(t, t->last, page, why);
}

/* The last page is not needed. */
static void repage_target_drop(struct target *t)
{
    do t->last--;
    while (t->last == LOCK_PAGE || repage_is_map(t, t->last));
}

/* What leads to that page: kind is one of OF_..., from the page where it stands. */
static enum err repage_target_map(struct target *t, uint32_t page, uint8_t kind,
                                  uint32_t from, struct why *why)
{
    uint8_t entry[MAP_ENTRY] = {kind};
    uint32_t at = page - 2, map = at - at % MAP_EVERY + 2;

    if (!t->maps) return ERR_OK;
    repage_put32(entry + 1, from);
    return repage_target_put(
        t, (off_t)(map - 1) * PAGE + (off_t)(page - map - 1) * MAP_ENTRY, entry,
        sizeof entry, why);
}

/* The page with that number leads to those that its cells name.  Its head is at page + head. */
static enum err repage_target_map_cells(struct target *t, const uint8_t *page,
                                        uint32_t head, uint32_t number, struct why *why)
{
    uint8_t type = page[head];
    bool inner = type == INDEX_INNER || type == TABLE_INNER, table = type == TABLE_LEAF;
    const uint8_t *pointers = page + head + (inner ? INNER_HEAD : LEAF_HEAD);
    uint32_t cells = t->maps ? repage_get16(page + head + 3) : 0;
    enum err e = ERR_OK;

    if (t->maps && inner)
        e = repage_target_map(t, get_be32(page + head + 8), OF_TREE, number, why);
    for (uint32_t i = 0; i < cells && !e; i++) {
        const uint8_t *cell = page + repage_get16(pointers + 2 * (size_t)i),
                      *end = page + PAGE;
        uint64_t len = 0, rowid;

        if (inner) e = repage_target_map(t, get_be32(cell), OF_TREE, number, why);
        if (e || type == TABLE_INNER) continue;
        if (inner) cell += 4;
        cell += repage_get_varint(cell, end, &len);
        if (table) cell += repage_get_varint(cell, end, &rowid);
        if (len > repage_local_bytes(len, table))
            e = repage_target_map(t, get_be32(cell + repage_local_bytes(len, table)),
                                  OF_CELL, number, why);
    }
    return e;
}

/* The root of a tree, which was written last, gets its place among the first pages. */
static enum err repage_target_move_root(struct target *t, uint32_t *root, struct why *why)
{
    uint8_t page[PAGE];

    if (!t->maps) return ERR_OK;
    if (pread(t->fd, page, PAGE, (off_t)(*root - 1) * PAGE) != PAGE)
        return why_errno(why, "read the file");
    repage_target_drop(t);
    *root = t->root = repage_target_behind(t, t->root);
    enum err e = repage_target_write(t, *root, page, why);
    if (!e) e = repage_target_map(t, *root, OF_ROOT, 0, why);
    return e ? e : repage_target_map_cells(t, page, 0, *root, why);
}

/* A page being filled: pointers to cells from the front, the cells from the back. */
struct node {
    uint8_t page[PAGE];
    uint32_t cells, content; /* where the first of them begins */
    uint32_t head;           /* bytes in front of the pointers */
};

static void repage_node_init(struct node *n, uint8_t type)
{
    memset(n->page, 0, sizeof n->page);
    n->page[0] = type;
    n->head = type == INDEX_INNER || type == TABLE_INNER ? INNER_HEAD : LEAF_HEAD;
    n->cells = 0;
    n->content = PAGE;
}

static bool repage_node_add(struct node *n, const uint8_t *cell, size_t len)
{
    size_t size = len < 4 ? 4 : len; /* room for a free block, later */

    if (n->head + 2 * (n->cells + 1) + size > n->content) return false;
    n->content -= (uint32_t)size;
    memcpy(n->page + n->content, cell, len);
    repage_put16(n->page + n->head + 2 * (size_t)n->cells, n->content);
    n->cells++;
    return true;
}

/* The cell added last, which lies in front of all others, is taken back. */
static size_t repage_node_pop(struct node *n, uint8_t cell[CELL_MAX])
{
    size_t next = n->cells > 1
                      ? repage_get16(n->page + n->head + 2 * (size_t)(n->cells - 2))
                      : PAGE;
    size_t len = next - n->content;

    memcpy(cell, n->page + n->content, len);
    n->cells--;
    repage_put16(n->page + n->head + 2 * (size_t)n->cells, 0);
    n->content = (uint32_t)next;
    return len;
}

static enum err repage_node_write(struct node *n, struct target *t, uint32_t right,
                                  uint32_t *number, struct why *why)
{
    repage_put16(n->page + 3, n->cells);
    repage_put16(n->page + 5, n->content);
    if (n->head == INNER_HEAD) repage_put32(n->page + 8, right);
    enum err e = repage_target_append(t, n->page, number, why);
    return e ? e : repage_target_map_cells(t, n->page, 0, *number, why);
}

/* Payload size, row number, payload; what is too much goes to pages of its own. */
static enum err repage_make_cell(struct target *t, const struct record *r, bool table,
                                 uint8_t cell[CELL_MAX], size_t *len, struct why *why)
{
    size_t local = repage_local_bytes(r->len, table), n = repage_put_varint(cell, r->len);
    enum err e = ERR_OK;

    if (table) n += repage_put_varint(cell + n, (uint64_t)r->rowid);
    if (local > 0) memcpy(cell + n, r->data, local);
    n += local;
    size_t first = local;
    if (local < r->len) {
        repage_put32(cell + n, repage_target_next(t));
        n += 4;
    }
    while (!e && local < r->len) {
        uint8_t page[PAGE] = {0};
        size_t some = r->len - local < PAGE - 4 ? r->len - local : PAGE - 4;
        struct target after = *t;
        uint32_t number, before = t->last;

        after.last = repage_target_next(t);
        memcpy(page + 4, r->data + local, some);
        if (local + some < r->len) repage_put32(page, repage_target_next(&after));
        e = repage_target_append(t, page, &number, why);
        if (!e && local > first) e = repage_target_map(t, number, OF_PART, before, why);
        local += some;
    }
    *len = n;
    return e;
}

/* --- tables: rows in leaves, above them only their numbers -------------------------- */

struct child {
    uint32_t page;
    int64_t last; /* the largest row number below it */
};

struct table {
    struct target *to;
    struct node leaf;
    int64_t last;
    struct child *children; /* owned; of the level above the one being written */
    size_t n, cap;
};

static enum err repage_table_add_child(struct table *t, uint32_t page, int64_t last,
                                       struct why *why)
{
    if (t->n == t->cap) {
        size_t cap = t->cap ? t->cap * 2 : 64;
        struct child *c = realloc(t->children, cap * sizeof *c);

        if (!c) return why_set(why, ERR_NOMEM, "out of memory");
        t->children = c;
        t->cap = cap;
    }
    t->children[t->n++] = (struct child){page, last};
    return ERR_OK;
}

static enum err repage_table_take(void *arg, const struct record *r, struct why *why)
{
    struct table *t = arg;
    uint8_t cell[CELL_MAX];
    uint32_t page;
    size_t len;
    enum err e = repage_make_cell(t->to, r, true, cell, &len, why);

    if (!e && !repage_node_add(&t->leaf, cell, len)) {
        e = repage_node_write(&t->leaf, t->to, 0, &page, why);
        if (!e) e = repage_table_add_child(t, page, t->last, why);
        repage_node_init(&t->leaf, TABLE_LEAF);
        (void)repage_node_add(&t->leaf, cell, len); /* one always fits */
    }
    t->last = r->rowid;
    return e;
}

/* A level of pages over the children, which are then these pages.  Nearly equal shares:
 * none has less than two. */
static enum err repage_table_level(struct table *t, struct why *why)
{
    size_t pages = (t->n + CHILDREN_MAX - 1) / CHILDREN_MAX, at = 0;
    struct node inner;
    enum err e = ERR_OK;

    for (size_t i = 0; i < pages && !e; i++) {
        size_t end = t->n * (i + 1) / pages;
        uint32_t page;

        repage_node_init(&inner, TABLE_INNER);
        for (; at < end - 1; at++) {
            uint8_t cell[13];

            repage_put32(cell, t->children[at].page);
            (void)repage_node_add(
                &inner, cell,
                4 + repage_put_varint(cell + 4, (uint64_t)t->children[at].last));
        }
        e = repage_node_write(&inner, t->to, t->children[at].page, &page, why);
        t->children[i] = (struct child){page, t->children[at].last};
        at++;
    }
    t->n = pages;
    return e;
}

static enum err repage_table_end(struct table *t, uint32_t *root, struct why *why)
{
    uint32_t page;
    enum err e = repage_node_write(&t->leaf, t->to, 0, &page, why);

    if (!e) e = repage_table_add_child(t, page, t->last, why);
    while (!e && t->n > 1) e = repage_table_level(t, why);
    if (!e) *root = t->children[0].page;
    free(t->children);
    return e;
}

/* --- indexes: keys on all levels ---------------------------------------------------- */

/*
 * A cell that has no room left on a page goes one level up and parts it from the next.
 * Each level holds its latest cell back until it knows that another follows: so none ends
 * with an empty page.
 */
struct level {
    struct node node;
    uint8_t held[CELL_MAX];
    size_t len; /* of held; 0 = none */
};

struct index {
    struct target *to;
    struct level *levels[DEPTH_MAX]; /* owned; the leaves first */
    size_t n;
};

static enum err repage_index_put(struct index *x, size_t at, const uint8_t *cell,
                                 size_t len, struct why *why);

/* The page of that level is complete, and the cell parts it from the next one.  Cells
 * above the leaves begin with the page to their left. */
static enum err repage_index_part(struct index *x, size_t at, const uint8_t *cell,
                                  size_t len, struct why *why)
{
    struct level *l = x->levels[at];
    uint8_t up[CELL_MAX + 4];
    size_t skip = at > 0 ? 4 : 0;
    uint32_t page;
    enum err e =
        repage_node_write(&l->node, x->to, at > 0 ? get_be32(cell) : 0, &page, why);

    if (e) return e;
    repage_node_init(&l->node, at > 0 ? INDEX_INNER : INDEX_LEAF);
    repage_put32(up, page);
    memcpy(up + 4, cell + skip, len - skip);
    return repage_index_put(x, at + 1, up, len - skip + 4, why);
}

static enum err repage_index_put(struct index *x, size_t at, const uint8_t *cell,
                                 size_t len, struct why *why)
{
    struct level *l;
    enum err e = ERR_OK;

    if (at == DEPTH_MAX) return repage_damaged(why);
    if (at == x->n) {
        x->levels[at] = calloc(1, sizeof *l);
        if (!x->levels[at]) return why_set(why, ERR_NOMEM, "out of memory");
        repage_node_init(&x->levels[at]->node, at > 0 ? INDEX_INNER : INDEX_LEAF);
        x->n++;
    }
    l = x->levels[at];
    if (l->len && !repage_node_add(&l->node, l->held, l->len))
        e = repage_index_part(x, at, l->held, l->len, why);
    memcpy(l->held, cell, len);
    l->len = len;
    return e;
}

static enum err repage_index_take(void *arg, const struct record *r, struct why *why)
{
    struct index *x = arg;
    uint8_t cell[CELL_MAX];
    size_t len;
    enum err e = repage_make_cell(x->to, r, false, cell, &len, why);

    return e ? e : repage_index_put(x, 0, cell, len, why);
}

static enum err repage_index_end(struct index *x, uint32_t *root, struct why *why)
{
    enum err e = ERR_OK;

    *root = 0;
    for (size_t at = 0; at < x->n && !e; at++) { /* repage_index_part() may add a level */
        struct level *l = x->levels[at];
        uint8_t cell[CELL_MAX];

        if (l->len && !repage_node_add(&l->node, l->held, l->len)) {
            size_t len = repage_node_pop(&l->node, cell);

            e = repage_index_part(x, at, cell, len, why);
            if (!e) (void)repage_node_add(&l->node, l->held, l->len);
        }
        if (!e) e = repage_node_write(&l->node, x->to, *root, root, why);
    }
    return e;
}

/* --- trees -------------------------------------------------------------------------- */

static enum err repage_copy_table(struct source *from, struct target *to, uint32_t *root,
                                  struct why *why)
{
    struct table *t = calloc(1, sizeof *t);
    struct walk w = {.from = from, .table = true, .take = repage_table_take, .arg = t};

    if (!t) return why_set(why, ERR_NOMEM, "out of memory");
    t->to = to;
    repage_node_init(&t->leaf, TABLE_LEAF);
    buf_init(&w.payload, 0);
    enum err e = repage_walk_page(&w, *root, 0, why);
    if (e)
        free(t->children);
    else
        e = repage_table_end(t, root, why);
    buf_fini(&w.payload);
    free(t);
    return e;
}

static enum err repage_copy_index(struct source *from, struct target *to, uint32_t *root,
                                  struct why *why)
{
    struct index x = {.to = to};
    struct walk w = {.from = from, .take = repage_index_take, .arg = &x};
    struct node empty;

    buf_init(&w.payload, 0);
    repage_node_init(&empty, INDEX_LEAF);
    enum err e = repage_walk_page(&w, *root, 0, why);
    if (!e)
        e = x.n ? repage_index_end(&x, root, why)
                : repage_node_write(&empty, to, 0, root, why);
    for (size_t at = 0; at < x.n; at++) free(x.levels[at]);
    buf_fini(&w.payload);
    return e;
}

static enum err repage_copy_tree(struct source *from, struct target *to, uint32_t *root,
                                 struct why *why)
{
    uint8_t *page = malloc(from->page_bytes);
    enum err e = page ? repage_source_read(from, *root, page, why)
                      : why_set(why, ERR_NOMEM, "out of memory");
    bool table = !e && (page[0] == TABLE_LEAF || page[0] == TABLE_INNER);

    free(page);
    if (!e)
        e = table ? repage_copy_table(from, to, root, why)
                  : repage_copy_index(from, to, root, why);
    return e ? e : repage_target_move_root(to, root, why);
}

/* --- the schema table, whose fourth column is the root page (2.6) ------------------- */

struct schema {
    struct source *from;
    struct target *to;
    struct table table;
    struct buf record;
};

/* Bytes of a value of that type (2.1). */
static uint64_t repage_size_of(uint64_t type)
{
    static const uint8_t sizes[] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};

    return type < sizeof sizes ? sizes[type] : (type - 12) / 2;
}

/* Where that column is in a record: its type's place in the head, its bytes' in the body
 * (2.1).  False: there is none. */
static bool repage_find_root(const struct record *r, size_t *type_at, size_t *type_len,
                             size_t *at, uint64_t *type)
{
    const uint8_t *end = r->data + r->len;
    uint64_t head, size = 0;
    size_t n = repage_get_varint(r->data, end, &head), pos = n;

    if (n == 0 || head > r->len) return false;
    *at = head;
    for (int column = 0; column < 4; column++) {
        *at += size;
        if (pos >= head) return false;
        *type_at = pos;
        *type_len = repage_get_varint(r->data + pos, end, type);
        if (*type_len == 0) return false;
        pos += *type_len;
        size = repage_size_of(*type);
        if (size > r->len || *at > r->len - size) return false;
    }
    return *type <= 6 || *type == 8 || *type == 9;
}

static uint64_t repage_get_int(const uint8_t *p, uint64_t type)
{
    uint64_t v = 0;

    if (type >= 8) return type - 8;
    for (uint64_t i = 0; i < repage_size_of(type); i++) v = v << 8 | p[i];
    return v;
}

/* How many trees there are, that is: roots to leave room for. */
static enum err repage_schema_count(void *arg, const struct record *r, struct why *why)
{
    size_t type_at, type_len, at;
    uint64_t type;

    (void)why;
    if (repage_find_root(r, &type_at, &type_len, &at, &type) && type != 0 &&
        repage_get_int(r->data + at, type) != 0)
        ++*(uint32_t *)arg;
    return ERR_OK;
}

static enum err repage_schema_take(void *arg, const struct record *r, struct why *why)
{
    struct schema *s = arg;
    size_t type_at, type_len, at;
    uint64_t type, old;
    uint32_t root;
    enum err e;

    if (!repage_find_root(r, &type_at, &type_len, &at, &type))
        return repage_table_take(&s->table, r,
                                 why); /* SQLite will say what it thinks of it */
    old = type == 0 ? 0 : repage_get_int(r->data + at, type);
    if (old == 0)
        return repage_table_take(&s->table, r, why); /* a view, a trigger, ... */
    if (old > s->from->pages || type_len != 1) return repage_damaged(why);
    root = (uint32_t)old;
    e = repage_copy_tree(s->from, s->to, &root, why);
    if (e) return e;

    uint8_t four = 4, bytes[4];
    size_t size = repage_size_of(type);
    repage_put32(bytes, root);
    buf_clear(&s->record);
    buf_append(&s->record, r->data, type_at);
    buf_append(&s->record, &four, 1);
    buf_append(&s->record, r->data + type_at + 1, at - type_at - 1);
    buf_append(&s->record, bytes, 4);
    buf_append(&s->record, r->data + at + size, r->len - at - size);
    if (buf_error(&s->record)) return why_set(why, ERR_NOMEM, "out of memory");
    return repage_table_take(
        &s->table,
        &(struct record){.rowid = r->rowid, .data = s->record.data, .len = s->record.len},
        why);
}

/* Page 1 has its own head and then the root of the schema table, which was written last.
 * If that has no room beside the head, it stays where it is, as the only child. */
static enum err repage_write_first_page(struct source *from, struct target *to,
                                        uint32_t root, struct why *why)
{
    uint8_t *old = malloc(from->page_bytes);
    uint8_t page[PAGE] = {0}, node[PAGE];
    enum err e = old ? repage_source_read(from, 1, old, why)
                     : why_set(why, ERR_NOMEM, "out of memory");

    if (!e) memcpy(page, old, FILE_HEAD);
    free(old);
    if (e) return e;
    if (pread(to->fd, node, PAGE, (off_t)(root - 1) * PAGE) != PAGE)
        return why_errno(why, "read the file");

    uint32_t pointers =
        (node[0] == TABLE_INNER ? INNER_HEAD : LEAF_HEAD) + 2 * repage_get16(node + 3);
    uint32_t content = repage_get16(node + 5);
    if (FILE_HEAD + pointers <= content) {
        memcpy(page + FILE_HEAD, node, pointers);
        memcpy(page + content, node + content, PAGE - content);
        repage_target_drop(to);
        e = repage_target_map_cells(to, page, FILE_HEAD, 1, why);
        if (e) return e;
        if (ftruncate(to->fd, (off_t)to->last * PAGE) != 0)
            return why_errno(why, "write the file");
    } else {
        page[FILE_HEAD] = TABLE_INNER;
        repage_put16(page + FILE_HEAD + 5, PAGE);
        repage_put32(page + FILE_HEAD + 8, root);
        e = repage_target_map(to, root, OF_TREE, 1, why);
        if (e) return e;
    }
    repage_put16(page + 16, PAGE);
    page[18] = page[19] = 1; /* no WAL */
    page[20] = 0;            /* nor reserved bytes */
    repage_put32(page + 28, to->last);
    repage_put32(page + 32, 0); /* free pages, */
    repage_put32(page + 36, 0);
    repage_put32(page + 52, to->maps ? to->root : 0);
    if (!to->maps)
        repage_put32(page + 64, 0);  /* incremental_vacuum, which needs the maps */
    memcpy(page + 92, page + 24, 4); /* so the number of pages counts */
    return repage_target_write(to, 1, page, why);
}

/* If the file has auto_vacuum, what is written has it, too. */
static enum err repage_leave_room_for_roots(struct source *from, struct target *to,
                                            struct why *why)
{
    uint32_t roots = 0;
    struct walk w = {
        .from = from, .table = true, .take = repage_schema_count, .arg = &roots};
    uint8_t largest_root[4];

    if (pread(from->fd, largest_root, 4, 52) != 4) return why_errno(why, "read the file");
    to->maps = get_be32(largest_root) != 0;
    if (!to->maps) return ERR_OK;
    buf_init(&w.payload, 0);
    enum err e = repage_walk_page(&w, 1, 0, why);
    buf_fini(&w.payload);
    if (!e && roots > from->pages) e = repage_damaged(why);
    while (!e && roots-- > 0) to->last = repage_target_next(to);
    return e;
}

enum err dbfile_repage(int from_fd, uint32_t page_bytes, uint32_t reserved,
                       uint32_t pages, int to_fd, struct db_allowance *a, struct why *why)
{
    struct source from = {
        .fd = from_fd,
        .page_bytes = page_bytes,
        .usable = page_bytes - reserved,
        .pages = pages,
        /* Roots are read twice, the schema, too, and page 1 more often. */
        .reads_left = 2 * (uint64_t)pages + 8,
        .bytes_left = 2 * (uint64_t)pages * page_bytes,
        .allowance = a};
    struct target to = {.fd = to_fd, .last = 1, .root = 1};
    struct schema *s = calloc(1, sizeof *s);
    struct walk w = {.from = &from, .table = true, .take = repage_schema_take, .arg = s};
    uint32_t root = 0;

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->from = &from;
    s->to = &to;
    s->table.to = &to;
    repage_node_init(&s->table.leaf, TABLE_LEAF);
    buf_init(&w.payload, 0);
    buf_init(&s->record, 0);
    enum err e = repage_leave_room_for_roots(&from, &to, why);
    if (!e) e = repage_walk_page(&w, 1, 0, why);
    if (e)
        free(s->table.children);
    else
        e = repage_table_end(&s->table, &root, why);
    if (!e) e = repage_write_first_page(&from, &to, root, why);
    buf_fini(&s->record);
    buf_fini(&w.payload);
    free(s);
    return e;
}
