/* SPDX-License-Identifier: MIT */
/* Configurations as values: who is a member, who votes; and the bytes they travel in. */
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/raft/consensus/internal.h"

/* 1: without directories.  3 is written only if a member has a read lease.  Older releases reject
 * it, so none that would ignore the leases can be elected once it has committed. */
enum { CONFIG_VERSION = 2, CONFIG_VERSION_READ_LEASES = 3 };

bool raft_same_directory(uint64_t listed, uint64_t own)
{
    if (listed == 0) return own == 0 || own & 1;
    return own != 0 && ((listed | 1) == (own | 1) || raft_is_heir(listed, own));
}

uint64_t raft_directory_heir(uint64_t of, uint64_t lower)
{
    uint64_t h = (of | 1) * UINT64_C(0x9e3779b97f4a7c15);

    h = (h ^ h >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return (h & ~(uint64_t)UINT32_MAX) | (lower & UINT32_MAX);
}

bool raft_is_heir(uint64_t of, uint64_t own)
{
    return of != 0 && own == raft_directory_heir(of, own);
}

bool raft_is_copy(uint64_t of, uint64_t own)
{
    return raft_is_heir(of, own) && own & RAFT_DIRECTORY_COPY;
}

void raft_config_init(struct raft_config *c)
{
    *c = (struct raft_config){0};
}

void raft_config_fini(struct raft_config *c)
{
    free(c->members);
    raft_config_init(c);
}

enum err raft_config_copy(struct raft_config *to, const struct raft_config *from)
{
    struct raft_member *members = NULL;

    if (from->n > 0) {
        members = malloc(from->n * sizeof *members);
        if (!members) return ERR_NOMEM;
        memcpy(members, from->members, from->n * sizeof *members);
    }
    free(to->members);
    *to = *from;
    to->members = members;
    return ERR_OK;
}

/* Where id is, or would have to be inserted. */
static size_t config_place(const struct raft_config *c, const char *id, bool *found)
{
    size_t low = 0;

    *found = false;
    for (size_t high = c->n; low < high;) {
        const size_t middle = (low + high) / 2;
        const int order = strcmp(c->members[middle].id, id);

        *found = order == 0;
        if (*found) return middle;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err raft_config_put(struct raft_config *c, const char *id, const char *addr,
                         bool voter)
{
    size_t id_len = strlen(id), addr_len = strlen(addr);
    struct raft_member *m;
    bool found;
    size_t at;

    if (id_len > RAFT_ID_MAX || addr_len > RAFT_ADDR_MAX) return ERR_TOO_BIG;
    at = config_place(c, id, &found);
    if (!found) {
        if (c->n == RAFT_MEMBERS_MAX) return ERR_TOO_BIG;
        m = realloc(c->members, (c->n + 1) * sizeof *m);
        if (!m) return ERR_NOMEM;
        c->members = m;
        memmove(m + at + 1, m + at, (c->n - at) * sizeof *m);
        m[at] = (struct raft_member){0};
        c->n++;
    }
    m = &c->members[at];
    memcpy(m->id, id, id_len + 1);
    memset(m->addr, 0, sizeof m->addr);
    memcpy(m->addr, addr, addr_len);
    m->voter = voter;
    return ERR_OK;
}

bool raft_config_set_directory(struct raft_config *c, const char *id, uint64_t directory)
{
    bool found;
    size_t at = config_place(c, id, &found);

    if (found) c->members[at].directory = directory;
    return found;
}

bool raft_config_set_read_lease(struct raft_config *c, const char *id, uint32_t period_ms)
{
    bool found;
    size_t at = config_place(c, id, &found);

    if (found) c->members[at].read_lease_ms = period_ms;
    return found;
}

bool raft_config_remove(struct raft_config *c, const char *id)
{
    bool found;
    size_t at = config_place(c, id, &found);

    if (!found) return false;
    c->n--;
    memmove(c->members + at, c->members + at + 1, (c->n - at) * sizeof *c->members);
    return true;
}

const struct raft_member *raft_config_find(const struct raft_config *c, const char *id)
{
    bool found;
    size_t at = config_place(c, id, &found);

    return found ? &c->members[at] : NULL;
}

const struct raft_member *raft_config_find_addr(const struct raft_config *c,
                                                const char *addr)
{
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->members[i].addr, addr) == 0) return &c->members[i];
    return NULL;
}

size_t raft_config_voters(const struct raft_config *c)
{
    size_t voters = 0;

    for (size_t i = 0; i < c->n; i++) voters += c->members[i].voter;
    return voters;
}

bool raft_config_counts(const struct raft_config *c, const struct raft_member *m,
                        uint64_t directory)
{
    if (!raft_same_directory(m->directory, directory)) return false;
    return !m->voter || !raft_is_copy(m->directory, directory) ||
           raft_config_voters(c) <= 2;
}

/*
 *      u8 version   le16 members
 *      { u8 voter   le16 length, id   le16 length, addr   le64 directory } ...
 *      le64 origin   le64 old_last
 *      { le32 read_lease_ms } ...      in version 3
 */
static void config_append_text(struct buf *b, const char *s)
{
    size_t len = strlen(s);
    uint8_t head[2];

    put_le16(head, (uint16_t)len);
    buf_append(b, head, sizeof head);
    buf_append(b, s, len);
}

struct blob *raft_config_encode(const struct raft_config *c)
{
    struct blob *out = NULL;
    struct buf b;
    uint8_t count[2], number[8];
    bool leases = false;

    for (size_t i = 0; i < c->n; i++) leases |= c->members[i].read_lease_ms > 0;
    buf_init(&b, 0);
    buf_append_u8(&b, leases ? CONFIG_VERSION_READ_LEASES : CONFIG_VERSION);
    put_le16(count, (uint16_t)c->n);
    buf_append(&b, count, sizeof count);
    for (size_t i = 0; i < c->n; i++) {
        buf_append_u8(&b, c->members[i].voter);
        config_append_text(&b, c->members[i].id);
        config_append_text(&b, c->members[i].addr);
        put_le64(number, c->members[i].directory);
        buf_append(&b, number, sizeof number);
    }
    put_le64(number, c->origin);
    buf_append(&b, number, sizeof number);
    put_le64(number, c->old_last);
    buf_append(&b, number, sizeof number);
    for (size_t i = 0; leases && i < c->n; i++) {
        put_le32(number, c->members[i].read_lease_ms);
        buf_append(&b, number, sizeof(uint32_t));
    }
    if (!buf_error(&b)) out = blob_copy(b.data, b.len);
    buf_fini(&b);
    return out;
}

/* A text of 1 (id) or 0 (addr) to max bytes, without a NUL inside. */
static bool config_read_text(struct reader *in, char *out, size_t min, size_t max)
{
    size_t len = read_le16(in);
    const uint8_t *text = len <= max ? read_bytes(in, len) : NULL;

    if (in->failed || len < min || len > max) return false;
    if (len > 0 && memchr(text, 0, len)) return false;
    if (len > 0) memcpy(out, text, len);
    out[len] = 0;
    return true;
}

bool raft_config_has_directories(const struct blob *payload)
{
    return payload && payload->len > 0 && payload->data[0] >= 2;
}

enum err raft_config_decode(struct raft_config *c, const void *data, size_t len,
                            struct why *why)
{
    struct raft_config got = {.index = c->index};
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    struct reader in;
    enum err e;
    uint8_t version;
    size_t n;

    reader_init(&in, data, len);
    version = read_u8(&in);
    if (in.failed || version == 0 || version > CONFIG_VERSION_READ_LEASES)
        return why_set(why, ERR_CORRUPT, "configuration has an unknown version");
    n = read_le16(&in);
    if (n > RAFT_MEMBERS_MAX)
        return why_set(why, ERR_CORRUPT, "configuration has %zu members, over %d", n,
                       RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < n; i++) {
        uint8_t voter = read_u8(&in);
        if (voter > 1 || !config_read_text(&in, id, 1, RAFT_ID_MAX) ||
            !config_read_text(&in, addr, 0, RAFT_ADDR_MAX)) {
            e = why_set(why, ERR_CORRUPT, "configuration is malformed at member %zu",
                        i + 1);
            goto fail;
        }
        if (raft_config_find(&got, id)) {
            e = why_set(why, ERR_CORRUPT, "configuration has a member twice: %s", id);
            goto fail;
        }
        e = raft_config_put(&got, id, addr, voter);
        if (e) {
            e = why_set(why, e, "decode a configuration: %s", err_name(e));
            goto fail;
        }
        if (version >= 2) (void)raft_config_set_directory(&got, id, read_le64(&in));
    }
    if (version >= 2) {
        got.origin = read_le64(&in);
        got.old_last = read_le64(&in);
    }
    for (size_t i = 0; version >= CONFIG_VERSION_READ_LEASES && i < n; i++)
        got.members[i].read_lease_ms = read_le32(&in);
    if (in.failed || reader_left(&in) > 0) {
        e = why_set(why, ERR_CORRUPT, "configuration has the wrong length");
        goto fail;
    }
    free(c->members);
    *c = got;
    return ERR_OK;
fail:
    raft_config_fini(&got);
    return e;
}
