/* SPDX-License-Identifier: MIT */
/*
 * A change:    CHANGE_TAG, CHANGE_FORMAT, then the name and both records, each with a NUL.
 * A snapshot:  SNAPSHOT_FORMAT, index 8, length 4, the list; then the bytes of remember.c, whose
 *              versions share the first byte. Without any change so far, only those.
 */
#include "core/fsm/apply/stored_users.h"

#include <string.h>

#include "core/base/bytes.h"

enum {
    CHANGE_TAG = 2, /* the other payloads of COMMAND_QUERY start with 0 or 1 */
    CHANGE_FORMAT = 1,
    CHANGE_HEAD = 2,
    SNAPSHOT_FORMAT = 4,
    SNAPSHOT_HEAD = 13
};

void stored_users_init(struct stored_users *s)
{
    *s = (struct stored_users){.lock = PTHREAD_MUTEX_INITIALIZER};
    buf_init(&s->list, 0);
}

void stored_users_fini(struct stored_users *s)
{
    buf_fini(&s->list);
    pthread_mutex_destroy(&s->lock);
}

static const char *stored_users_next(const char *text)
{
    return text + strlen(text) + 1;
}

/* The number of texts, or SIZE_MAX if the last one has no end. */
static size_t stored_users_count_texts(const uint8_t *bytes, size_t len)
{
    size_t n = 0;

    for (size_t i = 0; i < len; i++) n += !bytes[i];
    return len > 0 && bytes[len - 1] ? SIZE_MAX : n;
}

struct span { /* of a user in the list, or empty where it would be */
    size_t start, end;
    const char *record;
};

static struct span stored_users_locate(const struct stored_users *s, const char *name)
{
    size_t at = 0;

    while (at < s->list.len) {
        const char *other = (const char *)s->list.data + at;
        const char *record = stored_users_next(other);
        const size_t end = at + (size_t)(stored_users_next(record) - other);
        const int order = strcmp(other, name);

        if (order == 0) return (struct span){at, end, record};
        if (order > 0) break;
        at = end;
    }
    return (struct span){at, at, ""};
}

const char *stored_users_find(struct stored_users *s, const char *name, struct arena *a)
{
    pthread_mutex_lock(&s->lock);
    const char *record = arena_strdup(a, stored_users_locate(s, name).record);
    pthread_mutex_unlock(&s->lock);
    return record;
}

uint64_t stored_users_list(struct stored_users *s, struct buf *out)
{
    pthread_mutex_lock(&s->lock);
    const uint64_t index = s->index;

    buf_append_u8(out, '[');
    for (size_t at = 0; at < s->list.len;) {
        const char *name = (const char *)s->list.data + at;
        const char *record = stored_users_next(name);

        if (at > 0) buf_append_str(out, ",\n ");
        buf_append_str(out, record);
        at += (size_t)(stored_users_next(record) - name);
    }
    pthread_mutex_unlock(&s->lock);
    buf_append(out, "]", sizeof "]");
    return index;
}

size_t stored_users_bytes(struct stored_users *s)
{
    pthread_mutex_lock(&s->lock);
    const size_t len = s->list.len;
    pthread_mutex_unlock(&s->lock);
    return len;
}

