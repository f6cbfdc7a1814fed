/* SPDX-License-Identifier: MIT */
#include "core/db/engine/zones.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/db/engine/internal.h"

struct zones_item {
    struct zones_item *next;
    struct zone zone;
};

void zones_init(struct zones *z, const struct zone *own)
{
    z->of_reads = z->own = own;
}

void zones_fini(struct zones *z)
{
    for (struct zones_item *item; (item = z->all); free(item)) z->all = item->next;
}

/* NULL when out of memory. */
static const struct zone *zones_intern(struct zones *z, const struct zone *zone)
{
    if (zone_equals(zone, z->own)) return z->own;
    for (struct zones_item *item = z->all; item; item = item->next)
        if (zone_equals(zone, &item->zone)) return &item->zone;
    struct zones_item *item = malloc(sizeof *item);

    if (!item) return NULL;
    *item = (struct zones_item){z->all, *zone};
    z->all = item;
    return &item->zone;
}

static void zones_set(struct db *d, const struct zone *zone)
{
    struct zones *z = &d->zones;
    const struct zone *before = z->stored;

    if (before && strcmp(zone_name(before), zone_name(zone)) != 0)
        logger_warn(d->logger, "db",
                    "'localtime' in writes changes from %s to %s, by the leader's "
                    "-time-zone; stored values stay as they are",
                    zone_name(before), zone_name(zone));
    if (zone != before) z->settled = NULL;
    z->stored = zone;
    /* Nodes with different zone files then give the same results. */
    z->of_reads = strcmp(zone_name(zone), zone_name(z->own)) == 0 ? zone : z->own;
}

static enum err zones_store_table(struct db *d, const void *bytes, size_t len,
                                  struct why *why)
{
    struct zone table;

    if (!zone_decode(&table, bytes, len))
        return why_set(why, ERR_UNSUPPORTED, "a time zone has an unknown format");
    const struct zone *zone = zones_intern(&d->zones, &table);

    if (!zone) return why_set(why, ERR_NOMEM, "out of memory");
    zones_set(d, zone);
    return ERR_OK;
}

enum err zones_store(struct db *d, const void *bytes, size_t len, struct why *why)
{
    if (len > 1) return zones_store_table(d, bytes, len, why);
    if (len == 0 && d->zones.stored) zones_set(d, NULL);
    return ERR_OK;
}

const struct zone *zones_stored(const struct db *d)
{
    return d->zones.stored;
}

void zones_settle(struct db *d)
{
    if (d->zones.settled != d->zones.stored) d->zones.settled = d->zones.stored;
}

const struct zone *zones_settled(const struct db *d)
{
    return d->zones.settled;
}
