/* SPDX-License-Identifier: MIT */
#include "core/node/duties/succession.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mutation.h"
#include "core/db/engine/variant.h"
#include "core/fsm/apply/applier.h"
#include "core/net/rpc/frame.h"
#include "core/net/rpc/loop.h"
#include "core/node/duties/schema_trial.h"
#include "core/node/duties/succession_plan.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/room.h"
#include "core/node/replica/member.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/node/startup/engine_file.h"
#include "core/node/state/state.h"
#include "core/node/versions/versions.h"

enum {
    IDLE_MS = 100, /* between runs */
    BUSY_MS = 5,
    RETRY_MS = 1000,  /* after the record has failed */
    SETTLE_MS = 2000, /* that a restarted node is unready, in case it was the last */
    TRIAL_MS = 10000, /* between trials of the schema while the cluster waits */
    SILENT_HEARTBEATS = 3
};

/* raft_message.succession in a response. The numbers are part of the protocol. */
enum readiness {
    READINESS_NONE, /* it names no successor */
    READINESS_CATCHING_UP,
    READINESS_UNSOUND,
    READINESS_DISK_LOW,
    READINESS_FIT,
    READINESS_FLUSHED
};
/* The same field in an append. */
enum phase {
    PHASE_NONE,
    PHASE_AGREED, /* all name the successor, or the receiver has yet to say so */
    PHASE_PREPARING
};

static const char *const remedies[READINESS_FIT] = {
    [READINESS_NONE] = "upgrade each of these nodes, or restart it without -keep-sqlite",
    [READINESS_CATCHING_UP] = "wait for these nodes to catch up",
    [READINESS_UNSOUND] = "wait for these nodes to compare or repair their data",
    [READINESS_DISK_LOW] = "free disk space on these nodes, for a snapshot"};

struct report { /* a member's latest response to this leader */
    char id[RAFT_ID_MAX + 1];
    enum readiness readiness;
    uint64_t heard_ms;
};

struct obstacle { /* as in /status; both are "" if there is none */
    char held_back_by[300], action[SCHEMA_TRIAL_REPORT_MAX + 100];
};

struct succession {
    struct succession_options o;
    uint32_t successor; /* its SQLite's number */
    struct succession_plan plan;
    uint64_t record_ms; /* no attempt before */

    enum readiness readiness;
    uint64_t filled_ms; /* when this node first caught up; 0: it has not */
    bool queue_is_open;
    enum phase phase;    /* the leader's, which may be this node */
    uint64_t term_start; /* the index of that leader's first entry */
    struct {
        uint64_t term, sent_ms;
    } heard;                       /* the append that the phase is from */
    struct barrier announced;      /* by a voter that has switched */
    char misfit[VARIANT_NAME_MAX]; /* the SQLite of a member that has refused this node */

    /* On the leader. */
    uint64_t term; /* of the reports */
    struct report reports[RAFT_MEMBERS_MAX];
    size_t n_reports;
    struct schema_trial trial;
    struct obstacle obstacle;
    bool all_name_successor, all_are_flushed;
};

struct succession *succession_new(const struct succession_options *o)
{
    struct succession *s = calloc(1, sizeof *s);
    const struct succession_host *host = &o->node->succession;

    if (!s) return NULL;
    s->o = *o;
    s->successor = host->successor ? variant_number(host->successor) : 0;
    s->trial.successor_opens = host->successor_opens;
    return s;
}

/* --- every node's part -------------------------------------------------------------- */

static enum readiness succession_assess(struct succession *s)
{
    if (s->o.node->succession.keeps_sqlite) return READINESS_NONE;
    if (!heal_is_sound(s->o.heal) || heal_is_split(s->o.heal)) return READINESS_UNSOUND;
    if (state_holds(s->o.state, NODE_CATCHING_UP)) return READINESS_CATCHING_UP;
    return room_is_low(s->o.room) ? READINESS_DISK_LOW : READINESS_FIT;
}

/* A queued write is acknowledged before it is logged, so none may be accepted if the log might
 * hold a barrier. It holds none up to an entry that this node has applied. */
