/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/succession.h"

/* A record is a row of _rqlite_terms: its key is the negated token, and `serial` has JSON. */
#define RECORDS_OF_APPLICATION "_rqlite_terms WHERE token < 0 AND app = ?1"

static void succession_clear_history(void *history)
{
    ((struct succession_history *)history)->n = 0;
}

static enum err succession_on_history(void *context, const struct batch_row *row,
                                      struct why *why)
{
    struct succession_history *history = context;

    if (row->statement == 0) return store_on_integer(&history->n_owners, row, why);
    if (history->n == SUCCESSION_KEPT) return ERR_OK;
    struct succession_owner *owner = &history->list[history->n++];

    batch_text(row, 0, owner->host, sizeof owner->host);
    owner->at = batch_integer(row, 1);
    owner->age_s = batch_integer(row, 2) - owner->at;
    owner->down_ms = batch_integer(row, 3);
    batch_text(row, 4, owner->cause.reason, sizeof owner->cause.reason);
    owner->cause.is_planned = batch_integer(row, 5);
    return ERR_OK;
}

enum err succession_read_history(const struct batch_source *source,
                                 const char *application, struct succession_history *out,
                                 struct why *why)
{
    struct batch batch = {source, succession_clear_history, succession_on_history,
                          .context = out};

    batch_add(&batch, STORE_COUNT_OWNERS_SQL, "t", application);
    batch_add(&batch,
              UNCOUNTED
              "SELECT serial ->> 'host', serial ->> 'at', (SELECT renewed FROM "
              "_rqlite_apps WHERE name = ?1), serial ->> 'down_ms', serial ->> 'reason', "
              "serial ->> 'planned' FROM " RECORDS_OF_APPLICATION
              " ORDER BY serial ->> 'number'",
              "t", application);
    return batch_query_once(&batch, why);
}

static enum err succession_on_term(void *context, const struct batch_row *row,
                                   struct why *why)
{
    struct term *term = context;

    (void)why;
    term->state = (enum term_state)batch_integer(row, 0);
    batch_text(row, 1, term->successor, sizeof term->successor);
    batch_text(row, 2, term->ending.reason, sizeof term->ending.reason);
    term->ending.is_planned = batch_integer(row, 3);
    term->priority = batch_integer(row, 4);
    return ERR_OK;
}

enum err succession_read(const struct batch_source *source, int64_t token,
                         struct term *out, struct why *why)
{
    struct batch batch = {source, .on_row = succession_on_term, .context = out};

    *out = (struct term){TERM_UNRECORDED};
    batch_add(&batch,
              UNCOUNTED "SELECT serial ->> 'state', serial ->> 'successor', serial ->> "
                        "'ending', serial ->> 'ending_planned', serial ->> 'priority' "
                        "FROM _rqlite_terms WHERE token = -?",
              "i", token);
    return batch_query_once(&batch, why);
}

/* A launcher that has just started knows less of the outage than the last renewal shows. */
static void succession_add_record(struct batch *batch, const struct store *store,
                                  const struct succession_claim *claim)
{
    char host[STORE_NAME_MAX];

    store_describe_host(host);
    batch_add(batch,
              UNCOUNTED
              "REPLACE INTO _rqlite_terms SELECT -?2, ?1, json_object('format', 1, "
              "'number', (SELECT ifnull(max(serial ->> 'number'), 0) + 1 "
              "FROM " RECORDS_OF_APPLICATION
              "), 'host', ?3, 'at', unixepoch(), 'reason', ?4, 'planned', ?5, 'down_ms', "
              "max(?6, (unixepoch() - renewed - 1) * 1000), 'state', ?7, 'priority', ?8) "
              "FROM _rqlite_apps WHERE name = ?1",
              "tittiiii", store->name, claim->token, host, claim->cause.reason,
              (int64_t)claim->cause.is_planned, claim->down_ms,
              (int64_t)(claim->is_move ? TERM_STARTING : TERM_ACTIVE), claim->priority);
    batch_add(batch,
              UNCOUNTED "DELETE FROM " RECORDS_OF_APPLICATION
                        " AND serial ->> 'number' <= (SELECT serial ->> 'number' FROM "
                        "_rqlite_terms WHERE token = -?2) - ?3",
              "tii", store->name, claim->token, (int64_t)SUCCESSION_KEPT);
}

enum err succession_claim(const struct store *store, const struct succession_claim *claim,
                          struct why *why)
{
    struct batch batch = {.source = &store->source, .stops_when_full = true};

    /* The claim overwrites the time of the last renewal, but the first one creates the tables. */
    if (store->app.exists) succession_add_record(&batch, store, claim);
    store_add_claim(store, &batch, claim->token, claim->lease_ms);
    if (!store->app.exists) succession_add_record(&batch, store, claim);
    return batch_execute_once(&batch, why);
}

enum err succession_release(const struct store *store, int64_t token,
                            const struct term_cause *cause, bool hands_over,
                            struct why *why)
{
    struct batch batch = {.source = &store->source};

    batch_add(&batch,
              UNCOUNTED "UPDATE _rqlite_apps SET beat = beat + 1, renewed = unixepoch(), "
                        "lease_ms = iif(?, lease_ms, 0) WHERE name = ? AND token = ?",
              "iti", (int64_t)hands_over, store->name, token);
    batch_add(&batch,
              UNCOUNTED
              "UPDATE _rqlite_terms SET serial = json_set(serial, '$.state', ?, "
              "'$.ending', ?, '$.ending_planned', ?) WHERE token = -?",
              "itii", (int64_t)(hands_over ? TERM_HANDED_OVER : TERM_RELEASED),
              cause->reason, (int64_t)cause->is_planned, token);
    return batch_execute_once(&batch, why);
}

enum err succession_request_move(const struct batch_source *source, int64_t token,
                                 const char *successor, struct why *why)
{
    struct batch batch = {.source = source, .stops_when_full = true};

    batch_add(&batch,
              UNCOUNTED
              "UPDATE _rqlite_terms SET serial = json_set(serial, '$.state', ?2, "
              "'$.successor', ?3, '$.ending', '', '$.void_at', unixepoch() + ?4) WHERE "
              "token = -?1 AND (serial ->> 'state' < ?2 OR serial ->> 'state' < ?5 AND "
              "serial ->> 'void_at' < unixepoch())",
              "iitii", token, (int64_t)TERM_MOVE_REQUESTED, successor,
              (int64_t)SUCCESSION_REQUEST_S, (int64_t)TERM_MOVING);
    return batch_execute_once(&batch, why);
}

enum err succession_advance(const struct batch_source *source, int64_t token,
                            const struct term *seen, enum term_state next,
                            const char *refusal, struct why *why)
{
    struct batch batch = {.source = source, .stops_when_full = true};

    batch_add(&batch,
              UNCOUNTED
              "UPDATE _rqlite_terms SET serial = json_set(serial, '$.state', iif(?4 > ?6 "
              "AND serial ->> 'void_at' < unixepoch(), ?7, ?4), '$.ending', ?5) WHERE "
              "token = -?1 AND serial ->> 'state' = ?2 AND ifnull(serial ->> "
              "'successor', '') = ?3",
              "iititii", token, (int64_t)seen->state, seen->successor, (int64_t)next,
              refusal ? refusal : "", (int64_t)TERM_MOVE_REQUESTED, (int64_t)TERM_ACTIVE);
    return batch_execute_once(&batch, why);
}
