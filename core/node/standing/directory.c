/* SPDX-License-Identifier: MIT */
/* The identity of the data directory: its ID, its address and its cluster. */
#include "core/node/standing/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/rand.h"
#include "core/base/smallfile.h"
#include "core/fsm/apply/blame.h"
#include "core/net/rpc/server.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"

enum { RETRY_MS = 1000 };

/* A sole voter whose address changed corrects it in the configuration: nobody else can
 * [data-directory]. */
uint64_t standing_run_own_address(void *standing, uint64_t now_ms)
{
    struct standing *s = standing;
    const struct raft_config *c = raft_config(s->o.raft);
    const struct raft_member *me = raft_config_find(c, s->o.node->id);
    const struct raft_change to = {.id = s->o.node->id,
                                   .addr = s->o.node->raft_addr,
                                   .voter = true,
                                   .directory = atomic_load(&s->identity->directory)};
    uint64_t index;

    if (raft_role(s->o.raft) != RAFT_LEADER || c->n != 1 || me == NULL ||
        strcmp(me->addr, s->o.node->raft_addr) == 0)
        return SCHEDULE_NEVER;
    if (member_caught_up(s->parts.member) &&
        member_change_config(s->parts.member, &to, &index, now_ms) == ERR_OK)
        logger_info(s->o.node->logger, "store", "own Raft address is now %s",
                    s->o.node->raft_addr);
    return now_ms + RETRY_MS;
}

static enum err directory_take_directory(struct standing *s, uint64_t id, struct why *why)
{
    char dir[IDENTITY_DIR_MAX];
    enum err e;

    identity_log_dir(dir, s->o.node->data_dir);
    e = identity_save(s->o.node->io, dir, DIRECTORY_ID, id, why);
    if (e) return e;
    raft_set_directory(s->o.raft, id);
    atomic_store(&s->identity->directory, id);
    publish_members(s);
    return ERR_OK;
}

enum err standing_move(struct standing *s, struct why *why)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const struct raft_member *me = raft_config_find(c, s->o.node->id);
    uint64_t own = atomic_load(&s->identity->directory), id;
    enum place place;
    char dir[IDENTITY_DIR_MAX];
    enum err e = ERR_OK;

    if (me == NULL || strcmp(me->addr, s->o.node->raft_addr) == 0) return ERR_OK;
    identity_log_dir(dir, s->o.node->data_dir);
    place = identity_place(s->o.node->io, dir);
    id = identity_moved_directory(own, me->directory, s->o.node->raft_addr,
                                  place == PLACE_OTHER || place == PLACE_UNKNOWN,
                                  rand_entropy());
    if (me->voter && raft_same_directory(me->directory, id) &&
        !raft_config_counts(c, me, id))
        logger_warn(s->o.node->logger, "store",
                    "%s is a copy of the data directory of node %s, which was at %s: "
                    "it has no vote until a leader has listed it here",
                    s->o.node->data_dir, s->o.node->id, me->addr);
    if (id != own) e = directory_take_directory(s, id, why);
    if (!e)
        identity_keep_place(s->o.node->io, dir); /* that number is in no other place */
    return e;
}

static bool directory_votes_among_others(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const struct raft_member *me = raft_config_find(c, s->o.node->id);

    return me && me->voter && raft_config_voters(c) > 1;
}

/* Who is at another address than before first has to find out whether its original is there.
 * Notes that are damaged are no sign of a copy, and must not cost a majority its leader; one that
 * is missing is the word of an operator.  But there may be an original in both cases, so they stay
 * as they are until directory_take_place(). */
static void directory_recall_place(struct standing *s)
{
    const struct raft_member *me =
        raft_config_find(raft_config(s->o.raft), s->o.node->id);
    char dir[IDENTITY_DIR_MAX];

    identity_log_dir(dir, s->o.node->data_dir);
    if (me && strcmp(me->addr, s->o.node->raft_addr) != 0) return;
    enum place place = identity_place(s->o.node->io, dir);
    if (place == PLACE_OTHER) {
        raft_restore_unproven(s->o.raft);
    } else if (place != PLACE_SAME && me &&
               (!me->voter || directory_votes_among_others(s))) {
        logger_warn(s->o.node->logger, "store",
                    "%s/" PLACE_ID
                    " is %s: this is taken for the newest copy of the data "
                    "directory",
                    dir, place == PLACE_UNKNOWN ? "corrupt" : "missing");
        s->succeeds = true;
    } else if (!identity_place_is_whole(s->o.node->io, dir)) {
        identity_keep_place(s->o.node->io, dir);
        s->succeeds = me && place != PLACE_SAME;
    }
}

/* As an heir: should its original be put back, that is the one which lacks something.  Not before
 * it votes among others: the key of a read-only node is made for one directory, and the only voter's
 * old list of members is what others know an old copy by (raft_is_of_the_past()). */
