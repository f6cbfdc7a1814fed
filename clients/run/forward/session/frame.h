/* SPDX-License-Identifier: MIT */
/* Detects a call that longjmp() has left, as exceptions in Ruby and Lua callbacks do. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_FRAME_H
#define CLIENTS_RUN_FORWARD_SESSION_FRAME_H

#include <stdbool.h>
#include <stdint.h>

struct frame {
    uintptr_t address, return_address;
};

#define FRAME_CURRENT                                                                    \
    ((struct frame){(uintptr_t)__builtin_dwarf_cfa(),                                    \
                    (uintptr_t)__builtin_return_address(0)})

/* False if in doubt: on another stack, or below code without unwind tables. */
bool frame_is_gone(struct frame frame, struct frame current);

#endif