static void succession_prepare(struct succession *s, uint64_t now_ms)
{
    const struct succession_host *host = &s->o.node->succession;
    const bool is_preparing = s->phase == PHASE_PREPARING;

    if (is_preparing || s->plan.state >= SUCCESSION_SAVING)
        s->queue_is_open = false;
    else if (s->term_start && applier_index(s->o.applier) >= s->term_start)
        s->queue_is_open = true;
    const bool is_flushed = host->pause_queue(host->arg, !s->queue_is_open);

    s->readiness = succession_assess(s);
    if (s->readiness == READINESS_FIT && is_preparing && is_flushed)
        s->readiness = READINESS_FLUSHED;
    if (!s->filled_ms && state_is_filled(s->o.state)) s->filled_ms = now_ms;
}

/* A rolling upgrade that waits for its last node thus waits for the switch. */
static void succession_publish(struct succession *s, uint64_t now_ms)
{
    const bool settles = s->readiness != READINESS_NONE &&
                         (!s->filled_ms || now_ms < s->filled_ms + SETTLE_MS);

    if (s->plan.state >= SUCCESSION_SAVING || s->phase == PHASE_PREPARING ||
        (s->phase == PHASE_AGREED && settles))
        state_set(s->o.state, NODE_SWITCHING, NULL);
    else
        state_clear(s->o.state, NODE_SWITCHING);
}

static enum err succession_record(const struct succession *s, const char *sqlite,
                                  struct barrier barrier)
{
    const struct node_options *o = s->o.node;
    struct engine_file f = {.barrier = barrier};
    struct why why;

    snprintf(f.sqlite, sizeof f.sqlite, "%s", sqlite);
    const enum err e = engine_file_save(&f, o->io, o->data_dir, &why);

    if (e)
        logger_error(o->logger, "store", "cannot record the switch to SQLite %s: %s",
                     sqlite, why.text);
    return e;
}

/* From here on this program must change nothing that the next one relies on. */
static void succession_leave(struct succession *s)
{
    const struct succession_host *host = &s->o.node->succession;

    state_set(s->o.state, NODE_CLOSED, NULL);
    member_halt(s->o.member);
    member_stop(s->o.member, ERR_CLOSED, "store not open");
    serve_fail_waiting(s->o.serve);
    host->on_switch(host->arg);
}

static bool succession_try_record(struct succession *s, bool is_missed, uint64_t now_ms)
{
    const struct barrier barrier = is_missed ? s->announced : member_barrier(s->o.member);
    const char *sqlite = s->o.node->succession.successor;

    if (now_ms < s->record_ms || snapshots_is_receiving(s->o.snapshots)) return false;
    s->record_ms = now_ms + RETRY_MS;
    if (succession_record(s, sqlite, barrier)) return false;
    logger_info(s->o.node->logger, "store",
                "switching to SQLite %s at entry %" PRIu64 "%s", sqlite, barrier.index,
                is_missed ? ", which this node has missed; it will fetch a snapshot"
                          : "");
    return true;
}

/* A majority has the barrier in its log. Those nodes reach it by themselves, so the data never
 * depends on the few that have switched first. */
static bool succession_has_missed(struct succession *s, uint64_t now_ms)
{
    const struct barrier b = s->announced;

    /* A state beyond it comes from a rollback, which the voter has not followed. */
    if (b.index <= raft_snapshot_index(s->o.raft)) return false;
    if (raft_commit(s->o.raft) < b.index)
        member_learn_commit(s->o.member, b.index, b.term, now_ms);
    return raft_term_of(s->o.raft, b.index) != b.term || heal_needs_snapshot(s->o.heal) ||
           mutation_made(NODE_MUT_BARRIER_ALWAYS_MISSED);
}

/* --- the leader's part -------------------------------------------------------------- */

static struct report *succession_find_report(struct succession *s, const char *id)
{
    if (s->term != raft_term(s->o.raft)) s->n_reports = 0;
    s->term = raft_term(s->o.raft);
    for (size_t i = 0; i < s->n_reports; i++)
        if (strcmp(s->reports[i].id, id) == 0) return &s->reports[i];
    return NULL;
}

