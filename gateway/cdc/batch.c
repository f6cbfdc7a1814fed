/* SPDX-License-Identifier: MIT */
#include "gateway/cdc/batch.h"

#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/fsm/changes/subscription.h"
#include "gateway/cdc/filter.h"
#include "gateway/json/json_write.h"

void batch_init(struct batch *b, const struct cdc_config *config, const char *node_id,
                const char *scratch_dir)
{
    *b = (struct batch){
        .config = config, .node_id = node_id, .scratch_dir = scratch_dir, .fd = -1};
    buf_init(&b->text, 0);
}

void batch_clear(struct batch *b)
{
    if (b->mapped) munmap(b->mapped, b->in_file);
    if (b->fd >= 0) close(b->fd);
    buf_fini(&b->text);
    batch_init(b, b->config, b->node_id, b->scratch_dir);
}

static enum err batch_spill(struct batch *b, struct why *why)
{
    enum err e = io_ask_room(b->scratch_dir, b->text.len, why);

    if (!e && b->fd < 0) e = io_scratch_file(&b->fd, b->scratch_dir, why);
    if (e) return e;
    if (!io_write_all(b->fd, IO_HERE, b->text.data, b->text.len))
        return why_errno(why, "write a large batch");
    b->in_file += b->text.len;
    buf_clear(&b->text);
    return ERR_OK;
}

static void batch_open(struct batch *b, uint64_t index, uint64_t time_ms)
{
    buf_append_u8(&b->text, b->groups > 0 ? ',' : '{');
    if (b->groups == 0 && *b->config->service_id) {
        buf_append_str(&b->text, "\"service_id\":");
        json_put_cstring(&b->text, b->config->service_id);
        buf_append_u8(&b->text, ',');
    }
    if (b->groups == 0) {
        buf_append_str(&b->text, "\"node_id\":");
        json_put_cstring(&b->text, b->node_id);
        buf_append_str(&b->text, ",\"payload\":[");
    }
    group_open(&b->text, index, time_ms);
}

bool batch_ends_before(const struct batch *b, const struct feed_record *r)
{
    return b->open.index && (r->index != b->open.index || r->commit != b->open.commit);
}

static enum err batch_wants(bool *out, const struct batch *b, const Rqlite__Change *c,
                            struct why *why)
{
    *out = b->config->schema_changes;
    if (c->op == RQLITE__CHANGE__OP__DDL || c->op == RQLITE__CHANGE__OP__LOAD)
        return ERR_OK;
    return filter_matches(out, b->config->tables, c->table, why);
}

enum err batch_add(struct batch *b, const struct feed_record *r, struct why *why)
{
    struct arena a;
    Rqlite__Change *c;
    bool wanted = false;

    arena_init(&a, 0);
    enum err e = subscription_unpack(&c, &a, r, why);
    if (!e) e = batch_wants(&wanted, b, c, why);
    if (!e && !wanted && c->op == RQLITE__CHANGE__OP__LOAD) {
        batch_close(b); /* rqlite's format has no such event, and its rows are missing */
        batch_add_gap(b, r->index, r->index, r->time_ms);
    } else if (!e && wanted) {
        if (!b->open.index) batch_open(b, r->index, r->time_ms);
        b->open.index = r->index;
        b->open.commit = r->commit;
        group_put(&b->text, c, b->open.events++ == 0, &b->config->form, &a);
    }
    arena_fini(&a);
    if (!e && buf_error(&b->text)) e = why_set(why, ERR_NOMEM, "out of memory");
    return !e && b->text.len > 2 * BATCH_BYTES ? batch_spill(b, why) : e;
}

void batch_close(struct batch *b)
{
    if (!b->open.index) return;
    group_close(&b->text, b->open.commit);
    b->groups++;
    b->events += b->open.events;
    b->open.index = b->open.events = 0;
}

void batch_add_gap(struct batch *b, uint64_t from, uint64_t to, uint64_t time_ms)
{
    batch_open(b, to, time_ms);
    buf_printf(&b->text,
               "],\"position\":%d,\"gap\":{\"from\":%" PRIu64 ",\"to\":%" PRIu64 "}}",
               INT32_MAX, from, to);
    b->groups++;
}

bool batch_is_full(const struct batch *b)
{
    return !b->open.index && (b->groups >= b->config->batch_size ||
                              b->in_file + b->text.len >= BATCH_BYTES);
}

enum err batch_finish(struct batch *b, const void **body, uint64_t *len, struct why *why)
{
    buf_append_str(&b->text, "]}\n");
    if (buf_error(&b->text)) return why_set(why, ERR_NOMEM, "out of memory");
    *body = b->text.data;
    *len = b->text.len;
    if (b->fd < 0) return ERR_OK;
    enum err e = batch_spill(b, why);
    if (e) return e;
    void *all = mmap(NULL, b->in_file, PROT_READ, MAP_SHARED, b->fd, 0);
    if (all == MAP_FAILED) return why_errno(why, "map a large batch");
    *body = b->mapped = all;
    *len = b->in_file;
    return ERR_OK;
}
