/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/staged.h"

#include <string.h>

static void staged_on_attempt(void *context)
{
    struct staged_reader *reader = context;

    memset(reader->window, 0, sizeof reader->window);
    arena_reset(&reader->arena);
}

static enum err staged_on_row(void *context, const struct batch_row *row, struct why *why)
{
    struct staged_reader *reader = context;
    int64_t id = batch_integer(row, 0);
    ProtobufCBinaryData data = batch_bytes(row, 2);

    if (id < reader->first_id || id - reader->first_id >= STAGED_WINDOW_ROWS)
        return why_set(why, ERR_CORRUPT, "the cluster returned an unexpected page");
    reader->window[id - reader->first_id] =
        (struct staged_row){id, (uint64_t)batch_integer(row, 1),
                            arena_dup(&reader->arena, data.data, data.len), data.len};
    return arena_failed(&reader->arena) ? why_set(why, ERR_NOMEM, "out of memory")
                                        : ERR_OK;
}

static enum err staged_fetch(struct staged_reader *reader, int64_t first_id,
                             struct why *why)
{
    struct batch batch = {reader->source, staged_on_attempt, staged_on_row,
                          .context = reader};

    reader->first_id = first_id;
    batch_add(&batch,
              UNCOUNTED
              "SELECT id, page, data FROM _rqlite_pages WHERE id >= ? AND id < ?",
              "ii", first_id, first_id + STAGED_WINDOW_ROWS);
    enum err e = batch_query_once(&batch, why);

    if (e) reader->first_id = 0;
    return e;
}

enum err staged_contains(struct staged_reader *reader, const struct staged_row *row,
                         bool *out, struct why *why)
{
    if ((row->id < reader->first_id ||
         row->id - reader->first_id >= STAGED_WINDOW_ROWS) &&
        staged_fetch(reader, row->id, why))
        return why->code;
    const struct staged_row *found = &reader->window[row->id - reader->first_id];

    *out = found->id == row->id && found->page == row->page && found->len == row->len &&
           (row->len == 0 || !memcmp(found->data, row->data, row->len));
    return ERR_OK;
}

void staged_fini(struct staged_reader *reader)
{
    arena_fini(&reader->arena);
    *reader = (struct staged_reader){.source = reader->source};
}
