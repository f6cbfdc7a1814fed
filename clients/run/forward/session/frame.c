/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/frame.h"

#include <unwind.h>

enum { SAME_STACK_BYTES = 64 << 10 };

struct frame_search {
    struct frame wanted;
    bool gone;
};

static _Unwind_Reason_Code frame_visit(struct _Unwind_Context *context, void *argument)
{
    struct frame_search *search = argument;
    uintptr_t address = _Unwind_GetCFA(context);

    if (address < search->wanted.address) return _URC_NO_REASON;
    search->gone = address != search->wanted.address ||
                   _Unwind_GetIP(context) != search->wanted.return_address;
    return _URC_END_OF_STACK;
}

bool frame_is_gone(struct frame frame, struct frame current)
{
    struct frame_search search = {.wanted = frame};

    if (current.address >= frame.address)
        return current.address - frame.address < SAME_STACK_BYTES;
    _Unwind_Backtrace(frame_visit, &search);
    return search.gone;
}
