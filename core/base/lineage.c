/* SPDX-License-Identifier: MIT */
#include "core/base/lineage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_DIGITS = 16, COUNT_DIGITS_MAX = 8 };

/*
 * A new recovery of old directories is refused too, if it has the lower count. It can have the
 * same ID and log as an earlier recovery whose nodes return. A timestamp would not separate
 * them: a clock may be ahead, and a listed node may act on its peers.json days later.
 */
bool lineage_advance(struct lineage *newest, struct lineage seen)
{
    if (!seen.recoveries || lineage_is_older(seen, *newest)) return false;
    /* A member that lags can report too low a count, which a later response corrects. */
    if (seen.cluster_id == newest->cluster_id && seen.recoveries <= newest->recoveries)
        return false;
    *newest = seen;
    return true;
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
