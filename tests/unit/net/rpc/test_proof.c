/* SPDX-License-Identifier: MIT */
/* Two nodes prove to each other that they are members, and what does not count as that.
 */
#include "core/base/bytes.h"
#include "core/net/rpc/prove.h"
#include "tests/unit/net/rpc/harness.h"

struct keys { /* of one side: it knows a key, or none */
    struct net_keys ops;
    uint8_t key[FRAME_PROOF_BYTES];
    bool knows;
    enum err error;             /* what agree() says if it knows none */
    enum net_standing standing; /* of who knows the same one */
    int proved;
};

static void introduce(void *arg, struct net_hello *mine, const char *dialled)
{
    const struct keys *k = arg;

    (void)dialled;
    mine->proof = k->knows ? NET_PROOF_SECRET : NET_PROOF_NONE;
}

static enum err agree(void *arg, const struct net_hello *peer, const char *dialled,
                      struct net_agreed *out, struct why *why)
{
    const struct keys *k = arg;

    (void)dialled;
    *out = (struct net_agreed){0};
    if (!k->knows || peer->proof != NET_PROOF_SECRET)
        return why_set(why, k->error, "node %s knows nothing", peer->node_id);
    out->by = NET_PROOF_SECRET;
    out->standing = k->standing;
    memcpy(out->key, k->key, sizeof out->key);
    return ERR_OK;
}

static enum err proved(void *arg, const struct net_hello *peer,
                       const struct net_agreed *by, struct why *why)
{
    (void)peer, (void)why;
    assert_int_equal(by->by, NET_PROOF_SECRET);
    ((struct keys *)arg)->proved++;
    return ERR_OK;
}

static void keys_init(struct keys *k, const char *key)
{
    memset(k, 0, sizeof *k);
    k->ops = (struct net_keys){introduce, agree, proved, k};
    k->error = ERR_UNAUTHORIZED;
    k->standing = NET_MEMBER;
    k->knows = key != NULL;
    if (key) memcpy(k->key, key, strlen(key));
}

/* --- two endpoints ---------------------------------------------------------------- */

static enum net_standing seen; /* of the last caller */

static void on_info(struct net_call *c, const ProtobufCMessage *message)
{
    Rqlite__NodeInfo reply = RQLITE__NODE_INFO__INIT;

    (void)message;
    seen = net_call_peer(c)->standing;
    net_call_reply(c, &reply.base);
}

static const struct net_method methods[NET_CLUSTER_METHODS] = {
    [NET_CLUSTER_INFO] = {.on_call = on_info},
};

static void open_with(struct world *w, struct keys *here, struct keys *there)
{
    world_open_keys(w, NULL, NULL, &here->ops, &there->ops);
    assert_int_equal(net_server_add(w->server, &net_service_cluster, methods, NULL),
                     ERR_OK);
    seen = NET_STRANGER;
}

static struct net_channel *to_member(struct world *w, enum net_class class)
{
    struct net_channel_options o = {
        .address = w->address, .class = class, .expect_id = "2", .member = true};
    struct net_channel *ch;

    assert_int_equal(net_channel_new(&ch, w->here.net, &o, NULL), ERR_OK);
    return ch;
}

static struct outcome call_on(struct world *w, struct net_channel *ch)
{
    Rqlite__NodeInfoRequest info = RQLITE__NODE_INFO_REQUEST__INIT;
    static struct outcome got;
    struct net_request_options o =
        ask(&net_service_cluster, NET_CLUSTER_INFO, &info, &got);

    start(ch, &o);
    WAIT(w, got.done);
    return got;
}

static void members_know_each_other(void **state)
{
    struct keys here, there;
    struct net_channel *ch;
    struct world w;

    (void)state;
    keys_init(&here, "one key");
    keys_init(&there, "one key");
    open_with(&w, &here, &there);
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(seen, NET_MEMBER);
    for (int class = NET_RAFT; class <= NET_BULK; class++) {
        ch = to_member(&w, (enum net_class)class);
        seen = NET_STRANGER;
        assert_int_equal(call_on(&w, ch).why.code, ERR_OK);
        assert_int_equal(seen, NET_MEMBER);
        assert_int_equal(net_channel_peer(ch)->standing, NET_MEMBER);
        net_channel_free(ch);
    }
    assert_int_equal(here.proved, 4);
    assert_int_equal(there.proved, 4);
    world_close(&w);
}