static void succession_note_report(struct succession *s, const struct raft_message *m)
{
    struct report *r = succession_find_report(s, m->from);
    const bool is_valid =
        m->successor == s->successor && m->succession <= READINESS_FLUSHED;
    const enum readiness its = is_valid ? m->succession : READINESS_NONE;

    if (!raft_config_find(raft_config(s->o.raft), m->from)) return;
    if (!r && s->n_reports == RAFT_MEMBERS_MAX) s->n_reports = 0; /* of former members */
    if (!r || r->readiness != its) schedule_wake(s->o.schedule, succession_run);
    if (!r) r = &s->reports[s->n_reports++];
    snprintf(r->id, sizeof r->id, "%s", m->from);
    r->readiness = its;
    r->heard_ms = state_now_ms(s->o.state);
}

/* A silent voter holds the switch back. A silent read replica does not, once this leader has
 * had the time to hear it. */
static enum readiness succession_readiness_of(struct succession *s,
                                              const struct raft_member *m,
                                              uint64_t now_ms, bool *is_silent)
{
    const uint64_t silent_ms = (uint64_t)SILENT_HEARTBEATS * s->o.node->heartbeat_ms;
    const struct report *r = succession_find_report(s, m->id);
    const uint64_t heard_ms = r ? r->heard_ms : state_leader_found_ms(s->o.state);

    *is_silent = false;
    if (strcmp(m->id, s->o.node->id) == 0) return s->readiness;
    if (r && now_ms < heard_ms + silent_ms) return r->readiness;
    if (!m->voter && now_ms >= heard_ms + silent_ms) return READINESS_FLUSHED;
    *is_silent = true;
    return READINESS_NONE;
}

/* The least ready members are the obstacle. */
static void succession_survey_members(struct succession *s, uint64_t now_ms)
{
    const struct raft_config *c = raft_config(s->o.raft);
    struct obstacle *o = &s->obstacle;
    enum readiness least = READINESS_FLUSHED;
    bool any_is_silent = false;

    *o->held_back_by = *o->action = '\0';
    for (const struct raft_member *m = c->members; m < c->members + c->n; m++) {
        bool is_silent;
        const enum readiness its = succession_readiness_of(s, m, now_ms, &is_silent);
        const size_t len = its < least ? 0 : strlen(o->held_back_by);

        if (its > least) continue;
        least = its;
        any_is_silent |= is_silent;
        if (its < READINESS_FIT)
            snprintf(o->held_back_by + len, sizeof o->held_back_by - len, "%s%s",
                     len ? ", " : "", m->id);
    }
    if (mutation_made(NODE_MUT_BARRIER_WITHOUT_ALL)) least = s->readiness;
    s->all_name_successor = least > READINESS_NONE;
    s->all_are_flushed = least == READINESS_FLUSHED;
    if (least >= READINESS_FIT)
        *o->held_back_by = '\0';
    else
        snprintf(o->action, sizeof o->action, "%s%s", remedies[least],
                 any_is_silent ? "; start or remove those that are down" : "");
}

static void succession_block(struct succession *s, const char *cause, const char *action,
                             const char *detail)
{
    snprintf(s->obstacle.held_back_by, sizeof s->obstacle.held_back_by, "%s", cause);
    snprintf(s->obstacle.action, sizeof s->obstacle.action, "%s%s", action, detail);
}

static void succession_find_obstacle(struct succession *s, uint64_t now_ms)
{
    const uint64_t recent_ms = now_ms > TRIAL_MS ? now_ms - TRIAL_MS : 0;

    schema_trial_renew(&s->trial, *s->o.readers, now_ms,
                       s->plan.state == SUCCESSION_PREPARING ? s->plan.since_ms
                                                             : recent_ms);
    if (*s->obstacle.held_back_by) return;
    if (versions_current(s->o.versions) < DB_RULES)
        succession_block(s, "version", "wait for the newest state machine version", "");
    else if (serve_is_loading(s->o.serve) || state_holds(s->o.state, NODE_RESTORING))
        succession_block(s, "load", "wait for the load or restore to end", "");
    else if (s->trial.result.has_failed)
        succession_block(s, "schema", "change what the next SQLite cannot open: ",
                         s->trial.result.report);
}

/* --- the duty ----------------------------------------------------------------------- */

static struct succession_facts succession_gather(struct succession *s, uint64_t now_ms)
{
    struct succession_facts f = {.is_missed = succession_has_missed(s, now_ms),
                                 .leads = member_caught_up(s->o.member),
                                 .is_proposed = member_has_proposed_barrier(s->o.member)};
    const struct barrier reached = member_barrier(s->o.member);

