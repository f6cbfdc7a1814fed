/* SPDX-License-Identifier: MIT */
/* Bytes as a file of changes, and as the change in a sound record: refused, or one line of an event. */
#include "core/base/arena.h"
#include "core/fsm/changes/subscription.h"
#include "gateway/json/group.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void tell(const struct feed_record *r)
{
    const struct group_form form = {.exact = r->len & 1, .blob_array = r->len & 2};
    struct arena a;
    struct buf out;
    Rqlite__Change *c;

    arena_init(&a, 0);
    buf_init(&out, 0);
    if (subscription_unpack(&c, &a, r, NULL) == ERR_OK) {
        group_put(&out, c, true, &form, &a);
        CHECK(out.data[0] == '{' && out.data[out.len - 1] == '}');
        for (size_t i = 0; i < out.len; i++) CHECK(out.data[i] >= ' ');
    }
    buf_fini(&out);
    arena_fini(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf file = {.data = (uint8_t *)(uintptr_t)data};
    struct feed_record r;
    uint64_t first;
    size_t at = 0;

    (void)feed_record_check(data, size, &file.len, &first);
    CHECK(file.len <= size);
    while (feed_record_next(&file, &at, &r)) tell(&r);
    CHECK(at == file.len);
    tell(&(struct feed_record){.len = (uint32_t)size, .change = data});
    return 0;
}