static void who_has_another_key_is_refused_by_both(void **state)
{
    struct keys here, there;
    struct outcome got;
    struct world w;

    (void)state;
    keys_init(&here, "one key");
    keys_init(&there, "another");
    open_with(&w, &here, &there);
    got = call_on(&w, w.channel);
    assert_int_equal(got.why.code, ERR_INVALID);
    assert_true(got.not_run);
    assert_true(said(&w.here, "it does not know this cluster's secret"));
    assert_int_equal(here.proved + there.proved, 0);
    world_close(&w);
}

static void a_stranger_may_call_but_is_one(void **state)
{
    struct keys here, there;
    struct net_channel *ch;
    struct outcome got;
    struct world w;

    (void)state;
    keys_init(&here, NULL);
    keys_init(&there, "a key");
    open_with(&w, &here, &there);
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(seen, NET_STRANGER);

    /* Consensus is not for strangers, and a stranger is not taken for a member. */
    ch = world_channel(&w, NET_RAFT);
    got = call_on(&w, ch);
    assert_int_equal(got.why.code, ERR_INVALID);
    assert_true(said(&w.there, "node 1 knows nothing"));
    net_channel_free(ch);
    ch = to_member(&w, NET_CALL);
    got = call_on(&w, ch);
    assert_int_equal(got.why.code, ERR_INVALID);
    assert_non_null(strstr(got.why.text, "node 2 knows nothing"));
    net_channel_free(ch);
    world_close(&w);
}

/* As while a node joins: the leader dials it before it has been told the secret. */
static void who_may_soon_be_a_member_is_asked_again_without_a_word(void **state)
{
    struct keys here, there;
    struct net_channel *ch;
    struct world w;

    (void)state;
    keys_init(&here, "a key");
    keys_init(&there, NULL);
    here.error = there.error = ERR_NOT_READY;
    open_with(&w, &here, &there);
    ch = to_member(&w, NET_RAFT);
    net_channel_connect(ch);
    WAIT(&w, stats_of(&w.here).dial_failed >= 3);
    memcpy(there.key, here.key, sizeof there.key);
    there.knows = true;
    WAIT(&w, net_channel_up(ch));
    assert_false(said(&w.here, "connect"));
    assert_false(said(&w.there, "connection"));
    net_channel_free(ch);
    world_close(&w);
}

static void t1_who_was_removed_is_a_stranger_at_once(void **state)
{
    struct keys here, there;
    struct world w;

    (void)state;
    keys_init(&here, "a key");
    keys_init(&there, "a key");
    there.standing = NET_READER;
    open_with(&w, &here, &there);
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(seen, NET_READER);
    net_server_recheck_peers(w.server); /* others */
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(stats_of(&w.there).accepted, 1);

    there.standing = NET_STRANGER;
    net_server_recheck_peers(w.server);
    WAIT(&w, stats_of(&w.here).lost == 1);
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(seen, NET_STRANGER);

    there.standing = NET_READER; /* it is let in again */
    net_server_recheck_peers(w.server);
    WAIT(&w, stats_of(&w.here).lost == 2);
    assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
    assert_int_equal(seen, NET_READER);
    assert_false(said(&w.there, "connection")); /* nobody has to look after that */
    world_close(&w);
}

/* --- by hand ---------------------------------------------------------------------- */

struct spoken { /* a conversation with a server that knows "a key" */
    int fd;
    struct prove_talk talk;
    uint8_t hello[FRAME_HELLO_ROOM + 24]; /* as it was sent */
    size_t hello_len;
    uint8_t proof[FRAME_PROOF_BYTES]; /* the server's */
};

/* Say hello, which may be one of another time; hear the answer and the proof. */
static void speak_as(struct world *w, struct spoken *s, const struct spoken *replay,
                     enum net_class class)
{
    struct evbuffer *answer = evbuffer_new();
    struct net_hello h = good_hello();
    size_t length;
    uint8_t *p;

