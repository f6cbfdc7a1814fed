/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/format.h"

#include <string.h>

#include "clients/run/pages/commit/rules.h"
#include "core/base/bytes.h"
#include "core/base/io.h"

enum {
    DB_HEADER_BYTES = 100,
    JOURNAL_HEADER_BYTES = 28,
    SUPER_TRAILER_BYTES = 16,
    SHM_HEADER_BYTES = 48,
    USUAL_PAGE_SIZE = 4096,
    WAL_MAGIC = 0x377f0682, /* the lowest bit gives the byte order of checksums */
    WAL_VERSION = 3007000
};

static const uint8_t JOURNAL_MAGIC[] = {0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7};

static bool format_read(void *context, void *out, size_t len, uint64_t offset)
{
    int fd = *(int *)context;

    return fd >= 0 && io_read_all(fd, (int64_t)offset, out, len) == (int64_t)len;
}

struct file_reader format_reader(int *fd)
{
    return (struct file_reader){format_read, fd};
}

static bool format_is_size(uint32_t size, uint32_t least)
{
    return size >= least && size <= PAGE_SIZE_MAX && !(size & (size - 1));
}

struct db_size format_db_size(struct file_reader db, uint64_t file_bytes,
                              uint32_t usual_page_size)
{
    struct db_size size = {.page_size =
                               usual_page_size ? usual_page_size : USUAL_PAGE_SIZE};
    uint8_t header[DB_HEADER_BYTES];

    if (db.read(db.context, header, sizeof header, 0) &&
        !memcmp(header, "SQLite format 3", 16)) {
        uint32_t page_size = (uint32_t)header[16] << 8 | (uint32_t)header[17] << 16;

        size.has_header = format_is_size(page_size, PAGE_SIZE_MIN);
        if (size.has_header) size.page_size = page_size;
        /* Versions before 3.7.0 do not maintain the count, nor the second counter. */
        size.has_count = size.has_header && !memcmp(header + 24, header + 92, 4);
        if (size.has_count && rules_hold("header-page-count"))
            size.pages = get_be32(header + 28);
    }
    if (!size.has_header && file_bytes % size.page_size) size.page_size = PAGE_SIZE_MIN;
    uint64_t in_file = (file_bytes + size.page_size - 1) / size.page_size;

    if (!size.pages && in_file <= UINT32_MAX) size.pages = (uint32_t)in_file;
    uint64_t bytes = (uint64_t)size.pages * size.page_size;

    /* SQLite never writes the page that it locks. */
    size.is_complete = (size.pages || !file_bytes) &&
                       (bytes <= file_bytes || (file_bytes == DB_LOCK_OFFSET &&
                                                bytes == file_bytes + size.page_size));
    return size;
}

uint32_t format_wal_page_size(const uint8_t header[WAL_HEADER_BYTES])
{
    uint32_t page_size = get_be32(header + 8);

    return (get_be32(header) & ~1U) == WAL_MAGIC && get_be32(header + 4) == WAL_VERSION &&
                   format_is_size(page_size, PAGE_SIZE_MIN)
               ? page_size
               : 0;
}

static void format_wal_checksum(uint32_t sums[2], const uint8_t *data, size_t len,
                                bool is_big_endian)
{
    for (size_t at = 0; at < len; at += 4) {
        size_t which = at / 4 % 2;

        sums[which] +=
            (is_big_endian ? get_be32(data + at) : get_le32(data + at)) + sums[!which];
    }
}

bool format_wal_frame_is_valid(struct file_reader wal,
                               const uint8_t header[WAL_HEADER_BYTES], uint64_t offset)
{
    uint32_t page_size = format_wal_page_size(header);
    uint8_t frame[WAL_FRAME_HEADER_BYTES + PAGE_SIZE_MAX], before[8];
    /* The log's header and a frame's both end with their checksum. */
    uint64_t previous =
        offset - sizeof before - (offset > WAL_HEADER_BYTES ? page_size : 0);

    if (!wal.read(wal.context, frame, WAL_FRAME_HEADER_BYTES + page_size, offset) ||
        memcmp(frame + 8, header + 16, 8) != 0 ||
        !wal.read(wal.context, before, sizeof before, previous))
        return false;
    uint32_t sums[2] = {get_be32(before), get_be32(before + 4)};

    format_wal_checksum(sums, frame, 8, header[3] & 1);
    format_wal_checksum(sums, frame + WAL_FRAME_HEADER_BYTES, page_size, header[3] & 1);
    return sums[0] == get_be32(frame + 16) && sums[1] == get_be32(frame + 20);
}

