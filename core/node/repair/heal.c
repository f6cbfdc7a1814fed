/* SPDX-License-Identifier: MIT */
#include "core/node/repair/heal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/doc.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/mutation.h"
#include "core/fsm/apply/blame.h"
#include "core/node/repair/jury.h"
#include "core/fsm/apply/skip.h"
#include "core/node/repair/repair_state.h"
#include "core/node/repair/standstill.h"
#include "core/node/startup/identity.h"
#include "core/raft/snapshot/snapshot.h"

enum {
    ROUND_MS = 100,        /* between two questions to the jury, at least */
    LOOK_MS = 50,          /* between two looks whether something has ended */
    ASK_MS = 2000,         /* between two requests for a snapshot, at first */
    ROOM_MS = 10000,       /* between two attempts without room, at most */
    REREAD_MS = 5000,      /* until it looks whether its disk is well again, at least */
    PAUSE_MAX_MS = 300000, /* between two attempts to heal, at most */
    WELL_AGAIN_MS = 600000 /* after which it begins with short pauses once more */
};

struct heal {
    struct heal_options o;
    struct repair_state repair;
    char why[700];
    bool left;           /* heal_has_left() */
    bool may_keep;       /* there may be an old database file */
    uint64_t vouched_to; /* a majority has the same up to here */
    uint64_t source; /* of its data, while that is an unconfirmed copy (jury.h); else 0 */
    uint64_t copied_to;    /* hashes before this index are not of that copy */
    uint64_t until;        /* what is wrong is not after this entry */
    uint64_t next_ms;      /* when to go on */
    uint64_t caught_up_ms; /* it has all that is to be confirmed; 0 = not yet */
    uint64_t
        reread_ms; /* REPAIR_REQUESTING: when to try again what this node has itself */
    uint32_t attempts;
    uint64_t healed_ms;
    uint64_t differences; /* times that it had other data than the majority */

    uint64_t leader_term, leader_ms; /* the newest leader's, and since when it is known */
    uint64_t place;                  /* a follower's: the leader asks about */
    uint64_t told_trust;             /* applier_trust() when this node told a hash last */
    struct jury jury;
    uint64_t led_term, led_ms;     /* that the jury is of, and since when */
    char doubted[RAFT_ID_MAX + 1]; /* who is to look at its own data; "" = nobody */
    bool split_told;
    struct standstill standstill; /* of led_term, too */
    uint64_t stopped;    /* at an entry that ends whoever tries it; 0: not, or it may have
                         been applied before */
    uint64_t applied_to; /* before the database was last given up */
    uint64_t skip_ms;    /* when to try again to skip it */
    uint64_t lacked_at;  /* there was no room to apply this entry alone; 0: there was */
};

enum err heal_new(struct heal **out, const struct heal_options *o, struct why *why)
{
    struct heal *h = calloc(1, sizeof *h);

