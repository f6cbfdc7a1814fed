/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/bulletin.h"

#include <inttypes.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/monitor.h"
#include "core/base/fnv.h"
#include "core/base/logger.h"

/* Is this launcher the last owner, or on the roster, of the application `a`? */
#define BULLETIN_IS_MEMBER(host)                                                         \
    "(" host " = a.host OR " host                                                        \
    " IN (SELECT s.value ->> 'host' FROM json_each(a.standbys) s))"

/* A size or a detail that keeps changing is written this often. */
enum { DETAILS_MS = 15000 };

static void bulletin_clear(void *bulletin)
{
    ((struct bulletin *)bulletin)->n = 0;
}

static enum err bulletin_on_problem(void *context, const struct batch_row *row,
                                    struct why *why)
{
    struct bulletin *b = context;

    if (!array_reserve(&b->list, &b->capacity, b->n + 1, sizeof *b->list))
        return why_set(why, ERR_NOMEM, "out of memory");
    struct bulletin_problem *p = &b->list[b->n++];

    batch_text(row, 0, p->host, sizeof p->host);
    batch_text(row, 1, p->name, sizeof p->name);
    batch_text(row, 2, p->level, sizeof p->level);
    batch_text(row, 3, p->detail, sizeof p->detail);
    batch_text(row, 4, p->advice, sizeof p->advice);
    p->since = batch_integer(row, 5);
    p->is_shared = batch_integer(row, 6);
    return ERR_OK;
}

enum err bulletin_read(const struct batch_source *source, const char *application,
                       struct bulletin *out, struct why *why)
{
    struct batch batch = {source, bulletin_clear, bulletin_on_problem, .context = out};

    batch_add(&batch,
              UNCOUNTED
              "SELECT e.value ->> 'host', p.value ->> 'name', p.value ->> 'level', "
              "p.value ->> 'detail', p.value ->> 'advice', p.value ->> 'since', "
              "p.value ->> 'shared' FROM _rqlite_apps a, json_each(a.reports) e, "
              "json_each(e.value, '$.problems') p WHERE a.name = ? AND "
              "e.value ->> 'format' = 1",
              "t", application);
    const enum err e = batch_query_once(&batch, why);

    return e == ERR_SQL ? ERR_OK : e; /* the column is missing */
}

/* This launcher's entry as it should be. */
struct bulletin_entry {
    char host[STORE_NAME_MAX];
    struct monitor_state launcher;
    struct buf problems;      /* JSON; each `since` is relative to now */
    uint64_t starts, details; /* both 0 if there is nothing to publish */
};

static uint64_t bulletin_hash(uint64_t hash, const void *data, size_t len)
{
    return fnv_bytes(hash ^ FNV_BEGIN, data, len);
}

static void bulletin_add_problem(struct bulletin_entry *entry, enum problem problem,
                                 const struct problem_state *state)
{
    const struct problem_type *type = &problem_types[problem];
    const uint64_t start[] = {problem, state->n_starts};
    struct buf *out = &entry->problems;

    buf_printf(out,
               "%s{\"name\":\"%s\",\"level\":\"%s\",\"shared\":%d,\"since\":%" PRId64
               ",\"advice\":",
               entry->starts ? "," : "", type->name, type->level,
               type->scope == SCOPE_SHARED, -(int64_t)(state->age_ms / 1000));
    logger_put_json(out, type->advice, strlen(type->advice));
    buf_append_str(out, ",\"detail\":");
    logger_put_json(out, state->detail, strlen(state->detail));
    buf_append_str(out, "}");
    entry->starts = bulletin_hash(entry->starts, start, sizeof start);
    entry->details = bulletin_hash(entry->details, state->detail, strlen(state->detail));
}

static void bulletin_compose(struct bulletin_entry *entry)
{
    const struct monitor_state *launcher = &entry->launcher;

    *entry = (struct bulletin_entry){.launcher = monitor_read()};
    store_describe_host(entry->host);
    buf_append_str(&entry->problems, "[");
    for (enum problem p = 0; p < PROBLEMS; p++) {
        const struct problem_state state = problem_read(p);

        /* Every commit rewrites the row, so it has one copy of what all launchers see. */
        if (state.is_active &&
            (launcher->is_running || problem_types[p].scope != SCOPE_SHARED))
            bulletin_add_problem(entry, p, &state);
    }
    buf_append(&entry->problems, "]", sizeof "]");
    if (!launcher->max_bytes) return;
    entry->starts = bulletin_hash(entry->starts, &launcher->max_bytes, sizeof(uint64_t));
    entry->details =
        bulletin_hash(entry->details, &launcher->file_bytes, sizeof(uint64_t));
}

