/* SPDX-License-Identifier: MIT */
#include <inttypes.h>
#include <string.h>

#include "core/adoption/decode.h"
#include "core/base/bytes.h"
#include "core/raft/consensus/raft.h"

enum { TYPE_COMMAND = 0, TYPE_NOOP = 1, TYPE_BARRIER = 4, TYPE_MEMBERS = 5 };
static const uint64_t GO_SECONDS_AT_UNIX_EPOCH = 62135596800;
static const uint64_t SECONDS_MASK = (UINT64_C(1) << 34) - 1;

/* --- MessagePack: a value of another type fails the reader ----------------------------- */

static uint64_t decode_big_endian(struct reader *r, size_t n)
{
    uint64_t v = 0;

    while (n-- > 0) v = v << 8 | read_u8(r);
    return v;
}

static uint64_t decode_number(struct reader *r)
{
    uint8_t tag = read_u8(r);

    if (tag < 0x80) return tag;
    r->failed |= tag < 0xcc || tag > 0xd3;
    return decode_big_endian(r, (size_t)1 << (tag & 3));
}

/* A string, binary, timestamp or nil. */
static struct bolt_bytes decode_bytes(struct reader *r)
{
    uint8_t tag = read_u8(r);
    size_t len = 0;

    if (tag >= 0xa0 && tag <= 0xbf) {
        len = tag & 31;
    } else if (tag >= 0xc4 && tag <= 0xc6) {
        len = decode_big_endian(r, (size_t)1 << (tag - 0xc4));
    } else if (tag >= 0xd9 && tag <= 0xdb) {
        len = decode_big_endian(r, (size_t)1 << (tag - 0xd9));
    } else if (tag == 0xd6 || tag == 0xd7 || tag == 0xc7) {
        len = tag == 0xc7 ? read_u8(r) : tag == 0xd6 ? 4 : 8;
        read_u8(r); /* the extension's type */
    } else {
        r->failed |= tag != 0xc0;
    }
    const uint8_t *data = read_bytes(r, len);

    return (struct bolt_bytes){data, r->failed ? 0 : len};
}

enum container { MAP = 0x80, ARRAY = 0x90 };

static size_t decode_count(struct reader *r, enum container kind)
{
    uint8_t tag = read_u8(r);

    if ((tag & 0xf0) == kind) return tag & 15;
    if (tag == (kind == MAP ? 0xde : 0xdc)) return decode_big_endian(r, 2);
    r->failed |= tag != 0xc0;
    return 0;
}

static bool decode_key_is(struct bolt_bytes key, const char *name)
{
    return key.len == strlen(name) && memcmp(key.data, name, key.len) == 0;
}

/* --- entries --------------------------------------------------------------------------- */

static void decode_time(struct decoded_entry *out, struct bolt_bytes in)
{
    uint64_t seconds = 0, ns = 0;
    struct reader r;

    if (in.len == 0) return;
    reader_init(&r, in.data, in.len);
    if (in.len == 4 || in.len == 8) {
        uint64_t both = decode_big_endian(&r, in.len);

        seconds = both & SECONDS_MASK;
        ns = both >> 34;
    } else if (in.len == 15 || in.len == 16) { /* Go's own form, after a version byte */
        read_u8(&r);
        seconds = decode_big_endian(&r, 8) - GO_SECONDS_AT_UNIX_EPOCH;
        ns = decode_big_endian(&r, 4);
    }
    if (seconds > SECONDS_MASK) return;
    out->time_s = (int64_t)seconds;
    out->time_ms = (uint32_t)(ns / 1000000);
}

enum err decode_entry(struct decoded_entry *out, struct bolt_bytes in, struct why *why)
{
    uint64_t type = UINT64_MAX;
    struct reader r;

    *out = (struct decoded_entry){0};
    reader_init(&r, in.data, in.len);
    for (size_t n = decode_count(&r, MAP); n > 0 && !r.failed; n--) {
        struct bolt_bytes key = decode_bytes(&r);

        if (decode_key_is(key, "Index"))
            out->index = decode_number(&r);
        else if (decode_key_is(key, "Term"))
            out->term = decode_number(&r);
        else if (decode_key_is(key, "Type"))
            type = decode_number(&r);
        else if (decode_key_is(key, "Data"))
            out->data = decode_bytes(&r);
        else if (decode_key_is(key, "AppendedAt"))
            decode_time(out, decode_bytes(&r));
        else if (!decode_key_is(key, "Extensions") || decode_bytes(&r).len > 0)
            r.failed = true;
    }
    if (r.failed || reader_left(&r) > 0 || out->index == 0 || out->term == 0)
        return why_set(why, ERR_CORRUPT, "it is corrupt, or has an unknown field");
    if (type == TYPE_COMMAND)
        out->kind = DECODED_COMMAND;
    else if (type == TYPE_MEMBERS)
        out->kind = DECODED_MEMBERS;
    else if (type != TYPE_NOOP && type != TYPE_BARRIER)
        return why_set(why, ERR_UNSUPPORTED, "it has the unknown type %" PRIu64, type);
    return ERR_OK;
}

static void decode_text(struct reader *r, char *out, size_t size)
{
    struct bolt_bytes text = decode_bytes(r);

    r->failed |= text.len == 0 || text.len >= size || memchr(text.data, 0, text.len);
    if (r->failed) return;
    memcpy(out, text.data, text.len);
    out[text.len] = '\0';
}

static void decode_member(struct raft_config *members, struct reader *r)
{
    struct raft_member m = {0};

    for (size_t n = decode_count(r, MAP); n > 0 && !r->failed; n--) {
        struct bolt_bytes key = decode_bytes(r);

        if (decode_key_is(key, "ID"))
            decode_text(r, m.id, sizeof m.id);
        else if (decode_key_is(key, "Address"))
            decode_text(r, m.addr, sizeof m.addr);
        else if (decode_key_is(key, "Suffrage"))
            m.voter = decode_number(r) == 0;
        else
            r->failed = true;
    }
    if (r->failed || !*m.id || raft_config_put(members, m.id, m.addr, m.voter))
        r->failed = true;
}

enum err decode_members(struct raft_config *members, struct bolt_bytes in,
                        struct why *why)
{
    struct reader r;

    raft_config_fini(members);
    raft_config_init(members);
    reader_init(&r, in.data, in.len);
    if (decode_count(&r, MAP) != 1 || !decode_key_is(decode_bytes(&r), "Servers"))
        r.failed = true;
    for (size_t n = decode_count(&r, ARRAY); n > 0 && !r.failed; n--)
        decode_member(members, &r);
    if (r.failed || reader_left(&r) > 0)
        return why_set(why, ERR_CORRUPT, "its list of members is corrupt");
    return ERR_OK;
}