    if (h == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    h->o = *o;
    h->may_keep = true; /* from a run that was cut short */
    (void)!identity_load(o->io, o->data_dir, COPIED_FROM, &h->source, NULL);
    *out = h;
    return ERR_OK;
}

void heal_free(struct heal *h)
{
    free(h);
}

bool heal_is_sound(const struct heal *h)
{
    return repair_is_sound(&h->repair, applier_is_trusted(h->o.applier));
}

const char *heal_why(const struct heal *h)
{
    return h->why[0] || !h->repair.is_on_trial
               ? h->why
               : "was set to skip an entry, and serves nothing until a majority has the "
                 "same data: start the other voters, and see "
                 "docs/guides/runbooks/overload.md#poison-entry";
}

static bool heal_leads(const struct heal *h)
{
    return raft_role(h->o.raft) == RAFT_LEADER;
}

bool heal_is_split(const struct heal *h)
{
    return h->split_told && heal_leads(h) && h->led_term == raft_term(h->o.raft);
}

bool heal_needs_snapshot(const struct heal *h)
{
    return h->repair.phase == REPAIR_REQUESTING && h->repair.is_exhausted;
}

void heal_figures(const struct heal *h, struct doc *into)
{
    doc_add_bool(into, "healing", !heal_is_sound(h));
    doc_add_uint(into, "differences", h->differences);
    doc_add_bool(into, "split", heal_is_split(h));
}

/* Nobody else can lead, or be asked. */
static bool heal_is_alone(const struct heal *h)
{
    const struct raft_config *c = raft_config(h->o.raft);
    const struct raft_member *me = raft_config_find(c, h->o.id);

    if (raft_is_forked(h->o.raft)) return false; /* somebody else does lead */
    return c->n == 0 || (me && me->voter && raft_config_voters(c) == 1);
}

/* --- becoming unsound, and sound again -------------------------------------------- */

static uint64_t heal_pause_ms(const struct heal *h)
{
    uint64_t ms = h->attempts == 0 ? 0 : UINT64_C(1000) << (h->attempts & 31);

    return ms < PAUSE_MAX_MS ? ms : PAUSE_MAX_MS;
}

/* On the disk, in memory or among open files (ERR_BUSY, as of whatever else keeps a file
 * from being opened).  What this node has itself will do once there is some. */
static bool heal_lacks_room(const struct why *why)
{
    return why->code == ERR_NO_SPACE || why->code == ERR_NOMEM || why->code == ERR_BUSY;
}

/* It may be there any moment, or the disk be well on which all waits. */
static void heal_try_soon(struct heal *h, const struct why *why, uint64_t now_ms)
{
    bool soon = heal_lacks_room(why) || (why->code == ERR_IO && heal_is_alone(h));

    if (soon && h->next_ms > now_ms + ROOM_MS) h->next_ms = now_ms + ROOM_MS;
}

/* An outage of shared storage leaves no voter with a snapshot to send. */
static void heal_retry_if_unreadable(struct heal *h, const struct why *why)
{
    if (io_was_unreadable(why)) h->reread_ms = h->next_ms + REREAD_MS;
}

/* The newest entry that certainly was applied here. */
static uint64_t heal_applied_to(const struct heal *h)
{
    uint64_t last, term;

    blame_last(h->o.blame, &last, &term);
    if (raft_term_of(h->o.raft, last) != term) last = 0;
    return MAX(MAX(last, h->applied_to), applier_index(h->o.applier));
}

/* Nothing of the database is used any more. */
static void heal_distrust(struct heal *h, uint64_t now_ms)
{
    h->may_keep = true;
    h->vouched_to = 0;
    h->applied_to = heal_applied_to(h);
    applier_distrust(h->o.applier);
    member_hold(h->o.member);
    member_reluctant(h->o.member, !repair_is_recheck(&h->repair) && !heal_is_alone(h),
                     now_ms);
    h->o.ports->changed(h->o.host);
}

/* Then its majority is one node's word against another's. */
static bool heal_follows_only_voter(const struct heal *h)
{
    return !heal_is_alone(h) && raft_config_voters(raft_config(h->o.raft)) == 1;
}

/* An event with the facts of this moment. why may be NULL. */
static struct repair_event heal_event(const struct heal *h, enum repair_event_kind kind,
                                      const struct why *why)
{
    return (struct repair_event){.kind = kind,
                                 .error = !why                   ? REPAIR_ERROR_LASTING
                                          : heal_lacks_room(why) ? REPAIR_ERROR_RESOURCES
                                          : why->code == ERR_IO  ? REPAIR_ERROR_IO
                                                                 : REPAIR_ERROR_LASTING,
                                 .is_alone = heal_is_alone(h),
                                 .follows_sole_voter = heal_follows_only_voter(h),
                                 .is_forked = raft_is_forked(h->o.raft),
                                 .is_trusted = applier_is_trusted(h->o.applier)};
}

/* Schedules the next attempt. The fault is not after index. */
static void heal_plan_attempt(struct heal *h, uint64_t index, uint64_t now_ms)
{
    if (index > h->until) h->until = index;
    h->next_ms = now_ms + heal_pause_ms(h);
    h->attempts++;
}

static void heal_begin(struct heal *h, struct repair_action action, uint64_t index,
                       uint64_t now_ms)
{
    heal_plan_attempt(h, index, now_ms);
    h->reread_ms = action.retries ? h->next_ms + REREAD_MS : UINT64_MAX;
    if (action.kind != REPAIR_REBUILD) snapshot_distrust(h->o.store);
    heal_distrust(h, now_ms);
    if (action.kind == REPAIR_EXIT) {
        struct why why;

        (void)why_set(&why, ERR_CORRUPT,
                      "this node %.430s; see docs/guides/runbooks/corruption.md before "
                      "you remove anything",
                      h->why);
        h->o.ports->give_up(h->o.host, &why);
        return;
    }
    logger_warn(h->o.logger, "store", "this node %s; %s", h->why,
                action.kind == REPAIR_REQUEST
                    ? "it requests a snapshot from the leader"
                    : "its database is rebuilt from its own newest snapshot and log");
}

static void heal_begin_recheck(struct heal *h, uint64_t index, uint64_t now_ms)
{
    snprintf(h->why, sizeof h->why,
             "has other data than another voter at index %" PRIu64
             ", and no majority agrees on the data",
             index);
    logger_warn(h->o.logger, "store",
                "this node %s; its database is rebuilt from its own newest snapshot and "
                "log, to see whether that makes a difference",
                h->why);
    heal_plan_attempt(h, index, now_ms);
}

static void heal_end(struct heal *h, uint64_t now_ms)
{
    h->why[0] = '\0';
    h->healed_ms = now_ms;
    member_reluctant(h->o.member, false, now_ms);
    logger_info(h->o.logger, "store",
                "the database has been rebuilt and is in use again at index %" PRIu64,
                applier_index(h->o.applier));
    h->o.ports->changed(h->o.host);
}

/* Runs the state machine, and performs its action. For a fault, h->why describes it, and it is
 * not after index. */
static enum repair_action_kind heal_step(struct heal *h, struct repair_event event,
                                         uint64_t index, uint64_t now_ms)
{
    if (h->repair.phase == REPAIR_SOUND && now_ms - h->healed_ms > WELL_AGAIN_MS)
        h->attempts = 0;
    struct repair_action action = repair_next(&h->repair, event);

    if (action.is_confirmed) {
        h->until = 0;
        if (h->may_keep) applier_drop_kept(h->o.applier);
        h->may_keep = false;
    }
    switch (action.kind) {
    case REPAIR_REBUILD:
    case REPAIR_REQUEST:
    case REPAIR_EXIT: heal_begin(h, action, index, now_ms); break;
    case REPAIR_RECHECK: heal_begin_recheck(h, index, now_ms); break;
    case REPAIR_RETRY:
        h->attempts++;
        h->next_ms = now_ms;
        break;
    case REPAIR_DISTRUST: heal_distrust(h, now_ms); break;
    case REPAIR_KEEP: h->why[0] = '\0'; break;
    case REPAIR_CATCH_UP: h->caught_up_ms = 0; break;
    case REPAIR_SERVE: heal_end(h, now_ms); break;
    case REPAIR_NOTHING:
    case REPAIR_ACTION_KINDS: break;
    }
    return action.kind;
}

/* For an event that needs no further facts. */
static enum repair_action_kind heal_on(struct heal *h, enum repair_event_kind kind,
                                       uint64_t index, uint64_t now_ms)
{
    return heal_step(h, heal_event(h, kind, NULL), index, now_ms);
}

/* For evidence, which causes no action. */
static void heal_record(struct heal *h, enum repair_event_kind kind)
{
    CHECK(repair_next(&h->repair, heal_event(h, kind, NULL)).kind == REPAIR_NOTHING);
}

/* --- an entry that nobody gets past ------------------------------------------------ */

static void heal_skip(struct heal *h, uint64_t now_ms)
{
    uint64_t index = h->stopped;

    if (now_ms < h->skip_ms) return;
    h->skip_ms = now_ms + ROOM_MS;
    if (!h->o.ports->skip(h->o.host, index, true)) return;
    h->stopped = 0;
    snprintf(h->why, sizeof h->why,
             "skips entry %" PRIu64 " for good, at which every voter had to stop", index);
    heal_on(h, REPAIR_ON_SKIPPED_ENTRY, index, now_ms);
    h->next_ms = now_ms;
}

/* True: it was, and is skipped now. */
static bool heal_skip_if_all_stopped(struct heal *h, uint64_t now_ms)
{
    const struct raft_config *c = raft_config(h->o.raft);

    if (h->stopped == 0 || !heal_leads(h)) return false;
    standstill_hear(&h->standstill, c, h->o.id, h->stopped);
    if (standstill_at(&h->standstill, h->o.raft, h->stopped)) heal_skip(h, now_ms);
    return h->stopped == 0;
}

/* What a majority has gone past this node need not try.  If it cannot be written, that is
 * no worse than not to have heard of it.  But what it has applied was acknowledged, and is in
 * no other database: that is copied, and replaced by the leader's snapshot. */
static void heal_hear_skipped(struct heal *h, const struct raft_message *m,
                              uint64_t now_ms)
{
    for (size_t i = 0; i < m->n_skipped && now_ms >= h->skip_ms; i++) {
        uint64_t index = m->skipped[i];

        if (skips_has(h->o.skips, index, 0)) continue;
        if (index > raft_snapshot_index(h->o.raft) && index <= heal_applied_to(h))
            heal_record(h, REPAIR_ON_OTHERS_SKIPPED);
        else if (m->type == RAFT_MSG_APPEND && !h->o.ports->skip(h->o.host, index, false))
            h->skip_ms = now_ms + ROOM_MS;
    }
}

/* Does it pass over an entry of its log, and has no majority said that it does the same? */
static bool heal_skips_unvouched(const struct heal *h)
{
    const struct skips *s = h->o.skips;

    for (size_t i = 0; s && i < s->n && !heal_is_alone(h); i++) {
        uint64_t index = s->at[i].index, term = raft_term_of(h->o.raft, index);

        if (index > raft_snapshot_index(h->o.raft) && index > h->vouched_to && term &&
            skips_has(s, index, term))
            return true;
    }
    return false;
}

void heal_begin_trial(struct heal *h)
{
    if (!heal_skips_unvouched(h)) return;
    heal_record(h, REPAIR_ON_TRIAL_BEGUN);
    logger_info(h->o.logger, "store", "this node %s", heal_why(h));
    h->o.ports->changed(h->o.host);
}

bool heal_is_on_trial(const struct heal *h)
{
    return h->repair.is_on_trial;
}

/* The newest that the receiver may still come to.  An operator may have told this node
 * alone to skip one (skip.h), so it spreads only what a majority agrees with.  The offer of a
 * snapshot names those that the log has no more, and nobody skips them for that. */
static void heal_tell_skipped(const struct heal *h, struct raft_message *m)
{
    const struct skips *s = h->o.skips;

    for (size_t i = s ? s->n : 0; i-- > 0 && m->n_skipped < RAFT_SKIPPED_MAX;) {
        uint64_t index = s->at[i].index;

        if (index < raft_first_index(h->o.raft)
                ? m->type == RAFT_MSG_SNAPSHOT
                : index <= h->vouched_to &&
                      skips_has(s, index, raft_term_of(h->o.raft, index)))
            m->skipped[m->n_skipped++] = index;
    }
}

/* --- opinions --------------------------------------------------------------------- */

uint64_t heal_source_of(const struct heal *h, uint64_t index)
{
    if (h->vouched_to >= index || mutation_made(NODE_MUT_COPY_IS_WITNESS)) return 0;
    return h->source ? h->source : jury_source(h->o.id);
}

void heal_will_copy(struct heal *h, uint64_t index, uint64_t source)
{
    if (source == 0) return;
    h->source = source;
    h->copied_to = index;
}

/* If the file cannot be removed, the next start finds it and is confirmed again. */
static void heal_forget_source(struct heal *h)
{
    h->source = 0;
    (void)!identity_forget(h->o.io, h->o.data_dir, COPIED_FROM, NULL);
}

/* A majority has that hash at index. */
static void heal_compare(struct heal *h, uint64_t index, uint64_t hash, uint64_t now_ms)
{
    bool trusted = applier_is_trusted(h->o.applier); /* first: it may become so now */
    uint64_t mine = applier_hash_at(h->o.applier, index);

    if (index == 0 || hash == 0 || mine == 0 || !trusted) return;
    if (mine == hash && index > h->vouched_to) h->vouched_to = index;
    if (mine == hash && h->source && index >= h->copied_to) heal_forget_source(h);
    if (mine != hash) {
        snprintf(h->why, sizeof h->why,
                 "has other data than the majority at index %" PRIu64, index);
        h->differences++;
        heal_on(h, REPAIR_ON_DIVERGENCE, index, now_ms);
    } else if (index >= h->until) {
        heal_on(h, REPAIR_ON_CONFIRMED, index, now_ms);
    }
}

static void heal_no_majority(struct heal *h, uint64_t now_ms)
{
    const struct raft_config *c = raft_config(h->o.raft);
    const struct raft_member *next = jury_next(&h->jury, c, h->o.id);

    h->doubted[0] = '\0';
    if (next && strcmp(next->id, h->o.id) == 0) {
        heal_on(h, REPAIR_ON_DISPUTE, h->jury.place, now_ms);
    } else if (next) {
        snprintf(h->doubted, sizeof h->doubted, "%s", next->id);
    } else if (!h->split_told) {
        h->split_told = true;
        logger_error(h->o.logger, "store",
                     "the voters do not have the same data at index %" PRIu64
                     ", each has rebuilt its database from its own snapshot and log, and "
                     "no majority agrees on the data: keep all data directories, and see "
                     "docs/guides/runbooks/corruption.md#divergence",
                     h->jury.place);
    }
}

static void heal_decide(struct heal *h, uint64_t now_ms)
{
    switch (jury_decide(&h->jury, raft_config(h->o.raft), h->o.patience_ms, now_ms)) {
    case JURY_OPEN: break;
    case JURY_AGREED:
        h->doubted[0] = '\0';
        h->split_told = false;
        heal_compare(h, h->jury.agreed_index, h->jury.agreed_hash, now_ms);
        break;
    case JURY_SILENT: h->doubted[0] = '\0'; break;
    case JURY_SPLIT: heal_no_majority(h, now_ms); break;
    }
}

/* What this node has at place.  *hash 0: it takes back what it told, which was of a
 * database that has been made anew since.  False: it has nothing to tell. */
static bool heal_opinion(struct heal *h, uint64_t place, uint64_t *hash)
{
    uint64_t trust = applier_trust(h->o.applier);

    if (place == 0) return false;
    *hash = applier_is_trusted(h->o.applier) ? applier_hash_at(h->o.applier, place) : 0;
    if (*hash == 0) return trust != h->told_trust;
    h->told_trust = trust;
    return true;
}

/* The leader's next question, if it is time for one and there is something new to ask. */
static void heal_ask_jury(struct heal *h, uint64_t now_ms)
{
    struct jury *j = &h->jury;
    uint64_t index, hash;

    if (h->led_term != raft_term(h->o.raft)) {
        memset(j, 0, sizeof *j);
        h->standstill.n = 0;
        h->doubted[0] = '\0';
        h->led_term = raft_term(h->o.raft);
        h->led_ms = now_ms;
        h->split_told = false;
    }
    if (!j->over && heal_opinion(h, j->place, &hash))
        jury_hear(j, raft_config(h->o.raft), h->o.id, j->place,
                  (struct jury_opinion){hash, h->source});
    heal_decide(h, now_ms);
    if ((j->place && !j->over) || now_ms - j->since_ms < ROUND_MS) return;
    applier_progress(h->o.applier, &index, &hash);
    if (hash == 0 || index == j->agreed_index) return;
    if (!applier_is_trusted(h->o.applier)) return;
    jury_ask(j, raft_config(h->o.raft), h->o.id, index,
             (struct jury_opinion){hash, h->source}, now_ms);
    if (mutation_made(NODE_MUT_LEADER_IS_RIGHT)) {
        j->agreed_index = index;
        j->agreed_hash = hash;
        j->over = true;
    }
}

/* --- messages --------------------------------------------------------------------- */

static void heal_seal_append(struct heal *h, struct raft_message *m)
{
    m->hash_index = h->jury.over ? 0 : h->jury.place;
    m->agreed_index = h->jury.agreed_index;
    m->agreed_hash = h->jury.agreed_hash;
    if (strcmp(m->to, h->doubted) == 0) m->doubted = h->jury.place;
    m->skip = standstill_of(&h->standstill, raft_config(h->o.raft), m->to);
    if (!skips_has(h->o.skips, m->skip, 0)) m->skip = 0;
    heal_tell_skipped(h, m);
}

static void heal_seal_answer(struct heal *h, struct raft_message *m, uint64_t now_ms)
{
    if (heal_opinion(h, h->place, &m->hash)) m->hash_index = h->place;
    m->source = h->source;
    m->stopped = h->stopped;
    if (h->repair.phase != REPAIR_REQUESTING || now_ms < h->next_ms ||
        h->o.ports->copying(h->o.host))
        return;
    m->wanted = h->until;
    if (raft_snapshot_index(h->o.raft) > m->wanted)
        m->wanted = raft_snapshot_index(h->o.raft);
    h->next_ms = now_ms + ASK_MS + heal_pause_ms(h) / 2;
}

void heal_seal(struct heal *h, struct raft_message *messages, size_t n, uint64_t now_ms)
{
    for (size_t i = 0; i < n; i++) {
        struct raft_message *m = &messages[i];

        if (m->type == RAFT_MSG_APPEND)
            heal_seal_append(h, m);
        else if (m->type == RAFT_MSG_SNAPSHOT)
            heal_tell_skipped(h, m);
        else if (m->type == RAFT_MSG_APPEND_REPLY)
            heal_seal_answer(h, m, now_ms);
    }
}

/* A leader of an earlier term is mostly one that has yet to hear of a later one.  Not if it is the
 * only voter, or has committed other entries than this node: then it has gone back in time.  It may
 * lead again, and have nothing but a snapshot to give. */
static void heal_hear_past(struct heal *h, const struct raft_message *m)
{
    const struct raft_member *from = raft_config_find(raft_config(h->o.raft), m->from);
    bool both = m->term_start && m->term_start <= m->commit &&
                m->term_start <= raft_commit(h->o.raft) &&
                m->origin == raft_config(h->o.raft)->origin;
    uint64_t ours = both ? raft_term_of(h->o.raft, m->term_start) : 0;

    if ((ours && ours != m->term) || (from && from->voter && heal_follows_only_voter(h)))
        heal_record(h, REPAIR_ON_OUTVOTED);
}

void heal_heard(struct heal *h, const struct raft_message *m, uint64_t now_ms)
{
    if (m->type == RAFT_MSG_APPEND && m->term < raft_term(h->o.raft))
        heal_hear_past(h, m);
    if (m->term != raft_term(h->o.raft)) return;
    if (m->type == RAFT_MSG_APPEND && !heal_leads(h)) {
        h->place = m->hash_index;
        heal_hear_skipped(h, m, now_ms);
        heal_compare(h, m->agreed_index, m->agreed_hash, now_ms);
        if (m->doubted) heal_on(h, REPAIR_ON_DISPUTE, m->doubted, now_ms);
        if (m->skip && m->skip == h->stopped) heal_skip(h, now_ms);
    } else if (m->type == RAFT_MSG_SNAPSHOT) {
        heal_hear_skipped(h, m, now_ms);
    } else if (m->type == RAFT_MSG_APPEND_REPLY && heal_leads(h)) {
        jury_hear(&h->jury, raft_config(h->o.raft), m->from, m->hash_index,
                  (struct jury_opinion){m->hash, m->source});
        standstill_hear(&h->standstill, raft_config(h->o.raft), m->from, m->stopped);
        if (m->wanted && m->wanted <= applier_index(h->o.applier) && heal_is_sound(h))
            h->o.ports->send_snapshot(h->o.host, m->from, m->wanted);
    }
}

bool heal_is_agreed(const struct heal *h, uint64_t index)
{
    uint64_t applied, hash;

    if (heal_is_alone(h) || h->vouched_to >= index) return true;
    applier_progress(h->o.applier, &applied, &hash);
    return hash == 0; /* a cluster of an older version: nobody compares */
}

enum heal_verdict heal_may_keep(const struct heal *h, uint64_t index, uint64_t since_ms,
                                uint64_t now_ms)
{
    if (!heal_is_sound(h) || repair_is_rebuilding(&h->repair)) return HEAL_NO;
    if (heal_is_agreed(h, index)) return HEAL_YES;
    if (heal_leads(h) && h->jury.differ && !h->split_told) return HEAL_NOT_YET;
    if (raft_leader(h->o.raft)[0] ==
        '\0') /* nothing is written that a snapshot lets go */
        return now_ms - since_ms < h->o.patience_ms ? HEAL_NOT_YET : HEAL_NO;
    if (since_ms < h->leader_ms) since_ms = h->leader_ms;
    /* Only the leader hears who differs.  Others wait until it would have told them. */
    return now_ms - since_ms < (heal_leads(h) ? 1 : 3) * (uint64_t)h->o.patience_ms
               ? HEAL_NOT_YET
               : HEAL_YES;
}

bool heal_may_spread(const struct heal *h, uint64_t index, uint64_t now_ms)
{
    const struct jury *j = &h->jury;

    if (!heal_is_sound(h) || !heal_leads(h) || h->led_term != raft_term(h->o.raft))
        return false;
    if (h->vouched_to >= index || h->split_told) return true;
    return !j->differ && now_ms - h->led_ms > h->o.patience_ms / 4;
}

/* --- steps ------------------------------------------------------------------------ */

void heal_begin_without(struct heal *h, const struct why *why, uint64_t now_ms)
{
    snprintf(h->why, sizeof h->why, "%s", why->text);
    heal_on(h, REPAIR_ON_NO_SNAPSHOT, raft_snapshot_index(h->o.raft), now_ms);
    heal_retry_if_unreadable(h, why);
}

void heal_cannot_read(struct heal *h, const struct why *why, uint64_t now_ms)
{
    snprintf(h->why, sizeof h->why, "%s", why->text);
    heal_step(h, heal_event(h, REPAIR_ON_LOG_ERROR, why), raft_commit(h->o.raft), now_ms);
}

/* A newer version has acknowledged it.  (blame_is_sure() has the same code.) */
static bool heal_is_too_new(const struct why *why, bool ends_us)
{
    return why->code == ERR_UNSUPPORTED && !ends_us;
}

/* Until when it tries again; NULL: no time makes a difference. */
static const char *heal_until(const struct heal *h, const struct why *why, bool again)
{
    switch (why->code) {
    case ERR_BUSY: return "it can";
    case ERR_NO_SPACE: return "there is more free space on its disk";
    case ERR_IO: return "its disk is well";
    case ERR_NOMEM:
        return again && !h->o.on_disk ? "there is more memory, or start it with -on-disk"
                                      : "there is more memory";
    default: return NULL;
    }
}

/* Somebody may have heard of its success, so it must not be left out, and it is not the
 * reason.  One that ends this process is, unless it is certain. */
static bool heal_was_applied(const struct heal *h, uint64_t index, bool ends_us)
{
    uint64_t last, term;

    if (!ends_us) return !blame_never_applied(h->o.blame, index);
    blame_last(h->o.blame, &last, &term);
    return index <= last;
}

/* The way past an entry that is the reason itself. */
static void heal_say_way(struct heal *h, uint64_t index, bool ends_us, int len,
                         const struct why *why)
{
    static const char *const ways[2][2][2] = {
        {{"if every node says so, stop them all, run", " for each of them"},
         {"to go on without it, run", ""}},
        {{"if every node says so though all disks are well, stop them all, run",
          " for each of them"},
         {"if it says so though its disk is well, run", ""}}};
    const char *const *way = ways[why->code == ERR_IO][heal_is_alone(h)];

    if (heal_was_applied(h, index, ends_us)) {
        if (ends_us)
            snprintf(h->why + len, sizeof h->why - (size_t)len,
                     "; this node has applied it before: start it with the version and "
                     "the extensions that it had then");
        return;
    }
    snprintf(h->why + len, sizeof h->why - (size_t)len,
             "; %s `rqlited -skip-entry %" PRIu64 " %.200s`%s, and start %s again%s",
             way[0], index, h->o.data_dir, way[1], heal_is_alone(h) ? "it" : "them",
             blame_never_applied(h->o.blame, index)
                 ? ""
                 : "; but the write may have been acknowledged to a client");
}

/* Which entry, and what helps: time, another version, or once it has failed again, the way
 * past it. */
static void heal_say_entry(struct heal *h, uint64_t index, bool ends_us, bool again,
                           const struct why *why)
{
    const char *then = heal_until(h, why, again);
    int len = snprintf(h->why, sizeof h->why, "could not apply entry %" PRIu64 ": %.150s",
                       index, why->text);

    if (then)
        len += snprintf(h->why + len, sizeof h->why - (size_t)len,
                        "; it tries again until %s", then);
    if (heal_is_too_new(why, ends_us))
        snprintf(h->why + len, sizeof h->why - (size_t)len,
                 "; start the newer version again");
    else if (again && why->code != ERR_BUSY) /* no entry is the reason for that */
        heal_say_way(h, index, ends_us, len, why);
}

/* The entry is half applied, and only a snapshot can supply its outcome. */
static void heal_abandoned(struct heal *h, uint64_t index, uint64_t now_ms)
{
    struct repair_event event = heal_event(h, REPAIR_ON_ABANDONED_ENTRY, NULL);

    snprintf(h->why, sizeof h->why,
             "fell behind the leader's log during the long write at index %" PRIu64,
             index);
    event.is_in_snapshot = raft_snapshot_index(h->o.raft) >= index;
    heal_step(h, event, index, now_ms);
}

void heal_not_applied(struct heal *h, const struct why *why, uint64_t now_ms)
{
    bool sure, again;
    uint64_t index = applier_failed_at(h->o.applier, &sure);
    bool ends_us = index && index == blame_culprit(h->o.blame);

    if (applier_is_trusted(h->o.applier)) return; /* restored since */
    if (why->code == ERR_CLOSED) {
        heal_abandoned(h, index, now_ms);
        return;
    }
    h->stopped = ends_us && blame_never_applied(h->o.blame, index) ? index : 0;
    again = index && sure && (ends_us || h->repair.is_exhausted || index == h->lacked_at);
    h->lacked_at = sure && heal_lacks_room(why) ? index : 0;
    if (index)
        heal_say_entry(h, index, ends_us, again, why);
    else
        snprintf(h->why, sizeof h->why, "could not rebuild its database: %s", why->text);
    if (heal_skip_if_all_stopped(h, now_ms)) return;
    struct repair_event event = heal_event(h, REPAIR_ON_APPLY_ERROR, why);

    if (heal_is_too_new(why, ends_us)) event.error = REPAIR_ERROR_TOO_NEW;
    event.crashes = ends_us;
    event.is_unlocated = index && !sure;
    heal_step(h, event, index, now_ms);
    heal_try_soon(h, why, now_ms);
}

void heal_damaged(struct heal *h, const char *what, uint64_t now_ms)
{
    if (h->repair.phase != REPAIR_SOUND || !applier_is_trusted(h->o.applier)) return;
    snprintf(h->why, sizeof h->why, "has disk corruption: %s", what);
    heal_on(h, REPAIR_ON_CORRUPTION, applier_index(h->o.applier), now_ms);
}

/* Has it entries of its own yet to apply, as after a start? */
static bool heal_is_replaying(const struct heal *h)
{
    return applier_is_trusted(h->o.applier) &&
           applier_index(h->o.applier) < raft_commit(h->o.raft);
}

void heal_superseded(struct heal *h, uint64_t now_ms)
{
    if (h->repair.phase == REPAIR_REQUESTING) return;
    /* They are to be in the copy.  Each message of the leader brings us here again. */
    if (raft_is_forked(h->o.raft) && heal_is_replaying(h)) return;
    if (raft_is_forked(h->o.raft))
        snprintf(
            h->why, sizeof h->why,
            "has entries up to %" PRIu64
            " that were acknowledged, but the leader has others: old copies of disks "
            "must have been put back, here or there. What the leader has counts",
            raft_commit(h->o.raft));
    else
        snprintf(
            h->why, sizeof h->why,
            "was recovered with other data than the leader (its log had ended at %" PRIu64
            "), whose data count",
            raft_config(h->o.raft)->old_last);
    heal_on(h, REPAIR_ON_SUPERSEDED, raft_commit(h->o.raft), now_ms);
}

static enum repair_membership heal_membership(const struct heal *h,
                                              const struct raft_config *theirs)
{
    const struct raft_config *c = raft_config_at(h->o.raft, raft_commit(h->o.raft));
    const struct raft_member *was = c ? raft_config_find(c, h->o.id) : NULL,
                             *is = raft_config_find(theirs, h->o.id);

    if (was == NULL) return REPAIR_NOT_LISTED;
    return !h->left && (is == NULL || (was->voter && !is->voter)) ? REPAIR_DROPPED
                                                                  : REPAIR_LISTED;
}

enum heal_copy heal_copy_before(const struct heal *h, const struct raft_config *theirs)
{
    enum repair_copy kind = repair_copy_wanted(
        &h->repair, heal_event(h, REPAIR_ON_RESTORED, NULL), heal_membership(h, theirs));

