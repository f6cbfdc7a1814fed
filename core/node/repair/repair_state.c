/* SPDX-License-Identifier: MIT */
#include "core/node/repair/repair_state.h"

#include "core/base/err.h"

#ifndef REPAIR_RULE
#define REPAIR_RULE(name) true
#endif

static struct repair_action repair_do(enum repair_action_kind kind)
{
    return (struct repair_action){.kind = kind};
}

static void repair_need_salvage(struct repair_state *r)
{
    if (r->salvage == REPAIR_SALVAGE_UNKNOWN && REPAIR_RULE("salvage"))
        r->salvage = REPAIR_SALVAGE_NEEDED;
}

/* --- faults --------------------------------------------------------------------------- */

/* What a fault shows about the node's own snapshot and log. */
enum repair_source { SOURCE_AS_KNOWN, SOURCE_USABLE, SOURCE_USELESS };

/* All nodes may meet a transient fault at once, and then none has a snapshot to send. So the node
 * also retries its own. */
static struct repair_action repair_begin(struct repair_state *r,
                                         const struct repair_event *e,
                                         enum repair_source source, bool is_transient)
{
    if (source != SOURCE_AS_KNOWN) r->is_exhausted = source == SOURCE_USELESS;
    bool has_only_retry = is_transient && e->is_alone && REPAIR_RULE("retry-alone");

    if ((!r->is_exhausted && REPAIR_RULE("own-data-first")) || has_only_retry) {
        r->phase = REPAIR_REBUILD_DUE;
        return repair_do(REPAIR_REBUILD);
    }
    r->phase = REPAIR_REQUESTING;
    return (struct repair_action){.kind = e->is_alone ? REPAIR_EXIT : REPAIR_REQUEST,
                                  .retries =
                                      is_transient && REPAIR_RULE("retry-transient")};
}

static struct repair_action repair_on_apply_error(struct repair_state *r,
                                                  const struct repair_event *e)
{
    /* A rebuild applies entries one by one, which locates the entry. After a crash, each start has
     * been a rebuild already. */
    enum repair_source source = e->error == REPAIR_ERROR_RESOURCES || e->is_unlocated
                                    ? SOURCE_USABLE
                                : e->crashes ? SOURCE_USELESS
                                             : SOURCE_AS_KNOWN;

    return repair_begin(r, e, source, !e->crashes && e->error != REPAIR_ERROR_TOO_NEW);
}

static struct repair_action repair_on_log_error(struct repair_state *r,
                                                const struct repair_event *e)
{
    bool is_transient = e->error == REPAIR_ERROR_IO || e->error == REPAIR_ERROR_RESOURCES;

    return repair_begin(r, e, is_transient ? SOURCE_AS_KNOWN : SOURCE_USELESS,
                        is_transient);
}

static struct repair_action repair_on_dispute(struct repair_state *r)
{
    if (r->divergence == REPAIR_AGREED) r->divergence = REPAIR_DISPUTED;
    if (r->phase != REPAIR_SOUND || (r->is_exhausted && REPAIR_RULE("recheck-once")))
        return repair_do(REPAIR_NOTHING);
    r->phase = REPAIR_RECHECK_DUE;
    return repair_do(REPAIR_RECHECK);
}

/* --- progress ------------------------------------------------------------------------- */

/* The confirmed index may precede the skipped entry, so a trial continues. */
static void repair_confirm(struct repair_state *r)
{
    *r = (struct repair_state){.is_on_trial = r->is_on_trial};
}

static struct repair_action repair_on_snapshot(struct repair_state *r,
                                               const struct repair_event *e)
{
    if (!repair_is_rebuilding(r)) return repair_do(REPAIR_NOTHING);
    if (e->kind == REPAIR_ON_SNAPSHOT_READ) {
        r->is_exhausted = REPAIR_RULE("rebuild-once");
        return repair_do(e->is_trusted ? REPAIR_DISTRUST : REPAIR_NOTHING);
    }
    r->is_exhausted =
        e->error != REPAIR_ERROR_RESOURCES || !REPAIR_RULE("await-resources");
    if (!repair_is_recheck(r) || !REPAIR_RULE("keep-last-copy"))
        return repair_begin(r, e, SOURCE_AS_KNOWN, false);
    r->phase = REPAIR_SOUND;
    return repair_do(REPAIR_KEEP);
}

static struct repair_action repair_on_caught_up(struct repair_state *r,
                                                const struct repair_event *e)
{
    if (!repair_is_catching_up(r)) return repair_do(REPAIR_NOTHING);
    r->phase = REPAIR_SOUND;
    if (e->is_alone) repair_confirm(r);
    return (struct repair_action){.kind = REPAIR_SERVE, .is_confirmed = e->is_alone};
}