    f.is_reached = reached.index != 0;
    f.is_saved = !barrier_is_ahead_of(reached, raft_snapshot_index(s->o.raft)) ||
                 mutation_made(NODE_MUT_SWITCH_UNSAVED);
    if (raft_role(s->o.raft) == RAFT_LEADER) succession_survey_members(s, now_ms);
    if (!f.leads) return f;
    succession_find_obstacle(s, now_ms);
    f.is_blocked = *s->obstacle.held_back_by != '\0';
    f.is_prepared = s->all_are_flushed && s->trial.result.is_known &&
                    s->trial.result.started_ms >= s->plan.since_ms;
    return f;
}

/* Does what the state requires, and adds the outcome to the facts. */
static void succession_act(struct succession *s, struct succession_facts *f,
                           uint64_t now_ms)
{
    const enum succession_state state = s->plan.state;

    member_hold_writes(s->o.member, state == SUCCESSION_HOLDING, now_ms);
    snapshots_set_final(s->o.snapshots, state >= SUCCESSION_SAVING && f->is_reached);
    if (state == SUCCESSION_HOLDING) member_propose_barrier(s->o.member, now_ms);
    if (state == SUCCESSION_SAVING && !f->is_saved)
        snapshots_take_final(s->o.snapshots, now_ms);
    if (state == SUCCESSION_RECORDING)
        f->is_recorded = succession_try_record(s, f->is_missed, now_ms);
    f->is_proposed = member_has_proposed_barrier(s->o.member);
}

static void succession_step(struct succession *s, const struct succession_facts *f,
                            uint64_t now_ms)
{
    static const char *const lines[SUCCESSION_STATES] = {
        [SUCCESSION_WAITING] = "it is put off; see store.rules in /status",
        [SUCCESSION_PREPARING] = "all members are ready, and flush their queues",
        [SUCCESSION_PROPOSED] = "the barrier is in the log, and writes are refused",
        [SUCCESSION_SAVING] = "the barrier has committed; taking a snapshot"};

    if (succession_plan_step(&s->plan, f, now_ms) && lines[s->plan.state])
        logger_info(s->o.node->logger, "store", "switch to SQLite %s: %s",
                    s->o.node->succession.successor, lines[s->plan.state]);
}

static void succession_lead(struct succession *s)
{
    if (raft_role(s->o.raft) != RAFT_LEADER) return;
    s->term_start = raft_noop_index(s->o.raft);
    if (s->plan.state != SUCCESSION_WAITING)
        s->phase = PHASE_PREPARING;
    else
        s->phase = s->all_name_successor ? PHASE_AGREED : PHASE_NONE;
}

uint64_t succession_run(void *succession, uint64_t now_ms)
{
    struct succession *s = succession;

    if (s->plan.state == SUCCESSION_SWITCHED) return SCHEDULE_NEVER;
    succession_prepare(s, now_ms);
    struct succession_facts f = succession_gather(s, now_ms);

    succession_step(s, &f, now_ms);
    succession_act(s, &f, now_ms);
    if (f.is_recorded || f.is_proposed) succession_step(s, &f, now_ms);
    succession_lead(s);
    succession_publish(s, now_ms);
    if (s->plan.state == SUCCESSION_SWITCHED) succession_leave(s);
    return now_ms + (s->phase == PHASE_PREPARING || s->plan.state ? BUSY_MS : IDLE_MS);
}

void succession_seal(void *succession, struct raft_message *messages, size_t count)
{
    struct succession *s = succession;

    for (struct raft_message *m = messages; m < messages + count; m++) {
        if (m->type == RAFT_MSG_APPEND_REPLY) {
            m->successor = s->successor;
            m->succession = s->readiness;
        } else if (m->type == RAFT_MSG_APPEND) {
            const struct report *r = succession_find_report(s, m->to);
            const bool is_known = r && r->readiness != READINESS_NONE;

            m->succession = s->phase == PHASE_NONE && !is_known ? PHASE_AGREED : s->phase;
        }
    }
}

