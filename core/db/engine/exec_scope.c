/* SPDX-License-Identifier: MIT */
/* The settings of a write that end with its request (scope.h). */
#include "core/db/engine/exec.h"

bool exec_see_scoped(struct run *r)
{
    enum conn_setting which = scope_find(r->c);

    if (which == CONN_SETTINGS_COUNT) return false;
    r->scoped = conn_settings_with(r->scoped, which, overlay_read(r->c, which)) |
                CONN_SETTINGS_NEW;
    return true;
}

bool exec_check_scope(struct run *r, const struct exec_cursor *cur)
{
    char text[DB_WORDS_MAX];

    if (!(cur->prep->flags & PREP_PRAGMA) || scope_find(r->c) == CONN_SETTINGS_COUNT ||
        (r->script && r->script->does_more))
        return true;
    enum scope_verdict verdict =
        scope_judge(r->c, r->req, cur->binding.in, cur->tail, text);

    if (verdict == SCOPE_RESETS) (void)db_settings_see(r->c);
    if (verdict == SCOPE_IN_VAIN) exec_tell_coded(r, SQLITE_ERROR, cur->reads, text);
    return verdict != SCOPE_IN_VAIN;
}

void exec_end_scope(struct run *r)
{
    if (r->scoped && !r->fatal) scope_apply(r->c, 0);
    r->scoped = 0;
}