static struct repair_action repair_dispatch(struct repair_state *r,
                                            const struct repair_event *e)
{
    switch (e->kind) {
    case REPAIR_ON_DIVERGENCE:
        r->divergence = REPAIR_DIVERGED;
        if (e->follows_sole_voter) repair_need_salvage(r);
        return repair_begin(r, e, SOURCE_AS_KNOWN, false);
    case REPAIR_ON_DISPUTE: return repair_on_dispute(r);
    case REPAIR_ON_CORRUPTION:
        if (r->phase != REPAIR_SOUND || !e->is_trusted) break;
        return repair_begin(r, e, SOURCE_USABLE, false);
    case REPAIR_ON_NO_SNAPSHOT: return repair_begin(r, e, SOURCE_USELESS, false);
    case REPAIR_ON_LOG_ERROR: return repair_on_log_error(r, e);
    case REPAIR_ON_APPLY_ERROR: return repair_on_apply_error(r, e);
    case REPAIR_ON_ABANDONED_ENTRY:
        return repair_begin(r, e, e->is_in_snapshot ? SOURCE_USABLE : SOURCE_USELESS,
                            true);
    case REPAIR_ON_SKIPPED_ENTRY: return repair_begin(r, e, SOURCE_USABLE, false);
    case REPAIR_ON_SUPERSEDED:
        r->divergence = REPAIR_DIVERGED;
        if (e->is_forked) repair_need_salvage(r);
        return repair_begin(r, e, SOURCE_USELESS, false);
    case REPAIR_ON_RETRY_TIMER:
        if (r->phase != REPAIR_REQUESTING) break;
        r->phase = REPAIR_REBUILD_DUE;
        return repair_do(REPAIR_RETRY);
    case REPAIR_ON_REBUILD_STARTED:
        if (repair_is_due(r))
            r->phase = repair_is_recheck(r) ? REPAIR_RECHECKING : REPAIR_REBUILDING;
        break;
    case REPAIR_ON_SNAPSHOT_READ:
    case REPAIR_ON_SNAPSHOT_ERROR: return repair_on_snapshot(r, e);
    case REPAIR_ON_RESTORED:
        if (r->phase == REPAIR_SOUND || (!e->is_trusted && REPAIR_RULE("later-fault")))
            break;
        r->phase = repair_is_recheck(r) ? REPAIR_RECHECK_CATCHING_UP : REPAIR_CATCHING_UP;
        return repair_do(REPAIR_CATCH_UP);
    case REPAIR_ON_CAUGHT_UP: return repair_on_caught_up(r, e);
    case REPAIR_ON_CONFIRMED:
        if (r->phase != REPAIR_SOUND && REPAIR_RULE("confirm-when-sound")) break;
        repair_confirm(r);
        return (struct repair_action){.is_confirmed = true};
    case REPAIR_ON_TRIAL_BEGUN: r->is_on_trial = true; break;
    case REPAIR_ON_TRIAL_ENDED: r->is_on_trial = false; break;
    case REPAIR_ON_OTHERS_SKIPPED:
        r->is_exhausted = true;
        repair_need_salvage(r);
        break;
    case REPAIR_ON_OUTVOTED: repair_need_salvage(r); break;
    case REPAIR_ON_SAVED: r->salvage = REPAIR_SALVAGE_SAVED; break;
    case REPAIR_EVENT_KINDS: break;
    }
    return repair_do(REPAIR_NOTHING);
}

struct repair_action repair_next(struct repair_state *r, struct repair_event event)
{
    struct repair_action action = repair_dispatch(r, &event);

    CHECK(r->phase != REPAIR_REQUESTING || r->is_exhausted ||
          !REPAIR_RULE("own-data-first"));
    CHECK(!repair_is_recheck(r) || r->divergence != REPAIR_AGREED);
    CHECK(action.kind != REPAIR_EXIT || event.is_alone);
    CHECK(!action.is_confirmed || r->phase == REPAIR_SOUND);
    return action;
}

bool repair_needs_successor(const struct repair_state *r, struct repair_event now,
                            bool has_waited)
{
    if (now.is_alone || repair_is_recheck(r)) return false;
    return !now.is_trusted || repair_is_catching_up(r) || (r->is_on_trial && has_waited);
}

enum repair_copy repair_copy_wanted(const struct repair_state *r, struct repair_event now,
                                    enum repair_membership membership)
{
    if (r->salvage == REPAIR_SALVAGE_SAVED) return REPAIR_COPY_NONE;
    if (r->salvage == REPAIR_SALVAGE_NEEDED || now.is_forked) return REPAIR_COPY_SURE;
    /* Usually by its own fault, but a majority may have returned to old disk images. */
    if (r->divergence == REPAIR_DIVERGED && REPAIR_RULE("save-diverged"))
        return REPAIR_COPY_IN_DOUBT;
    if (!now.is_trusted) return REPAIR_COPY_NONE;
    if (r->divergence == REPAIR_DISPUTED) return REPAIR_COPY_IN_DOUBT;
    if (membership == REPAIR_NOT_LISTED) return REPAIR_COPY_NONE;
    /* A sole voter has never had another leader. A removal looks like a leader that never knew the node. */
    if (now.is_alone) return REPAIR_COPY_SURE;
    return membership == REPAIR_DROPPED ? REPAIR_COPY_IN_DOUBT : REPAIR_COPY_NONE;
}
