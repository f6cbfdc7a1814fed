/* SPDX-License-Identifier: MIT */
/*
 * Two slots, a sector each: whenever the process or the power ends, one of them is whole.
 *
 *     0     4        8          16    24    32      40     48          56        64
 *     | crc | "sync" | identity | seq | end | index | term | vote_term | vote_crc | vote |
 *
 * crc is CRC-32C of what is behind it, up to vote_crc, which goes on from there with vote.
 * So a vote is not valid behind what an older version has written, which knows of none.
 */
#include "core/raft/wal/synced.h"

#include <stdio.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/raft/wal/segment.h"

#define MAGIC "sync"

enum {
    S_MAGIC = 4,
    S_IDENTITY = 8,
    S_SEQ = 16,
    S_END = 24,
    S_INDEX = 32,
    S_TERM = 40,
    S_VOTE_TERM = 48,
    S_VOTE_CRC = 56,
    S_VOTE = 64,
    SLOT_BYTES = S_VOTE + RAFT_ID_MAX + 1,
    SLOT_EVERY = 512,
    SLOTS = 2,
    PATH_BYTES = 4200
};

static void synced_encode(uint8_t out[SLOT_BYTES], const struct synced *s)
{
    uint32_t crc;

    memset(out, 0, SLOT_BYTES);
    memcpy(out + S_MAGIC, MAGIC, sizeof MAGIC - 1);
    put_le64(out + S_IDENTITY, s->identity);
    put_le64(out + S_SEQ, s->to.seq);
    put_le64(out + S_END, s->to.end);
    put_le64(out + S_INDEX, s->to.index);
    put_le64(out + S_TERM, s->to.term);
    put_le64(out + S_VOTE_TERM, s->to.vote_term);
    crc = crc32c(0, out + S_MAGIC, S_VOTE_CRC - S_MAGIC);
    put_le32(out, crc);
    if (!s->to.vote_known) return;
    memcpy(out + S_VOTE, s->to.vote, sizeof s->to.vote);
    put_le32(out + S_VOTE_CRC, crc32c(crc, out + S_VOTE, sizeof s->to.vote));
}

static bool synced_decode(struct synced_to *to, const uint8_t *p, uint64_t identity)
{
    *to = (struct synced_to){.seq = get_le64(p + S_SEQ),
                             .end = get_le64(p + S_END),
                             .index = get_le64(p + S_INDEX),
                             .term = get_le64(p + S_TERM),
                             .vote_term = get_le64(p + S_VOTE_TERM)};
    to->vote_known =
        p[SLOT_BYTES - 1] == 0 &&
        get_le32(p + S_VOTE_CRC) == crc32c(get_le32(p), p + S_VOTE, sizeof to->vote);
    if (to->vote_known) memcpy(to->vote, p + S_VOTE, sizeof to->vote);
    return get_le32(p) == crc32c(0, p + S_MAGIC, S_VOTE_CRC - S_MAGIC) &&
           memcmp(p + S_MAGIC, MAGIC, sizeof MAGIC - 1) == 0 &&
           get_le64(p + S_IDENTITY) == identity && to->seq > 0 &&
           to->seq <= LOG_NUMBER_MAX && to->end % RECORD_ALIGN == 0 &&
           to->index <= LOG_NUMBER_MAX;
}

static bool synced_is_further(const struct synced_to *a, const struct synced_to *b)
{
    return a->seq != b->seq ? a->seq > b->seq : a->end > b->end;
}

static void synced_name_file(char out[PATH_BYTES], const char *dir)
{
    snprintf(out, PATH_BYTES, "%s/" WAL_SYNCED, dir);
}

void synced_open(struct synced *s, struct io *io, const char *dir)
{
    uint8_t block[SEGMENT_BLOCK] = {0};
    char path[PATH_BYTES];
    struct synced_to to;
    size_t got = 0;

    memset(s, 0, sizeof *s);
    synced_name_file(path, dir);
    if (io->ops->open(io, &s->file, path, IO_WRITE, NULL)) return;
    s->identity = io->ops->identity(s->file);
    if (io->ops->read(s->file, 0, block, sizeof block, &got, NULL)) got = 0;
    s->whole = got == sizeof block;
    for (unsigned i = 0; i < SLOTS; i++) {
        if (!synced_decode(&to, block + i * SLOT_EVERY, s->identity)) continue;
        if (!synced_is_further(&to, &s->to)) continue;
        s->to = to;
        s->slot = i;
    }
}

enum err synced_make(struct synced *s, struct io *io, const char *dir, struct why *why)
{
    uint8_t block[SEGMENT_BLOCK] = {0};
    char path[PATH_BYTES];
    enum err e = ERR_OK;

    if (s->whole) return ERR_OK;
    synced_name_file(path, dir);
    if (!s->file) e = io->ops->open(io, &s->file, path, IO_CREATE, why);
    if (e) return e;
    s->identity = io->ops->identity(s->file);
    synced_encode(block + s->slot * SLOT_EVERY, s);
    e = io->ops->write(s->file, 0, block, sizeof block, why);
    if (!e) e = io->ops->sync(s->file, why);
    s->whole = !e;
    return e ? e : io->ops->sync_dir(io, dir, why);
}

void synced_note(struct synced *s, struct io *io, const struct synced_to *to)
{
    uint8_t slot[SLOT_BYTES];

    if (!synced_is_further(to, &s->to)) return;
    s->to = *to; /* also without a file: no segment may get an old number */
    if (!s->whole) return;
    s->slot = (s->slot + 1) % SLOTS;
    synced_encode(slot, s);
    (void)!io->ops->note(s->file, s->slot * SLOT_EVERY, slot, sizeof slot, NULL);
}

enum err synced_keep(struct synced *s, struct io *io, struct why *why)
{
    uint8_t slots[SLOTS * SLOT_EVERY] = {0};
    enum err e;

    if (!s->whole || s->to.seq == 0) return ERR_OK;
    /* In both: if the power ends while one is written, the other is no older than this. */
    for (unsigned i = 0; i < SLOTS; i++) synced_encode(slots + i * SLOT_EVERY, s);
    e = io->ops->write(s->file, 0, slots, sizeof slots, why);
    return e ? e : io->ops->sync(s->file, why);
}

void synced_close(struct synced *s, struct io *io)
{
    io->ops->close(s->file);
    memset(s, 0, sizeof *s);
}
