/* SPDX-License-Identifier: MIT */
/*
 * The switch to the next SQLite (core/node/duties/succession.md). One SQLite poses as two.
 *
 * A host starts with the previous release, which has no successor and stops at a barrier. An
 * upgraded one has both programs, and its file "engine" chooses, as in core/server/program.c.
 */
#include <string.h>

#include "core/db/engine/variant.h"
#include "core/fsm/apply/command.h"
#include "core/node/startup/engine_file.h"
#include "core/node/startup/keyring.h"
#include "tests/sim/sim.h"

#define LATER "3.999.0"
enum { LATER_NUMBER = 3999000, SEED_BLOCK = 3 };

const char *real_libversion(void) __asm__("__real_sqlite3_libversion");
int real_libversion_number(void) __asm__("__real_sqlite3_libversion_number");
const char *posed_libversion(void) __asm__("__wrap_sqlite3_libversion");
int posed_libversion_number(void) __asm__("__wrap_sqlite3_libversion_number");

static const struct host *applying;

static bool poses(void)
{
    const struct host *h = applying ? applying : host_opening();

    if (!h && host_world()) h = host_world()->stopping;
    return h && h->has_switched;
}

const char *posed_libversion(void)
{
    return poses() ? LATER : real_libversion();
}

int posed_libversion_number(void)
{
    return poses() ? LATER_NUMBER : real_libversion_number();
}

void switches_apply_on(const struct host *h)
{
    applying = h;
}

bool switches_run(const struct sim *w)
{
    if (w->story) return w->switches;
    return !w->plain && w->seed / 2000000 == SEED_BLOCK && !cancels_run(w);
}

/* --- the process around the node ------------------------------------------------------ */

static bool opens_schema(const void *schema, size_t len, char *report, size_t size)
{
    struct sim *w = host_world();

    (void)schema, (void)len;
    snprintf(report, size, "out of memory");
    return w->calm || w->story || !sim_chance(w, 100);
}

static bool pause_queue(void *host, bool pause)
{
    struct sim *w = ((struct host *)host)->w;

    return !pause || w->calm || w->story || sim_chance(w, 500);
}

static void execute_again(struct sim *w, struct event *e)
{
    struct host *h = e->host;

    (void)w;
    host_end(h, HOST_STOP);
    (void)host_start(h);
}

static void on_switch(void *host)
{
    struct host *h = host;
    struct engine_file f;

    sim_say(h->w, 0, h, "switches SQLite");
    if (!engine_file_load(&f, faulty_io(h->disk), h->dir, NULL) &&
        barrier_is_ahead_of(f.barrier, raft_snapshot_index(h->raft)) &&
        raft_term_of(h->raft, f.barrier.index) == f.barrier.term &&
        heal_is_sound(h->heal))
        sim_violated(h->w, "%s leaves entries that only it may be able to apply", h->id);
    host_post(h, MS + sim_below(h->w, 20 * (uint64_t)MS), execute_again, NULL, NULL);
}

enum err switches_choose_program(struct host *h, struct node_options *o, struct why *why)
{
    struct engine_file f = {0};
    const enum err e = h->is_upgraded ? engine_file_load(&f, o->io, h->dir, why) : ERR_OK;

    h->has_switched = strcmp(f.sqlite, LATER) == 0;
    if (e || !h->is_upgraded) return e;
    o->barrier = f.barrier;
    o->succession = (struct succession_host){.successor = h->has_switched ? NULL : LATER,
                                             .successor_opens = opens_schema,
                                             .pause_queue = pause_queue,
                                             .on_switch = on_switch,
                                             .arg = h};
    return ERR_OK;
}

/* --- the operator --------------------------------------------------------------------- */

