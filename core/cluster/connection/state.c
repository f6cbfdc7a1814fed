/* SPDX-License-Identifier: MIT */
/* The encoding is a format byte, a packed ConnectionState and the checksum of both. */
#include "core/cluster/connection/state.h"

#include <string.h>

#include "core/base/conn_settings.h"
#include "core/base/pb.h"
#include "core/base/sip.h"
#include "core/base/wire.h"
#include "core/fsm/request/request.h"

/* A node without row locks must refuse a state with which it would begin their transaction. */
enum { FORMAT = 1, FORMAT_LOCKING = 2 };
enum { CHECKSUM_BYTES = 8, FIELDS_MAX = 1 << 16, USUAL_BYTES = 256 };

static uint64_t state_checksum(const void *data, size_t len, const char *user)
{
    if (!user) user = "";
    return sip_hash(sip_hash(0, user, strlen(user)), data, len);
}

static bool state_is_consistent(const Rqlite__ConnectionState *s)
{
    return (unsigned)s->phase <= PHASE_ABORTED && strlen(s->token) < REQUEST_TX_MAX &&
           (s->phase == PHASE_ABORTED || (s->phase == PHASE_OPEN) == (*s->token != '\0'));
}

enum err state_decode(Rqlite__ConnectionState *out, ProtobufCBinaryData bytes,
                      uint64_t settings, const char *user, struct arena *arena,
                      struct why *why)
{
    size_t len = bytes.len > CHECKSUM_BYTES ? bytes.len - CHECKSUM_BYTES : 0;
    const ProtobufCMessageDescriptor *type = &rqlite__connection_state__descriptor;
    Rqlite__ConnectionState *s = NULL;

    rqlite__connection_state__init(out);
    out->settings = settings;
    if (bytes.len > 0) {
        enum err e = ERR_INVALID;

        if (len > 0 && (bytes.data[0] == FORMAT || bytes.data[0] == FORMAT_LOCKING) &&
            get_le64(bytes.data + len) == state_checksum(bytes.data, len, user))
            e = len <= USUAL_BYTES
                    ? pb_unpack_request(&s, type, arena, bytes.data + 1, len - 1, why)
                    : pb_unpack_bounded(&s, type, arena, bytes.data + 1, len - 1,
                                        FIELDS_MAX, why);
        if (e == ERR_NOMEM) return e;
        if (e || !state_is_consistent(s))
            return why_set(why, ERR_INVALID,
                           "the connection state is corrupt or belongs to another user; "
                           "nothing was executed; open a new connection");
        *out = *s;
    }
    out->settings = (out->settings & ~(uint64_t)CONN_REQUEST_FLAGS) | CONN_SETTINGS_NEW;
    return ERR_OK;
}

static uint8_t *state_put(uint8_t *to, unsigned field, uint64_t value)
{
    return value ? wire_put_number(to, WIRE_TAG(field, WIRE_VARINT), value) : to;
}

/* Moves the fields that most states have into USUAL_BYTES plus the token's length.
 * protobuf-c would spend most of its time on the absent ones. */
static uint8_t *state_move_usual(uint8_t *to, Rqlite__ConnectionState *s)
{
    enum { SETTINGS = 1, BUSY_TIMEOUT, ROWID, CHANGES, TOTAL_CHANGES, INDEX };
    enum {
        PHASE = 10,
        TOKEN,
        CONCURRENT,
        WROTE,
        TABLES_READ = 23,
        LOCKING = 27,
        READ_COMMITTED
    };

    to = state_put(to, SETTINGS, s->settings);
    to = state_put(to, BUSY_TIMEOUT, wire_zigzag(s->busy_timeout_ms));
    to = state_put(to, ROWID, wire_zigzag(s->rowid));
    to = state_put(to, CHANGES, wire_zigzag(s->changes));
    to = state_put(to, TOTAL_CHANGES, wire_zigzag(s->total_changes));
    to = state_put(to, INDEX, s->index);
    to = state_put(to, PHASE, s->phase);
    if (*s->token)
        to = wire_put_bytes(to, WIRE_TAG(TOKEN, WIRE_BYTES), s->token, strlen(s->token));
    to = state_put(to, CONCURRENT, s->concurrent != 0);
    to = state_put(to, WROTE, s->wrote != 0);
    if (s->tables_read) {
        to = wire_put_varint(to, TABLES_READ << 3 | WIRE_FIXED64) + 8;
        put_le64(to - 8, s->tables_read);
    }
    if (s->locking)
        to = wire_put_varint(wire_put_varint(to, LOCKING << 3 | WIRE_VARINT), 1);
    if (s->read_committed)
        to = wire_put_varint(wire_put_varint(to, READ_COMMITTED << 3 | WIRE_VARINT), 1);
    s->settings = s->index = s->tables_read = 0;
    s->rowid = s->changes = s->total_changes = 0;
    s->busy_timeout_ms = s->concurrent = s->locking = s->read_committed = s->wrote = 0;
    s->phase = PHASE_AUTOCOMMIT;
    s->token = (char *)protobuf_c_empty_string;
    return to;
}

ProtobufCBinaryData state_encode(const Rqlite__ConnectionState *s, const char *user,
                                 struct arena *arena)
{
    static const Rqlite__ConnectionState empty = RQLITE__CONNECTION_STATE__INIT;
    Rqlite__ConnectionState rest = *s;
    uint8_t *data = arena_alloc(arena, USUAL_BYTES + strlen(s->token));

    if (!data) return (ProtobufCBinaryData){0};
    size_t len = (size_t)(state_move_usual(data + 1, &rest) - data);

    /* A difference in padding only costs time. */
    if (memcmp((const char *)&rest, (const char *)&empty, sizeof rest) != 0) {
        len = 1 + rqlite__connection_state__get_packed_size(s);
        data = arena_alloc(arena, len + CHECKSUM_BYTES);
        if (!data) return (ProtobufCBinaryData){0};
        rqlite__connection_state__pack(s, data + 1);
    }
    data[0] = s->locking && s->phase == PHASE_PENDING ? FORMAT_LOCKING : FORMAT;
    put_le64(data + len, state_checksum(data, len, user));
    return (ProtobufCBinaryData){len + CHECKSUM_BYTES, data};
}
