/* SPDX-License-Identifier: MIT */
/*
 * Idempotency-Key: what a write that may be sent again is known by (core/fsm/apply/once.h).
 *
 * The key is that of a user, so nobody can be given another's results.  The print of a
 * request is a digest of what it asks for: not of how the answer is to look.  With
 * Idempotency-Serial the key is a sender's, and the latest of its requests counts.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/fsm/request/key.h"
#include "core/base/digest.h"
#include "gateway/rqlite/api.h"
#include "gateway/http/auth.h"
#include "gateway/common/pack.h"

enum { KEY_MAX = 255 };

static bool once_valid(const char *key)
{
    size_t n = strlen(key);

    for (size_t i = 0; i < n; i++)
        if (key[i] < 0x20 || key[i] > 0x7e) return false;
    return n > 0 && n <= KEY_MAX;
}

/* A decimal number from 1 to 2^63 - 1. */
static bool once_read_serial(const char *text, uint64_t *out)
{
    size_t n = strlen(text);

    if (n == 0 || n > 19 || strspn(text, "0123456789") != n) return false;
    *out = strtoull(text, NULL, 10);
    return *out > 0 && *out <= INT64_MAX;
}

/* Scope and key, with a byte between them that neither can hold; two before the key of a
 * sender, so that it is never taken for that of a single request. */
static bool once_scope(struct http_exchange *x, const char *key, bool sender,
                       ProtobufCBinaryData *out)
{
    const char *user, *password;
    size_t key_len = strlen(key), user_len, zeros = sender ? 2 : 1;
    char *text;

    auth_credentials(x, &user, &password);
    user_len = user ? strlen(user) : 0;
    if (user_len > KEY_MAX) user_len = KEY_MAX;
    text = arena_calloc(&x->arena, 1, user_len + zeros + key_len);
    if (!text) return false;
    if (user_len > 0) memcpy(text, user, user_len);
    memcpy(text + user_len + zeros, key, key_len);
    out->data = (uint8_t *)text;
    out->len = user_len + zeros + key_len;
    return true;
}

static bool once_print(struct http_exchange *x, const struct params *p,
                       const struct json_statements *s, uint8_t kind,
                       ProtobufCBinaryData *out)
{
    uint8_t *packed = malloc(pack_statements_size(s->list, s->n) + 2);
    uint8_t *digest = arena_alloc(&x->arena, DIGEST_BYTES), *end;
    bool ok = packed && digest;

    if (ok) {
        packed[0] = kind;
        packed[1] =
            (uint8_t)(params_has(p, PARAM_transaction) |
                      params_has(p, PARAM_noparse) << 1 | params_has(p, PARAM_nofk) << 2);
        end = pack_statements(packed + 2, s->list, s->n);
        ok = digest_sha256(packed, (size_t)(end - packed), digest) == ERR_OK;
        out->data = digest;
        out->len = KEY_PRINT_BYTES;
    }
    free(packed);
    return ok;
}

/* A key is that of whoever has proved to be its user.  It cannot be anybody's instead: with
 * the right password the request would be another one, and carried out twice. */
static bool once_refuse_stranger(struct http_exchange *x)
{
    if (!auth_is_doubtful(x)) return false;
    if (!auth_refuse_unseen(x))
        http_respond_text(x, 401, "an idempotency key needs the right password, or none");
    return true;
}

bool api_once(struct http_exchange *x, const struct params *p,
              const struct json_statements *statements, bool rows, struct api_once *out)
{
    const char *key = http_header(&x->request, "Idempotency-Key");
    const char *serial = http_header(&x->request, "Idempotency-Serial");

    *out = (struct api_once){0};
    if (!key && serial)
        http_respond_text(x, 400, "Idempotency-Serial needs an Idempotency-Key");
    if (!key) return !serial;
    if (!once_valid(key)) {
        http_respond_text(x, 400,
                          "Idempotency-Key must be 1 to 255 printable characters");
        return false;
    }
    if (serial && !once_read_serial(serial, &out->serial)) {
        http_respond_text(x, 400, "Idempotency-Serial must be a number from 1 on");
        return false;
    }
    if (once_refuse_stranger(x)) return false;
    if (once_scope(x, key, serial != NULL, &out->key) &&
        once_print(x, p, statements, rows, &out->print))
        return true;
    http_respond_no_memory(x);
    return false;
}

bool api_refuse_once(struct http_exchange *x, const char *what)
{
    char text[100];

    if (!http_header(&x->request, "Idempotency-Key")) return false;
    snprintf(text, sizeof text, "Idempotency-Key cannot be used with %s", what);
    http_respond_text(x, 400, text);
    return true;
}
