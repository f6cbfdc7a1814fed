/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/base/io.h"
#include "core/backup/incremental/object.h"

static struct why why;

static enum err on_head(void *seen, const struct object_head *head, struct why *w)
{
    (void)w;
    buf_printf(seen, "%s:", head->sqlite);
    return ERR_OK;
}

static enum err on_pages(void *seen, uint32_t first, uint32_t n, const void *data,
                         struct why *w)
{
    (void)w;
    buf_printf(seen, " %u+%u %s", first, n, (const char *)data);
    return ERR_OK;
}

static enum err on_entry(void *seen, const struct object_entry *e, struct why *w)
{
    (void)w;
    buf_printf(seen, " %d=", (int)e->entry.index);
    buf_append(seen, e->entry.payload->data, e->entry.payload->len);
    return ERR_OK;
}

/* In pieces of that size. */
static enum err read_all(const struct link *l, const uint8_t *data, size_t len,
                         size_t piece, const char *expected)
{
    struct object_reader r;
    struct buf seen;
    enum err e = ERR_OK;

    buf_init(&seen, 0);
    object_reader_init(&r, l, &(struct object_sink){on_head, on_pages, on_entry, &seen});
    for (size_t at = 0; !e && at < len; at += piece)
        e = object_read(&r, data + at, len - at < piece ? len - at : piece, &why);
    if (!e) e = object_read_end(&r, &why);
    assert_int_equal(r.damaged, e == ERR_CORRUPT);
    buf_append_u8(&seen, 0);
    if (!e) assert_string_equal((char *)seen.data, expected);
    object_reader_fini(&r);
    buf_fini(&seen);
    return e;
}

static void check(struct object_writer *w, const char *expected)
{
    struct link other;
    uint8_t *data;
    size_t len;

    assert_int_equal(object_end(w, &why), ERR_OK);
    len = w->link.size;
    data = calloc(1, len + 1);
    assert_int_equal(io_read_all(w->fd, 0, data, len + 1), len);
    assert_int_equal(read_all(&w->link, data, len, 1, expected), ERR_OK);
    assert_int_equal(read_all(&w->link, data, len + 1, len, NULL), ERR_CORRUPT);
    for (size_t at = 0; at < len; at++) {
        assert_int_equal(read_all(&w->link, data, at, len, NULL), ERR_CORRUPT);
        data[at] ^= 1 << at % 8;
        assert_int_equal(read_all(&w->link, data, len, len, expected), ERR_CORRUPT);
        data[at] ^= 1 << at % 8;
    }
    data[6]++; /* a later version, with other blocks */
    data[16]++;
    assert_int_equal(read_all(&w->link, data, len, len, NULL), ERR_UNSUPPORTED);
    data[6]--;
    data[16]--;
    other = w->link;
    other.time_ns++;
    assert_int_equal(read_all(&other, data, len, len, NULL), ERR_CORRUPT);
    free(data);
    object_writer_fini(w);
}

static void begin(struct object_writer *w, enum link_kind kind)
{
    const struct link l = {.history = 1, .number = 2, .from = 4, .to = 7, .kind = kind};
    const struct object_head head = {.sqlite = "3.x", .meta = {.index = 7, .pages = 9}};
    const char *dir = getenv("TMPDIR");

    assert_int_equal(object_begin(w, &l, &head, dir ? dir : "/tmp", true, NULL, &why),
                     ERR_OK);
}

static void pages_come_back_and_any_damage_is_noticed(void **state)
{
    static const char page[SNAPSHOT_PAGE] = "page";
    struct object_writer w;

    (void)state;
    begin(&w, LINK_DELTA);
    assert_int_equal(object_put_page(&w, 2, page, &why), ERR_OK);
    assert_int_equal(object_put_page(&w, 3, page, &why), ERR_OK);
    assert_int_equal(object_put_page(&w, 9, page, &why), ERR_OK);
    check(&w, "3.x: 2+2 page 9+1 page");
}

static void entries_come_back_but_neither_members_nor_what_is_skipped(void **state)
{
    struct object_entry e = {
        .entry = {.type = RAFT_ENTRY_APP, .payload = blob_copy("text", 4)}};
    struct object_writer w;

    (void)state;
    begin(&w, LINK_LOG);
    assert_int_equal(object_put_entry(&w, &e, &why), ERR_OK);
    e.skipped = true;
    assert_int_equal(object_put_entry(&w, &e, &why), ERR_OK);
    e.skipped = false;
    e.entry.type = RAFT_ENTRY_CONFIG;
    assert_int_equal(object_put_entry(&w, &e, &why), ERR_OK);
    check(&w, "3.x: 5=text 6= 7=t");
    blob_unref(e.entry.payload);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_come_back_and_any_damage_is_noticed),
        cmocka_unit_test(entries_come_back_but_neither_members_nor_what_is_skipped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
