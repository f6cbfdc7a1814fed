/* SPDX-License-Identifier: MIT */
#include "gateway/common/build.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/utf8.h"
#include "core/base/bytes.h"
#include "core/base/conn_settings.h"
#include "core/base/digest.h"
#include "core/base/rand.h"
#include "core/fsm/request/key.h"
#include "gateway/common/pack.h"

enum { KEY_MAX = 255 };

bool build_key_is_valid(const char *key)
{
    const uint8_t *p = (const uint8_t *)key;
    size_t n = strlen(key);

    return n > 0 && n <= KEY_MAX && bytes_plain_end(p, p + n, "\x7f", 1) == p + n;
}

/* A decimal number from 1 to 2^63 - 1. */
static bool build_read_serial(const char *text, uint64_t *out)
{
    size_t n = strlen(text);

    if (n == 0 || n > 19 || strspn(text, "0123456789") != n) return false;
    *out = strtoull(text, NULL, 10);
    return *out > 0 && *out <= INT64_MAX;
}

const char *build_check_key(const char *key, const char *serial, uint64_t *number)
{
    if (!key) return serial ? "Idempotency-Serial needs an Idempotency-Key" : NULL;
    if (!build_key_is_valid(key))
        return "Idempotency-Key must be 1 to 255 printable characters";
    if (serial && !build_read_serial(serial, number))
        return "Idempotency-Serial must be a number from 1 on";
    return NULL;
}

/* Scope and key, with a byte between them that neither can hold; two before the key of a
 * sender, so that it is never taken for that of a single request. */
static bool build_scope(struct arena *arena, const char *user, const char *key,
                        bool sender, ProtobufCBinaryData *out)
{
    size_t key_len = strlen(key), user_len, zeros = sender ? 2 : 1;
    char *text;

    user_len = user ? strlen(user) : 0;
    if (user_len > KEY_MAX) user_len = KEY_MAX;
    text = arena_calloc(arena, 1, user_len + zeros + key_len + 1);
    if (!text) return false;
    if (user_len > 0) memcpy(text, user, user_len);
    memcpy(text + user_len + zeros, key, key_len + 1);
    out->data = (uint8_t *)text;
    out->len = user_len + zeros + key_len;
    return true;
}

static bool build_fingerprint(Rqlite__QueryRequest *m, struct arena *arena)
{
    uint8_t *packed = malloc(pack_statements_size(m->statements, m->n_statements) + 2 +
                             sizeof m->conn_settings);
    uint8_t *digest = arena_alloc(arena, DIGEST_BYTES), *end;
    bool ok = packed && digest;

    if (ok) {
        packed[0] = (uint8_t)m->rows;
        packed[1] = (uint8_t)(m->transaction | m->noparse << 1 | m->no_keys << 2);
        end = pack_statements(packed + 2, m->statements, m->n_statements);
        if (conn_settings_any(m->conn_settings)) {
            put_le64(end, m->conn_settings);
            end += sizeof m->conn_settings;
        }
        ok = digest_sha256(packed, (size_t)(end - packed), digest) == ERR_OK;
        m->once_print = (ProtobufCBinaryData){KEY_PRINT_BYTES, digest};
    }
    free(packed);
    return ok;
}

bool build_idempotent(Rqlite__QueryRequest *m, struct arena *arena, const char *user,
                      const char *key)
{
    return build_scope(arena, user, key, m->once_serial != 0, &m->once_key) &&
           build_fingerprint(m, arena);
}

/* A new one gets its id here, so that the request is known again if it has to be sent twice. */
bool build_transact(struct request_query *q, const char *token, bool writes)
{
    q->base.kind = REQUEST_TRANSACT;
    q->base.once = true;
    q->request->tx_opens = !token;
    q->request->tx_writes = writes;
    q->request->tx = token ? (char *)token
                           : arena_printf(q->arena, "%016" PRIx64 "%016" PRIx64,
                                          rand_entropy(), rand_entropy());
    return q->request->tx != NULL;
}