/* https://sqlite.org/walformat.html#the_wal_index_header, in the host's byte order. */
bool format_wal_end(struct file_reader shm, const uint8_t header[WAL_HEADER_BYTES],
                    struct wal_end *out)
{
    uint8_t copies[2][SHM_HEADER_BYTES];

    if (!shm.read(shm.context, copies, sizeof copies, 0) || !copies[0][12] ||
        memcmp(copies[0], copies[1], SHM_HEADER_BYTES) != 0)
        return false;
    memcpy(&out->commits, copies[0] + 8, 4);
    memcpy(&out->frames, copies[0] + 16, 4);
    /* A new WAL's salt arrives with its first commit. */
    return out->frames == 0 || !memcmp(copies[0] + 32, header + 16, 8);
}

static bool format_journal_segment(struct file_reader journal, uint64_t offset,
                                   struct journal_header *out)
{
    uint8_t bytes[JOURNAL_HEADER_BYTES];

    if (!journal.read(journal.context, bytes, sizeof bytes, offset) ||
        memcmp(bytes, JOURNAL_MAGIC, sizeof JOURNAL_MAGIC) != 0)
        return false;
    *out = (struct journal_header){get_be32(bytes + 8), get_be32(bytes + 12),
                                   get_be32(bytes + 16), get_be32(bytes + 20),
                                   get_be32(bytes + 24)};
    return true;
}

bool format_is_journal_start(const uint8_t *bytes, size_t len)
{
    return len && (!*bytes || (len >= sizeof JOURNAL_MAGIC &&
                               !memcmp(bytes, JOURNAL_MAGIC, sizeof JOURNAL_MAGIC)));
}

bool format_journal_header(struct file_reader journal, struct journal_header *out)
{
    return format_journal_segment(journal, 0, out) &&
           format_is_size(out->sector_size, 32) &&
           format_is_size(out->page_size, PAGE_SIZE_MIN);
}

bool format_journal_super(struct file_reader journal, uint64_t file_bytes,
                          char out[SUPER_JOURNAL_NAME_MAX])
{
    uint8_t trailer[SUPER_TRAILER_BYTES];
    uint64_t end = file_bytes - sizeof trailer;

    if (file_bytes < sizeof trailer ||
        !journal.read(journal.context, trailer, sizeof trailer, end) ||
        memcmp(trailer + 8, JOURNAL_MAGIC, sizeof JOURNAL_MAGIC) != 0)
        return false;
    uint32_t len = get_be32(trailer);

    if (len == 0 || len >= SUPER_JOURNAL_NAME_MAX || len > end ||
        !journal.read(journal.context, out, len, end - len))
        return false;
    out[len] = 0;
    return strlen(out) == len;
}

void format_journal_pages(struct file_reader journal,
                          void (*on_page)(void *context, uint32_t page, uint64_t offset),
                          void *context)
{
    struct journal_header first, segment;

    if (!format_journal_header(journal, &first)) return;
    uint32_t super_mark = DB_LOCK_OFFSET / first.page_size + 1;

    for (uint64_t at = 0; format_journal_segment(journal, at, &segment);) {
        at += first.sector_size;
        /* A record is a page number, the page and a checksum. */
        for (uint32_t i = 0; i < segment.records; i++, at += first.page_size + 8) {
            uint8_t number[4], checksum[4];

            if (!journal.read(journal.context, number, 4, at) ||
                !journal.read(journal.context, checksum, 4, at + 4 + first.page_size))
                return;
            uint32_t page = get_be32(number);

            if (page == 0 || page == super_mark) return;
            if (page <= first.db_pages) on_page(context, page, at + 4);
        }
        at = (at + first.sector_size - 1) / first.sector_size * first.sector_size;
    }
}
