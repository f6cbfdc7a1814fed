/* SPDX-License-Identifier: MIT */
/*
 * Nodes that an operator gave the same raft/peers.json, but whose logs ended at different
 * places: they end up equal, whoever had more and whoever is elected (rule A7).
 */
#include "core/node/startup/identity.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/cluster/router/nodes.h"

#include "core/cluster/membership/recover.h"

enum { LENGTHS = 3, BEAT_MS = 300 };

/* Copies of one node's directory, each with more in its log than the one before. */
struct past {
    struct nodes *s;
    char dirs[LENGTHS][64];
};

static void copy_tree(const char *from, const char *to)
{
    char command[300];

    remove_tree(to);
    snprintf(command, sizeof command, "cp -r --sparse=always '%s' '%s'", from, to);
    assert_int_equal(system(command), 0);
}

/* The node is idle while it is copied, so each copy is what a loss of power leaves. */
static void past_begin(struct past *p)
{
    struct member_node *m;
    struct why why = {0};
    char sql[60], secret[100];

    p->s = nodes_new(3);
    m = &p->s->n[0];
    node_up(m);
    if (standing_bootstrap(node_standing(m->node), &why)) fail_msg("%s", why.text);
    WAIT_FOR(leader_of(p->s) == m);
    snprintf(secret, sizeof secret, "%s/cluster-secret", m->dir);
    WAIT_FOR(access(secret, F_OK) == 0); /* the last that a leader writes by itself */
    asked_free(execute_on(m, "CREATE TABLE t(x)"));
    for (int i = 0; i < LENGTHS; i++) {
        snprintf(sql, sizeof sql, "INSERT INTO t VALUES(%d)", i);
        asked_free(execute_on(m, sql));
        snprintf(p->dirs[i], sizeof p->dirs[i], "%.40s/past%d", p->s->dir, i);
        copy_tree(m->dir, p->dirs[i]);
    }
    node_down(m);
}

static struct node_options options_of(const struct member_node *m)
{
    return (struct node_options){.id = m->id,
                                 .data_dir = m->dir,
                                 .raft_addr = m->addr,
                                 .http_addr = m->http,
                                 .version = "v1.test",
                                 .heartbeat_ms = BEAT_MS,
                                 .election_ms = BEAT_MS,
                                 .lease_ms = BEAT_MS,
                                 .clock = clock_real(),
                                 .io = io_real(),
                                 .logger = m->logger,
                                 .metrics = m->metrics};
}

/* The node has this past, and the file that names all three. */
static void recover(struct past *p, int node, int length)
{
    struct member_node *m = &p->s->n[node];
    struct node_options o = options_of(m);
    struct why why = {0};
    char path[200];
    FILE *f;

    copy_tree(p->dirs[length], m->dir);
    snprintf(path, sizeof path, "%s/wal/" PLACE_ID, m->dir);
    assert_int_equal(unlink(path), 0); /* or as a copy it waits for all voters */
    m->heartbeat_ms = BEAT_MS;
    snprintf(path, sizeof path, "%s/raft", m->dir);
    (void)mkdir(path, 0700);
    snprintf(path, sizeof path, "%s/raft/peers.json", m->dir);
    f = fopen(path, "w");
    assert_non_null(f);
    for (int i = 0; i < 3; i++)
        fprintf(f, "%s{\"id\":\"%s\",\"address\":\"%s\"}", i ? "," : "[", p->s->n[i].id,
                p->s->n[i].addr);
    fputs("]", f);
    fclose(f);
    if (recover_if_asked(&o, &why)) fail_msg("%s", why.text);
}

/* All rows, as this node has them. */
static void content(struct member_node *m, char out[600])
{
    struct asked *a =
        query_on(m, "SELECT group_concat(x) FROM (SELECT x FROM t ORDER BY x)",
                 RQLITE__LEVEL__NONE);

    snprintf(out, 600, "%s", a->u.base.why.code ? a->u.base.why.text : asked_text(a));
    asked_free(a);
}

