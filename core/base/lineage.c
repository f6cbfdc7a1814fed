/* SPDX-License-Identifier: MIT */
#include "core/base/lineage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_DIGITS = 16, COUNT_DIGITS_MAX = 8 };

bool lineage_advance(struct lineage *newest, struct lineage seen)
{
    if (!seen.recoveries || seen.cluster_id == newest->cluster_id ||
        lineage_is_older(seen, *newest))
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
