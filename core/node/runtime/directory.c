/* SPDX-License-Identifier: MIT */
/*
 * directory: who a data directory is: its number, its address, its cluster.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/fsm/apply/blame.h"
#include "core/base/smallfile.h"
#include "core/net/rpc/server.h"
#include "core/node/runtime/parts.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"

/* A sole voter whose address changed corrects it in the configuration: nobody else can
 * [data-directory]. */
void node_correct_own_address(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    const struct raft_change to = {.id = n->o.id,
                                   .addr = n->o.raft_addr,
                                   .voter = true,
                                   .directory = atomic_load(&n->directory)};
    uint64_t index;

    if (raft_role(n->raft) != RAFT_LEADER || c->n != 1 || me == NULL) return;
    if (strcmp(me->addr, n->o.raft_addr) == 0 || !member_caught_up(n->member)) return;
    if (member_change_config(n->member, &to, &index, node_now_ms(n)) == ERR_OK)
        logger_info(n->o.logger, "store", "own Raft address is now %s", n->o.raft_addr);
}

static enum err node_take_directory(struct node *n, uint64_t id, struct why *why)
{
    char dir[IDENTITY_DIR_MAX];
    enum err e;

    identity_log_dir(dir, n->o.data_dir);
    e = identity_save(n->o.io, dir, DIRECTORY_ID, id, why);
    if (e) return e;
    raft_set_directory(n->raft, id);
    atomic_store(&n->directory, id);
    node_publish_view(n);
    return ERR_OK;
}

enum err node_move(struct node *n, struct why *why)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    uint64_t own = atomic_load(&n->directory), id;
    enum place place;
    char dir[IDENTITY_DIR_MAX];
    enum err e = ERR_OK;

    if (me == NULL || strcmp(me->addr, n->o.raft_addr) == 0) return ERR_OK;
    identity_log_dir(dir, n->o.data_dir);
    place = identity_place(n->o.io, dir);
    id = identity_moved_directory(own, me->directory, n->o.raft_addr,
                                  place == PLACE_OTHER || place == PLACE_UNKNOWN,
                                  rand_entropy());
    if (me->voter && raft_same_directory(me->directory, id) &&
        !raft_config_counts(c, me, id))
        logger_warn(n->o.logger, "store",
                    "%s is a copy of the data directory of node %s, which was at %s: "
                    "it has no vote until a leader has listed it here",
                    n->o.data_dir, n->o.id, me->addr);
    if (id != own) e = node_take_directory(n, id, why);
    if (!e) identity_keep_place(n->o.io, dir); /* that number is in no other place */
    return e;
}

static bool node_votes_among_others(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);

    return me && me->voter && raft_config_voters(c) > 1;
}

/* Who is at another address than before first has to find out whether its original is there.
 * Notes that are damaged are no sign of a copy, and must not cost a majority its leader; one that
 * is missing is the word of an operator.  But there may be an original in both cases, so they stay
 * as they are until node_take_place(). */
void node_recall_place(struct node *n)
{
    const struct raft_member *me = raft_config_find(raft_config(n->raft), n->o.id);
    char dir[IDENTITY_DIR_MAX];

    identity_log_dir(dir, n->o.data_dir);
    if (me && strcmp(me->addr, n->o.raft_addr) != 0) return;
    enum place place = identity_place(n->o.io, dir);
    if (place == PLACE_OTHER) {
        raft_restore_unproven(n->raft);
    } else if (place != PLACE_SAME && me && (!me->voter || node_votes_among_others(n))) {
        logger_warn(n->o.logger, "store",
                    "%s/" PLACE_ID
                    " is %s: this is taken for the newest copy of the data "
                    "directory",
                    dir, place == PLACE_UNKNOWN ? "damaged" : "missing");
        n->succeeds = true;
    } else if (!identity_place_is_whole(n->o.io, dir)) {
        identity_keep_place(n->o.io, dir);
        n->succeeds = me && place != PLACE_SAME;
    }
}

/* As an heir: should its original be put back, that is the one which lacks something.  Not before
 * it votes among others: the key of a read-only node is made for one directory, and the only voter's
 * old list of members is what others know an old copy by (raft_is_of_the_past()). */
void node_take_place(struct node *n)
{
    const struct raft_member *me = raft_config_find(raft_config(n->raft), n->o.id);
    uint64_t own = atomic_load(&n->directory), id;
    char dir[IDENTITY_DIR_MAX];
    struct why why;

    if (!n->succeeds || !node_votes_among_others(n)) return;
    id = identity_moved_directory(own, me->directory, n->o.raft_addr, false,
                                  rand_entropy());
    if (id != own && node_take_directory(n, id, &why)) {
        logger_warn(n->o.logger, "store", "%s", why.text);
        return;
    }
    identity_log_dir(dir, n->o.data_dir);
    identity_keep_place(n->o.io, dir);
    n->succeeds = false;
}

