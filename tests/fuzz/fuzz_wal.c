/* SPDX-License-Identifier: MIT */
/* A segment's bytes: as they are, and with the CRCs put right so that what they guard is
 * reached. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/blob.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/raft/wal/segment.h"
#include "core/raft/wal/synced.h"
#include "core/raft/wal/wal.h"
#include "tests/lib/faulty_io.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct sum {
    uint64_t next, bytes;
};

static enum err add(const struct raft_entry *e, void *arg, struct why *why)
{
    struct sum *s = arg;

    (void)why;
    CHECK(s->next == 0 || e->index == s->next);
    s->next = e->index + 1;
    if (e->payload != NULL)
        for (uint32_t i = 0; i < e->payload->len; i++) s->bytes += e->payload->data[i];
    return ERR_OK;
}

/* Some are noted to have been synced up to a place that their bytes name. */
static struct faulty *noted(struct faulty *disk, uint64_t seq, const uint8_t *data,
                            size_t size)
{
    struct faulty *copy;
    struct synced s;
    struct synced_to to = {.seq = seq, .term = 1, .vote_term = 2, .vote = "b"};

    if (size < SEGMENT_HEADER || size % 4 == 0) return disk;
    to.seq += size % 4 == 1;
    to.end = get_le16(data + size - 2) * (uint64_t)RECORD_ALIGN;
    to.index = data[size - 3];
    to.vote_known = to.index % 2;
    synced_open(&s, faulty_io(disk), "d");
    CHECK(synced_make(&s, faulty_io(disk), "d", NULL) == ERR_OK);
    synced_note(&s, faulty_io(disk), &to);
    synced_close(&s, faulty_io(disk));
    copy = faulty_clone(disk);
    faulty_free(disk);
    return copy;
}

/* Open a log of that one segment; if that works, what it holds must still be there the
 * next time. */
static void open_log(const uint8_t *data, size_t size)
{
    struct faulty *disk = faulty_new();
    struct wal_options o = {.dir = "d", .segment_bytes = 8192, .compress_above = 50};
    struct raft_entry e = {.term = 9, .type = RAFT_ENTRY_APP};
    char name[SEGMENT_NAME_MAX], path[SEGMENT_NAME_MAX + 2] = "d/";
    struct segment_header h = {.seq = 1, .first = 1};
    struct wal_found found, again;
    struct sum sum = {0};
    struct wal *w;
    struct why why;

    if (segment_header_decode(&h, data, size, NULL)) h.seq = h.first = 1;
    segment_name(name, h.first, h.seq);
    strcat(path, name);
    faulty_set(disk, path, data, size);
    disk = noted(disk, h.seq, data, size);
    o.io = faulty_io(disk);
    o.held_to = size % 2 ? h.first - 1 : LOG_NUMBER_MAX / 2;
    if (wal_open(&w, &o, &found, add, &sum, &why) == ERR_CORRUPT && found.lost_from > 0) {
        blob_unref(found.config);
        CHECK(!faulty_changed(disk));
        o.loss = WAL_LOSS_OWED; /* which always works */
        CHECK(wal_open(&w, &o, &found, add, &sum, &why) == ERR_OK);
        blob_unref(found.config);
    }
    if (w != NULL) {
        CHECK(found.first > found.last || sum.next == found.last + 1);
        e.index = found.last + 1;
        CHECK(wal_append(w, &e, 1, &why) == ERR_OK);
        CHECK(wal_sync(w, &why) == ERR_OK);
        wal_close(w);
        memset(&sum, 0, sizeof sum);
        o.loss = WAL_LOSS_REFUSED;
        CHECK(wal_open(&w, &o, &again, add, &sum, &why) == ERR_OK);
        CHECK(again.last == e.index);
        CHECK(again.cut_bytes == 0);
        wal_close(w);
    } else {
        CHECK(!faulty_changed(disk) || why.code == ERR_CORRUPT);
    }
    faulty_free(disk);
}

static void mend(uint8_t *p, size_t size)
{
    struct segment_header h;
    size_t at = SEGMENT_HEADER;
    uint32_t seed;

    if (size < SEGMENT_HEADER) return;
    memcpy(p, "rqwalseg", 8);
    put_le32(p + 8, SEGMENT_VERSION);
    put_le64(p + 24, size / SEGMENT_BLOCK * SEGMENT_BLOCK);
    put_le32(p + 12, 0);
    put_le32(p + 12, crc32c(0, p, SEGMENT_HEADER));
    if (segment_header_decode(&h, p, size, NULL)) return;
    seed = segment_record_seed(h.seq);
    while (size - at >= RECORD_HEADER) {
        uint64_t n = segment_record_peek_size(p + at);
        if (n == 0 || n > size - at) break;
        put_le32(p + at, crc32c(seed, p + at + 4, (size_t)n - 4));
        at += (size_t)n;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size + 1);
    struct wal_scan scan;

    (void)!wal_scan_segment(data, size, &scan, NULL);
    CHECK(scan.valid_bytes <= size);
    open_log(data, size);
    if (copy == NULL) return 0;
    if (size > 0) memcpy(copy, data, size);
    mend(copy, size);
    open_log(copy, size);
    free(copy);
    return 0;
}
