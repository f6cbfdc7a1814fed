/* SPDX-License-Identifier: MIT */
/* A WAL that grows by writes of any length. After each commit, the index of --pages must
 * agree with a plain search of the frames. */
#include <stdlib.h>

#include "clients/run/pages/commit/wal_index.h"
#include "core/base/bytes.h"
#include "tests/fuzz/memory_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_change(void *context, uint32_t page, bool added)
{
    (void)context;
    if (added && page == 0) abort();
}

static void check_index(const struct wal_index *index, const uint8_t *wal)
{
    size_t frame_bytes = WAL_FRAME_HEADER_BYTES + index->page_size;

    for (size_t i = 0; i < index->n_frames; i++) {
        uint32_t page = get_be32(wal + WAL_HEADER_BYTES + i * frame_bytes);
        size_t last = index->n_frames - 1;

        while (get_be32(wal + WAL_HEADER_BYTES + last * frame_bytes) != page) last--;
        if (wal_index_find(index, page) !=
            WAL_HEADER_BYTES + last * frame_bytes + WAL_FRAME_HEADER_BYTES)
            abort();
    }
    if (!wal_index_db_pages(index)) abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory_file file = {data, size};
    struct wal_index index = {.wal = {memory_file_read, &file}, .on_change = on_change};
    struct wal_end end;
    struct why why;

    if (size < WAL_HEADER_BYTES) return 0;
    wal_index_restart(&index, data);
    if (format_wal_end(index.wal, data, &end) && index.page_size &&
        wal_index_extend(&index, end.frames, &why))
        wal_index_restart(&index, data);
    /* The bytes from the end choose each write's length, and how far it goes back. */
    for (size_t at = WAL_HEADER_BYTES, n = 1; index.page_size && at < size && n < size;
         n++) {
        uint8_t choice = data[size - n];
        size_t len = choice & 1   ? WAL_FRAME_HEADER_BYTES
                     : choice & 2 ? index.page_size
                                  : choice * 8U + 1;

        if (choice >= 250) at = WAL_HEADER_BYTES + (at - WAL_HEADER_BYTES) / 2;
        if (len > size - at) len = size - at;
        uint32_t commit = wal_index_on_write(&index, at, len);

        at += len;
        if (commit && !wal_index_extend(&index, commit, &why)) check_index(&index, data);
    }
    wal_index_report_all(&index);
    wal_index_restart(&index, NULL);
    return 0;
}
