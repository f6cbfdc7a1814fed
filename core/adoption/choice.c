/* SPDX-License-Identifier: MIT */
#include "core/adoption/choice.h"

/* The first row applies whose facts all hold. */
static const struct {
    unsigned facts;
    enum choice_source source;
} TABLE[] = {
    {CHOICE_FORCED_LOG, CHOICE_REPLAY},
    {CHOICE_DOUBT_OPEN, CHOICE_REFUSE_DOUBT},
    {CHOICE_MISSED_ROW, CHOICE_REFUSE_CONFLICT},
    {CHOICE_SERVED | CHOICE_INTACT | CHOICE_CONVERGES, CHOICE_FILE},
    {CHOICE_SERVED | CHOICE_PLAUSIBLE | CHOICE_CONVERGES, CHOICE_FILE},
    {CHOICE_SERVED | CHOICE_INTACT | CHOICE_DIVERGED | CHOICE_COMPLETE, CHOICE_FILE},
    {CHOICE_SERVED | CHOICE_INTACT | CHOICE_DIVERGED, CHOICE_REFUSE_CONFLICT},
    {CHOICE_DIVERGED | CHOICE_V7_OPEN, CHOICE_REFUSE_CONFLICT},
    {CHOICE_DOUBT_DIFFERS, CHOICE_REFUSE_DOUBT},
    {0, CHOICE_REPLAY},
};

struct choice choice_decide(unsigned facts)
{
    unsigned row = 0;

    while ((facts & TABLE[row].facts) != TABLE[row].facts) row++;
    return (struct choice){row + 1, TABLE[row].source};
}

bool choice_needs_rest(unsigned facts)
{
    return choice_decide(facts | CHOICE_CONVERGES).source == CHOICE_FILE;
}
