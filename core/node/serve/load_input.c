/* SPDX-License-Identifier: MIT */
#include "core/node/serve/load_input.h"

#include <stdlib.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/conn_settings.h"
#include "core/base/gunzip.h"
#include "core/base/io.h"
#include "core/base/reclaim.h"
#include "core/base/sql_lex.h"
#include "core/base/text.h"
#include "core/db/sql/dump_order.h"
#include "core/db/sql/encoding.h"
#include "core/db/sql/script.h"
#include "core/db/sql/text.h"

static enum err load_input_append(void *arg, const void *data, size_t len,
                                  struct why *why)
{
    struct load_input *in = arg;
    uint64_t wanted = io_room_wanted(in->size, len, 0), at = in->size;

    in->size += len;
    if (atomic_load(in->cancelled)) return why_set(why, ERR_CANCELLED, "the client left");
    if (in->max_bytes && in->size > in->max_bytes)
        return why_set(
            why, ERR_TOO_BIG,
            "the decompressed file is larger than -http-max-load-bytes allows");
    if (wanted && io_ask_room(in->scratch_dir, wanted, why)) return why->code;
    return io_write_all(in->fd, (int64_t)at, data, len)
               ? ERR_OK
               : why_errno(why, "write the decompressed file");
}

enum err load_input_decompress(struct load_input *in, struct why *why)
{
    int compressed = in->fd;

    if (!gunzip_is_needed(compressed)) return ERR_OK;
    enum err e = io_scratch_file(&in->fd, in->scratch_dir, why);
    if (e) return e;
    in->owns_fd = true;
    in->size = 0;
    return gunzip_file(compressed, load_input_append, in, why);
}

void load_input_fini(struct load_input *in)
{
    if (in->owns_fd) reclaim_close(in->fd);
    in->owns_fd = false;
}

enum err load_text_check_address_space(size_t bytes, struct why *why)
{
    if (file_map_fits(bytes)) return ERR_OK;
    return why_set(why, ERR_TOO_BIG,
                   "the SQL text exceeds the node's address-space limit (ulimit -v); "
                   "nothing was applied; raise the limit or load a SQLite file");
}

void load_text_free(struct load_text *t)
{
    if (!t) return;
    file_map_close(&t->map);
    if (t->fd >= 0)
        reclaim_close(t->fd);
    else
        free(t->data);
    free(t);
}

/* NULL after an error. */
static struct load_text *load_text_new(size_t len, const char *dir, struct why *why)
{
    struct load_text *t = malloc(sizeof *t);
    enum err e = ERR_OK;

    if (t) *t = (struct load_text){.len = len, .fd = -1};
    if (t && len <= REQUEST_SCRIPT_INLINE_MAX) {
        t->data = malloc(len + 1);
    } else if (t) {
        e = load_text_check_address_space(len, why);
        if (!e) e = io_ask_room(dir, len, why);
        if (!e) e = io_scratch_file(&t->fd, dir, why);
        if (!e) e = file_map_open(&t->map, t->fd, len, why);
        t->data = t->map.data;
    }
    if (t && t->data) return t;
    if (!e) (void)why_set(why, ERR_NOMEM, "out of memory");
    load_text_free(t);
    return NULL;
}

static enum err load_text_from_utf16(struct load_text **text, const char *dir,
                                     struct why *why)
{
    struct load_text *from = *text, *to = load_text_new(from->len / 2 * 3, dir, why);

    if (!to) return why->code;
    bool valid = text_from_utf16(to->data, &to->len, from->data, from->len);
    load_text_free(from);
    *text = to;
    if (valid) return ERR_OK;
    return why_set(
        why, ERR_INVALID,
        "this text is in UTF-16, and corrupt or truncated: it has half a character");
}

/* A script is a connection of its own, so it starts by repeating the client's PRAGMAs. */
static void load_text_put_settings(struct buf *out, uint64_t settings)
{
    buf_append_str(out, "SELECT 1;"); /* PRAGMAs alone would apply to the cluster */
    for (enum conn_setting i = 0; i < CONN_SETTINGS_COUNT; i++) {
        int value = conn_settings_get(settings, i);

        if (value != CONN_UNSET)
            buf_printf(out, "PRAGMA %s=%d;", conn_settings_name(i), value);
    }
}

static enum err load_text_apply_options(struct load_text **text,
                                        const struct script_options *o, const char *dir,
                                        struct buf *scratch, struct why *why)
{
    enum { SLACK = 4096 };
    struct load_text *from = *text;
    const char *end = from->data + from->len;
    bool wrap = o->transaction ? !script_read_says(from->data, end).transaction
                               : script_implies_transaction(from->data, end);
    int own = conn_settings_get(o->conn_settings, CONN_FOREIGN_KEYS);
    bool keys = own == CONN_UNSET ? o->cluster_keys : own != 0;
    uint64_t settings = o->conn_settings;
    const char *check = "";

    if (keys && own == CONN_UNSET && dump_order_defers_keys(scratch, from->data, end)) {
        settings = conn_settings_with(settings, CONN_FOREIGN_KEYS, 0);
        keys = false;
        wrap = true;
        check = (const char *)scratch->data;
    }
    bool is_private = conn_settings_any(settings) ||
                      (settings && script_has_only_pragmas(from->data, end));

    if (!wrap && !is_private) return ERR_OK;
    for (size_t cap = from->len + strlen(check) + SLACK;; cap *= 2) {
        struct load_text *to = load_text_new(cap, dir, why);

        if (!to) return why->code;
        /* A buf that is at its limit never reallocates. */
        struct buf out = {.data = (uint8_t *)to->data, .cap = cap, .limit = cap};
        if (is_private) load_text_put_settings(&out, settings);
        if (!wrap) {
            buf_append(&out, from->data, from->len);
        } else if (!script_make_atomic(&out, from->data, end, keys, check)) {
            load_text_free(to);
            return why_set(
                why, ERR_INVALID,
                "PRAGMA foreign_keys=OFF has no effect inside a transaction; nothing was "
                "applied; move it to the start of the text, or load without transaction");
        }
        if (!buf_error(&out)) {
            to->len = out.len;
            *text = to;
            load_text_free(from);
            return ERR_OK;
        }
        load_text_free(to);
    }
}

enum err load_text_read(struct load_text **out, const struct load_input *in,
                        const struct script_options *options, struct why *why)
{
    struct load_text *t = *out = load_text_new(in->size, in->scratch_dir, why);

    if (!t) return why->code;
    int64_t got = io_read_all(in->fd, 0, t->data, t->len);
    if (got < 0) return why_errno(why, "read the loaded file");
    if ((size_t)got < t->len)
        return why_set(why, ERR_IO, "the loaded file became shorter");
    if (text_is_utf16(t->data, t->len) && load_text_from_utf16(out, in->scratch_dir, why))
        return why->code;
    t = *out;

    const char *nul = memchr(t->data, '\0', t->len);
    if (nul) /* SQLite would silently stop there */
        return why_set(why, ERR_INVALID,
                       "this is no SQL text: byte %zu is NUL; text must be in UTF-8, or "
                       "in UTF-16 with its byte-order mark",
                       (size_t)(nul - t->data) + 1);
    if (encoding_check(t->data, t->len, why)) return why->code;
    t->len = sql_undo_windows(t->data, t->len);
    if (sql_lex_space(t->data, t->len) == t->len)
        return why_set(why, ERR_INVALID, "this text is empty: is the file truncated?");
    struct buf scratch = {0};
    enum err e = load_text_apply_options(out, options, in->scratch_dir, &scratch, why);

    buf_fini(&scratch);
    return e;
}