/* Known as it was, this node would go on voting for what it has lost.  Under another
 * number it counts for nothing until the leader lets it in again (core/cluster/membership/keep.h).
 */
void node_port_forgotten(void *host)
{
    struct node *n = host;
    struct why why;

    logger_warn(n->o.logger, "raft",
                "the log ends at %" PRIu64 " and lacks entries that this node had "
                "acknowledged: an old copy of %s must have been put back. It has no vote "
                "until the leader has let it in again",
                raft_last_index(n->raft), n->o.data_dir);
    atomic_store(&n->replaced, true); /* as was just said */
    if (node_take_directory(n, identity_draw_directory(rand_entropy(), false), &why))
        member_fail(n->member, &why);
}

bool node_has_founded(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    return n->founded && c->n == 1 && c->index <= 1;
}

/* The others of a cluster that restarts as a whole may take minutes. */
bool node_has_just_founded(const struct node *n)
{
    enum { JUST_MS = 600000, FEW_ENTRIES = 20, FEW_BYTES = 64 << 10 };

    if (!node_has_founded(n)) return false;
    return (n->founded_ms && node_now_ms(n) - n->founded_ms < JUST_MS) ||
           (raft_last_index(n->raft) < FEW_ENTRIES && db_bytes(n->db) < FEW_BYTES);
}

/* Neither a reboot nor a supervisor decides that it goes on alone.  Once its operator has,
 * it is not asked again. */
void node_disown(struct node *n, const char *why)
{
    struct why cause;

    atomic_store(&n->disowned, true);
    node_set_unsound(n, true, why);
    if (smallfile_save(n->o.io, n->o.data_dir, DISOWNED, why, &cause))
        logger_warn(n->o.logger, "store", "%s", cause.text);
    else
        (void)!identity_forget(n->o.io, n->o.data_dir, FOUNDED_ID, NULL);
}

/* If nobody has called since it founded its cluster, somebody still may. */
void node_recall_founded(struct node *n)
{
    uint64_t id;
    enum err e = identity_load(n->o.io, n->o.data_dir, FOUNDED_ID, &id, NULL);

    n->founded = e == ERR_CORRUPT || (!e && id != 0 && id == n->cluster_id);
}

/* What an earlier run found out.  fresh: an empty directory since. */
enum err node_recall_disowned(struct node *n, bool fresh, struct why *why)
{
    char text[sizeof n->unsound_why + SMALLFILE_SUM_BYTES];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e;

    if (fresh) return identity_forget(n->o.io, n->o.data_dir, DISOWNED, why);
    e = smallfile_load(&f, n->o.io, n->o.data_dir, DISOWNED, why);
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e && e != ERR_CORRUPT) return e;
    snprintf(n->unsound_why, sizeof n->unsound_why, "this node %.700s",
             e ? "is a member of another cluster, as the file " DISOWNED
                 " in its data directory says"
               : text);
    logger_error(n->o.logger, "cluster", "%s", n->unsound_why);
    atomic_store(&n->disowned, true);
    atomic_store(&n->unsound, true);
    return ERR_OK;
}

/* Only until its next snapshot can the leader tell again what this follows from. */
void node_keep_has_more(struct node *n, uint64_t origin)
{
    struct why why;

    if (origin == n->has_more_than) return;
    n->has_more_than = origin;
    if (identity_save(n->o.io, n->o.data_dir, HAS_MORE_THAN, origin, &why))
        logger_warn(n->o.logger, "store", "%s", why.text);
}

void node_recall_has_more(struct node *n)
{
    if (identity_load(n->o.io, n->o.data_dir, HAS_MORE_THAN, &n->has_more_than, NULL))
        n->has_more_than = 0;
}

enum err node_set_cluster_id(struct node *n, uint64_t id, struct why *why)
{
    struct net_identity who = {.cluster_id = id,
                               .node_id = n->o.id,
                               .address = n->o.raft_addr,
                               .software = n->o.version};
    enum err e = blame_forget_last(n->blame, why);

    if (!e) e = belong_to(n->o.io, n->o.data_dir, id, why);
    if (!e && n->net) e = net_set_identity(n->net, &who, why);
    if (!e) n->cluster_id = id;
    return e;
}
