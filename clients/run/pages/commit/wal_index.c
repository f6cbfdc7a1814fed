/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/wal_index.h"

#include "clients/run/common/array.h"
#include "core/base/bytes.h"
#include "core/base/rand.h"

/* Frames count from 1, and are stored from 0. */
struct wal_frame {
    uint32_t page, db_pages;
    uint32_t checksum; /* only identifies the frame */
    uint32_t previous; /* frame of the same page, or 0 */
};

struct wal_slot {
    uint32_t page, frame;
};

static uint64_t wal_frame_offset(const struct wal_index *index, uint64_t frame)
{
    return WAL_HEADER_BYTES + (frame - 1) * (WAL_FRAME_HEADER_BYTES + index->page_size);
}

/* Beyond the limits of the format, the result is the last possible frame. */
static uint32_t wal_frame_at(const struct wal_index *index, uint64_t offset)
{
    uint64_t before =
        (offset - WAL_HEADER_BYTES) / (WAL_FRAME_HEADER_BYTES + index->page_size);

    return before < UINT32_MAX ? (uint32_t)before + 1 : UINT32_MAX;
}

static bool wal_read_frame(const struct wal_index *index, uint32_t frame,
                           struct wal_frame *out)
{
    uint8_t bytes[WAL_FRAME_HEADER_BYTES];

    if (!index->wal.read(index->wal.context, bytes, sizeof bytes,
                         wal_frame_offset(index, frame)))
        return false;
    *out =
        (struct wal_frame){get_be32(bytes), get_be32(bytes + 4), get_be32(bytes + 20), 0};
    return out->page != 0;
}

static struct wal_slot *wal_slot_of(struct wal_slot *slots, size_t n, uint32_t page)
{
    size_t at = rand_mix(page) & (n - 1);

    while (slots[at].page && slots[at].page != page) at = (at + 1) & (n - 1);
    return &slots[at];
}

static bool wal_reserve_slot(struct wal_index *index)
{
    if (index->used_slots < index->n_slots / 4 * 3) return true;
    size_t n = index->n_slots ? index->n_slots * 2 : 1024;
    struct wal_slot *slots = calloc(n, sizeof *slots);

    if (!slots) return false;
    for (size_t i = 0; i < index->n_slots; i++)
        if (index->slots[i].page)
            *wal_slot_of(slots, n, index->slots[i].page) = index->slots[i];
    free(index->slots);
    index->slots = slots;
    index->n_slots = n;
    return true;
}

static void wal_rewind(struct wal_index *index, uint32_t keep)
{
    while (index->n_frames > keep) {
        const struct wal_frame *frame = &index->frames[--index->n_frames];

        wal_slot_of(index->slots, index->n_slots, frame->page)->frame = frame->previous;
        index->on_change(index->wal.context, frame->page, false);
    }
}

void wal_index_restart(struct wal_index *index, const uint8_t *header)
{
    wal_rewind(index, 0);
    free(index->frames);
    free(index->slots);
    *index = (struct wal_index){.wal = index->wal, .on_change = index->on_change};
    if (header) memcpy(index->header, header, WAL_HEADER_BYTES);
    index->page_size = format_wal_page_size(index->header);
}

void wal_index_report_all(const struct wal_index *index)
{
    static const uint8_t NO_SALT[8]; /* in frames that await their checksum */
    uint8_t bytes[WAL_FRAME_HEADER_BYTES];

    for (uint64_t n = 1;
         index->page_size &&
         index->wal.read(index->wal.context, bytes, sizeof bytes,
                         wal_frame_offset(index, n)) &&
         (!memcmp(bytes + 8, index->header + 16, 8) || !memcmp(bytes + 8, NO_SALT, 8));
         n++)
        index->on_change(index->wal.context, get_be32(bytes), false);
}

/* After a cache spill, SQLite corrects checksums once the commit frame is complete. */
static bool wal_update_checksum(struct wal_index *index, uint64_t offset, size_t len)
{
    uint32_t number = wal_frame_at(index, offset);
    struct wal_frame now;

    if (number > index->n_frames || offset != wal_frame_offset(index, number) ||
        len != WAL_FRAME_HEADER_BYTES || !wal_read_frame(index, number, &now))
        return false;
    struct wal_frame *frame = &index->frames[number - 1];

    if (now.page != frame->page || now.db_pages != frame->db_pages) return false;
    frame->checksum = now.checksum;
    return true;
}

