/* SPDX-License-Identifier: MIT */
/*
 * Idempotency-Key: what a write that may be sent again is known by (core/fsm/apply/once.h).
 *
 * The key is that of a user, so nobody can be given another's results.  The print of a
 * request is a digest of what it asks for: not of how the answer is to look.  With
 * Idempotency-Serial the key is a sender's, and the latest of its requests counts.
 */
#include <stdio.h>

#include "gateway/common/build.h"
#include "gateway/rqlite/api.h"

/* A key is that of whoever has proved to be its user.  It cannot be anybody's instead: with
 * the right password the request would be another one, and carried out twice. */
static bool once_refuse_stranger(struct http_exchange *x)
{
    if (!auth_is_doubtful(x)) return false;
    if (!auth_refuse_unseen(x))
        http_respond_text(x, 401, "an idempotency key needs the right password, or none");
    return true;
}

bool api_read_key(struct http_exchange *x, const char **out, uint64_t *number)
{
    const char *key = *out = http_header(&x->request, "Idempotency-Key");
    const char *serial = http_header(&x->request, "Idempotency-Serial");
    const char *invalid = build_check_key(key, serial, number);

    if (invalid) http_respond_text(x, 400, invalid);
    return !invalid && !(key && once_refuse_stranger(x));
}

bool api_once(struct http_exchange *x, Rqlite__QueryRequest *m)
{
    const char *key, *user, *password;

    if (!api_read_key(x, &key, &m->once_serial)) return false;
    if (!key) return true;
    auth_credentials(x, &user, &password);
    if (build_idempotent(m, &x->arena, user, key)) return true;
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