    h.class = class;
    h.proof = NET_PROOF_SECRET;
    h.settings.format = 1;
    memset(h.challenge, 5, sizeof h.challenge);
    memset(s, 0, sizeof *s);
    s->hello_len = plain_hello(s->hello, &h);
    if (replay) memcpy(s->hello, replay->hello, replay->hello_len);
    s->fd = plain_connect(w);
    assert_int_equal(send(s->fd, s->hello, s->hello_len, 0), s->hello_len);
    WAIT(w, (plain_closed(s->fd, answer), evbuffer_get_length(answer) > 24));
    length = get_le32(evbuffer_pullup(answer, 24) + 8);
    WAIT(w, (plain_closed(s->fd, answer),
             evbuffer_get_length(answer) >=
                 24 + length + FRAME_HEADER_BYTES + FRAME_PROOF_BYTES));
    p = evbuffer_pullup(answer, -1);
    prove_note(s->talk.dialled, s->hello + 24, s->hello_len - 24);
    prove_note(s->talk.answer, p + 24, length);
    assert_int_equal(p[24 + length + 4], FRAME_PROOF);
    memcpy(s->proof, p + 24 + length + FRAME_HEADER_BYTES, sizeof s->proof);
    evbuffer_free(answer);
}

static void speak(struct world *w, struct spoken *s, const struct spoken *replay)
{
    speak_as(w, s, replay, NET_CALL);
}

static const uint8_t a_key[FRAME_PROOF_BYTES] = "a key";

/* Send a proof, then a ping: is there a pong? */
static bool believed(struct world *w, struct spoken *s,
                     const uint8_t proof[FRAME_PROOF_BYTES])
{
    struct evbuffer *answer = evbuffer_new();
    uint8_t bytes[200];
    size_t len = plain_frame(bytes, false, (struct frame){.kind = FRAME_PROOF}, proof,
                             FRAME_PROOF_BYTES);
    bool closed = false, yes;

    len += plain_frame(bytes + len, false, (struct frame){.kind = FRAME_PING}, "pingpong",
                       8);
    assert_int_equal(send(s->fd, bytes, len, MSG_NOSIGNAL), len);
    WAIT(w, (closed = plain_closed(s->fd, answer)) ||
                evbuffer_search(answer, "pingpong", 8, NULL).pos >= 0);
    yes = !closed;
    close(s->fd);
    evbuffer_free(answer);
    return yes;
}

static void t1_a_proof_counts_once_and_for_who_made_it(void **state)
{
    uint8_t proof[FRAME_PROOF_BYTES], wrong[FRAME_PROOF_BYTES] = {0};
    struct spoken first, again;
    struct keys here, there;
    struct world w;

    (void)state;
    keys_init(&here, "a key");
    keys_init(&there, "a key");
    open_with(&w, &here, &there);

    speak(&w, &first, NULL);
    assert_true(prove_check(first.proof, a_key, &first.talk, false));
    prove_make(proof, a_key, &first.talk, true);
    assert_true(believed(&w, &first, proof));
    assert_int_equal(there.proved, 1);

    speak(&w, &again, &first); /* replayed, word for word */
    assert_false(believed(&w, &again, proof));
    speak(&w, &again, &first); /* reflected: what the server itself has sent */
    assert_false(believed(&w, &again, again.proof));
    speak(&w, &again, NULL); /* guessed */
    assert_false(believed(&w, &again, wrong));
    speak(&w, &again, NULL); /* made for another hello: another node, class, cluster */
    again.talk.dialled[0] ^= 1;
    prove_make(proof, a_key, &again.talk, true);
    assert_false(believed(&w, &again, proof));
    assert_int_equal(there.proved, 1);
    world_close(&w);
}

/* It may be that a node was told the secret after it had dialled. */
static void who_does_not_prove_what_it_could_is_a_stranger(void **state)
{
    struct keys here, there;
    struct spoken s;
    struct world w;
    uint8_t bytes[100];
    size_t len;

    (void)state;
    keys_init(&here, "a key");
    keys_init(&there, "a key");
    open_with(&w, &here, &there);
    for (int class = NET_RAFT; class <= NET_BULK; class++) {
        speak_as(&w, &s, NULL, (enum net_class)class);
        len =
            plain_frame(bytes, false, (struct frame){.kind = FRAME_PING}, "pingpong", 8);
        len += plain_frame(bytes + len, false, (struct frame){.kind = FRAME_PROOF},
                           s.proof, sizeof s.proof);
        assert_int_equal(send(s.fd, bytes, len, 0), len);
        WAIT(&w, plain_closed(s.fd, NULL));
        if (class == NET_RAFT)
            assert_true(said(&w.there, "ping frame before the proof"));
        else
            assert_true(said(&w.there, "a proof that was not agreed on"));
        close(s.fd);
    }
    assert_int_equal(there.proved, 0);
    world_close(&w);
}

