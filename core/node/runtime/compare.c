/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/compare.h"

#include "core/base/list.h"
#include "core/db/engine/content_check.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/internal.h"
#include "core/node/runtime/past.h"
#include "core/node/startup/identity.h"

#define CONTENT_CHECKED "content-checked"

void compare_init(struct node *n)
{
    uint64_t checked = 0;

    /* The lowest bit marks data that is older than directory IDs (identity_draw_directory()),
     * whichever release converted it. */
    if (n->o.upgraded_from == 0 || (atomic_load(&n->directory) & 1) == 0) return;
    n->compare.due =
        identity_load(n->o.io, n->o.data_dir, CONTENT_CHECKED, &checked, NULL) ||
        checked == 0;
}

static void compare_on_settled(struct request *request)
{
    struct compare *c = LIST_ITEM(request, struct compare, request.base);

    blob_unref(c->request.write.request);
    atomic_store(&c->proposing, false);
}

void compare_consider(struct node *n)
{
    struct compare *c = &n->compare;

    if (!c->due || atomic_load(&c->proposing)) return;
    if (content_check_applied(n->db)) {
        c->due = false;
        /* If this fails, the check is repeated after the next start. */
        (void)!identity_save(n->o.io, n->o.data_dir, CONTENT_CHECKED, 1, NULL);
        return;
    }
    /* Once a term: a proposal that timed out may still be scanning. */
    if (raft_role(n->raft) != RAFT_LEADER || c->term == raft_term(n->raft) ||
        !atomic_load(&n->caught_up) || elder_rules(n) < DB_RULES_CONTENT_CHECK)
        return;
    c->request = (struct request_query){.base.settled = compare_on_settled,
                                        .write.request = content_check_payload()};
    if (c->request.write.request == NULL) return;
    c->term = raft_term(n->raft);
    atomic_store(&c->proposing, true);
    logger_info(
        n->o.logger, "store",
        "comparing the contents of all replicas once after the upgrade; writes wait "
        "for one scan of the database");
    past_tell(n, &c->request.base);
}
