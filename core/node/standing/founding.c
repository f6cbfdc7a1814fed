/* SPDX-License-Identifier: MIT */
/* Bootstraps a new cluster. */
#include "core/node/standing/internal.h"

#include <inttypes.h>

#include "core/base/list.h"
#include "core/base/rand.h"
#include "core/fsm/apply/blame.h"
#include "core/net/rpc/loop.h"
#include "core/node/startup/identity.h"

struct bootstrap {
    struct mail mail;
    struct standing *standing;
    enum err result;
    const struct raft_config *config;
    uint64_t cluster_id; /* 0: any_id, or the one that is there */
    uint64_t any_id;
};

static void founding_deliver_bootstrap(struct mail *m, void *host)
{
    struct bootstrap *b = LIST_ITEM(m, struct bootstrap, mail);
    struct standing *s = b->standing;
    uint64_t mine =
        s->identity->cluster_id; /* also what a start that was cut short left behind */

    (void)host;
    if (mine == 0)
        b->result =
            standing_set_cluster_id(s, b->cluster_id ? b->cluster_id : b->any_id, NULL);
    else if (b->cluster_id != 0 && b->cluster_id != mine)
        b->result = ERR_EXISTS;
    if (!b->result && b->config->n == 1)
        b->result = identity_save(s->o.node->io, s->o.node->data_dir, FOUNDED_ID,
                                  s->identity->cluster_id, NULL);
    if (!b->result)
        b->result =
            member_bootstrap_config(s->parts.member, b->config, state_now_ms(s->o.state));
    s->founded = !b->result && b->config->n == 1;
    s->founded_ms = state_now_ms(s->o.state);
}

enum err standing_bootstrap_as(struct standing *s, const struct raft_config *c,
                               uint64_t cluster_id, struct why *why)
{
    struct bootstrap b = {.mail.deliver = founding_deliver_bootstrap,
                          .standing = s,
                          .config = c,
                          .cluster_id = cluster_id,
                          .any_id = rand_entropy() | 1};
    uint64_t applied, term;
    enum err e;

    blame_last(s->parts.blame, &applied, &term);
    if (applied > 0)
        return why_set(
            why, ERR_CORRUPT,
            "entries up to %" PRIu64 " were applied in %s, but its log and its "
            "snapshots are gone: put them back, or let it join if other "
            "nodes have the data. A new cluster needs an empty directory: keep "
            "this one, and choose another",
            applied, s->o.node->data_dir);
    e = loop_call(s->parts.loop, &b.mail) ? b.result : ERR_CLOSED;
    if (e) return why_set(why, e, "bootstrap: %s", err_name(e));
    return ERR_OK;
}

enum err standing_bootstrap(struct standing *s, struct why *why)
{
    struct raft_config c;
    enum err e;

    raft_config_init(&c);
    e = raft_config_put(&c, s->o.node->id, s->o.node->raft_addr, true);
    (void)raft_config_set_directory(&c, s->o.node->id,
                                    atomic_load(&s->identity->directory));
    if (!e) e = standing_bootstrap_as(s, &c, 0, why);
    raft_config_fini(&c);
    return e;
}
