/* SPDX-License-Identifier: MIT */
/*
 * HMAC-SHA-256 with the key, over
 *    0  "rqlite dialled \0" from who dialled, "rqlite answered\0" from the other
 *   16  SHA-256 of the body of the dialer's hello
 *   48  SHA-256 of the other's
 *   80  of a TLS connection 32 bytes exported with the label "EXPORTER-rqlite-proof" and
 *       no context (RFC 5705), else zeros
 */
#include "core/net/rpc/prove.h"

#include <string.h>

#include "core/base/digest.h"
#include "core/net/tls/seal.h"

void prove_note(uint8_t out[FRAME_PROOF_BYTES], const void *hello, size_t len)
{
    CHECK(digest_sha256(hello, len, out) == ERR_OK);
}

void prove_make(uint8_t out[FRAME_PROOF_BYTES], const uint8_t key[FRAME_PROOF_BYTES],
                const struct prove_talk *t, bool dialer)
{
    static const char labels[2][16] = {"rqlite answered", "rqlite dialled "};
    uint8_t text[sizeof labels[0] + 3 * FRAME_PROOF_BYTES], *p = text + sizeof labels[0];

    memcpy(text, labels[dialer], sizeof labels[0]);
    memcpy(p, t->dialled, FRAME_PROOF_BYTES);
    memcpy(p + FRAME_PROOF_BYTES, t->answer, FRAME_PROOF_BYTES);
    memcpy(p + 2 * FRAME_PROOF_BYTES, t->binding, FRAME_PROOF_BYTES);
    seal_mac(out, key, text, sizeof text);
}

bool prove_check(const uint8_t proof[FRAME_PROOF_BYTES],
                 const uint8_t key[FRAME_PROOF_BYTES], const struct prove_talk *t,
                 bool dialer)
{
    uint8_t wanted[FRAME_PROOF_BYTES];

    prove_make(wanted, key, t, dialer);
    return seal_equal(proof, wanted, sizeof wanted);
}