void directory_take_place(struct standing *s)
{
    const struct raft_member *me =
        raft_config_find(raft_config(s->o.raft), s->o.node->id);
    uint64_t own = atomic_load(&s->identity->directory), id;
    char dir[IDENTITY_DIR_MAX];
    struct why why;

    if (!s->succeeds || !directory_votes_among_others(s)) return;
    id = identity_moved_directory(own, me->directory, s->o.node->raft_addr, false,
                                  rand_entropy());
    if (id != own && directory_take_directory(s, id, &why)) {
        logger_warn(s->o.node->logger, "store", "%s", why.text);
        return;
    }
    identity_log_dir(dir, s->o.node->data_dir);
    identity_keep_place(s->o.node->io, dir);
    s->succeeds = false;
}

/* Known as it was, this node would go on voting for what it has lost.  Under another
 * number it counts for nothing until the leader lets it in again (core/cluster/membership/keep.h).
 */
void standing_on_forgotten(struct standing *s)
{
    struct node_facts facts;
    struct why why;

    logger_warn(
        s->o.node->logger, "raft",
        "the log ends at %" PRIu64
        " and lacks entries that this node had acknowledged: an old copy of %s must have "
        "been put back. It has no vote until the leader has admitted it again",
        raft_last_index(s->o.raft), s->o.node->data_dir);
    state_read(s->o.state, &facts);
    facts.replaced = true; /* already logged, so standing_publish() must not */
    state_publish(s->o.state, &facts);
    if (directory_take_directory(s, identity_draw_directory(rand_entropy(), false), &why))
        member_fail(s->parts.member, &why);
}

bool standing_has_founded(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    return s->founded && c->n == 1 && c->index <= 1;
}

/* The others of a cluster that restarts as a whole may take minutes. */
bool standing_has_just_founded(const struct standing *s)
{
    enum { JUST_MS = 600000, FEW_ENTRIES = 20, FEW_BYTES = 64 << 10 };

    if (!standing_has_founded(s)) return false;
    return (s->founded_ms && state_now_ms(s->o.state) - s->founded_ms < JUST_MS) ||
           (raft_last_index(s->o.raft) < FEW_ENTRIES &&
            db_bytes(s->parts.db) < FEW_BYTES);
}

/* Neither a reboot nor a supervisor decides that it goes on alone.  Once its operator has,
 * it is not asked again. */
void standing_disown(struct standing *s, const char *why)
{
    struct why cause;

    publish_disowned(s, why);
    publish_new_database(s);
    if (smallfile_save(s->o.node->io, s->o.node->data_dir, DISOWNED, why, &cause))
        logger_warn(s->o.node->logger, "store", "%s", cause.text);
    else
        (void)!identity_forget(s->o.node->io, s->o.node->data_dir, FOUNDED_ID, NULL);
}

/* If nobody has called since it founded its cluster, somebody still may. */
static void directory_recall_founded(struct standing *s)
{
    uint64_t id;
    enum err e = identity_load(s->o.node->io, s->o.node->data_dir, FOUNDED_ID, &id, NULL);

    s->founded = e == ERR_CORRUPT || (!e && id != 0 && id == s->identity->cluster_id);
}

/* What an earlier run found out.  fresh: an empty directory since. */
static enum err directory_recall_disowned(struct standing *s, bool fresh, struct why *why)
{
    enum { TEXT_MAX = 720 };
    char text[TEXT_MAX + SMALLFILE_SUM_BYTES];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e;

    if (fresh) return identity_forget(s->o.node->io, s->o.node->data_dir, DISOWNED, why);
    e = smallfile_load(&f, s->o.node->io, s->o.node->data_dir, DISOWNED, why);
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e && e != ERR_CORRUPT) return e;
    const char *reason = e ? "is a member of another cluster, as the file " DISOWNED
                             " in its data directory says"
                           : text;

    logger_error(s->o.node->logger, "cluster", "this node %.700s", reason);
    publish_disowned(s, reason);
    return ERR_OK;
}

/* Only until its next snapshot can the leader tell again what this follows from. */
void directory_keep_has_more(struct standing *s, uint64_t origin)
{
    struct why why;

    if (origin == s->has_more_than) return;
    s->has_more_than = origin;
    if (identity_save(s->o.node->io, s->o.node->data_dir, HAS_MORE_THAN, origin, &why))
        logger_warn(s->o.node->logger, "store", "%s", why.text);
}

enum err standing_set_cluster_id(struct standing *s, uint64_t id, struct why *why)
{
    struct net_identity who = {.cluster_id = id,
                               .node_id = s->o.node->id,
                               .address = s->o.node->raft_addr,
                               .software = s->o.node->version};
    enum err e = blame_forget_last(s->parts.blame, why);

    if (!e) e = belong_to(s->o.node->io, s->o.node->data_dir, id, why);
    if (!e && s->parts.net) e = net_set_identity(s->parts.net, &who, why);
    if (!e) s->identity->cluster_id = id;
    return e;
}

enum err directory_load(struct standing *s, bool fresh, struct why *why)
{
    directory_recall_place(s);
    enum err e = directory_recall_disowned(s, fresh, why);
    if (e) return e;
    directory_recall_founded(s);
    if (!fresh && identity_load(s->o.node->io, s->o.node->data_dir, HAS_MORE_THAN,
                                &s->has_more_than, NULL))
        s->has_more_than = 0;
    return ERR_OK;
}