/* Begin a call whose message never ends: 900 KiB of it. */
static void begin_endless(struct world *w, struct spoken *s, enum net_class class)
{
    static uint8_t bytes[1 << 20];
    static const uint8_t part[300 << 10];
    uint8_t proof[FRAME_PROOF_BYTES], meta[100];
    struct net_meta none = {0};
    struct frame f = {.kind = FRAME_CALL,
                      .stream = 1,
                      .service = net_service_cluster.number,
                      .method = NET_CLUSTER_INFO,
                      .flags = FRAME_MESSAGE_HERE | FRAME_MORE};
    size_t len, sent = 0;

    speak_as(w, s, NULL, class);
    prove_make(proof, a_key, &s->talk, true);
    len = plain_frame(bytes, false, (struct frame){.kind = FRAME_PROOF}, proof,
                      sizeof proof);
    len += plain_frame(bytes + len, false, f, meta, frame_put_meta(meta, &none));
    f = (struct frame){.kind = FRAME_MESSAGE, .stream = 1, .flags = FRAME_MORE};
    for (int i = 0; i < 3; i++)
        len += plain_frame(bytes + len, false, f, part, sizeof part);
    while (sent < len) {
        ssize_t n = send(s->fd, bytes + sent, len - sent, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (n < 0 && errno != EAGAIN) return; /* refused already */
        if (n > 0) sent += (size_t)n;
        world_run_ms(w, 1);
    }
}

/* How many of ten calls were refused?  What is answered is gathered in answers. */
static int refusals(const struct spoken *s, struct evbuffer *answers)
{
    struct evbuffer_ptr at = {0};
    int n = 0;

    for (int k = 0; k < 10; k++) (void)plain_closed(s[k].fd, answers);
    evbuffer_ptr_set(answers, &at, 0, EVBUFFER_PTR_SET);
    while ((at = evbuffer_search(answers, "too much memory", 15, &at)).pos >= 0) {
        n++;
        evbuffer_ptr_set(answers, &at, 1, EVBUFFER_PTR_ADD);
    }
    return n;
}

/* Whoever has a read-only node's key fills no memory, and keeps no voter from being heard;
 * of what voters say, what they say as such has no bound. */
static void t3_what_members_send_has_a_bound(void **state)
{
    static const struct {
        enum net_standing standing;
        enum net_class class;
        bool bound, stays;
    } cases[] = {{NET_READER, NET_RAFT, true, false},
                 {NET_READER, NET_CALL, true, false},
                 {NET_MEMBER, NET_CALL, true, true},
                 {NET_MEMBER, NET_RAFT, false, true}};
    struct net_limits little = {.client_bytes = 4 << 20};
    struct net_service any_length = net_service_cluster;

    (void)state;
    any_length.brief = false;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct evbuffer *answers = evbuffer_new();
        struct keys here, there;
        struct spoken s[10];
        struct world w;

        keys_init(&here, "a key");
        keys_init(&there, "a key");
        there.standing = cases[i].standing;
        world_open_keys(&w, NULL, &little, &here.ops, &there.ops);
        assert_int_equal(net_server_add(w.server, &any_length, methods, NULL), ERR_OK);
        for (int k = 0; k < 10; k++) begin_endless(&w, &s[k], cases[i].class);
        if (cases[i].bound)
            WAIT(&w, refusals(s, answers) >= 6);
        else
            WAIT(&w, stats_of(&w.there).bytes_in >= 9000 << 10);
        assert_int_equal(refusals(s, answers) > 0, cases[i].bound);
        assert_true(stats_of(&w.there).streams > 0); /* there was room for some */
        if (cases[i].stays) assert_int_equal(stats_of(&w.there).connections, 10);
        there.standing = NET_MEMBER; /* others are heard */
        assert_int_equal(call_on(&w, w.channel).why.code, ERR_OK);
        for (int k = 0; k < 10; k++) close(s[k].fd);
        evbuffer_free(answers);
        world_close(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_know_each_other),
        cmocka_unit_test(who_has_another_key_is_refused_by_both),
        cmocka_unit_test(a_stranger_may_call_but_is_one),
        cmocka_unit_test(who_may_soon_be_a_member_is_asked_again_without_a_word),
        cmocka_unit_test(t1_who_was_removed_is_a_stranger_at_once),
        CLEAR_TEXT_TEST(t3_what_members_send_has_a_bound),
        CLEAR_TEXT_TEST(t1_a_proof_counts_once_and_for_who_made_it),
        CLEAR_TEXT_TEST(who_does_not_prove_what_it_could_is_a_stranger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
