/* SPDX-License-Identifier: MIT */
#include "core/adoption/exchange.h"

#include "core/adoption/ballot.h"
#include "core/base/pb.h"
#include "core/net/auth/join_keys.h"
#include "proto/adoption.pb-c.h"

#define NO_COMMON_USER "the -auth files have no common user who may join"

enum { FIELDS_MAX = 16 };
static const uint64_t TIMEOUT_NS = 10000000000;

static const uint8_t streams[] = {0};
const struct net_service exchange_service = {4, &adoption__canvass__descriptor, streams,
                                             true};

/* The key that made one of the proofs, or NULL. */
static const uint8_t *exchange_verify(const struct exchange *x, const Adoption__Proved *m,
                                      struct prove_talk *talk, bool is_request)
{
    const uint8_t *keys[JOIN_KEYS_MAX];
    const size_t n = join_keys_list(x->keys, keys);

    prove_note(is_request ? talk->dialled : talk->answer, m->body.data, m->body.len);
    for (size_t i = 0; i < m->proofs.len / FRAME_PROOF_BYTES && i < JOIN_KEYS_MAX; i++)
        for (size_t j = 0; j < n; j++)
            if (prove_check(m->proofs.data + i * FRAME_PROOF_BYTES, keys[j], talk,
                            is_request))
                return keys[j];
    return NULL;
}

struct net_request *exchange_request(const struct exchange *x, struct prove_talk *talk,
                                     struct net_channel *channel, const char *own_id,
                                     const struct net_request_events *events, void *user)
{
    Adoption__BallotRequest q = ADOPTION__BALLOT_REQUEST__INIT;
    Adoption__Proved m = ADOPTION__PROVED__INIT;
    const struct net_request_options o = {.service = &exchange_service,
                                          .message = &m.base,
                                          .meta.timeout_ns = TIMEOUT_NS,
                                          .raw = true,
                                          .events = events,
                                          .user = user};
    uint8_t challenge[FRAME_CHALLENGE_BYTES], proofs[JOIN_KEYS_MAX * FRAME_PROOF_BYTES];
    const uint8_t *keys[JOIN_KEYS_MAX];
    const size_t n = join_keys_list(x->keys, keys);
    struct net_request *request;

    seal_random(challenge, sizeof challenge);
    q.id = (char *)own_id;
    q.challenge = (ProtobufCBinaryData){sizeof challenge, challenge};
    q.public_key = (ProtobufCBinaryData){SEAL_KEY_BYTES, (uint8_t *)x->pair.public};
    struct blob *body = pb_pack(&q.base, 0);

    if (!body) return NULL;
    *talk = (struct prove_talk){0};
    prove_note(talk->dialled, body->data, body->len);
    for (size_t i = 0; i < n; i++)
        prove_make(proofs + i * FRAME_PROOF_BYTES, keys[i], talk, true);
    m.body = (ProtobufCBinaryData){body->len, body->data};
    m.proofs = (ProtobufCBinaryData){n * FRAME_PROOF_BYTES, proofs};
    if (net_request_start(&request, channel, &o, NULL)) request = NULL;
    blob_unref(body);
    return request;
}

enum err exchange_read(const struct exchange *x, struct prove_talk talk, const void *data,
                       size_t len, struct ballot *out, struct why *why)
{
    Adoption__Proved *m;
    struct arena a;

    arena_init(&a, 0);
    enum err e = pb_unpack_bounded(&m, &adoption__proved__descriptor, &a, data, len,
                                   FIELDS_MAX, why);

    if (!e && m->body.len == 0) e = why_set(why, ERR_CORRUPT, "the ballot is empty");
    if (!e && x->needs_proof && !exchange_verify(x, m, &talk, false))
        e = why_set(why, ERR_UNAUTHORIZED, NO_COMMON_USER);
    if (!e) e = ballot_decode(out, m->body.data, m->body.len, why);
    arena_fini(&a);
    return e;
}

bool exchange_accept(const struct exchange *x, struct net_call *call,
                     struct exchange_caller *out)
{
    const char *remote = net_call_peer(call)->remote;
    struct arena *a = net_call_arena(call);
    Adoption__BallotRequest *q;
    Adoption__Proved *m;
    size_t len;
    const uint8_t *data = net_call_bytes(call, &len);

    if (pb_unpack_bounded(&m, &adoption__proved__descriptor, a, data, len, FIELDS_MAX,
                          NULL) ||
        m->body.len == 0 ||
        pb_unpack_bounded(&q, &adoption__ballot_request__descriptor, a, m->body.data,
                          m->body.len, FIELDS_MAX, NULL) ||
        q->public_key.len != SEAL_KEY_BYTES) {
        net_call_refuse(call, ERR_INVALID, "malformed request");
        return false;
    }
    *out = (struct exchange_caller){.id = q->id, .public_key = q->public_key.data};
    const bool is_throttled = m->proofs.len && !join_keys_charge(x->keys, remote);

    if (m->proofs.len && !is_throttled)
        out->proved_key = exchange_verify(x, m, &out->talk, true);
    if (out->proved_key) join_keys_refund(x->keys, remote);
    if (out->proved_key || !x->needs_proof) return true;
    net_call_refuse(call, ERR_UNAUTHORIZED,
                    is_throttled ? "too many failed proofs from this address"
                                 : NO_COMMON_USER);
    return false;
}

void exchange_reply(struct net_call *call, struct exchange_caller *caller,
                    const struct ballot *b)
{
    Adoption__Proved m = ADOPTION__PROVED__INIT;
    struct blob *body = ballot_encode(b);
    uint8_t proof[FRAME_PROOF_BYTES];

    if (!body) {
        net_call_refuse(call, ERR_NOMEM, "out of memory");
        return;
    }
    m.body = (ProtobufCBinaryData){body->len, body->data};
    if (caller->proved_key) {
        prove_note(caller->talk.answer, body->data, body->len);
        prove_make(proof, caller->proved_key, &caller->talk, false);
        m.proofs = (ProtobufCBinaryData){sizeof proof, proof};
    }
    net_call_reply(call, &m.base);
    blob_unref(body);
}
