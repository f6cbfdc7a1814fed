/* SPDX-License-Identifier: MIT */
/* A peer's ballot survives a round trip, and cannot make an unprepared node bootstrap. */
#include <string.h>

#include "core/adoption/ballot.h"
#include "core/adoption/exchange.h"
#include "core/base/buf.h"
#include "core/net/auth/join_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_response_needs_a_key(const uint8_t *data, size_t size)
{
    static struct exchange x = {.needs_proof = true};
    struct ballot b = {0};

    if (!x.keys) CHECK(join_keys_derive(&x.keys, NULL, "", NULL) == ERR_OK);
    CHECK(exchange_read(&x, (struct prove_talk){0}, data, size, &b, NULL) != ERR_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ballot peer = {0}, again = {0};
    struct buf text;

    check_response_needs_a_key(data, size);
    if (ballot_decode(&peer, data, size, NULL)) return 0;
    struct blob *packed = ballot_encode(&peer);

    CHECK(packed && ballot_decode(&again, packed->data, packed->len, NULL) == ERR_OK);
    CHECK(strcmp(again.id, peer.id) == 0 && strcmp(again.vote, peer.vote) == 0);
    CHECK(again.index == peer.index && again.members.n == peer.members.n);

    const struct ballot own = {.id = "1", .members = peer.members, .term = 1, .index = 9};
    const struct vote_view view = {
        .own = &own, .peers = (const struct ballot *[]){&peer}, .n_peers = 1};

    CHECK(vote_decide(&view).action != VOTE_BOOTSTRAP);
    buf_init(&text, 0);
    vote_explain(&view, &text);
    buf_fini(&text);
    blob_unref(packed);
    ballot_fini(&again);
    ballot_fini(&peer);
    return 0;
}
