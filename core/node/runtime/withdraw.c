/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/withdraw.h"

#include <stdlib.h>

#include "core/node/runtime/internal.h"

static void withdraw_deliver(struct mail *m, void *node)
{
    struct node *n = node;

    free(m);
    member_tick(n->member, node_now_ms(n));
}

void withdraw_cancelled(struct node *n)
{
    struct mail *m = calloc(1, sizeof *m);

    if (m && !node_post(n, m, withdraw_deliver)) free(m);
}
