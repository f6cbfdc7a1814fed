/* SPDX-License-Identifier: MIT */
/*
 * The code and text of each request under each node condition and each pair of them, in each
 * role. Clients match these. With RECORD=1 the test prints the contents of admission.h.
 */
#include "tests/unit/node/runtime/one_node.h"

#include <sys/mman.h>

#include "tests/unit/node/runtime/admission.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum role { LEADER, FOLLOWER, LAGGING, LEADERLESS, TURNED_AWAY, VOTELESS, ROLES };
static const char *const role_names[] = {"leader",     "follower",    "lagging",
                                         "leaderless", "turned-away", "voteless"};

enum { NONE, CLOSED, DISOWNED, UNSOUND, JOINING, LOST, UNFILLED, RESTORING, CONDITIONS };
static const char *const condition_names[] = {
    "-", "closed", "disowned", "unsound", "joining", "lost", "unfilled", "restoring"};

static void force(struct node *n, unsigned set)
{
    static const enum node_condition conditions[] = {
        [CLOSED] = NODE_CLOSED,      [DISOWNED] = NODE_DISOWNED,
        [UNSOUND] = NODE_UNSOUND,    [JOINING] = NODE_JOINING,
        [LOST] = NODE_LOST_ENTRIES,  [UNFILLED] = NODE_UNFILLED,
        [RESTORING] = NODE_RESTORING};

    for (unsigned c = CLOSED; c < CONDITIONS; c++) {
        if (set >> c & 1)
            state_set(n->state, conditions[c],
                      c == DISOWNED ? "this node is disowned" : "this node heals");
        else
            state_clear(n->state, conditions[c]);
    }
    if (set >> UNFILLED & 1) state_set_unfilled(n->state, 1000);
    if (set >> DISOWNED & 1) state_clear(n->state, NODE_UNSOUND); /* as standing does */
}

struct heartbeat {
    struct mail mail;
    struct raft_message message;
};

static void deliver_heartbeat(struct mail *m, void *node)
{
    struct raft_message *message = &LIST_ITEM(m, struct heartbeat, mail)->message;
    struct node *n = node;

    message->sent_ms = node_now_ms(n);
    member_message(n->member, message, message->sent_ms);
}

static struct node_progress progress(struct one *o)
{
    struct node_progress p;

    node_progress(o->node, &p);
    return p;
}

/* Node 1 of three, with timeouts longer than the test. */
static void begin_follower(struct one *o, enum role role)
{
    enum { OTHER_DIRECTORY = 4 };
    struct node_options options = one_options(o);
    struct heartbeat beat = {.mail.deliver = deliver_heartbeat,
                             .message = {.type = RAFT_MSG_APPEND,
                                         .from = "2",
                                         .to = "1",
                                         .directory = OTHER_DIRECTORY,
                                         .term = 2,
                                         .prev_index = 1,
                                         .prev_term = 1,
                                         .commit = role != LAGGING}};
    struct raft_config c;

    options.heartbeat_ms = options.election_ms = options.lease_ms = 600000;
    assert_int_equal(node_open(&o->node, &options, NULL), ERR_OK);
    assert_int_equal(node_start(o->node, NULL), ERR_OK);
    raft_config_init(&c);
    assert_int_equal(raft_config_put(&c, "1", options.raft_addr, role != VOTELESS),
                     ERR_OK);
    assert_int_equal(raft_config_put(&c, "2", "2", true), ERR_OK);
    assert_int_equal(raft_config_put(&c, "3", "3", true), ERR_OK);
    assert_true(raft_config_set_directory(&c, "1", progress(o).directory));
    assert_true(raft_config_set_directory(&c, "2", OTHER_DIRECTORY));
    assert_true(raft_config_set_directory(&c, "3", OTHER_DIRECTORY));
    assert_int_equal(standing_bootstrap_as(node_standing(o->node), &c, 7, NULL), ERR_OK);
    raft_config_fini(&c);
    if (role == LEADERLESS) return;
    if (role == TURNED_AWAY) beat.message.listed = OTHER_DIRECTORY;
    /* The second is delivered after the turn of the first has ended. */
    for (int i = 0; i < 2; i++) assert_true(loop_call(o->node->loop, &beat.mail));
    assert_true(state_has_leader(node_state(o->node)));
}

static const char *seen[52];
static size_t n_seen;

/* Responses are lettered in the order of their first appearance. */
static char letter_of(struct asked *a, int stage)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    char text[700];
    size_t i = 0;
    int len = stage < 0 ? 0 : snprintf(text, sizeof text, "stage %d, ", stage);

    snprintf(text + len, sizeof text - (size_t)len, "%s: %s",
             err_name(a->u.base.why.code), a->u.base.why.text);
    asked_free(a);
    while (i < n_seen && strcmp(seen[i], text) != 0) i++;
    assert_true(i < COUNT(seen));
    if (i == n_seen) seen[n_seen++] = strdup(text);
    return letters[i];
}