static bool equal(struct past *p)
{
    struct member_node *leader = leader_of(p->s);
    char want[600], got[600];

    if (leader == NULL || !settled(p->s)) return false;
    content(leader, want);
    for (int i = 0; i < 3; i++) {
        if (p->s->n[i].node == NULL) continue;
        content(&p->s->n[i], got);
        if (strcmp(want, got) != 0) return false;
    }
    return true;
}

static void a7_nodes_of_all_lengths_end_up_equal(void **state)
{
    struct past p;

    (void)state;
    past_begin(&p);
    for (int all = 0; all < LENGTHS * LENGTHS * LENGTHS; all++) {
        const int length[] = {all % LENGTHS, all / LENGTHS % LENGTHS,
                              all / LENGTHS / LENGTHS};
        uint64_t cluster_id = 0;

        /* Of equal orders one is enough. */
        if (length[0] && length[1] && length[2]) continue;
        if (!(length[0] == 1 || length[1] == 1 || length[2] == 1) &&
            (length[0] || length[1] || length[2]))
            continue;
        for (int i = 0; i < 3; i++) recover(&p, i, length[i]);
        for (int i = 0; i < 3; i++) node_up(&p.s->n[i]);
        WAIT_FOR(equal(&p));
        asked_free(execute_on(leader_of(p.s), "INSERT INTO t VALUES(9)"));
        WAIT_FOR(equal(&p));
        for (int i = 0; i < 3; i++) {
            struct node_progress now;

            node_progress(p.s->n[i].node, &now);
            if (i > 0) assert_true(now.cluster_id == cluster_id);
            cluster_id = now.cluster_id;
        }
        for (int i = 0; i < 3; i++) node_down(&p.s->n[i]);
    }
    nodes_free(p.s);
}

/* The two others have gone on with less, and more has happened since. */
static void a7_who_comes_late_with_more_keeps_it(void **state)
{
    char path[200], own[600], theirs[600];
    struct past p;

    (void)state;
    past_begin(&p);
    for (int i = 0; i < 3; i++) recover(&p, i, i);
    node_up(&p.s->n[0]);
    node_up(&p.s->n[1]);
    WAIT_FOR(equal(&p));
    content(leader_of(p.s), theirs);
    asked_free(execute_on(leader_of(p.s), "INSERT INTO t VALUES(8)"));
    node_up(&p.s->n[2]);
    snprintf(path, sizeof path, "%s/" HAS_MORE_THAN, p.s->n[2].dir);
    WAIT_FOR(access(path, F_OK) == 0);
    content(&p.s->n[2], own);
    assert_true(strlen(own) > strlen(theirs));
    assert_null(strchr(own, '8'));
    nodes_free(p.s);
}

static void a7_who_comes_late_with_less_gets_what_the_others_have(void **state)
{
    struct past p;

    (void)state;
    past_begin(&p);
    recover(&p, 0, 1);
    recover(&p, 1, 2);
    recover(&p, 2, 0);
    node_up(&p.s->n[0]);
    node_up(&p.s->n[1]);
    WAIT_FOR(equal(&p));
    asked_free(execute_on(leader_of(p.s), "INSERT INTO t VALUES(8)"));
    node_up(&p.s->n[2]);
    WAIT_FOR(equal(&p));
    asked_free(execute_on(leader_of(p.s), "INSERT INTO t VALUES(9)"));
    WAIT_FOR(equal(&p));
    node_down(&p.s->n[2]); /* and it stays so */
    node_up(&p.s->n[2]);
    WAIT_FOR(equal(&p));
    nodes_free(p.s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        EXHAUSTIVE(cmocka_unit_test(a7_nodes_of_all_lengths_end_up_equal)),
        SOAK(cmocka_unit_test(a7_who_comes_late_with_more_keeps_it)),
        SOAK(cmocka_unit_test(a7_who_comes_late_with_less_gets_what_the_others_have)),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
