/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/next.h"

/* Where reads are not for any node, what may write goes to the leader unseen; elsewhere a
 * reader has to look what the statements are. */
static enum next next_begin(const struct next_facts *s)
{
    bool unseen = s->kind->reads && s->kind->writes && !s->anywhere;

    return unseen && !s->stays && s->known && !s->is_here ? NEXT_LEADER : NEXT_HERE;
}

static enum next next_here(const struct next_facts *s)
{
    bool elsewhere =
        s->code == ERR_NOT_LEADER || (s->code == ERR_NO_LEADER && s->led_lately);

    return elsewhere && !s->stays && s->kind->there ? NEXT_LEADER : NEXT_ANSWER;
}

/* An exchange with whoever was asked may have had an effect.  Its successor does not know
 * what it was asked, unless that has an idempotency key. */
static enum next next_repeat(const struct next_facts *s)
{
    bool late = s->now_ms >= s->until_ms, elsewhere = s->known && s->moved;

    if (elsewhere && s->once && !late && s->moves < NEXT_MOVES_MAX)
        return s->is_here ? NEXT_HERE : NEXT_LEADER;
    if (elsewhere || late) return NEXT_UNKNOWN;
    return s->known ? NEXT_REPEAT : NEXT_WAIT_REPEAT;
}

static enum next next_on_way(const struct next_facts *s)
{
    bool patient = s->now_ms < s->patience_ms;

    if (s->repeat) return next_repeat(s);
    if (s->redirect && !s->is_here) return NEXT_REDIRECT;
    if (!s->known)
        return patient && (s->code || s->led_lately) ? NEXT_WAIT : NEXT_NO_LEADER;
    if (s->is_here) return s->moves < NEXT_MOVES_MAX ? NEXT_HERE : NEXT_NO_LEADER;
    /* A leader that is not heard may be gone.  What is sent to it then might have been
     * carried out, for all that anybody will ever know; so a write that must not be sent
     * twice waits for the leader, or for the next. */
    if (s->kind->writes && !s->once && !s->heard && patient) return NEXT_WAIT;
    return NEXT_LEADER;
}

/* It had no effect, so it may be tried again anywhere. */
static enum next next_try(const struct next_facts *s)
{
    bool patient = s->now_ms < s->patience_ms;

    switch (s->code) {
    case ERR_NOT_LEADER:
    case ERR_NO_LEADER: return patient ? NEXT_WAIT : NEXT_NO_LEADER;
    case ERR_CLOSED: /* it said goodbye: another one leads soon */
    case ERR_NOT_OPEN: return patient ? NEXT_WAIT : NEXT_UNREACHABLE;
    case ERR_UNREACHABLE: /* just gone, perhaps: the others notice within a heartbeat */
        if (patient || s->moved) return NEXT_WAIT;
        break;
    case ERR_IO:
    case ERR_TIMEOUT:
    case ERR_NOT_FOUND: /* another node answers at that address */
        if (patient && s->moved) return NEXT_WAIT;
        break;
    default: return NEXT_ANSWER;
    }
    return s->retries_left > 0 ? NEXT_RETRY : NEXT_UNREACHABLE;
}

bool next_timed_out(const struct next_facts *s)
{
    return s->code == ERR_TIMEOUT && s->now_ms + 1 >= s->until_ms;
}

/* The connection broke with it under way, or the time is up. */
static enum next next_lost(const struct next_facts *s)
{
    bool timed_out = next_timed_out(s);

    if (!s->kind->writes) return timed_out ? NEXT_ANSWER : next_try(s);
    return s->kind->keeps_answer && !timed_out ? NEXT_WAIT_REPEAT : NEXT_UNKNOWN;
}

static enum next next_there(const struct next_facts *s)
{
    bool refused = s->code == ERR_NOT_LEADER || s->code == ERR_NO_LEADER;

    if (s->told) return s->is_read ? NEXT_ANSWER : NEXT_UNKNOWN;
    /* A refusal of the repeat says nothing of the first try; but a leader looks for an
     * answer before it looks whether it leads. */
    if (s->repeat && !(s->not_run && refused)) {
        if (s->up && !s->not_run) return NEXT_ANSWER;
        return s->now_ms < s->until_ms ? NEXT_WAIT_REPEAT : NEXT_UNKNOWN;
    }
    if (s->not_run) return next_try(s);
    return s->up && !next_timed_out(s) ? NEXT_ANSWER : next_lost(s);
}

enum next router_next(const struct next_facts *s)
{
    switch (s->step) {
    case STEP_BEGIN: return next_begin(s);
    case STEP_HERE: return next_here(s);
    case STEP_ON_WAY: return next_on_way(s);
    case STEP_THERE: return next_there(s);
    }
    return NEXT_ANSWER;
}
