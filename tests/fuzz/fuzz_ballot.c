/* SPDX-License-Identifier: MIT */
/* A peer's ballot survives a round trip, and cannot make an unprepared node bootstrap. */
#include <string.h>

#include "core/adoption/ballot.h"
#include "core/base/buf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ballot peer = {0}, again = {0};
    struct buf text;

    if (ballot_decode(&peer, data, size, NULL)) return 0;
    struct blob *packed = ballot_encode(&peer);

    CHECK(packed && ballot_decode(&again, packed->data, packed->len, NULL) == ERR_OK);
    CHECK(strcmp(again.id, peer.id) == 0 && strcmp(again.vote, peer.vote) == 0);
    CHECK(again.index == peer.index && again.members.n == peer.members.n);

    const struct ballot own = {.id = "1", .members = peer.members, .term = 1, .index = 9};
    const struct vote_view view = {&own, (const struct ballot *[]){&peer}, 1};

    CHECK(vote_decide(&view).action != VOTE_BOOTSTRAP);
    buf_init(&text, 0);
    vote_explain(&view, &text);
    buf_fini(&text);
    blob_unref(packed);
    ballot_fini(&again);
    ballot_fini(&peer);
    return 0;
}
