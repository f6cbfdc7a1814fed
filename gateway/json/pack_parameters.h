/* SPDX-License-Identifier: MIT */
/* pack_parameters: encodes Parameter messages as protobuf-c does, but faster. Pure. */
#ifndef GATEWAY_JSON_PACK_PARAMETERS_H
#define GATEWAY_JSON_PACK_PARAMETERS_H

#include <string.h>

#include "core/base/wire.h"
#include "proto/command.pb-c.h"

static inline uint8_t *pack_put_bytes(uint8_t *to, uint8_t tag, const void *data,
                                      size_t n)
{
    *to++ = tag;
    to = wire_put_varint(to, n);
    if (n > 0) memcpy(to, data, n);
    return to + n;
}

/* Parameters alone, as the fields of a Statement. */
size_t pack_parameters_size(Rqlite__Parameter *const *list, size_t n);
uint8_t *pack_parameters(uint8_t *to, Rqlite__Parameter *const *list, size_t n);

#endif