/* Returns the offset from which the latest writes have replaced every byte up to *end. */
static uint64_t wal_note_write(struct wal_index *index, uint64_t offset, uint64_t *end)
{
    uint64_t frame = wal_frame_at(index, offset), start = wal_frame_offset(index, frame);
    uint64_t next = wal_frame_offset(index, frame + 1);

    if (offset == start && *end == index->run_from && index->run_to == next) {
        /* Where headers come first, that page was an overwrite which a savepoint undid. */
        bool completes = !index->header_came_first;

        index->header_came_first = false;
        if (completes) {
            index->run_from = index->run_to = 0;
            *end = next;
            return start;
        }
    }
    if (offset != index->run_to) index->run_from = offset;
    index->run_to = *end;
    if (index->run_from <= start && *end >= next) index->header_came_first = true;
    return index->run_from;
}

uint32_t wal_index_on_write(struct wal_index *index, uint64_t offset, size_t len)
{
    CHECK(index->page_size && offset >= WAL_HEADER_BYTES && len > 0);
    uint64_t end = offset + len, from = wal_note_write(index, offset, &end);
    uint32_t first = wal_frame_at(index, offset);
    struct wal_frame frame;

    if (wal_update_checksum(index, offset, len)) return 0;
    wal_rewind(index, first - 1);
    for (uint32_t n = wal_frame_at(index, end - 1); n >= first; n--) {
        uint64_t start = wal_frame_offset(index, n);
        bool is_written =
            from <= start && end >= wal_frame_offset(index, (uint64_t)n + 1);

        if (wal_read_frame(index, n, &frame) && frame.db_pages &&
            (is_written || format_wal_frame_is_valid(index->wal, index->header, start)))
            return n;
    }
    return 0;
}

bool wal_index_drop_unwritten(struct wal_index *index, uint32_t keep)
{
    CHECK(keep < index->n_frames);
    if (format_wal_frame_is_valid(index->wal, index->header,
                                  wal_frame_offset(index, index->n_frames)))
        return false;
    wal_rewind(index, keep);
    return true;
}

/* Only the last transaction can have been abandoned, and then overwritten unseen. */
static bool wal_has_last_transaction(const struct wal_index *index)
{
    for (uint32_t n = index->n_frames; n > 0; n--) {
        const struct wal_frame *known = &index->frames[n - 1];
        struct wal_frame now;

        if (known->db_pages && n < index->n_frames) break;
        if (!wal_read_frame(index, n, &now) || now.page != known->page ||
            now.db_pages != known->db_pages || now.checksum != known->checksum)
            return false;
    }
    return true;
}

enum err wal_index_extend(struct wal_index *index, uint32_t commit_frame, struct why *why)
{
    CHECK(index->page_size);
    if (!wal_has_last_transaction(index)) wal_rewind(index, 0);
    while (index->n_frames < commit_frame) {
        struct wal_frame frame;

        if (!wal_read_frame(index, index->n_frames + 1, &frame))
            return why_set(why, ERR_CORRUPT, "cannot read frame %u of its WAL",
                           index->n_frames + 1);
        if (!wal_reserve_slot(index) ||
            !array_reserve(&index->frames, &index->frames_capacity,
                           (size_t)index->n_frames + 1, sizeof frame))
            return why_set(why, ERR_NOMEM, "out of memory");
        struct wal_slot *slot = wal_slot_of(index->slots, index->n_slots, frame.page);

        index->used_slots += !slot->page;
        frame.previous = slot->frame;
        index->frames[index->n_frames++] = frame;
        *slot = (struct wal_slot){frame.page, index->n_frames};
        index->on_change(index->wal.context, frame.page, true);
    }
    return ERR_OK;
}

uint32_t wal_index_db_pages(const struct wal_index *index)
{
    return index->n_frames ? index->frames[index->n_frames - 1].db_pages : 0;
}

uint64_t wal_index_bytes(const struct wal_index *index)
{
    return wal_frame_offset(index, (uint64_t)index->n_frames + 1);
}

uint64_t wal_index_find(const struct wal_index *index, uint32_t page)
{
    uint32_t frame =
        index->n_slots ? wal_slot_of(index->slots, index->n_slots, page)->frame : 0;

    return frame ? wal_frame_offset(index, frame) + WAL_FRAME_HEADER_BYTES : 0;
}
