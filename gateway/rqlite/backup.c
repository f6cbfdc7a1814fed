/* SPDX-License-Identifier: MIT */
/* GET /db/backup [http-api#backup]. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/reclaim.h"
#include "gateway/rqlite/api.h"
#include "gateway/http/stream.h"

static const struct api_endpoint file_endpoint = {API_FILE, "backup",
                                                  "application/octet-stream"};
static const struct api_endpoint sql_endpoint = {API_FILE, "backup", "application/sql"};

/* On the exchange's thread: some of it is there. */
static void backup_begin(struct http_exchange *x, struct http_stream *s, void *arg)
{
    const struct api_call *a = arg;
    const struct http_response r = {.status = 200, .content_type = a->endpoint->type};

    http_respond_file(x, &r, a->file, a->c.backup.size, s);
}

static enum err backup_leaves_room(const struct api_call *a, uint64_t bytes,
                                   struct why *why)
{
    return holds_leave_room(&a->x->file, a->x->thread->gateway->options.scratch_dir,
                            bytes, why);
}

/* On a reader's thread.  What is written at once is not begun before: then a failure has
 * an answer of its own. */
static void backup_on_copied(struct request_backup *c, uint64_t bytes)
{
    struct api_call *a = LIST_ITEM(c, struct api_call, c.backup);

    if (!a->stream && bytes < c->size) {
        if (backup_leaves_room(a, 2 * c->size - bytes, NULL)) return; /* the end tells */
        a->file = fcntl(c->fd, F_DUPFD_CLOEXEC, 0);
        if (a->file < 0) return; /* later, or when all is there */
        a->stream = http_stream_new(a->x, 0, backup_begin, a);
        if (!a->stream) reclaim_close(a->file);
    }
    if (a->stream) http_stream_grown(a->stream, bytes);
}

static void backup_begin_relay(struct http_exchange *x, struct http_stream *s, void *arg)
{
    const struct api_call *a = arg;
    const struct http_response r = {.status = 200, .content_type = a->endpoint->type};

    http_respond_sized_stream(x, &r, s, a->c.backup.size);
}

static bool backup_relay_put(struct request_backup *c, const void *data, size_t len)
{
    struct api_call *a = LIST_ITEM(c, struct api_call, c.backup);
    bool is_first = !a->stream;
    uint8_t *piece = malloc(len);

    if (piece && is_first) a->stream = http_stream_new(a->x, 0, backup_begin_relay, a);
    if (!piece || !a->stream) {
        free(piece);
        return false;
    }
    memcpy(piece, data, len);
    if (http_stream_put(a->stream, piece, len)) return true;
    if (is_first) { /* the response has not begun, so it can still be an error */
        http_stream_close(a->stream);
        http_stream_end(a->stream, false);
        a->stream = NULL;
    }
    return false;
}

static bool backup_relay_room(void *request, void (*on_room)(void *arg), void *arg)
{
    const struct api_call *a = LIST_ITEM(request, struct api_call, c.backup);

    return http_stream_room(a->stream, on_room, arg);
}

static bool backup_relay_fits_on_disk(struct request_backup *c)
{
    const struct api_call *a = LIST_ITEM(c, struct api_call, c.backup);

    return !io_ask_room(a->x->thread->gateway->options.scratch_dir, 2 * c->size, NULL);
}

static const struct backup_relay backup_relay = {backup_relay_fits_on_disk,
                                                 backup_relay_put, backup_relay_room};

/* The answer has begun, and the client has what there is of it. */
static void backup_end(struct api_call *a)
{
    const struct why *why = &a->c.base.why;

    if (why->code)
        logger_warn(a->x->thread->gateway->logger, "http", "a backup was cut off: %s",
                    why->text);
    else if (a->c.backup.fd >= 0)
        reclaim_close(a->c.backup.fd);
    http_stream_end(a->stream, !why->code);
    a->stream = NULL;
}

