/* SPDX-License-Identifier: MIT */
/* outcome: what the failure of a write says about its effect. */
#ifndef CORE_FSM_REQUEST_OUTCOME_H
#define CORE_FSM_REQUEST_OUTCOME_H

#include "core/base/err.h"

/* Whether a write that failed with this code may have been committed. */
static inline bool outcome_is_unknown(enum err code)
{
    switch (code) {
    case ERR_ABORTED:
    case ERR_BUSY:
    case ERR_CONFLICT:
    case ERR_INVALID:
    case ERR_LOCKED:
    case ERR_NOT_FOUND:
    case ERR_NOT_LEADER:
    case ERR_NOT_OPEN:
    case ERR_NOT_READY:
    case ERR_NO_LEADER:
    case ERR_NO_MAJORITY:
    case ERR_NO_SPACE:
    case ERR_STALE:
    case ERR_TEMP_LOST:
    case ERR_TRANSFER:
    case ERR_UNAUTHORIZED:
    case ERR_UNREACHABLE:
    case ERR_UNSUPPORTED: return false;
    default: return true;
    }
}

#endif