#define SUBMIT(function, o, a)                                                           \
    (function((o)->node->serve, &(a)->u.base), (void)asked_wait(a))

static char try_ready(struct one *o)
{
    struct asked *a = asked_new();

    a->u.base.timeout_ns = 1000000;
    SUBMIT(serve_ready, o, a);
    return letter_of(a, (int)a->u.ready.stage);
}

static char try_read(struct one *o, Rqlite__Level level, bool unclassified)
{
    struct asked *a = query_asked("SELECT 1", level, false);

    if (unclassified)
        SUBMIT(serve_request, o, a);
    else
        SUBMIT(serve_read, o, a);
    return letter_of(a, -1);
}

static char try_write(struct one *o)
{
    struct asked *a = execute_asked("DROP TABLE IF EXISTS t");

    SUBMIT(serve_write, o, a);
    return letter_of(a, -1);
}

static char try_backup(struct one *o, bool local)
{
    struct asked *a = asked_new();

    a->u.base.no_leader = local;
    SUBMIT(serve_backup, o, a);
    if (a->u.backup.fd >= 0) close(a->u.backup.fd);
    return letter_of(a, -1);
}

/* The file is no database, so an admitted load fails without changing anything. */
static char try_load(struct one *o, bool restore)
{
    struct asked *a = asked_new();
    int fd = memfd_create("load", MFD_CLOEXEC);

    assert_int_equal(write(fd, "junk", 4), 4);
    a->u.load.fd = fd;
    a->u.load.size = 4;
    if (restore)
        SUBMIT(serve_restore, o, a);
    else
        SUBMIT(serve_load_database, o, a);
    close(fd);
    return letter_of(a, -1);
}

static char try_step_down(struct one *o)
{
    struct asked *a = asked_new();

    a->u.step_down.id = "1";
    SUBMIT(serve_transfer_leadership, o, a);
    return letter_of(a, -1);
}

static char try_analyze(struct one *o)
{
    struct asked *a = asked_new();

    SUBMIT(serve_analyze, o, a);
    return letter_of(a, -1);
}

static bool is_idle(struct one *o, enum role role)
{
    struct node_progress p = progress(o);

    return p.applied_index >= (role == LEADER ? p.last_index : p.commit_index);
}

static void try_all(struct one *o, char *out)
{
    *out++ = try_ready(o);
    *out++ = try_read(o, RQLITE__LEVEL__NONE, false);
    *out++ = try_read(o, RQLITE__LEVEL__WEAK, false);
    *out++ = try_read(o, RQLITE__LEVEL__LINEARIZABLE, false);
    *out++ = try_read(o, RQLITE__LEVEL__NONE, true);
    *out++ = try_read(o, RQLITE__LEVEL__WEAK, true);
    *out++ = try_write(o);
    *out++ = try_backup(o, true);
    *out++ = try_backup(o, false);
    *out++ = try_load(o, false);
    *out++ = try_load(o, true);
    *out++ = try_step_down(o);
    *out++ = try_analyze(o);
    *out = '\0';
}

static void expect(const char *line)
{
    static size_t next;

    if (getenv("RECORD"))
        printf("    \"%s\",\n", line);
    else
        assert_string_equal(line, next < COUNT(recorded) ? recorded[next++] : "");
}

static void try_conditions(struct one *o, enum role role)
{
    char responses[16], line[100];

    for (unsigned a = NONE; a < CONDITIONS; a++) {
        for (unsigned b = a + (a != NONE); b < CONDITIONS; b++) {
            WAIT_FOR(is_idle(o, role));
            force(o->node, 1u << a | 1u << b);
            try_all(o, responses);
            snprintf(line, sizeof line, "%s %s %s %s", responses, role_names[role],
                     condition_names[a], condition_names[b]);
            expect(line);
        }
    }
}

static void responses_under_each_condition_are_the_recorded_ones(void **state)
{
    (void)state;
    for (enum role role = LEADER; role < ROLES; role++) {
        struct one o;

        one_begin(&o);
        if (role == LEADER)
            one_up(&o);
        else
            begin_follower(&o, role);
        try_conditions(&o, role);
        one_end(&o);
    }
    for (size_t i = 0; i < n_seen; i++) {
        char line[720];

        snprintf(line, sizeof line, "%c = %s", (int)(i < 26 ? 'a' + i : 'A' + i - 26),
                 seen[i]);
        expect(line);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(responses_under_each_condition_are_the_recorded_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