static void backup_answer(struct api_call *a)
{
    struct request_backup *c = &a->c.backup;
    const struct readable file = {c->fd, c->image};
    char index[24];
    const struct http_response r = {.status = 200,
                                    .content_type = a->endpoint->type,
                                    .headers = {{API_INDEX, index}},
                                    .n_headers = c->placed};

    snprintf(index, sizeof index, "%" PRIu64, c->base.raft_index);
    if (!c->base.why.code && !a->stream && !c->image &&
        backup_leaves_room(a, c->size, &c->base.why))
        reclaim_close(c->fd);
    if (!c->base.why.code)
        atomic_store_explicit(&a->x->thread->gateway->last_backup_ns,
                              clock_wall_ns(clock_real()), memory_order_relaxed);
    if (a->stream)
        backup_end(a);
    else if (c->base.why.code)
        errors_respond_failed(a->x, a->params, a->endpoint, &c->base);
    else if (params_has(a->params, PARAM_compress))
        http_respond_file_gzip(a->x, &r, file, c->size);
    else
        http_respond_readable(a->x, &r, file, c->size);
}

/* The name up to the next comma, or as SQL quotes it: "a,b".  Returns what is behind it. */
static const char *backup_take_name(const char *s, char *to)
{
    static const char spaces[] = " \t\r\n\v\f";
    const char *begin = to;

    s += strspn(s, spaces);
    if (*s == '"') {
        for (s++; *s && (*s != '"' || *++s == '"'); s++) *to++ = *s;
        begin = to; /* its own spaces stay */
    }
    for (; *s && *s != ','; s++) *to++ = *s;
    while (to > begin && strchr(spaces, to[-1])) to--;
    *to = '\0';
    return s;
}

bool api_split_tables(struct http_exchange *x, const char *list, const char *const **out)
{
    size_t n = 0, most = 1;
    char *name = arena_strdup(&x->arena, list);
    const char **tables;

    for (const char *s = list; *s; s++) most += *s == ',';
    tables = arena_alloc(&x->arena, (most + 1) * sizeof *tables);
    if (!tables || !name) return false;
    for (const char *s = list;; s++) {
        s = backup_take_name(s, name);
        if (*name) {
            tables[n++] = name;
            name += strlen(name) + 1;
        }
        if (*s == '\0') break;
    }
    tables[n] = NULL;
    *out = n > 0 ? tables : NULL;
    return true;
}

void api_backup(struct http_exchange *x, const struct params *p)
{
    const char *fmt = params_text(p, PARAM_fmt).s;
    bool sql = strcasecmp(fmt, "sql") == 0, delete = strcasecmp(fmt, "delete") == 0;
    bool vacuum = params_has(p, PARAM_vacuum);
    const char *const *tables = NULL;
    struct api_call *a;
    struct why why;

    if (api_refuse_tx(x, p, "a backup")) return;
    if (vacuum && (sql || delete)) {
        http_respond_text(x, 500, "invalid backup format");
        return;
    }
    if (sql && !api_split_tables(x, params_text(p, PARAM_tables).s, &tables)) {
        http_respond_no_memory(x);
        return;
    }
    if (http_hold_file(x, HOLD_BACKUP, &why)) {
        http_respond_busy(x, why.text);
        return;
    }
    a = api_call_new(x, p, sql ? &sql_endpoint : &file_endpoint, backup_answer);
    if (!a) return;
    a->c.backup.format = sql      ? DB_BACKUP_SQL
                         : delete ? DB_BACKUP_DELETE
                         : vacuum ? DB_BACKUP_VACUUM
                                  : DB_BACKUP_WAL;
    a->c.backup.tables = tables;
    a->c.backup.fd = -1;
    a->c.backup.streams = true;
    a->c.backup.placed = params_has(p, PARAM_raft_index);
    a->c.base.no_leader |= a->c.backup.placed;
    if (!params_has(p, PARAM_compress) && !a->c.backup.placed) {
        a->c.backup.on_copied = backup_on_copied;
        if (!sql && !vacuum) a->c.backup.relay = &backup_relay;
    }
    api_submit(a, REQUEST_BACKUP);
}