struct bulletin_stored {
    bool is_member;
    int64_t id;
};

static enum err bulletin_on_stored(void *out, const struct batch_row *row,
                                   struct why *why)
{
    (void)why;
    *(struct bulletin_stored *)out =
        (struct bulletin_stored){batch_integer(row, 0), batch_integer(row, 1)};
    return ERR_OK;
}

/* ERR_SQL: a column is missing, or the table. */
static enum err bulletin_read_stored(const struct batch_source *source,
                                     const struct bulletin_entry *entry,
                                     struct bulletin_stored *out)
{
    struct batch batch = {source, .on_row = bulletin_on_stored, .context = out};
    struct why why;

    batch_add(
        &batch,
        UNCOUNTED "SELECT " BULLETIN_IS_MEMBER(
            "?2") ", (SELECT value ->> 'id' FROM "
                  "json_each(a.reports) WHERE value ->> 'host' = ?2) FROM _rqlite_apps a "
                  "WHERE name = ?1",
        "tt", entry->launcher.application, entry->host);
    return batch_query_once(&batch, &why);
}

/* Tables of version 1.2 lack one or both. */
static void bulletin_add_columns(const struct batch_source *source)
{
    static const char *const ADD[] = {"ALTER TABLE _rqlite_apps ADD COLUMN standbys",
                                      "ALTER TABLE _rqlite_apps ADD COLUMN reports"};

    for (size_t i = 0; i < sizeof ADD / sizeof *ADD; i++) {
        struct batch batch = {.source = source};
        struct why why;

        batch_add(&batch, ADD[i], "");
        if (batch_execute_once(&batch, &why)) continue; /* it may exist */
    }
}

/* Also drops the entries of launchers that are gone. An ID of 0 adds no entry. */
static enum err bulletin_write(const struct batch_source *source,
                               const struct bulletin_entry *entry, int64_t id)
{
    struct batch batch = {.source = source};
    struct why why;

    batch_add(
        &batch,
        UNCOUNTED
        "UPDATE _rqlite_apps AS a SET reports = (SELECT json_group_array(json(entry)) "
        "FROM (SELECT e.value entry FROM json_each(a.reports) e WHERE "
        "e.value ->> 'host' <> ?2 AND " BULLETIN_IS_MEMBER(
            "e.value ->> 'host'") " UNION ALL SELECT json_object('format', 1, 'host', "
                                  "?2, 'id', ?3, "
                                  "'file_bytes', ?4, 'max_bytes', ?5, 'problems', "
                                  "json((SELECT "
                                  "json_group_array(json_set(value, '$.since', "
                                  "unixepoch() + "
                                  "(value ->> 'since'))) FROM json_each(?6)))) WHERE "
                                  "?3)) WHERE name = ?1",
        "ttiiit", entry->launcher.application, entry->host, id,
        (int64_t)entry->launcher.file_bytes, (int64_t)entry->launcher.max_bytes,
        (const char *)entry->problems.data);
    return batch_execute_once(&batch, &why);
}

static void bulletin_publish(struct bulletin_writer *writer,
                             const struct batch_source *source,
                             const struct bulletin_entry *entry, bool has_changed)
{
    struct bulletin_stored stored = {0};
    const enum err e = bulletin_read_stored(source, entry, &stored);

    /* A launcher that knows the history has seen the tables. */
    if (e == ERR_SQL && entry->starts && entry->launcher.n_owners &&
        lease_now_ms() >= writer->alter_at_ms) {
        writer->alter_at_ms = lease_now_ms() + DETAILS_MS;
        bulletin_add_columns(source);
    }
    if (e || !stored.is_member || (!has_changed && stored.id == writer->id)) return;
    const int64_t id = entry->starts ? lease_new_token() : 0;

    if (id != stored.id && bulletin_write(source, entry, id)) return;
    writer->id = id;
    writer->starts = entry->starts;
    writer->details = entry->details;
    writer->written_ms = lease_now_ms();
}

void bulletin_update(struct bulletin_writer *writer, const struct batch_source *source,
                     bool verifies)
{
    struct bulletin_entry entry;

    bulletin_compose(&entry);
    const bool has_changed = entry.starts != writer->starts ||
                             (entry.details != writer->details &&
                              lease_now_ms() - writer->written_ms >= DETAILS_MS);

    if ((has_changed || verifies) && !buf_error(&entry.problems))
        bulletin_publish(writer, source, &entry, has_changed);
    buf_fini(&entry.problems);
}