    if (kind == REPAIR_COPY_NONE) return HEAL_COPY_NONE;
    if (heal_is_replaying(h)) return HEAL_COPY_LATER;
    return kind == REPAIR_COPY_SURE ? HEAL_COPY_SURE : HEAL_COPY_IN_DOUBT;
}

void heal_copied(struct heal *h)
{
    heal_record(h, REPAIR_ON_SAVED);
}

void heal_has_left(struct heal *h)
{
    h->left = true;
}

void heal_reread(struct heal *h, const struct why *why, uint64_t now_ms)
{
    if (!repair_is_rebuilding(&h->repair)) return;
    if (why->code == ERR_OK) {
        heal_on(h, REPAIR_ON_SNAPSHOT_READ, 0, now_ms);
        return;
    }
    snprintf(h->why, sizeof h->why, "cannot read its newest snapshot: %s", why->text);
    if (heal_step(h, heal_event(h, REPAIR_ON_SNAPSHOT_ERROR, why),
                  raft_snapshot_index(h->o.raft), now_ms) == REPAIR_KEEP)
        logger_warn(
            h->o.logger, "store",
            "this node's newest snapshot cannot be read, so its database stays as "
            "it is: %s",
            why->text);
    else
        heal_try_soon(h, why, now_ms);
    heal_retry_if_unreadable(h, why);
}

void heal_restored(struct heal *h, uint64_t index, uint64_t now_ms)
{
    if (index >= h->stopped) h->stopped = 0;
    if (heal_on(h, REPAIR_ON_RESTORED, index, now_ms) == REPAIR_CATCH_UP)
        heal_tick(h, now_ms);
}

/* What was made anew may be as wrong as before: it is served when a majority has the
 * same, or if nobody can tell for long. */
static bool heal_is_confirmed(struct heal *h, uint64_t now_ms)
{
    uint64_t index, hash;

    if (applier_index(h->o.applier) < h->until) return false;
    if (h->caught_up_ms == 0) h->caught_up_ms = now_ms;
    applier_progress(h->o.applier, &index, &hash);
    if (repair_is_recheck(&h->repair) || heal_is_alone(h) || hash == 0) return true;
    /* A copy cannot confirm its source, and the leader serves the same data. */
    if (h->source && h->repair.divergence != REPAIR_DIVERGED) return true;
    return (h->vouched_to && h->vouched_to >= h->until) ||
           now_ms - h->caught_up_ms >= 3 * (uint64_t)h->o.patience_ms;
}

bool heal_needs_successor(const struct heal *h, uint64_t now_ms)
{
    if (heal_is_sound(h) || h->led_term != raft_term(h->o.raft)) return false;
    return repair_needs_successor(&h->repair, heal_event(h, REPAIR_EVENT_KINDS, NULL),
                                  now_ms > h->led_ms + h->o.patience_ms);
}

const struct raft_member *heal_successor(const struct heal *h, bool *only)
{
    const struct raft_config *c = raft_config(h->o.raft);

    *only = h->stopped != 0;
    return *only ? standstill_exception(&h->standstill, c)
                 : jury_successor(&h->jury, c, h->o.id);
}

void heal_tick(struct heal *h, uint64_t now_ms)
{
    if (h->leader_term != raft_term(h->o.raft) && raft_leader(h->o.raft)[0]) {
        h->leader_term = raft_term(h->o.raft);
        h->leader_ms = now_ms;
    }
    if (heal_leads(h)) heal_ask_jury(h, now_ms);
    if (h->repair.is_on_trial && !heal_skips_unvouched(h)) {
        heal_record(h, REPAIR_ON_TRIAL_ENDED);
        h->o.ports->changed(h->o.host);
    }
    if (h->repair.phase == REPAIR_SOUND) return;
    (void)heal_skip_if_all_stopped(h, now_ms);
    if (h->repair.phase == REPAIR_REQUESTING && now_ms >= h->reread_ms) {
        if (h->o.ports->copying(h->o.host)) /* perhaps the snapshot that it waits for */
            h->reread_ms = now_ms + ASK_MS;
        else
            heal_on(h, REPAIR_ON_RETRY_TIMER, 0, now_ms);
    }
    if (repair_is_due(&h->repair) && now_ms >= h->next_ms) {
        if (h->o.ports->reread(h->o.host))
            heal_on(h, REPAIR_ON_REBUILD_STARTED, 0, now_ms);
        else
            h->next_ms = now_ms + LOOK_MS;
    }
    if (!repair_is_catching_up(&h->repair)) return;
    if (heal_is_confirmed(h, now_ms))
        heal_on(h, REPAIR_ON_CAUGHT_UP, 0, now_ms);
    else
        h->next_ms = now_ms + LOOK_MS;
}

uint64_t heal_deadline_ms(const struct heal *h)
{
    if (h->repair.phase == REPAIR_REQUESTING) return h->reread_ms;
    return repair_is_due(&h->repair) || repair_is_catching_up(&h->repair) ? h->next_ms
                                                                          : UINT64_MAX;
}
