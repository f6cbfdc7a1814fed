/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/original.h"

#include <event2/event.h>
#include <stdio.h>
#include <string.h>

#include "core/cluster/membership/confirm.h"
#include "core/net/rpc/net.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

enum { ANSWER_MS = 1000 };

struct look {
    struct event_base *base;
    bool there;
};

static void original_on_answer(void *arg, const struct why *why)
{
    struct look *l = arg;

    l->there = why->code == ERR_OK;
    event_base_loopbreak(l->base);
}

/* By a net of its own, for the node's thread does not run yet: nobody answers here. */
static bool original_is_there(const char *id, const char *addr, uint64_t directory,
                              struct tls *tls)
{
    struct look l = {.base = event_base_new()};
    struct net_options no = {.base = l.base, .tls = tls};
    struct confirm_options co = {.id = id,
                                 .addr = addr,
                                 .directory = directory,
                                 .timeout_ms = ANSWER_MS,
                                 .done = original_on_answer,
                                 .arg = &l};
    struct confirm *c = NULL;
    struct net *net = NULL;

    if (l.base && net_new(&net, &no, NULL) == ERR_OK) {
        co.net = net;
        if (confirm_start(&c, &co, NULL) == ERR_OK) event_base_dispatch(l.base);
    }
    confirm_free(c);
    net_free(net);
    if (l.base) event_base_free(l.base);
    return l.there;
}

enum err original_look(struct node *n, const char *id, const char *raft_addr,
                       struct tls *tls, struct why *why)
{
    const struct raft_member *me;
    char addr[RAFT_ADDR_MAX + 1] = "";
    uint64_t directory = 0;
    struct node_progress mine;
    struct raft_config c;

    if (state_members(node_state(n), &c) != ERR_OK) return ERR_OK;
    me = raft_config_find(&c, id);
    if (me) {
        snprintf(addr, sizeof addr, "%s", me->addr);
        directory = me->directory;
    }
    raft_config_fini(&c);
    node_progress(n, &mine);
    if (!raft_same_directory(directory, mine.directory) || directory == 0)
        directory = mine.directory;
    if (addr[0] == '\0' || directory == 0 || strcmp(addr, raft_addr) == 0) return ERR_OK;
    if (!original_is_there(id, addr, directory, tls))
        return standing_move(node_standing(n), why);
    return why_set(why, ERR_CONFLICT,
                   "this data directory is a copy of the one that node %.60s uses at "
                   "%.100s. To move that node here, stop it, and copy its directory "
                   "again. Otherwise move this one aside. To add a member to its "
                   "cluster, start with an empty directory and -join %.100s. To have a "
                   "cluster of its own, start with an empty directory and load a backup",
                   id, addr, addr);
}
