/* SPDX-License-Identifier: MIT */
/*
 * recovered: what a node that was recovered by hand (core/node/startup/recover.h) can only find out
 * when it meets the others: that it has missed writes, or that it may have more.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/io.h"
#include "core/net/rpc/client.h"
#include "core/node/runtime/parts.h"
#include "core/raft/snapshot/snapshot.h"
#include "core/node/startup/identity.h"

enum { COPY_PAGES = 256 }; /* at a time */

/* Nobody has led it since. */
static bool recovered_is_untouched(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    return c->old_last != 0 && c->index == raft_last_index(n->raft);
}

/* --- which cluster ------------------------------------------------------------------- */

/* A file that is damaged says nothing: then the two clusters refuse each other. */
void node_recall_recovered(struct node *n)
{
    const char *dir = n->o.data_dir;

    if (identity_load(n->o.io, dir, RECOVERED_BEFORE, &n->recovered.before, NULL))
        n->recovered.before = 0;
    if (identity_load(n->o.io, dir, RECOVERED_AFTER, &n->recovered.after, NULL))
        n->recovered.after = 0;
}

static bool recovered_leads_to(uint64_t from, const struct raft_config *c, uint64_t id)
{
    return from != 0 && identity_recovered_cluster(from, c) == id;
}

bool node_has_gone_over(const struct node *n, const struct raft_config *c)
{
    return recovered_leads_to(n->recovered.after, c, n->cluster_id);
}

/* The peer was given the same file, and has all that this node has.  Its log ends in a later
 * term, so it is elected. */
static void recovered_go_over(struct node *n, const struct net_hello *peer)
{
    struct why why = {0};
    enum err e =
        identity_save(n->o.io, n->o.data_dir, RECOVERED_FROM, n->recovered.after, &why);

    if (!e) e = node_set_cluster_id(n, peer->cluster_id, &why);
    if (e)
        logger_warn(n->o.logger, "store", "%s", why.text);
    else
        logger_info(
            n->o.logger, "store",
            "node %s has more than this node, which has missed what happened since "
            "the recovery before: going on with it, as cluster %016" PRIx64,
            peer->node_id, peer->cluster_id);
}

static bool recovered_may_go_over(const struct node *n, const struct net_hello *peer)
{
    return peer->cluster_id != n->cluster_id && recovered_is_untouched(n) &&
           recovered_leads_to(n->recovered.after, raft_config(n->raft), peer->cluster_id);
}

static void recovered_on_answer(void *arg, bool up, const struct why *why)
{
    struct node *n = arg;
    const struct net_peer *member = up ? net_channel_peer(n->recovered.back) : NULL;

    (void)why;
    if (member && recovered_may_go_over(n, &member->hello))
        recovered_go_over(n, &member->hello);
    net_channel_free(n->recovered.back);
    n->recovered.back = NULL;
}

/* Who calls could be anybody [T1]: it counts what is said at the member's address.  If that
 * cannot be asked now, the member calls again. */
static void recovered_call_back(struct node *n, const struct raft_member *m)
{
    struct net_options no = {.base = node_base(n), .tls = n->o.tls};
    struct net_channel_options co = {.address = m->addr,
                                     .class = NET_CALL,
                                     .expect_id = m->id,
                                     .on_state = recovered_on_answer,
                                     .arg = n};

    if (n->recovered.back) return;
    if (n->recovered.net == NULL && net_new(&n->recovered.net, &no, NULL)) return;
    if (net_channel_new(&n->recovered.back, n->recovered.net, &co, NULL)) return;
    net_channel_connect(n->recovered.back);
}

void node_close_recovered(struct node *n)
{
    net_channel_free(n->recovered.back);
    net_free(n->recovered.net);
}

void node_meet_recovered(struct node *n, const struct net_hello *peer)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *m = raft_config_find(c, peer->node_id);

    if (m == NULL) return;
    if (recovered_may_go_over(n, peer)) recovered_call_back(n, m);
    if (!recovered_leads_to(n->recovered.before, c, peer->cluster_id) ||
        n->recovered.said_ahead)
        return;
    n->recovered.said_ahead = true;
    logger_warn(
        n->o.logger, "store",
        "node %s has what was written since the recovery before this one, and node "
        "%s has none of it. If the two go on refusing each other, see \"Two clusters "
        "after a recovery\" in docs/operations.md",
        n->o.id, peer->node_id);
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
    for (uint32_t at = 0, n; !e && at < pages; at += n) {
        n = pages - at < COPY_PAGES ? pages - at : COPY_PAGES;
        e = snapshot_read(r, at + 1, n, data, why);
        if (!e)
            e = io->ops->write(f, (uint64_t)at * SNAPSHOT_PAGE, data,
                               (size_t)n * SNAPSHOT_PAGE, why);
    }
    if (!e) e = io->ops->sync(f, why);
    io->ops->close(f);
    free(data);
    return e;
}

/* On the node's thread: it has nothing else to do until it follows. */
static enum err recovered_copy_snapshot(struct node *n, const char *path, struct why *why)
{
    struct io *io = n->o.io;
    struct snapshot_reader *r;
    char part[4300];
    enum err e = snapshot_reader_open(n->store, &r, why);

    if (e) return e;
    snprintf(part, sizeof part, "%s.tmp", path);
    e = recovered_write_pages(io, r, part, why);
    snapshot_reader_close(r);
    if (!e) e = io->ops->rename(io, part, path, why);
    if (e) (void)!io->ops->unlink(io, part, NULL);
    return e ? e : io->ops->sync_dir(io, n->o.data_dir, why);
}

/* A voter has to follow a leader that no longer knows what it began with, or every one that
 * comes late would be lost to the cluster.  What it has is put aside first. */
bool node_may_take_over(struct node *n, const struct raft_message *m)
{
    uint64_t origin = raft_config(n->raft)->origin;
    struct why why = {0};
    char path[4200];

    if (raft_has_more(n->raft, m)) return false;
    if (m->origin_term != 0 || m->origin == origin || !recovered_is_untouched(n) ||
        n->recovered.copied)
        return true;
    snprintf(path, sizeof path, "%.4000s/recovered-%016" PRIx64 ".sqlite", n->o.data_dir,
             origin);
    if (recovered_copy_snapshot(n, path, &why)) {
        logger_warn(n->o.logger, "store", "cannot keep a copy of this node's data: %s",
                    why.text);
        return false;
    }
    n->recovered.copied = true;
    logger_warn(
        n->o.logger, "store",
        "this node was recovered with other data than the leader, which no longer "
        "knows whose were more. It takes over the leader's, and keeps its own as %s: "
        "look there for writes that are missed, then remove it",
        path);
    return true;
}
