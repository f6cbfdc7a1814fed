/* SPDX-License-Identifier: MIT */
/*
 * pb: protobuf-c messages in arenas and blobs.  Pure; the arena's owner calls.
 */
#ifndef CORE_BASE_PB_H
#define CORE_BASE_PB_H

#include <protobuf-c/protobuf-c.h>

#include "core/base/arena.h"
#include "core/base/blob.h"
#include "core/base/err.h"

ProtobufCAllocator pb_allocator(struct arena *a);

/* Decode a message into the arena: it lives and dies with it, so
 * protobuf_c_message_free_unpacked() is never called.  ERR_CORRUPT when the bytes are no
 * such message, ERR_NOMEM. */
MUST_USE enum err pb_unpack(void *out_message, const ProtobufCMessageDescriptor *type,
                            struct arena *a, const void *data, size_t len,
                            struct why *why);

/* The same for what others send.  A field may have two bytes, and takes a hundred and as long
 * as that: so they are counted first, those within fields too.  ERR_TOO_BIG: more than
 * fields_max. */
MUST_USE enum err pb_unpack_bounded(void *out_message,
                                    const ProtobufCMessageDescriptor *type,
                                    struct arena *a, const void *data, size_t len,
                                    size_t fields_max, struct why *why);

/* Like pb_unpack(), and faster for the small proto3 messages that each call has. */
MUST_USE enum err pb_unpack_request(void *out_message,
                                    const ProtobufCMessageDescriptor *type,
                                    struct arena *a, const uint8_t *data, size_t len,
                                    struct why *why);

/* Encode into a new blob with room for spare more bytes behind the message (see
 * command.proto: the context fields that the leader appends).  NULL when out of memory or
 * over 4 GiB. */
struct blob *pb_pack(const ProtobufCMessage *message, size_t spare);

#endif
