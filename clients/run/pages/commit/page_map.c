/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/page_map.h"

#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "core/base/bytes.h"
#include "core/base/digest.h"
#include "core/base/io.h"

struct page_change {
    uint32_t page;
    struct page_hash hash;
};

struct page_comparison {
    struct page_map *map;
    const struct page_view *view;
    page_callback on_page;
    void *context;
    uint32_t common_pages; /* that both the map and the view have */
    /* The last hole that was found, and the end of the data that follows it. */
    uint64_t hole_from, hole_to, data_to;
    struct page_hash zero_hash; /* of a page in a hole; zero until there is one */
};

static bool page_hash_equal(struct page_hash a, struct page_hash b)
{
    return a.words[0] == b.words[0] && a.words[1] == b.words[1];
}

bool page_content_equal(const struct content *a, const struct content *b)
{
    return a->pages == b->pages && (a->page_size == b->page_size || a->pages == 0) &&
           page_hash_equal(a->checksum, b->checksum);
}

static enum err page_hash(const uint8_t *data, size_t len, struct page_hash *out,
                          struct why *why)
{
    uint8_t digest[DIGEST_BYTES];

    if (digest_sha256(data, len, digest)) return why_set(why, ERR_NOMEM, "out of memory");
    *out = (struct page_hash){{get_le64(digest), get_le64(digest + 8)}};
    return ERR_OK;
}

static void page_update_checksum(struct content *content, uint64_t page,
                                 struct page_hash before, struct page_hash after)
{
    for (int i = 0; i < 2; i++)
        content->checksum.words[i] += (after.words[i] - before.words[i]) * (2 * page + 1);
}

static void page_map_put(struct page_map *map, uint64_t page, struct page_hash hash)
{
    page_update_checksum(&map->content, page, map->hashes[page], hash);
    map->hashes[page] = hash;
}

static enum err page_map_reserve(struct page_map *map, uint32_t pages, struct why *why)
{
    size_t n = (size_t)pages + 1;

    return array_reserve(&map->hashes, &map->hashes_capacity, n, sizeof *map->hashes) &&
                   array_reserve(&map->is_touched, &map->flags_capacity, n, 1)
               ? ERR_OK
               : why_set(why, ERR_NOMEM, "out of memory");
}

static uint32_t page_map_common(const struct page_map *map, uint32_t page_size,
                                uint32_t pages)
{
    if (page_size != map->content.page_size) return 0;
    return pages < map->content.pages ? pages : map->content.pages;
}

static void page_map_set_size(struct page_map *map, uint32_t page_size, uint32_t pages)
{
    uint32_t common = page_map_common(map, page_size, pages);

    for (uint32_t page = map->content.pages; page > common; page--)
        page_map_put(map, page, (struct page_hash){{0, 0}});
    map->content.page_size = page_size;
    map->content.pages = pages;
}

void page_map_clear(struct page_map *map)
{
    free(map->hashes);
    free(map->is_touched);
    free(map->touched);
    free(map->changes);
    *map = (struct page_map){0};
}

void page_map_touch(struct page_map *map, uint64_t page)
{
    if (page == 0 || page > map->content.pages || map->is_touched[page]) return;
    if (!array_reserve(&map->touched, &map->touched_capacity, map->n_touched + 1,
                       sizeof *map->touched)) {
        page_map_touch_all(map);
        return;
    }
    map->is_touched[page] = true;
    map->touched[map->n_touched++] = (uint32_t)page;
}

void page_map_touch_all(struct page_map *map)
{
    map->all_touched = true;
}

uint32_t page_view_bytes(const struct page_view *view, uint32_t page)
{
    uint64_t rest = view->end - (uint64_t)(page - 1) * view->page_size;

    return view->end && rest < view->page_size ? (uint32_t)rest : view->page_size;
}

/* The part of the patch that lies in the page, with an offset from the page's start. */
static struct page_patch page_patch_of(const struct page_view *view, uint32_t page)
{
    const struct page_patch *patch = &view->patch;
    const uint64_t start = (uint64_t)(page - 1) * view->page_size;
    const uint64_t from = MAX(start, patch->offset);
    const uint64_t to = MIN(start + view->page_size, patch->offset + patch->len);

    if (from >= to) return (struct page_patch){0};
    return (struct page_patch){from - start, to - from,
                               patch->data + (from - patch->offset)};
}

static enum err page_read(const struct page_view *view, uint32_t page, uint8_t *out,
                          struct why *why)
{
    uint64_t in_log = view->find ? view->find(view->index, page) : 0;

    if (in_log)
        return view->log.read(view->log.context, out, view->page_size, in_log)
                   ? ERR_OK
                   : why_set(why, ERR_IO, "cannot read page %u from the log", page);
    int64_t n = io_read_all(view->db_fd, (int64_t)(page - 1) * view->page_size, out,
                            page_view_bytes(view, page));

