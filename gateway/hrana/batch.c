/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/batch.h"

bool hrana_condition_holds(const struct hrana_condition *c,
                           const struct hrana_step *steps, bool autocommit)
{
    size_t held = 0;

    if (!c) return true;
    for (size_t i = 0; i < c->n_operands; i++)
        held += hrana_condition_holds(&c->operands[i], steps, autocommit);
    switch (c->test) {
    case HRANA_IF_OK: return steps[c->step].ok;
    case HRANA_IF_ERROR: return !steps[c->step].ok; /* also if skipped, as in libSQL */
    case HRANA_IF_NOT: return held == 0;
    case HRANA_IF_AND: return held == c->n_operands;
    case HRANA_IF_OR: return held > 0;
    default: return autocommit;
    }
}

/* Whether c means "that step succeeded", given that a transaction is open. */
static bool batch_requires(const struct hrana_condition *c, size_t step)
{
    if (c && c->test == HRANA_IF_AND && c->n_operands == 2 &&
        c->operands[1].test == HRANA_IF_NOT &&
        c->operands[1].operands->test == HRANA_IF_AUTOCOMMIT)
        c = c->operands;
    return c && c->test == HRANA_IF_OK && c->step == step;
}

static bool batch_rolls_back(const struct hrana_step *step, size_t commit)
{
    const struct hrana_condition *c = step->condition;

    if (step->statement.class.verb != SQL_ROLLBACK || step->statement.error.code || !c)
        return false;
    return c->test == HRANA_IF_NOT ? batch_requires(c->operands, commit)
                                   : c->test == HRANA_IF_ERROR && c->step == commit;
}

size_t hrana_whole_transaction(const struct hrana_request *r, size_t begin, bool closes)
{
    size_t i = begin;

    /* An atomic call would take no locks. */
    if (r->steps[begin].statement.class.mode >= SQL_LOCKING) return 0;
    do {
        if (++i == r->n_steps || r->steps[i].statement.error.code ||
            r->steps[i].statement.alter_column ||
            !batch_requires(r->steps[i].condition, i - 1))
            return 0;
    } while (r->steps[i].statement.class.verb < SQL_BEGIN);
    if (r->steps[i].statement.class.verb != SQL_COMMIT) return 0;

    bool nothing_follows = r->type == HRANA_SEQUENCE || i + 1 == r->n_steps;
    return (nothing_follows ? closes : batch_rolls_back(&r->steps[i + 1], i))
               ? i + 1 - begin
               : 0;
}