/* Takes the list. */
static enum err stored_users_replace(struct stored_users *s, struct buf list,
                                     uint64_t index, struct why *why)
{
    if (buf_error(&list)) {
        buf_fini(&list);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    pthread_mutex_lock(&s->lock);
    buf_fini(&s->list);
    s->list = list;
    s->index = index;
    pthread_mutex_unlock(&s->lock);
    return ERR_OK;
}

/* --- entries ------------------------------------------------------------------------ */

struct blob *stored_users_change(const char *name, const char *before, const char *after)
{
    struct blob *b =
        blob_new(CHANGE_HEAD + strlen(name) + strlen(before) + strlen(after) + 3);

    if (!b) return NULL;
    b->data[0] = CHANGE_TAG;
    b->data[1] = CHANGE_FORMAT;
    char *end = stpcpy((char *)b->data + CHANGE_HEAD, name) + 1;

    end = stpcpy(stpcpy(end, before) + 1, after) + 1;
    b->len = (uint32_t)((uint8_t *)end - b->data);
    return b;
}

bool stored_users_is_change(const struct blob *payload)
{
    return payload && payload->len >= CHANGE_HEAD && payload->data[0] == CHANGE_TAG;
}

enum err stored_users_apply(struct stored_users *s, const struct blob *payload,
                            uint64_t index, struct why *why)
{
    const uint8_t *texts = payload->data + CHANGE_HEAD;
    struct buf list;

    if (payload->data[1] != CHANGE_FORMAT)
        return why_set(why, ERR_UNSUPPORTED, "a change of users has a later format");
    if (stored_users_count_texts(texts, payload->len - CHANGE_HEAD) != 3)
        return why_set(why, ERR_CORRUPT, "a change of users is malformed");
    const char *name = (const char *)texts, *before = stored_users_next(name);
    const char *after = stored_users_next(before);
    const struct span old = stored_users_locate(s, name);

    if (strcmp(old.record, before) != 0) return ERR_OK;
    buf_init(&list, 0);
    buf_append(&list, s->list.data, old.start);
    if (*after) {
        buf_append(&list, name, strlen(name) + 1);
        buf_append(&list, after, strlen(after) + 1);
    }
    if (old.end < s->list.len)
        buf_append(&list, s->list.data + old.end, s->list.len - old.end);
    return stored_users_replace(s, list, index, why);
}

/* --- snapshots ---------------------------------------------------------------------- */

enum err stored_users_save(struct stored_users *s, struct blob **extra)
{
    if (!s->index) return ERR_OK;
    struct blob *keys = *extra;
    const size_t keys_at = SNAPSHOT_HEAD + s->list.len;
    struct blob *b = *extra = blob_new(keys_at + (keys ? keys->len : 0));

    if (b) {
        b->data[0] = SNAPSHOT_FORMAT;
        put_le64(b->data + 1, s->index);
        put_le32(b->data + 9, (uint32_t)s->list.len);
        if (s->list.len > 0) memcpy(b->data + SNAPSHOT_HEAD, s->list.data, s->list.len);
        if (keys) memcpy(b->data + keys_at, keys->data, keys->len);
        b->len = (uint32_t)(keys_at + (keys ? keys->len : 0));
    }
    blob_unref(keys);
    return b ? ERR_OK : ERR_NOMEM;
}

bool stored_users_are_in(const struct blob *extra)
{
    return extra && extra->len > 0 && extra->data[0] == SNAPSHOT_FORMAT;
}

enum err stored_users_load(struct stored_users *s, const struct blob *extra,
                           struct blob **keys, struct why *why)
{
    struct reader in;
    struct buf list;

    buf_init(&list, 0);
    if (!stored_users_are_in(extra)) {
        *keys = blob_ref((struct blob *)extra);
        return s ? stored_users_replace(s, list, 0, why) : ERR_OK;
    }
    *keys = NULL;
    reader_init(&in, extra->data + 1, extra->len - 1);
    const uint64_t index = read_le64(&in);
    const size_t len = read_le32(&in);
    const uint8_t *bytes = read_bytes(&in, len);

    if (in.failed || stored_users_count_texts(bytes, len) % 2 != 0)
        return why_set(why, ERR_CORRUPT, "the snapshot's users are corrupt");
    if (reader_left(&in) > 0 && !(*keys = blob_copy(in.p, reader_left(&in))))
        return why_set(why, ERR_NOMEM, "out of memory");
    if (!s) return ERR_OK;
    buf_append(&list, bytes, len);
    return stored_users_replace(s, list, index, why);
}