    if (n < 0) return why_errno(why, "cannot read page %u", page);
    /* SQLite does not write unused pages, and reads zeros beyond the end of the file. */
    memset(out + n, 0, view->page_size - (size_t)n);
    const struct page_patch part = page_patch_of(view, page);

    if (part.len) memcpy(out + part.offset, part.data, part.len);
    return ERR_OK;
}

static bool page_is_in_hole(struct page_comparison *c, uint32_t page)
{
    const uint64_t at = (uint64_t)(page - 1) * c->view->page_size;

    if (!c->view->may_have_holes || page_patch_of(c->view, page).len) return false;
    if (at < c->hole_from || at >= c->data_to) {
        const off_t data = lseek(c->view->db_fd, (off_t)at, SEEK_DATA);

        c->hole_from = at;
        c->hole_to = data >= 0 ? (uint64_t)data : errno == ENXIO ? UINT64_MAX : at;
        /* After an error, all the rest counts as data. */
        c->data_to =
            data < 0 ? UINT64_MAX : (uint64_t)lseek(c->view->db_fd, data, SEEK_HOLE);
    }
    return at + c->view->page_size <= c->hole_to;
}

static enum err page_compare(struct page_comparison *c, uint32_t page, struct why *why)
{
    struct page_map *map = c->map;
    struct page_hash before = {{0, 0}}, after = {{0, 0}};
    uint8_t data[PAGE_SIZE_MAX];
    const uint8_t *bytes = data, *changed = NULL;

    if (page <= c->common_pages) before = map->hashes[page];
    if (page_is_in_hole(c, page)) {
        static const uint8_t ZEROS[PAGE_SIZE_MAX];

        if (page_hash_equal(c->zero_hash, after) &&
            page_hash(ZEROS, c->view->page_size, &c->zero_hash, why))
            return why->code;
        after = c->zero_hash;
        bytes = ZEROS;
    } else if (page_read(c->view, page, data, why) ||
               page_hash(data, c->view->page_size, &after, why)) {
        return why->code;
    }
    if (!page_hash_equal(before, after)) {
        if (!array_reserve(&map->changes, &map->changes_capacity, map->n_changes + 1,
                           sizeof *map->changes))
            return why_set(why, ERR_NOMEM, "out of memory");
        map->changes[map->n_changes++] = (struct page_change){page, after};
        page_update_checksum(&map->compared, page, before, after);
        changed = bytes;
    }
    return c->on_page ? c->on_page(c->context, c->view, page, changed, why) : ERR_OK;
}

enum err page_map_compare(struct page_map *map, const struct page_view *view,
                          page_callback on_page, void *context, struct why *why)
{
    struct page_comparison c = {map, view, on_page, context,
                                .common_pages =
                                    page_map_common(map, view->page_size, view->pages)};
    uint64_t first_new = map->all_touched ? 1 : (uint64_t)c.common_pages + 1;
    enum err e = page_map_reserve(map, view->pages, why);

    map->n_changes = 0;
    map->compared = (struct content){view->page_size, view->pages, map->content.checksum};
    for (uint32_t page = map->content.pages; page > c.common_pages; page--)
        page_update_checksum(&map->compared, page, map->hashes[page],
                             (struct page_hash){{0, 0}});
    for (size_t i = 0; !e && i < map->n_touched; i++)
        if (map->touched[i] < first_new) e = page_compare(&c, map->touched[i], why);
    for (uint64_t page = first_new; !e && page <= view->pages; page++)
        e = page_compare(&c, (uint32_t)page, why);
    return e;
}

bool page_map_differs(const struct page_map *map, const struct page_view *view,
                      uint32_t page)
{
    uint8_t data[PAGE_SIZE_MAX];
    struct page_hash hash = {{0, 0}};

    return !page_read(view, page, data, NULL) &&
           !page_hash(data, view->page_size, &hash, NULL) &&
           !page_hash_equal(hash, map->hashes[page]);
}

void page_map_accept(struct page_map *map)
{
    page_map_set_size(map, map->compared.page_size, map->compared.pages);
    for (size_t i = 0; i < map->n_changes; i++)
        page_map_put(map, map->changes[i].page, map->changes[i].hash);
    while (map->n_touched > 0) map->is_touched[map->touched[--map->n_touched]] = false;
    map->all_touched = false;
    free(map->changes);
    map->changes = NULL;
    map->n_changes = map->changes_capacity = 0;
}

enum err page_map_resize(struct page_map *map, uint32_t page_size, uint32_t pages,
                         struct why *why)
{
    if (page_map_reserve(map, pages, why)) return why->code;
    page_map_set_size(map, page_size, pages);
    return ERR_OK;
}

enum err page_map_set(struct page_map *map, uint32_t page, const uint8_t *data,
                      struct why *why)
{
    struct page_hash hash = {{0, 0}};

    CHECK(page >= 1 && page <= map->content.pages);
    if (page_hash(data, map->content.page_size, &hash, why)) return why->code;
    page_map_put(map, page, hash);
    return ERR_OK;
}
