/* SPDX-License-Identifier: MIT */
#include "core/node/repair/standstill.h"

#include <string.h>

static bool standstill_same_members(const struct standstill *s,
                                    const struct raft_config *c)
{
    return s->config_index == c->index && s->n == c->n;
}

void standstill_hear(struct standstill *s, const struct raft_config *c, const char *from,
                     uint64_t at)
{
    const struct raft_member *m = raft_config_find(c, from);

    if (!standstill_same_members(s, c))
        *s = (struct standstill){.config_index = c->index, .n = c->n};
    if (m == NULL) return;
    s->told[m - c->members].heard = true;
    s->told[m - c->members].at = at;
}

uint64_t standstill_of(const struct standstill *s, const struct raft_config *c,
                       const char *id)
{
    const struct raft_member *m = raft_config_find(c, id);

    return m && standstill_same_members(s, c) ? s->told[m - c->members].at : 0;
}

/* On the disk that it had.  An heir's may have forgotten what the other one did. */
static bool standstill_is_still(const struct raft_member *was,
                                const struct raft_member *m)
{
    return raft_same_directory(was->directory, m->directory) &&
           !raft_is_heir(was->directory, m->directory);
}

/* Have all who voted under c? */
static bool standstill_all_stopped(const struct standstill *s,
                                   const struct raft_config *now,
                                   const struct raft_config *c, uint64_t at)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *was = &c->members[i], *m;

        if (!was->voter) continue;
        m = raft_config_find(now, was->id);
        if (m == NULL || !standstill_is_still(was, m) ||
            s->told[m - now->members].at != at)
            return false;
    }
    return raft_config_voters(c) > 0;
}

bool standstill_at(const struct standstill *s, const struct raft *r, uint64_t at)
{
    const struct raft_config *now = raft_config(r), *c = now;

    if (at == 0 || !standstill_same_members(s, now)) return false;
    while (c && standstill_all_stopped(s, now, c, at)) {
        if (c->index < at) return true;
        c = raft_config_at(r, c->index - 1);
    }
    return false;
}

const struct raft_member *standstill_exception(const struct standstill *s,
                                               const struct raft_config *c)
{
    for (size_t i = 0; i < c->n && standstill_same_members(s, c); i++)
        if (c->members[i].voter && s->told[i].heard && s->told[i].at == 0)
            return &c->members[i];
    return NULL;
}
