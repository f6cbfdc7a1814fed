/* SPDX-License-Identifier: MIT */
/*
 * look: are old files of the log still what was written?  Nobody reads them for months,
 * and when somebody has to, others may not have their entries any more.
 *
 * Files are only ever added to at their end, by the owner of the log, and then deleted.
 * So all but the newest stay as they are; of that one a record may be found that is being
 * written, and it is looked at again before anything is said about it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/io.h"
#include "core/raft/wal/segment.h"
#include "core/raft/wal/wal.h"

enum {
    PIECE = 1 << 20,
    PATH_BYTES = 4096,
    TRIES = 3,        /* before the newest file counts as damaged */
    LONGEST = 1 << 28 /* bytes of a file that is looked at: each takes as much memory */
};

struct found { /* the next file, and the one after it */
    uint64_t after;
    uint64_t seq, first, next_seq, next_first; /* seq 0: there is none */
};

static void look_on_name(const char *name, void *arg)
{
    struct found *f = arg;
    uint64_t first, seq;

    if (!segment_name_parse(name, &first, &seq) || seq <= f->after) return;
    if (f->seq == 0 || seq < f->seq) {
        f->next_seq = f->seq;
        f->next_first = f->first;
        f->seq = seq;
        f->first = first;
    } else if (f->next_seq == 0 || seq < f->next_seq) {
        f->next_seq = seq;
        f->next_first = first;
    }
}

static enum err look_open_segment(struct io *io, const char *dir, uint64_t first,
                                  uint64_t seq, struct io_file **out, struct why *why)
{
    char name[SEGMENT_NAME_MAX], path[PATH_BYTES];

    segment_name(name, first, seq);
    snprintf(path, sizeof path, "%.4000s/%s", dir, name);
    return io->ops->open(io, out, path, IO_READ, why);
}

/* Where the records of the file before that one end; 0 if it does not say so. */
static uint64_t look_end_of_former(struct io *io, const char *dir, const struct found *f)
{
    uint8_t head[SEGMENT_HEADER];
    struct segment_header h;
    struct io_file *file = NULL;
    size_t got = 0;
    enum err e = look_open_segment(io, dir, f->next_first, f->next_seq, &file, NULL);

    if (!e) e = io->ops->read(file, 0, head, sizeof head, &got, NULL);
    io->ops->close(file);
    if (!e) e = segment_header_decode(&h, head, got, NULL);
    return e || f->next_seq != f->seq + 1 ? 0 : h.prev_end;
}

static bool look_is_zero(const uint8_t *p, size_t len)
{
    return len > 0 && p[0] == 0 && memcmp(p, p + 1, len - 1) == 0;
}

/* Up to end; of the newest file to the zeros that are yet to be written to.  out is all
 * zero. */
static enum err look_read_some(struct io *io, struct io_file *file, uint8_t *out,
                               uint64_t end, bool newest,
                               void (*pause)(void *arg, size_t bytes), void *arg,
                               struct why *why)
{
    uint8_t *piece = malloc(PIECE);
    enum err e = piece ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
    size_t got = 1;

    for (uint64_t at = 0; at < end && !e; at += got) {
        e = io->ops->read(file, at, piece, end - at < PIECE ? end - at : PIECE, &got,
                          why);
        if (e || got == 0) break;
        if (!look_is_zero(piece, got))
            memcpy(out + at, piece, got);
        else if (newest)
            break;
        pause(arg, got);
    }
    free(piece);
    return e;
}

static enum err look_once(struct io *io, const char *dir, const struct found *f,
                          uint64_t end, void (*pause)(void *arg, size_t bytes), void *arg,
                          struct why *why)
{
    struct io_file *file = NULL;
    struct wal_scan scan = {0};
    uint8_t *data = NULL;
    uint64_t size = 0;
    enum err e = look_open_segment(io, dir, f->first, f->seq, &file, why);

    if (!e) e = io->ops->size(file, &size, why);
    if (!e && size > LONGEST) {
        io->ops->close(file);
        return ERR_OK;
    }
    if (!e && (data = calloc(1, size > 0 ? size : 1)) == NULL)
        e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e)
        e = look_read_some(io, file, data, end > 0 && end < size ? end : size, end == 0,
                           pause, arg, why);
    io->ops->close(file);
    if (!e) e = wal_scan_segment(data, size, &scan, why);
    if (!e && end > 0 && scan.valid_bytes < end)
        e = why_set(why, ERR_CORRUPT, "offset %" PRIu64 ": what was written is not there",
                    scan.valid_bytes);
    free(data);
    return e;
}

enum err wal_look(struct io *io, const char *dir, uint64_t *seq, uint64_t *last,
                  void (*pause)(void *arg, size_t bytes), void *arg, struct why *why)
{
    struct found f = {.after = *seq};
    struct why local = {0};
    uint64_t end = 0;
    int tries = TRIES;
    enum err e = io->ops->list(io, dir, look_on_name, &f, why);

    if (e) return e;
    if (f.seq == 0) return ERR_NOT_FOUND;
    *seq = f.seq;
    *last = f.next_seq ? f.next_first - 1 : UINT64_MAX;
    if (f.next_seq) end = look_end_of_former(io, dir, &f);
    do {
        e = look_once(io, dir, &f, end, pause, arg, &local);
    } while (e == ERR_CORRUPT && --tries > 0);
    if (e == ERR_NOT_FOUND) return ERR_OK; /* it was not needed any more */
    if (!e || e == ERR_NOMEM) return e;
    return why_set(why, e, "%s, segment %" PRIu64 ": %s", dir, f.seq, local.text);
}
