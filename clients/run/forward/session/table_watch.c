/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/table_watch.h"

#include <stdlib.h>

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/plan.h"
#include "clients/run/forward/session/replay.h"

/* Each write of a loop may send this many requests. */
enum { WATCHES_MAX = 256 };

/* Returns NULL if there is none and none can be added. */
static const struct table_watch *table_watch_share(struct table_watches *watches,
                                                   const char *sql)
{
    size_t size = strlen(sql) + 1;
    struct table_watch *watch = watches->first;

    while (watch && strcmp(watch->sql, sql) != 0) watch = watch->next;
    if (watch || watches->n == WATCHES_MAX || !(watch = malloc(sizeof *watch + size)))
        return watch;
    *watch = (struct table_watch){.next = watches->first};
    memcpy(watch->sql, sql, size);
    watches->n++;
    return watches->first = watch;
}

/* The tables are named, because the server may lack the read's functions or collations.
 * DISTINCT keeps every column in the plan, in case a name has become that of a view. */
const struct table_watch *table_watch_of_roots(struct session *s, const char *roots)
{
    struct spool names = {0};
    sqlite3_str *text = sqlite3_str_new(NULL);
    int code = mirror_query(s, &names,
                            "SELECT DISTINCT tbl_name FROM main.sqlite_master WHERE "
                            "rootpage IN (-1%s) ORDER BY 1",
                            roots);

    sqlite3_str_appendall(text, UNCOUNTED "SELECT 1");
    while (spool_next_row(&names))
        sqlite3_str_appendf(
            text, ", (SELECT count(*) FROM (SELECT DISTINCT * FROM main.\"%w\"))",
            (const char *)spool_take(&names).data);
    char *sql = sqlite3_str_finish(text);
    const struct table_watch *watch = !code && !names.error && sql
                                          ? table_watch_share(&s->snapshot.watches, sql)
                                          : NULL;

    sqlite3_free(sql);
    spool_clear(&names);
    return watch;
}

bool table_watch_is_pragma(const char *sql)
{
    return !sqlite3_strnicmp(plan_skip_blanks(sql), "PRAGMA", 6);
}

const char *table_watch_sql(const struct journal_entry *read, struct arena *arena)
{
    if (!read->is_rebound) return journal_sql(read, arena);
    return read->watch ? read->watch->sql : NULL;
}

static const struct table_watch *table_watch_of_read(struct session *s,
                                                     const struct journal_entry *read)
{
    const struct table_watch *watch = NULL;
    struct arena arena = {0};
    struct footprint f = {0};
    const char *sql = journal_sql(read, &arena);

    /* Only the server knows what a virtual table reads. */
    if (sql && !table_watch_is_pragma(sql) && !plan_find_footprint(s, sql, &f))
        watch = f.uses_virtual ? table_watch_share(&s->snapshot.watches, sql)
                               : table_watch_of_roots(s, (const char *)f.roots[0].data);
    plan_fini_footprint(&f);
    arena_fini(&arena);
    return watch;
}

static void table_watch_add_reads(struct session *s)
{
    struct table_watches *watches = &s->snapshot.watches;

    for (struct journal_entry *read = watches->last_read ? watches->last_read->next
                                                         : s->snapshot.reads.first;
         read; read = read->next) {
        if (!read->is_rebound) read->watch = table_watch_of_read(s, read);
        watches->last_read = read;
    }
}

/* The snapshot may move past another client's DDL, which requests on a snapshot do not detect.
 * Later checks must not take a view's tables from its old definition. */
static int table_watch_check_views(struct session *s, struct query *next)
{
    struct spool rows = {0};
    int code =
        mirror_query(s, &rows,
                     "SELECT %Q || group_concat('(' || quote(sql) || ')') || ' EXCEPT "
                     "SELECT sql FROM main.sqlite_master' FROM main.sqlite_master "
                     "WHERE type = 'view' GROUP BY type",
                     UNCOUNTED "VALUES ");

    if (!code && spool_next_row(&rows)) {
        struct query q = {.sql = spool_take(&rows).data};
        bool outdated = remote_command(s, &q, tx_has_written(&s->tx)) || q.digest;

        if (!replay_continues(s, &q, next))
            code = s->code;
        else if (outdated)
            s->has_schema = false;
    }
    spool_clear(&rows);
    return code ? code : session_status(s, SQLITE_OK);
}

int table_watch_check(struct session *s, struct query *next, bool *any_in_doubt)
{
    /* Before a replay, the server lacks the transaction's DDL, which the watches reflect. */
    bool server_knows = !tx_has_written(&s->tx) || !s->schema_uncommitted;

    table_watch_add_reads(s);
    for (struct table_watch *watch = s->snapshot.watches.first; watch;
         watch = watch->next) {
        struct query q = {.sql = watch->sql, .changed_since = s->snapshot.index};

        watch->unchanged = false;
        if (!server_knows) continue;
        int code = remote_command(s, &q, tx_has_written(&s->tx));

        if (!replay_continues(s, &q, next)) return code;
        watch->unchanged = !code && q.tables == PB__DESCRIPTION__TABLES__UNCHANGED;
        server_knows = code || q.tables != PB__DESCRIPTION__TABLES__UNCHECKED;
    }
    for (const struct journal_entry *read = s->snapshot.reads.first; read;
         read = read->next)
        *any_in_doubt |= !table_watch_is_unchanged(read);
    return *any_in_doubt ? table_watch_check_views(s, next)
                         : session_status(s, SQLITE_OK);
}

void table_watch_clear(struct table_watches *watches)
{
    for (struct table_watch *watch; (watch = watches->first); free(watch))
        watches->first = watch->next;
    *watches = (struct table_watches){0};
}