void succession_receive(void *succession, const struct raft_message *m)
{
    struct succession *s = succession;

    if (m->term < raft_term(s->o.raft)) return;
    if (m->type == RAFT_MSG_APPEND_REPLY) succession_note_report(s, m);
    if (m->type != RAFT_MSG_APPEND) return;
    /* An append that a heartbeat has overtaken would open the queue again. */
    if (m->term == s->heard.term && m->sent_ms < s->heard.sent_ms) return;
    s->heard.term = m->term;
    s->heard.sent_ms = m->sent_ms;
    const enum phase phase =
        m->succession <= PHASE_PREPARING ? m->succession : PHASE_NONE;
    const uint64_t now_ms = state_now_ms(s->o.state);

    if (phase != PHASE_NONE) schedule_wake(s->o.schedule, succession_run);
    if (phase == s->phase && m->term_start == s->term_start) return;
    s->phase = phase;
    s->term_start = m->term_start;
    succession_prepare(s, now_ms); /* for the response */
    succession_publish(s, now_ms);
}

void succession_status(const struct succession *s, struct doc *rules)
{
    const bool leads = member_caught_up(s->o.member);

    if (!s->successor) return;
    doc_add_text(rules, "next_sqlite", s->o.node->succession.successor);
    if (leads && !s->trial.result.has_failed && *s->trial.result.report)
        doc_add_text(rules, "indexes_to_check", s->trial.result.report);
    if (versions_current(s->o.versions) < DB_RULES)
        return; /* versions_status() says why */
    if (leads && *s->obstacle.held_back_by) {
        doc_add_text(rules, "held_back_by", s->obstacle.held_back_by);
        doc_add_text(rules, "action", s->obstacle.action);
        return;
    }
    doc_add_text(rules, "held_back_by", "switch");
    doc_add_text(rules, "action",
                 s->plan.state >= SUCCESSION_SAVING
                     ? "wait for this node's snapshot; its log says if that fails"
                 : leads ? "wait for queued and long writes to end"
                         : "see store.rules on the leader");
}

/* --- peers with another SQLite ------------------------------------------------------ */

void succession_on_voter(struct succession *s, const struct net_hello *voter)
{
    const struct barrier b = voter->settings.barrier;
    struct net_settings *own = s->o.settings;

    if (strcmp(voter->settings.sqlite, own->sqlite) != 0) {
        if (!s->successor || variant_number(voter->settings.sqlite) != s->successor)
            return;
        if (b.index > s->announced.index) s->announced = b;
        schedule_wake(s->o.schedule, succession_run);
        loop_settle(s->o.loop);
    } else if (b.index > own->barrier.index) {
        /* A node that joined later must name it too. After a failure, it is learnt again. */
        (void)!succession_record(s, own->sqlite, b);
        own->barrier = b;
        applier_set_barrier(s->o.applier, b.index);
    }
}

void succession_on_misfit(struct succession *s, const struct net_hello *peer)
{
    const struct succession_host *host = &s->o.node->succession;
    const char *theirs = peer->settings.sqlite;

    if (peer->cluster_id == 0) return; /* two empty nodes would swap their programs */
    if ((host->predecessor && strcmp(theirs, host->predecessor) == 0) ||
        (host->successor && strcmp(theirs, host->successor) == 0))
        snprintf(s->misfit, sizeof s->misfit, "%.*s", VARIANT_NAME_MAX - 1, theirs);
}

struct following {
    struct mail mail;
    struct succession *succession;
    bool follows;
};

static void succession_deliver_following(struct mail *m, void *host)
{
    struct following *f = LIST_ITEM(m, struct following, mail);
    struct succession *s = f->succession;

    (void)host;
    f->follows = s->plan.state == SUCCESSION_SWITCHED;
    if (f->follows || !*s->misfit || state_identity(s->o.state)->cluster_id != 0 ||
        raft_last_index(s->o.raft) != 0 ||
        succession_record(s, s->misfit, (struct barrier){0}))
        return;
    logger_info(s->o.node->logger, "store",
                "this node is empty, and switches to its cluster's SQLite %s", s->misfit);
    s->plan.state = SUCCESSION_SWITCHED;
    f->follows = true;
    succession_leave(s);
}

bool succession_follow_cluster(struct succession *s)
{
    struct following f = {.mail.deliver = succession_deliver_following, .succession = s};

    return loop_call(s->o.loop, &f.mail) && f.follows;
}
