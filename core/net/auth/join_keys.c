/* SPDX-License-Identifier: MIT */
#include "core/net/auth/join_keys.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/net/auth/auth.h"
#include "core/net/auth/guard.h"
#include "core/net/auth/users.h"
#include "core/net/tls/seal.h"

enum { SCRYPT_N = 1 << 14, SCRYPT_R = 8, SCRYPT_P = 2 }; /* 16 MiB */

/* Fast digests of user names and passwords, which never leave the process. */
struct join_inputs {
    const char *join_as;
    uint8_t digests[JOIN_KEYS_MAX][JOIN_KEY_BYTES];
    size_t n;
};

struct join_keys {
    struct auth *auth;
    struct join_inputs inputs;
    uint8_t keys[JOIN_KEYS_MAX][JOIN_KEY_BYTES];
    struct guard guard;
    uint64_t charged_ms; /* of the latest attempt */
};

static void join_keys_mix(uint8_t digest[JOIN_KEY_BYTES], const struct auth_user *u)
{
    uint8_t named[JOIN_KEY_BYTES];

    seal_mac(named, digest, u->name, strlen(u->name));
    seal_mac(digest, named, u->password, strlen(u->password));
}

static void join_keys_add_user(struct join_inputs *in, const struct auth_user *u)
{
    if (u && u->password && !u->is_stored && (u->permissions & AUTH_JOIN) &&
        in->n < JOIN_KEYS_MAX)
        join_keys_mix(in->digests[in->n++], u);
}

static void join_keys_collect(void *inputs, const struct auth_users *users)
{
    struct join_inputs *in = inputs;
    const struct auth_user *first = auth_users_find(users, in->join_as);
    uint8_t all[JOIN_KEY_BYTES] = {0};
    uint32_t permissions = 0;

    join_keys_add_user(in, first);
    for (size_t i = 0; i < auth_users_count(users); i++) {
        const struct auth_user *u = auth_users_at(users, i);

        if (!u->name || !u->password || u->is_stored ||
            auth_users_find(users, u->name) != u)
            continue;
        if (u != first) join_keys_add_user(in, u);
        if (in->n == 0) join_keys_mix(all, u);
        permissions |= u->permissions;
    }
    if (in->n == 0 && (permissions & (AUTH_EXECUTE | AUTH_LOAD | AUTH_REMOVE)))
        memcpy(in->digests[in->n++], all, sizeof all);
}

enum err join_keys_derive(struct join_keys **out, struct auth *auth, const char *join_as,
                          struct why *why)
{
    /* The nodes share no random value, and a caller must not choose one. The user's name, which
     * is in the digest, is the only variable salt. */
    static const unsigned char salt[] = "rqlited join key 1";
    struct join_keys *k = *out = calloc(1, sizeof *k);

    if (!k) return why_set(why, ERR_NOMEM, "out of memory");
    k->auth = auth;
    k->inputs.join_as = join_as;
    if (auth) auth_visit_users(auth, join_keys_collect, &k->inputs);
    for (size_t i = 0; i < k->inputs.n; i++)
        if (!EVP_PBE_scrypt((const char *)k->inputs.digests[i], JOIN_KEY_BYTES, salt,
                            sizeof salt, SCRYPT_N, SCRYPT_R, SCRYPT_P, 0, k->keys[i],
                            JOIN_KEY_BYTES))
            return why_set(why, ERR_NOMEM, "cannot derive a key from the user file");
    return ERR_OK;
}

void join_keys_free(struct join_keys *k)
{
    if (k) explicit_bzero(k, offsetof(struct join_keys, guard));
    free(k);
}

size_t join_keys_list(const struct join_keys *k, const uint8_t *out[JOIN_KEYS_MAX])
{
    struct join_inputs now = {.join_as = k->inputs.join_as};
    size_t n = 0;

    if (k->auth) auth_visit_users(k->auth, join_keys_collect, &now);
    for (size_t i = 0; i < k->inputs.n; i++)
        if (memmem(now.digests, now.n * JOIN_KEY_BYTES, k->inputs.digests[i],
                   JOIN_KEY_BYTES))
            out[n++] = k->keys[i];
    explicit_bzero(&now, sizeof now);
    return n;
}

/* Malformed addresses all count as 0.0.0.0. */
static uint64_t join_keys_source(const char *remote)
{
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    const bool is_v6 = *remote == '[';
    char host[INET6_ADDRSTRLEN];

    remote += is_v6;
    snprintf(host, sizeof host, "%.*s", (int)strcspn(remote, is_v6 ? "%]" : ":"), remote);
    if (inet_pton(AF_INET6, host, &v6.sin6_addr) == 1)
        return auth_from((struct sockaddr *)&v6);
    (void)inet_pton(AF_INET, host, &v4.sin_addr);
    return auth_from((struct sockaddr *)&v4);
}

bool join_keys_charge(struct join_keys *k, const char *remote)
{
    const uint64_t from = join_keys_source(remote);
    uint32_t wait_ms;

    k->charged_ms = clock_real_ms();
    if (!guard_try(&k->guard, from, from, k->charged_ms, &wait_ms)) return false;
    if (wait_ms) join_keys_refund(k, remote);
    return wait_ms == 0;
}

void join_keys_refund(struct join_keys *k, const char *remote)
{
    const uint64_t from = join_keys_source(remote);

    guard_take_back(&k->guard, from, from, k->charged_ms);
}