void switches_install(struct host *h, bool is_upgraded)
{
    struct engine_file f;
    const bool was_up = h->up;

    if (h->is_upgraded == is_upgraded) return;
    if (was_up) host_end(h, h->w->story || sim_chance(h->w, 700) ? HOST_STOP : HOST_KILL);
    /* The previous release refuses a directory that has switched. */
    if (is_upgraded ||
        (!engine_file_load(&f, faulty_io(h->disk), h->dir, NULL) && !*f.sqlite))
        h->is_upgraded = is_upgraded;
    h->was_upgraded |= is_upgraded;
    sim_say(h->w, 0, h, "has the %s release", h->is_upgraded ? "new" : "previous");
    if (was_up) (void)host_start(h);
}

/* The moment between a barrier's proposal and the last switch is short, and decides all. */
static void meddle(struct sim *w, struct event *e)
{
    struct host *h = &w->hosts[sim_below(w, w->c.voters + w->c.non_voters)];
    const uint64_t how = sim_below(w, 4);

    (void)e;
    if (w->calm || !h->up || h->paused_until > w->now) return;
    if (how == 0) {
        switches_install(h, false);
    } else if (how == 1) {
        for (int k = 0; k < HOSTS; k++)
            w->cut[h->number - 1][k] = w->cut[k][h->number - 1] = k != h->number - 1;
    } else if (how == 2) {
        faulty_die_at(h->disk, 1 + sim_below(w, 20));
    } else {
        host_end(h, HOST_POWER);
        (void)host_start(h);
    }
}

void switches_chaos(struct sim *w)
{
    if (!switches_run(w) || !w->set_up || !sim_chance(w, 100)) return;
    struct host *h = &w->hosts[sim_below(w, HOSTS)];

    if (h->paused_until > w->now) return;
    if (h->up && h->cluster == 0) (void)node_follow_cluster(h->node);
    switches_install(h, !sim_chance(w, 30));
}

/* A read replica that has missed the barrier, and has no key by which to believe a voter. */
static bool is_stranded(struct host *h)
{
    const struct host *leader = sim_leader(h->w);

    if (!h->up || h->has_switched || !h->cluster || !leader || !leader->has_switched)
        return false;
    const struct raft_member *m = raft_config_find(raft_config(leader->raft), h->id);

    return m && !m->voter && keyring_level(h->node->keyring) == KEYRING_NOTHING;
}

void switches_calm(struct sim *w)
{
    for (struct host *h = w->hosts; h < w->hosts + HOSTS && switches_run(w); h++) {
        if (!w->story) switches_install(h, true);
        if (h->up && h->cluster == 0) (void)node_follow_cluster(h->node);
        if (is_stranded(h)) losses_lose(h);
    }
}

/* --- checks --------------------------------------------------------------------------- */

bool switches_is_due(const struct host *h)
{
    const struct raft_config *c = raft_config(h->raft);

    for (size_t i = 0; i < c->n; i++)
        if (!host_find(h->w, c->members[i].id)->is_upgraded) return false;
    return h->is_upgraded && !h->has_switched;
}

void switches_check_append(struct host *h, const struct raft_entry *e)
{
    struct sim *w = h->w;
    const struct raft_config *c = raft_config(h->raft);

    if (!h->is_upgraded || raft_role(h->raft) != RAFT_LEADER) return;
    if (command_is_write(e->type) && !h->has_switched && w->barrier.index &&
        raft_term_of(h->raft, w->barrier.index) == w->barrier.term)
        sim_violated(w, "%s logs a write after the barrier", h->id);
    if (e->type != COMMAND_BARRIER) return;
    w->barrier = (struct barrier){e->index, e->term};
    sim_say(w, 0, h, "appends the barrier at %" PRIu64, e->index);
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].voter && !host_find(w, c->members[i].id)->was_upgraded)
            sim_violated(w, "%s appends a barrier that %s cannot pass", h->id,
                         c->members[i].id);
    for (int i = 0; i < 2 && !w->story; i++)
        sim_post(w, sim_below(w, 4 * (uint64_t)w->c.delay_us + (uint64_t)i * 200 * MS),
                 (struct event){.run = meddle});
}
