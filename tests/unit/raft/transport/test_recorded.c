/* SPDX-License-Identifier: MIT */
/*
 * The bytes of the internal protocol, as the build of commit d2f40102 wrote them for
 * the same values.  Nodes of that build must understand ours, so a recording is never
 * made anew.  That we read what we write is shown by test_frame.c, test_status.c and
 * test_raft_wire.c; the header's bytes are in test_frame.c.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <event2/buffer.h>
#include <stdio.h>
#include <string.h>

#include "core/net/rpc/frame.h"
#include "core/net/rpc/status.h"
#include "core/raft/transport/raft_wire.h"

static void same_as_recorded(const uint8_t *bytes, size_t len, const char *recorded)
{
    char hex[1024] = "";

    assert_true(2 * len < sizeof hex);
    for (size_t i = 0; i < len; i++) snprintf(hex + 2 * i, 3, "%02x", bytes[i]);
    assert_string_equal(hex, recorded);
}

static void a_hello_begins_as_recorded(void **state)
{
    static const char recorded[] =
        "010002000300efcdab89674523010000080006006e6f64652d310900686f73743a34303032060076"
        "312e322e33026368616c6c656e6765000000000000006b6579000000000000000000000000000000"
        "00000000000000000000000000000400000000000000050000000000000006000107000000000000"
        "000400612e736f0600332e35332e3409000000000000000800";
    struct net_hello h = {.version_min = 1,
                          .version_max = 2,
                          .class = NET_BULK,
                          .cluster_id = 0x0123456789abcdef,
                          .window = 1 << 19,
                          .node_id = "node-1",
                          .address = "host:4002",
                          .software = "v1.2.3",
                          .proof = NET_PROOF_READER,
                          .challenge = "challenge",
                          .key = "key",
                          .secret = 4,
                          .directory = 5,
                          .settings = {.format = 6,
                                       .foreign_keys = true,
                                       .extensions = 7,
                                       .extension_names = "a.so",
                                       .sqlite = "3.53.4",
                                       .rules = 8},
                          .bound = 9};
    uint8_t bytes[FRAME_HELLO_ROOM];
    size_t len = frame_put_hello(bytes, &h), known = strlen(recorded) / 2;

    (void)state;
    assert_true(len >= known); /* later builds may append fields */
    same_as_recorded(bytes, known, recorded);
}

static void the_metadata_of_a_call_is_as_recorded(void **state)
{
    struct net_meta forwarded = {.user = "mary",
                                 .password = "secret",
                                 .timeout_ns = 1,
                                 .call_id = {2, 3},
                                 .forwarded = true};
    struct net_meta own = {.user = "mary", .node_authority = true};
    uint8_t bytes[FRAME_META_ROOM];

    (void)state;
    same_as_recorded(bytes, frame_put_meta(bytes, &forwarded),
                     "27000701000000000000000200000000000000030000000000000004006d6172"
                     "790600736563726574");
    same_as_recorded(bytes, frame_put_meta(bytes, &own),
                     "21000a00000000000000000000000000000000000000000000000004006d6172"
                     "790000");
}

static void a_status_is_as_recorded(void **state)
{
    uint8_t bytes[NET_STATUS_ROOM];

    (void)state;
    same_as_recorded(bytes, net_status_put(bytes, ERR_NOT_LEADER, "ask 2"),
                     "0809120a4e4f545f4c45414445521a0561736b2032");
}

static void a_raft_message_is_as_recorded(void **state)
{
    static const char recorded[] =
        "080512066e6f64652d321a066e6f64652d312001280330043801400148055006580760086809700a"
        "790b0000000000000088010190010c98010ea0010fa80110b00111b9011200000000000000c10113"
        "00000000000000c9011400000000000000d00116d9011700000000000000e00118e80119f1011e00"
        "00000000000090020298020da0021aa8021bb00215ba02021c1d82010608061001180182010f0807"
        "1001181022077061796c6f6164";
    struct raft_entry entries[] = {{.index = 6, .term = 1, .type = RAFT_ENTRY_NOOP},
                                   {.index = 7,
                                    .term = 1,
                                    .type = RAFT_ENTRY_APP,
                                    .payload = blob_copy("payload", 7)}};
    /* Every field that the old build has, and no number twice. */
    struct raft_message m = {.type = RAFT_MSG_APPEND,
                             .to = "node-2",
                             .from = "node-1",
                             .term = 1,
                             .full = 2,
                             .last_index = 3,
                             .last_term = 4,
                             .granted = true,
                             .transfer = true,
                             .prev_index = 5,
                             .prev_term = 6,
                             .commit = 7,
                             .read = 8,
                             .sent_ms = 9,
                             .hash_index = 10,
                             .hash = 11,
                             .accepted = true,
                             .match = 12,
                             .match_term = 13,
                             .conflict_term = 14,
                             .conflict_index = 15,
                             .snap_index = 16,
                             .snap_term = 17,
                             .directory = 18,
                             .listed = 19,
                             .origin = 20,
                             .room = 21,
                             .agreed_index = 22,
                             .agreed_hash = 23,
                             .doubted = 24,
                             .wanted = 25,
                             .stopped = 26,
                             .skip = 27,
                             .skipped = {28, 29},
                             .n_skipped = 2,
                             .wall_ns = 30,
                             .entries = entries,
                             .n_entries = 2};
    struct evbuffer *out = evbuffer_new();

    (void)state;
    assert_true(raft_wire_encode(out, &m));
    same_as_recorded(evbuffer_pullup(out, -1), evbuffer_get_length(out), recorded);
    evbuffer_free(out);
    raft_wire_release(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hello_begins_as_recorded),
        cmocka_unit_test(the_metadata_of_a_call_is_as_recorded),
        cmocka_unit_test(a_status_is_as_recorded),
        cmocka_unit_test(a_raft_message_is_as_recorded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
