/* SPDX-License-Identifier: MIT */
/* What a manually recovered node (recover.h) learns only from its peers: that it has missed
 * writes, or that it may have more than the leader. */
#include "core/node/standing/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/io.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/loop.h"
#include "core/node/startup/identity.h"
#include "core/raft/snapshot/snapshot.h"

enum { COPY_PAGES = 256 }; /* at a time */

/* Nobody has led it since. */
static bool recovered_is_untouched(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    return c->old_last != 0 && c->index == raft_last_index(s->o.raft);
}

/* --- which cluster ------------------------------------------------------------------- */

/* A file that is damaged says nothing: then the two clusters refuse each other. */
void recovered_load(struct standing *s)
{
    const char *dir = s->o.node->data_dir;

    if (identity_load(s->o.node->io, dir, RECOVERED_BEFORE, &s->recovered.before, NULL))
        s->recovered.before = 0;
    if (identity_load(s->o.node->io, dir, RECOVERED_AFTER, &s->recovered.after, NULL))
        s->recovered.after = 0;
}

static bool recovered_leads_to(uint64_t from, const struct raft_config *c, uint64_t id)
{
    return from != 0 && identity_recovered_cluster(from, c) == id;
}

bool recovered_has_gone_over(const struct standing *s, const struct raft_config *c)
{
    return recovered_leads_to(s->recovered.after, c, s->identity->cluster_id);
}

/* The peer was given the same file, and has all that this node has.  Its log ends in a later
 * term, so it is elected. */
static void recovered_go_over(struct standing *s, const struct net_hello *peer)
{
    struct why why = {0};
    enum err e = identity_save(s->o.node->io, s->o.node->data_dir, RECOVERED_FROM,
                               s->recovered.after, &why);

    if (!e) e = standing_set_cluster_id(s, peer->cluster_id, &why);
    if (e)
        logger_warn(s->o.node->logger, "store", "%s", why.text);
    else
        logger_info(
            s->o.node->logger, "store",
            "node %s has more than this node, which has missed what happened since "
            "the recovery before: going on with it, as cluster %016" PRIx64,
            peer->node_id, peer->cluster_id);
}

static bool recovered_may_go_over(const struct standing *s, const struct net_hello *peer)
{
    return peer->cluster_id != s->identity->cluster_id && recovered_is_untouched(s) &&
           recovered_leads_to(s->recovered.after, raft_config(s->o.raft),
                              peer->cluster_id);
}

static void recovered_on_answer(void *arg, bool up, const struct why *why)
{
    struct standing *s = arg;
    const struct net_peer *member = up ? net_channel_peer(s->recovered.back) : NULL;

    (void)why;
    if (member && recovered_may_go_over(s, &member->hello))
        recovered_go_over(s, &member->hello);
    net_channel_free(s->recovered.back);
    s->recovered.back = NULL;
}

/* Who calls could be anybody [T1]: it counts what is said at the member's address.  If that
 * cannot be asked now, the member calls again. */
static void recovered_call_back(struct standing *s, const struct raft_member *m)
{
    struct net_options no = {.base = loop_base(s->parts.loop), .tls = s->o.node->tls};
    struct net_channel_options co = {.address = m->addr,
                                     .class = NET_CALL,
                                     .expect_id = m->id,
                                     .on_state = recovered_on_answer,
                                     .arg = s};

    if (s->recovered.back) return;
    if (s->recovered.net == NULL && net_new(&s->recovered.net, &no, NULL)) return;
    if (net_channel_new(&s->recovered.back, s->recovered.net, &co, NULL)) return;
    net_channel_connect(s->recovered.back);
}

void recovered_close(struct standing *s)
{
    net_channel_free(s->recovered.back);
    net_free(s->recovered.net);
}

void recovered_meet(struct standing *s, const struct net_hello *peer)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const struct raft_member *m = raft_config_find(c, peer->node_id);

    if (m == NULL) return;
    if (recovered_may_go_over(s, peer)) recovered_call_back(s, m);
    if (!recovered_leads_to(s->recovered.before, c, peer->cluster_id) ||
        s->recovered.said_ahead)
        return;
    s->recovered.said_ahead = true;
    logger_warn(s->o.node->logger, "store",
                "node %s has what was written since the recovery before this one, and "
                "node %s has none of it. If the two go on refusing each other, see "
                "docs/guides/runbooks/corruption.md#split-cluster",
                s->o.node->id, peer->node_id);
}

/* --- whose data ---------------------------------------------------------------------- */

static enum err recovered_write_pages(struct io *io, struct snapshot_reader *r,
                                      const char *path, struct why *why)
{
    uint32_t pages = snapshot_reader_meta(r)->pages;
    void *data = malloc((size_t)COPY_PAGES * SNAPSHOT_PAGE);
    struct io_file *f = NULL;
    enum err e = data ? io->ops->open(io, &f, path, IO_CREATE, why)
                      : why_set(why, ERR_NOMEM, "out of memory");

    if (!e) e = io->ops->truncate(f, 0, why);
    for (uint32_t at = 0, count; !e && at < pages; at += count) {
        count = pages - at < COPY_PAGES ? pages - at : COPY_PAGES;
        e = snapshot_read(r, at + 1, count, data, why);
        if (!e)
            e = io->ops->write(f, (uint64_t)at * SNAPSHOT_PAGE, data,
                               (size_t)count * SNAPSHOT_PAGE, why);
    }
    if (!e) e = io->ops->sync(f, why);
    io->ops->close(f);
    free(data);
    return e;
}

/* On the node's thread: it has nothing else to do until it follows. */
static enum err recovered_copy_snapshot(struct standing *s, const char *path,
                                        struct why *why)
{
    struct io *io = s->o.node->io;
    struct snapshot_reader *r;
    char part[4300];
    enum err e = snapshot_reader_open(s->o.store, &r, why);

    if (e) return e;
    snprintf(part, sizeof part, "%s.tmp", path);
    e = recovered_write_pages(io, r, part, why);
    snapshot_reader_close(r);
    if (!e) e = io->ops->rename(io, part, path, why);
    if (e) (void)!io->ops->unlink(io, part, NULL);
    return e ? e : io->ops->sync_dir(io, s->o.node->data_dir, why);
}

/* A voter has to follow a leader that no longer knows what it began with, or every one that
 * comes late would be lost to the cluster.  What it has is put aside first. */
bool recovered_may_take_over(struct standing *s, const struct raft_message *m)
{
    uint64_t origin = raft_config(s->o.raft)->origin;
    struct why why = {0};
    char path[4200];

    if (raft_has_more(s->o.raft, m)) return false;
    if (m->origin_term != 0 || m->origin == origin || !recovered_is_untouched(s) ||
        s->recovered.copied)
        return true;
    snprintf(path, sizeof path, "%.4000s/recovered-%016" PRIx64 ".sqlite",
             s->o.node->data_dir, origin);
    if (recovered_copy_snapshot(s, path, &why)) {
        logger_warn(s->o.node->logger, "store",
                    "cannot keep a copy of this node's data: %s", why.text);
        return false;
    }
    s->recovered.copied = true;
    logger_warn(
        s->o.node->logger, "store",
        "this node was recovered with other data than the leader, which no longer "
        "knows whose were more. It takes over the leader's, and keeps its own as %s: "
        "look there for writes that are missed, then remove it",
        path);
    return true;
}
