/* SPDX-License-Identifier: MIT */
/*
 * What the files that make a node run call of one another; each function is described
 * where it stands.  Node thread, or whoever opens and closes the node, unless it says otherwise.
 */
#ifndef CORE_NODE_PARTS_H
#define CORE_NODE_PARTS_H

#include "core/node/repair/heal.h"
#include "core/node/runtime/internal.h"

/* lanes.c */
void node_stop_wal(struct node *n);
void node_on_damaged(void *arg, const char *what);
void node_run_own_jobs(struct node *n);
void node_after_turn(struct node *n);
void node_deliver_all(struct node *n, struct mail *m);
void node_port_to_wal(void *host, struct wal_job *job);
void node_port_to_apply(void *host, struct apply_job *job);
MUST_USE enum err node_new_lanes(struct node *n, struct why *why);
MUST_USE enum err node_new_loop(struct node *n, struct why *why);

/* publish.c */
void node_publish(struct node *n);
const char *node_address_of(const struct node *n, const char *id);
void node_publish_view(struct node *n);
void node_set_unsound(struct node *n, bool unsound, const char *why);

/* directory.c */
void node_correct_own_address(struct node *n);
/* Is it a copy that no leader has seen yet (raft_restore_unproven())? */
void node_recall_place(struct node *n);
/* Whenever something has changed under a leader. */
void node_take_place(struct node *n);
void node_port_forgotten(void *host);
void node_recall_founded(struct node *n);
/* It has more than the leader whose data have that origin; 0: than none.  Over restarts. */
void node_keep_has_more(struct node *n, uint64_t origin);
void node_recall_has_more(struct node *n);
MUST_USE enum err node_recall_disowned(struct node *n, bool fresh, struct why *why);

/* recovered.c */
void node_recall_recovered(struct node *n);
/* Has it gone over to another cluster than its snapshot, of these members, says? */
bool node_has_gone_over(const struct node *n, const struct raft_config *c);
void node_close_recovered(struct node *n);
/* Somebody of another cluster has called. */
void node_meet_recovered(struct node *n, const struct net_hello *peer);
/* m is from a leader.  False: its data must not replace what is here. */
bool node_may_take_over(struct node *n, const struct raft_message *m);

/* majority.c */
void node_look_for_majority(struct node *n);
/* That node leads, and is not followed: raft_is_of_the_past(). */
void node_met_other_history(struct node *n, const char *id);
uint64_t node_majority_deadline_ms(const struct node *n); /* for the next look */

/* admit.c */
MUST_USE enum err node_open_net(struct node *n, struct why *why);

/* ports.c */
extern const struct member_ports node_member_ports;
extern const struct heal_ports node_heal_ports;

#endif
