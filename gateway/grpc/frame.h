/* SPDX-License-Identifier: MIT */
/*
 * frame: message framing and header values of gRPC over HTTP/2. Pure.
 *
 * A frame is a compression flag, a big-endian 32-bit length, and the message.
 */
#ifndef GATEWAY_GRPC_FRAME_H
#define GATEWAY_GRPC_FRAME_H

#include "core/base/pb.h"
#include "core/base/buf.h"

enum { GRPC_PREFIX = 5 };

struct grpc_frame {
    const uint8_t *data; /* borrowed */
    size_t len;
    bool compressed;
};

/* Take the frame at *at and advance past it. ERR_NOTHING: it is incomplete.
 * ERR_TOO_BIG: it announces more than max bytes. ERR_CORRUPT. */
MUST_USE enum err grpc_frame_next(struct grpc_frame *out, const struct buf *in,
                                  size_t *at, size_t max, struct why *why);

/* Decompress and decode f into the arena, whose afford() also pays for decompression.
 * ERR_TOO_BIG: it expands to more than max bytes. ERR_CORRUPT, ERR_NOMEM. */
MUST_USE enum err grpc_frame_decode(void **out, const struct grpc_frame *f,
                                    const ProtobufCMessageDescriptor *type, size_t max,
                                    struct arena *arena, struct why *why);

/* Frame what is appended between the two calls. Errors are remembered by out. */
size_t grpc_frame_open(struct buf *out);
void grpc_frame_close(struct buf *out, size_t start);
void grpc_frame_put(struct buf *out, const ProtobufCMessage *message);

/* Compress whole frames in place, unless that is too costly or saves nothing. */
void grpc_frames_compress(struct buf *frames);

/* Parse a grpc-timeout header. Values over a year become a year. */
bool grpc_timeout_parse(uint64_t *timeout_ns, const char *text);

/* Percent-encode text for grpc-message. NULL when out of memory. */
const char *grpc_message_escape(struct arena *arena, const char *text);

#endif
