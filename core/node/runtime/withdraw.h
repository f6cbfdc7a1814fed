/* SPDX-License-Identifier: MIT */
/* withdraw: ends the waits of cancelled requests on an otherwise idle node thread. */
#ifndef CORE_NODE_RUNTIME_WITHDRAW_H
#define CORE_NODE_RUNTIME_WITHDRAW_H

struct node;

/* Any thread, after setting request.interrupted. Out of memory, the next tick ends them. */
void withdraw_cancelled(struct node *n);

#endif
