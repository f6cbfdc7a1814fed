/* SPDX-License-Identifier: MIT */
#include "core/base/lineage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_DIGITS = 16, COUNT_DIGITS_MAX = 8 };

static bool lineage_lists(const struct lineage_rivals *rivals, uint64_t cluster_id)
{
    for (size_t i = 0; rivals && i < LINEAGE_RIVALS; i++)
        if (rivals->ids[i] == cluster_id) return true;
    return false;
}

void lineage_add_rival(struct lineage_rivals *rivals, uint64_t cluster_id)
{
    if (!cluster_id || lineage_lists(rivals, cluster_id)) return;
    memmove(rivals->ids + 1, rivals->ids, sizeof rivals->ids - sizeof *rivals->ids);
    rivals->ids[0] = cluster_id;
}

bool lineage_is_rival(const struct lineage_rivals *rivals, struct lineage seen)
{
    return lineage_is_contested(seen) ||
           (seen.cluster_id && lineage_lists(rivals, seen.cluster_id));
}

const char *lineage_refusal(struct lineage newest, const struct lineage_rivals *rivals,
                            struct lineage seen)
{
    if (lineage_is_older(seen, newest)) return LINEAGE_REFUSAL;
    return lineage_is_rival(rivals, seen) && seen.cluster_id != newest.cluster_id
               ? LINEAGE_CONTESTED_REFUSAL
               : NULL;
}

bool lineage_is_candidate(struct lineage newest, const struct lineage_rivals *rivals,
                          struct lineage seen)
{
    return seen.recoveries && seen.cluster_id != newest.cluster_id &&
           !lineage_refusal(newest, rivals, seen);
}

void lineage_compare(struct lineage newest, struct lineage_rivals *rivals,
                     struct lineage kept, struct lineage seen)
{
    if (lineage_is_older(kept, seen) && !lineage_refusal(newest, rivals, kept) &&
        lineage_is_candidate(newest, rivals, seen))
        lineage_add_rival(rivals, seen.cluster_id);
}

bool lineage_advance(struct lineage *newest, const struct lineage_rivals *rivals,
                     struct lineage seen)
{
    return !lineage_refusal(*newest, rivals, seen) && lineage_adopt(newest, seen);
}

/*
 * A new recovery of old directories is refused too, if it has the lower count. It can have the
 * same ID and log as an earlier recovery whose nodes return. A timestamp would not separate
 * them: a clock may be ahead, and a listed node may act on its peers.json days later.
 */
bool lineage_adopt(struct lineage *newest, struct lineage chosen)
{
    if (!chosen.recoveries || lineage_is_older(chosen, *newest)) return false;
    /* A member that lags can report too low a count, which a later response corrects. */
    if (chosen.cluster_id == newest->cluster_id &&
        chosen.recoveries <= newest->recoveries)
        return false;
    *newest = chosen;
    return true;
}

struct lineage lineage_choose_contested(struct lineage newest,
                                        const struct lineage_rivals *rivals,
                                        const struct lineage *hosts, size_t n_hosts)
{
    struct lineage only = {0};
    size_t n = 0;

    for (const struct lineage *host = hosts; host < hosts + n_hosts; host++) {
        if (!host->cluster_id || lineage_is_older(*host, newest)) continue;
        if (n++ > 0 && host->cluster_id != only.cluster_id) return (struct lineage){0};
        if (host->recoveries >= only.recoveries) only = *host;
    }
    return 2 * n > n_hosts && lineage_is_rival(rivals, only) ? only : (struct lineage){0};
}

void lineage_format(char out[LINEAGE_TEXT_BYTES], struct lineage lineage)
{
    snprintf(out, LINEAGE_TEXT_BYTES, "%016" PRIx64 "-%" PRIu64, lineage.cluster_id,
             lineage.recoveries);
}

struct lineage lineage_parse(const char *text)
{
    if (!text || strspn(text, "0123456789abcdef") != ID_DIGITS || text[ID_DIGITS] != '-')
        return (struct lineage){0};
    const char *count = text + ID_DIGITS + 1;
    size_t digits = strspn(count, "0123456789");

    if (!digits || digits > COUNT_DIGITS_MAX || count[digits]) return (struct lineage){0};
    return (struct lineage){strtoull(text, NULL, 16), strtoull(count, NULL, 10)};
}
