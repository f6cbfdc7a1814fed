/* SPDX-License-Identifier: MIT */
/* A baton is the Base64 of NUL-terminated fields, followed by an 8-byte checksum. */
#include "gateway/hrana/baton.h"

#include <stdlib.h>

#include "core/base/base64.h"
#include "core/base/conn_settings.h"
#include "core/base/sip.h"

enum { FORMAT = 1, CHECKSUM_BYTES = 8 };

void hrana_stream_init(struct hrana_stream *s)
{
    *s = (struct hrana_stream){
        .settings = conn_settings_with(CONN_SETTINGS_NEW, CONN_FOREIGN_KEYS, 1)};
}

enum err hrana_stream_store(struct hrana_stream *s, int32_t id, const char *sql,
                            struct arena *arena, struct why *why)
{
    struct hrana_text **at = &s->texts;
    size_t count = 0, bytes = 0;

    while (*at) {
        if ((*at)->id == id) {
            *at = (*at)->next;
        } else {
            count++;
            bytes += (*at)->len;
            at = &(*at)->next;
        }
    }
    if (!sql) return ERR_OK;

    const struct hrana_text text = {.id = id, .sql = sql, .len = strlen(sql)};
    if (count == HRANA_TEXTS_MAX || bytes + text.len > HRANA_TEXT_BYTES_MAX)
        return why_set(
            why, ERR_INVALID,
            "a stream can store %d SQL texts of %d bytes in total; use close_sql",
            HRANA_TEXTS_MAX, HRANA_TEXT_BYTES_MAX);
    *at = arena_dup(arena, &text, sizeof text);
    return *at ? ERR_OK : ERR_NOMEM;
}

static uint64_t baton_checksum(const void *data, size_t len, const char *user)
{
    if (!user) user = "";
    return sip_hash(sip_hash(FORMAT, user, strlen(user)), data, len);
}

static void baton_put_text(struct buf *b, const char *text)
{
    buf_append(b, text, strlen(text) + 1);
}

static void baton_put_number(struct buf *b, int64_t number)
{
    buf_append_i64(b, number);
    buf_append_u8(b, 0);
}

void baton_encode(struct buf *out, const struct hrana_stream *s, const char *user)
{
    char settings[CONN_SETTINGS_TEXT_MAX];
    uint8_t checksum[CHECKSUM_BYTES];
    struct buf b;

    buf_init(&b, 0);
    conn_settings_format(settings, s->settings);
    baton_put_text(&b, settings);
    baton_put_text(&b, s->token);
    baton_put_number(&b, s->last_rowid);
    baton_put_number(&b, s->aborted && *s->token);
    baton_put_number(&b, s->inserted);
    baton_put_number(&b, s->keys_off_ignored);
    baton_put_number(&b, (int64_t)s->n_savepoints);
    for (size_t i = 0; i < s->n_savepoints; i++)
        baton_put_number(&b, (int64_t)s->savepoints[i]);
    for (const struct hrana_text *t = s->texts; t; t = t->next) {
        baton_put_number(&b, t->id);
        baton_put_text(&b, t->sql);
    }
    put_le64(checksum, baton_checksum(b.data, b.len, user));
    buf_append(&b, checksum, sizeof checksum);
    if (buf_error(&b))
        out->error = buf_error(&b);
    else
        base64_encode(out, b.data, b.len, BASE64_URL);
    buf_fini(&b);
}

/* Fields past the end are empty. */
static const char *baton_take_text(const char **at, const char *end)
{
    const char *text = *at;

    if (text == end) return "";
    *at += strlen(text) + 1;
    return text;
}

static int64_t baton_take_number(const char **at, const char *end)
{
    return strtoll(baton_take_text(at, end), NULL, 10);
}

bool baton_decode(struct hrana_stream *s, const char *baton, const char *user,
                  struct arena *arena)
{
    size_t cap = strlen(baton);
    uint8_t *data = arena_alloc(arena, cap);

    if (!data) return false;
    ptrdiff_t len = base64_decode(data, cap, baton, cap, BASE64_URL) - CHECKSUM_BYTES;
    if (len <= 0 || data[len - 1] != 0 ||
        get_le64(data + len) != baton_checksum(data, (size_t)len, user))
        return false;

    const char *at = (const char *)data, *end = at + len;
    if (conn_settings_parse(&s->settings, baton_take_text(&at, end), NULL)) return false;
    const char *token = baton_take_text(&at, end);
    if (strlen(token) >= sizeof s->token) return false;
    memcpy(s->token, token, strlen(token) + 1);
    s->last_rowid = baton_take_number(&at, end);
    s->aborted = baton_take_number(&at, end) != 0;
    s->inserted = baton_take_number(&at, end) != 0;
    s->keys_off_ignored = baton_take_number(&at, end) != 0;
    s->n_savepoints = (size_t)baton_take_number(&at, end);
    if (s->n_savepoints > HRANA_SAVEPOINTS_MAX) return false;
    for (size_t i = 0; i < s->n_savepoints; i++)
        s->savepoints[i] = (uint64_t)baton_take_number(&at, end);
    while (at < end) {
        int32_t id = (int32_t)baton_take_number(&at, end);

        if (hrana_stream_store(s, id, baton_take_text(&at, end), arena, NULL))
            return false;
    }
    return true;
}
