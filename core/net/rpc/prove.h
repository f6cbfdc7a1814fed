/* SPDX-License-Identifier: MIT */
/*
 * prove: two nodes show each other that they have the same key.  Pure, but for OpenSSL.
 *
 * Each side sends a MAC over both hellos, in which each has put a challenge of its own,
 * and over what only the two ends of a TLS connection know.  So a proof is worth nothing
 * on another connection, for another node, class or setting, or sent back to its maker.
 */
#ifndef CORE_NET_PROVE_H
#define CORE_NET_PROVE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/net/rpc/frame.h"

struct prove_talk { /* what was said on a connection before the proofs */
    uint8_t dialled[FRAME_PROOF_BYTES]; /* SHA-256 of the dialer's hello, */
    uint8_t answer[FRAME_PROOF_BYTES];  /* and of the other */
    uint8_t binding[FRAME_PROOF_BYTES]; /* of the TLS connection; zeros in clear text */
};

/* Note the body of a hello. */
void prove_note(uint8_t out[FRAME_PROOF_BYTES], const void *hello, size_t len);

/* The proof of the side that has dialled, or of the other. */
void prove_make(uint8_t out[FRAME_PROOF_BYTES], const uint8_t key[FRAME_PROOF_BYTES],
                const struct prove_talk *t, bool dialer);
/* Is it that one? */
bool prove_check(const uint8_t proof[FRAME_PROOF_BYTES],
                 const uint8_t key[FRAME_PROOF_BYTES], const struct prove_talk *t,
                 bool dialer);

#endif
