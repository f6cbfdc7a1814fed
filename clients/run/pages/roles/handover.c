/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/handover.h"

#include "clients/run/common/child.h"
#include "clients/run/pages/monitor/problem.h"
#include "clients/run/pages/report.h"

enum { POLLS_PER_LEASE = 5, POLL_MS_MAX = 2000, ARRIVAL_POLL_MS = 20 };

static bool handover_cancels(void *context)
{
    return ((struct handover *)context)->is_cancelled;
}

static enum err handover_advance(struct handover *h, enum term_state next,
                                 const char *refusal, struct why *why)
{
    if (succession_advance(&h->source, h->lease->token, &h->term, next, refusal, why))
        return why->code;
    return succession_read(&h->source, h->lease->token, &h->term, why);
}

static enum err handover_step(struct handover *h, struct why *why)
{
    enum program_phase phase = h->program->phase;

    if (succession_read(&h->source, h->lease->token, &h->term, why)) return why->code;
    if (h->term.state == TERM_MOVE_ACCEPTED)
        return problem_is_active(PROBLEM_NOT_REPLICATING)
                   ? handover_advance(
                         h, TERM_ACTIVE,
                         "it has changes that it cannot replicate, as --status explains",
                         why)
                   : handover_advance(h, TERM_MOVING, NULL, why);
    if (h->term.state == TERM_UNHEALTHY && phase == PROGRAM_RUNNING)
        return handover_advance(h, TERM_ACTIVE, NULL, why);
    if (h->term.state != TERM_STARTING || phase == PROGRAM_STARTING) return ERR_OK;
    return handover_advance(h, phase == PROGRAM_RUNNING ? TERM_ACTIVE : TERM_UNHEALTHY,
                            NULL, why);
}

static void *handover_run(void *context)
{
    struct handover *h = context;
    uint64_t poll_ms = (uint64_t)h->lease->period_ms / POLLS_PER_LEASE;
    struct why why;

    if (poll_ms > POLL_MS_MAX) poll_ms = POLL_MS_MAX;
    for (uint64_t next_ms = lease_now_ms() + poll_ms;
         h->term.state != TERM_MOVING &&
         lease_pause(h->lease, h->is_arriving ? ARRIVAL_POLL_MS : poll_ms, &h->stops);) {
        bool has_arrived = h->is_arriving && h->program->phase != PROGRAM_STARTING;

        if (h->is_arriving && !has_arrived && lease_now_ms() < next_ms) continue;
        if (has_arrived) h->is_arriving = false;
        /* Renewals report an unavailable cluster, and the next step repeats this one. */
        if (handover_step(h, &why)) h->term.state = TERM_UNRECORDED;
        next_ms = lease_now_ms() + poll_ms;
    }
    if (h->term.state == TERM_MOVING) {
        report("stopping the program, to move it to %s", h->term.successor);
        program_request_move(h->program);
    }
    return NULL;
}

void handover_start(struct handover *h, struct lease *lease, struct program *program,
                    bool is_arriving)
{
    *h = (struct handover){lease, program, is_arriving,
                           .source = {.is_cancelled = handover_cancels, .context = h}};
    h->has_thread = child_start_thread(&h->thread, handover_run, h);
    if (!h->has_thread) lease_give_up(lease, "cannot start a thread");
}

void handover_stop(struct handover *h)
{
    h->is_cancelled = true;
    lease_wake(h->lease, &h->stops);
    if (h->has_thread) pthread_join(h->thread, NULL);
}
