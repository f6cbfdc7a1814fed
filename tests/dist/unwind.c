/* SPDX-License-Identifier: MIT */
/* Succeeds if the unwinder finds its way from a callback, through libc, to the caller. */
#include <stdint.h>
#include <stdlib.h>
#include <unwind.h>

static uintptr_t wanted;

static _Unwind_Reason_Code unwind_visit(struct _Unwind_Context *context, void *argument)
{
    (void)argument;
    if (_Unwind_GetIP(context) == wanted) exit(0);
    return _URC_NO_REASON;
}

static int unwind_compare(const void *a, const void *b)
{
    (void)a, (void)b;
    _Unwind_Backtrace(unwind_visit, NULL);
    return 0;
}

int main(void)
{
    char items[2] = {0};

    wanted = (uintptr_t)__builtin_return_address(0);
    qsort(items, sizeof items, 1, unwind_compare);
    return 1;
}
