/* SPDX-License-Identifier: MIT */
/* withdraw: ends the waits of cancelled requests on an otherwise idle node thread. */
#ifndef CORE_NODE_RUNTIME_WITHDRAW_H
#define CORE_NODE_RUNTIME_WITHDRAW_H

struct node;
struct request;

/* Any thread, after setting request.interrupted. Out of memory, the next tick ends them. */
void withdraw_cancelled(struct node *n);

/* Any thread, for a request in the activity list. If it is cancelled, and is a retry of the
 * running write, that write is cancelled too. */
void withdraw_first_attempt(struct node *n, const struct request *q);

#endif
