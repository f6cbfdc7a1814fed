/* SPDX-License-Identifier: MIT */
/* The encoding is a format byte, a packed ConnectionState and the checksum of both. */
#include "core/cluster/connection/state.h"

#include <string.h>

#include "core/base/conn_settings.h"
#include "core/base/pb.h"
#include "core/base/sip.h"
#include "core/fsm/request/request.h"

enum { FORMAT = 1, CHECKSUM_BYTES = 8, FIELDS_MAX = 1 << 16 };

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
    Rqlite__ConnectionState *s = NULL;

    rqlite__connection_state__init(out);
    out->settings = settings;
    if (bytes.len > 0) {
        enum err e = ERR_INVALID;

        if (len > 0 && bytes.data[0] == FORMAT &&
            get_le64(bytes.data + len) == state_checksum(bytes.data, len, user))
            e = pb_unpack_bounded(&s, &rqlite__connection_state__descriptor, arena,
                                  bytes.data + 1, len - 1, FIELDS_MAX, why);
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

ProtobufCBinaryData state_encode(const Rqlite__ConnectionState *s, const char *user,
                                 struct arena *arena)
{
    enum { USUAL_BYTES = 256 };
    uint8_t first[USUAL_BYTES];
    ProtobufCAllocator allocator = pb_allocator(arena);
    /* In one pass: computing the size first would cost as much again. */
    ProtobufCBufferSimple packed = PROTOBUF_C_BUFFER_SIMPLE_INIT(first);

    packed.allocator = &allocator;
    size_t len = 1 + rqlite__connection_state__pack_to_buffer(s, &packed.base);
    uint8_t *data =
        len == 1 + packed.len ? arena_alloc(arena, len + CHECKSUM_BYTES) : NULL;

    if (!data) return (ProtobufCBinaryData){0};
    data[0] = FORMAT;
    memcpy(data + 1, packed.data, packed.len);
    put_le64(data + len, state_checksum(data, len, user));
    return (ProtobufCBinaryData){len + CHECKSUM_BYTES, data};
}
