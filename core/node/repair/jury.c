/* SPDX-License-Identifier: MIT */
#include "core/node/repair/jury.h"

#include <string.h>

#include "core/base/fnv.h"

enum { SILENCES = 6 }; /* rounds; who looks at its own data is silent for a while, too */

static size_t jury_position(const struct raft_config *c, const char *id)
{
    const struct raft_member *m = raft_config_find(c, id);

    return m ? (size_t)(m - c->members) : c->n;
}

static bool jury_same_members(const struct jury *j, const struct raft_config *c)
{
    return j->config_index == c->index && j->n == c->n;
}

uint64_t jury_source(const char *id)
{
    return fnv_text(FNV_BEGIN, id) | UINT64_C(1) << 63;
}

static void jury_note(struct jury *j, const struct raft_config *c, size_t at,
                      struct jury_opinion opinion)
{
    j->told[at] = opinion.hash;
    j->source[at] = opinion.source ? opinion.source : jury_source(c->members[at].id);
}

void jury_ask(struct jury *j, const struct raft_config *c, const char *self,
              uint64_t place, struct jury_opinion own, uint64_t now_ms)
{
    size_t me = jury_position(c, self);

    if (!jury_same_members(j, c)) memset(j->has_looked, 0, sizeof j->has_looked);
    memset(j->told, 0, sizeof j->told);
    j->config_index = c->index;
    j->n = c->n;
    j->place = place;
    j->since_ms = now_ms;
    j->over = false;
    j->news = true;
    if (me < c->n) jury_note(j, c, me, own);
}

void jury_hear(struct jury *j, const struct raft_config *c, const char *from,
               uint64_t place, struct jury_opinion opinion)
{
    size_t at;

    if (j->over || place == 0 || place != j->place || !jury_same_members(j, c)) return;
    at = jury_position(c, from);
    if (at == c->n || j->told[at] == opinion.hash) return;
    jury_note(j, c, at, opinion);
    j->news = true;
}

/* A voter, unless it only repeats what an earlier one has from the same source. */
static bool jury_is_witness(const struct jury *j, const struct raft_config *c, size_t at)
{
    for (size_t i = 0; i < at && j->told[at]; i++)
        if (c->members[i].voter && j->told[i] == j->told[at] &&
            j->source[i] == j->source[at])
            return false;
    return c->members[at].voter;
}

static size_t jury_witnesses(const struct jury *j, const struct raft_config *c)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) n += jury_is_witness(j, c, i);
    return n;
}

static size_t jury_count(const struct jury *j, const struct raft_config *c, uint64_t hash)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) n += j->told[i] == hash && jury_is_witness(j, c, i);
    return n;
}

static void jury_agree(struct jury *j, uint64_t hash)
{
    j->agreed_index = j->place;
    j->agreed_hash = hash;
    memset(j->has_looked, 0, sizeof j->has_looked);
}

enum jury_verdict jury_decide(struct jury *j, const struct raft_config *c,
                              uint64_t patience_ms, uint64_t now_ms)
{
    bool waited = now_ms - j->since_ms >= patience_ms;
    uint64_t first = 0;
    bool differ = false;

    if (j->over || j->place == 0) return JURY_OPEN;
    j->over = !jury_same_members(j, c);
    if (j->over) return JURY_SILENT;
    if (!j->news && !waited) return JURY_OPEN;
    j->news = false;
    const size_t witnesses = jury_witnesses(j, c);

    for (size_t i = 0; i < c->n; i++) {
        if (!c->members[i].voter || j->told[i] == 0) continue;
        if (first == 0) first = j->told[i];
        differ = differ || j->told[i] != first;
        if (jury_count(j, c, j->told[i]) <= witnesses / 2) continue;
        jury_agree(j, j->told[i]);
        j->over = true;
        j->differ = false;
        return JURY_AGREED;
    }
    j->differ = j->differ || differ;
    if (jury_count(j, c, 0) > 0 && !waited) return JURY_OPEN;
    j->over = true;
    if (differ) j->silences = 0;
    if (differ || (j->differ && ++j->silences >= SILENCES)) return JURY_SPLIT;
    return JURY_SILENT;
}

const struct raft_member *jury_next(struct jury *j, const struct raft_config *c,
                                    const char *self)
{
    size_t me = jury_position(c, self);
    uint64_t mine = me < c->n ? j->told[me] : 0;

    for (int equal = 0; equal < 2; equal++) {
        for (size_t i = 0; i < c->n; i++) {
            if (i == me || !c->members[i].voter || j->told[i] == 0 || j->has_looked[i])
                continue;
            if ((j->told[i] == mine) != equal) continue;
            j->has_looked[i] = true;
            return &c->members[i];
        }
    }
    if (me == c->n || j->has_looked[me]) return NULL;
    j->has_looked[me] = true;
    return &c->members[me];
}

const struct raft_member *jury_successor(const struct jury *j,
                                         const struct raft_config *c, const char *self)
{
    for (size_t i = 0; i < c->n && jury_same_members(j, c); i++)
        if (c->members[i].voter && strcmp(c->members[i].id, self) != 0 &&
            j->told[i] != 0 && j->told[i] == j->agreed_hash &&
            j->place == j->agreed_index)
            return &c->members[i];
    return NULL;
}
