/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/roster.h"

#include <stdio.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/cluster/lease.h"

/* The column `standbys` has a JSON array. The first standby adds it. Times are in seconds. */
#define ROSTER_OUTLIVED_OWNER                                                            \
    "renewed - (value ->> 'seen') <= (value ->> 'lease_ms') / 1000 + 2"
#define ROSTER_OTHERS                                                                    \
    "(SELECT json_group_array(json(value)) FROM json_each(standbys) WHERE value ->> "    \
    "'key' <> ?2 AND " ROSTER_OUTLIVED_OWNER ")"

enum { PATIENCE_MS = 500 };

static void roster_clear(void *roster)
{
    ((struct roster *)roster)->n = 0;
}

static enum err roster_on_row(void *context, const struct batch_row *row, struct why *why)
{
    struct roster *roster = context;

    if (!array_reserve(&roster->list, &roster->capacity, roster->n + 1,
                       sizeof *roster->list))
        return why_set(why, ERR_NOMEM, "out of memory");
    struct roster_standby *standby = &roster->list[roster->n++];

    batch_text(row, 0, standby->host, sizeof standby->host);
    standby->lag_ms = batch_integer(row, 1);
    standby->is_ready = standby->lag_ms >= 0 && standby->lag_ms <= batch_integer(row, 2);
    standby->has_failed = batch_integer(row, 3);
    standby->priority = batch_integer(row, 4);
    standby->is_full = batch_integer(row, 5);
    standby->expires_at = batch_integer(row, 6);
    return ERR_OK;
}

enum err roster_read(const struct batch_source *source, const char *application,
                     struct roster *out, struct why *why)
{
    struct batch batch = {source, roster_clear, roster_on_row, .context = out};

    batch_add(
        &batch,
        UNCOUNTED
        "SELECT value ->> 'host', value ->> 'lag_ms', value ->> 'lease_ms', value ->> "
        "'failed', value ->> 'priority', value ->> 'full', "
        "value ->> 'seen' + (value ->> 'lease_ms') / 1000 + 2 FROM "
        "_rqlite_apps a, json_each(a.standbys) WHERE a.name = ? AND "
        "value ->> 'host' <> a.host AND " ROSTER_OUTLIVED_OWNER " ORDER BY 1",
        "t", application);
    enum err e = batch_query_once(&batch, why);

    return e == ERR_SQL ? ERR_OK : e; /* the column is missing */
}

void roster_expire(struct roster *roster, int64_t now)
{
    size_t n = 0;

    for (size_t i = 0; i < roster->n; i++)
        if (roster->list[i].expires_at >= now) roster->list[n++] = roster->list[i];
    roster->n = n;
}

enum err roster_count_ranks_above(const struct batch_source *source,
                                  const char *application, const char *key,
                                  int64_t priority, int64_t *out, struct why *why)
{
    struct batch batch = {source, .on_row = store_on_integer, .context = out};

    *out = 0;
    batch_add(
        &batch,
        UNCOUNTED
        "SELECT count(DISTINCT ifnull(value ->> 'priority', 0)) FROM _rqlite_apps a, "
        "json_each(a.standbys) WHERE a.name = ? AND value ->> 'key' <> ? AND "
        "ifnull(value ->> 'priority', 0) > ? AND value ->> 'host' <> a.host AND "
        "value ->> 'lag_ms' BETWEEN 0 AND value ->> 'lease_ms' AND NOT value ->> "
        "'failed' AND " ROSTER_OUTLIVED_OWNER,
        "tti", application, key, priority);
    enum err e = batch_query_once(&batch, why);

    return e == ERR_SQL ? ERR_OK : e; /* the column is missing */
}

static enum err roster_write(struct batch *batch, const char *application,
                             const char *key, const struct roster_standby *standby,
                             int64_t lease_ms)
{
    struct why why;

    /* A full one has no lag, so that it does not count as ready. */
    if (standby)
        batch_add(
            batch,
            UNCOUNTED
            "UPDATE _rqlite_apps SET standbys = json_insert(" ROSTER_OTHERS
            ", '$[#]', json_object('key', ?2, 'host', ?3, 'lag_ms', ?4, 'lease_ms', ?5, "
            "'failed', ?6, 'priority', ?7, 'full', ?8, 'seen', unixepoch())) WHERE name "
            "= ?1",
            "tttiiiii", application, key, standby->host,
            standby->is_full ? -1 : standby->lag_ms, lease_ms,
            (int64_t)standby->has_failed, standby->priority, (int64_t)standby->is_full);
    else
        batch_add(batch,
                  UNCOUNTED "UPDATE _rqlite_apps SET standbys = " ROSTER_OTHERS
                            " WHERE name = ?1",
                  "tt", application, key);
    return batch_execute(batch, &why);
}

void roster_report(const char *application, const char *key,
                   const struct roster_standby *standby, int64_t lease_ms)
{
    uint64_t deadline_ms = lease_now_ms() + PATIENCE_MS;
    struct batch_source source = {.is_cancelled = lease_is_past, .context = &deadline_ms};
    struct batch batch = {.source = &source};

    if (roster_write(&batch, application, key, standby, lease_ms) == ERR_SQL && standby) {
        batch_add(&batch, "ALTER TABLE _rqlite_apps ADD COLUMN standbys", "");
        roster_write(&batch, application, key, standby, lease_ms);
    }
    batch_fini(&batch);
}
