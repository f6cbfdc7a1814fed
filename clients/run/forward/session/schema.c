/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/schema.h"

#include <pthread.h>

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/read_binding.h"
#include "core/base/map.h"

/* Virtual tables come first, because they create and drop their shadow tables. */
static const char OBJECTS[] = UNCOUNTED
    "SELECT type, name, sql FROM main.sqlite_master WHERE sql NOT NULL "
    "ORDER BY sql NOT GLOB 'CREATE VIRTUAL*', type <> 'table', type <> 'view', name";

struct schema_object {
    struct schema_object *next;
    const char *type, *name, *sql;
};

struct schema {
    struct arena arena;
    struct schema_object *first;
    struct map by_sql;
};

/* A serialized mirror, from which new connections start. */
static struct {
    pthread_mutex_t mutex;
    unsigned char *data;
    sqlite3_int64 size;
    uint32_t version;
} image = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void schema_lock(void)
{
    pthread_mutex_lock(&image.mutex);
}

static void schema_unlock(void)
{
    pthread_mutex_unlock(&image.mutex);
}

__attribute__((constructor)) static void schema_init(void)
{
    pthread_atfork(schema_lock, schema_unlock, schema_unlock);
}

static void schema_save_image(struct session *s)
{
    sqlite3_int64 size;
    unsigned char *data = REAL(serialize)(s->db, "main", &size, 0);

    schema_lock();
    sqlite3_free(image.data);
    image.data = data;
    image.size = size;
    image.version = s->schema_version;
    schema_unlock();
}

static bool schema_load_image(struct session *s)
{
    schema_lock();
    sqlite3_int64 size = image.size;
    unsigned char *copy = image.data ? sqlite3_malloc64((uint64_t)size) : NULL;

    if (copy) memcpy(copy, image.data, (size_t)size);
    s->schema_version = image.version;
    schema_unlock();
    return copy && !REAL(deserialize)(s->db, "main", copy, size, size,
                                      SQLITE_DESERIALIZE_FREEONCLOSE |
                                          SQLITE_DESERIALIZE_RESIZEABLE);
}

static int schema_set_version(struct session *s, uint32_t version)
{
    s->schema_version = version;
    s->schema_uncommitted = !sqlite3_get_autocommit(s->db);
    s->generation++;
    return mirror_query(s, NULL, "PRAGMA main.user_version = %d", (int)version);
}

static void schema_fini(struct schema *schema)
{
    arena_fini(&schema->arena);
    map_fini(&schema->by_sql);
    *schema = (struct schema){0};
}

static int schema_read(struct session *s, struct schema *out, bool of_cluster)
{
    struct spool rows = {0};
    int code =
        of_cluster
            ? transaction_run(
                  s, &(struct query){.sql = OBJECTS, .rows = &rows, .may_be_local = true})
            : mirror_query(s, &rows, "%s", OBJECTS);

    schema_fini(out);
    for (struct schema_object **tail = &out->first; !code && spool_next_row(&rows);) {
        struct schema_object o = {0};

        o.type = arena_strdup(&out->arena, spool_take(&rows).data);
        o.name = arena_strdup(&out->arena, spool_take(&rows).data);
        o.sql = arena_strdup(&out->arena, spool_take(&rows).data);
        *tail = arena_dup(&out->arena, &o, sizeof o);
        if (arena_failed(&out->arena) ||
            map_put(&out->by_sql, o.sql, strlen(o.sql), *tail, NULL))
            rows.error = SQLITE_NOMEM;
        else
            tail = &(*tail)->next;
    }
    if (!code) code = session_status(s, rows.error);
    spool_clear(&rows);
    return code;
}

static bool schema_contains(const struct schema *schema, const struct schema_object *o)
{
    return map_get(&schema->by_sql, o->sql, strlen(o->sql));
}

/* If this SQLite cannot create an object, only the statements that use it fail. */
static void schema_create(struct session *s, const struct schema_object *o)
{
    if (!strcmp(o->name, "sqlite_stat1")) {
        mirror_query(s, NULL, "ANALYZE main.sqlite_master");
    } else if (!strcmp(o->name, "sqlite_sequence")) {
        if (!mirror_query(
                s, NULL, "CREATE TABLE rqlite_run(id INTEGER PRIMARY KEY AUTOINCREMENT)"))
            mirror_query(s, NULL, "DROP TABLE main.rqlite_run");
    } else if (!sqlite3_strnicmp(o->sql, "CREATE ", 7)) {
        /* Shadow tables exist already. */
        if (mirror_query(s, NULL, "%s", o->sql) && !*s->schema_gap &&
            REAL(table_column_metadata)(s->db, "main", o->name, NULL, NULL, NULL, NULL,
                                        NULL, NULL))
            sqlite3_snprintf(sizeof s->schema_gap, s->schema_gap,
                             "rqlite-run cannot load the %s %s: %s", o->type, o->name,
                             session_message(s));
    }
}

static int schema_reconcile(struct session *s, const struct schema *theirs)
{
    struct schema ours = {0};
    int keys = mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, 0);
    int quotes = mirror_configure(s, SQLITE_DBCONFIG_DQS_DDL, 1);
    struct spool triggers = {0}; /* dropping a table drops its TEMP triggers too */
    int code = schema_read(s, &ours, false);

    *s->schema_gap = 0;
    if (!code && s->remote.has_temp)
        code = mirror_query(s, &triggers,
                            "SELECT substr(sql, length('CREATE ')) FROM "
                            "sqlite_temp_master WHERE type = 'trigger'");

    for (const struct schema_object *o = ours.first; o && !code; o = o->next)
        if (!schema_contains(theirs, o))
            mirror_query(s, NULL, "DROP %s IF EXISTS main.\"%w\"", o->type, o->name);
    if (!code) code = schema_read(s, &ours, false); /* indexes went with their tables */
    for (const struct schema_object *o = theirs->first; o && !code; o = o->next)
        if (!schema_contains(&ours, o)) schema_create(s, o);
    while (!code && spool_next_row(&triggers))
        mirror_query(s, NULL, "CREATE TEMP%s", spool_take(&triggers).data);
    spool_clear(&triggers);
    mirror_configure(s, SQLITE_DBCONFIG_DQS_DDL, quotes);
    mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, keys);
    schema_fini(&ours);
    return code;
}

static int schema_fetch_version(struct session *s, uint32_t *out)
{
    struct spool rows = {0};
    int code =
        transaction_run(s, &(struct query){.sql = UNCOUNTED "PRAGMA main.schema_version",
                                           .rows = &rows,
                                           .may_be_local = true});

    *out = (uint32_t)spool_take_integer(&rows);
    return code;
}

int schema_verify(struct session *s)
{
    struct schema theirs = {0};
    uint32_t version;

    if (s->evaluating) return session_status(s, SQLITE_OK); /* the mirror is in use */
    /* The version comes first: after a change in between, it is rejected as stale. */
    int code = schema_fetch_version(s, &version);

    if (!code) code = schema_read(s, &theirs, true);
    if (!code) code = schema_reconcile(s, &theirs);
    s->snapshot.watches.last_read = NULL; /* a view may have other tables now */
    if (!code) code = schema_set_version(s, version);
    if (!code && !tx_has_written(&s->tx) && !*s->schema_gap) schema_save_image(s);
    s->has_schema |= !code;
    schema_fini(&theirs);
    return code;
}

int schema_ensure(struct session *s)
{
    if (!s->mirror_used) {
        uint32_t version;

        s->mirror_used = true;
        if (schema_load_image(s)) {
            /* Applications read column names before the first step. */
            if (schema_fetch_version(s, &version)) return s->code;
            s->has_schema = version == s->schema_version;
        } else { /* each empty table and index takes a page of the image */
            mirror_query(s, NULL, "PRAGMA page_size = 512");
        }
    }
    return s->has_schema ? SQLITE_OK : schema_verify(s);
}

void schema_apply(struct session *s, const struct plan *plan, const char *sql)
{
    /* A new object in main changes the meaning of no name. */
    bool may_rebind =
        s->snapshot.readers &&
        (!plan->writes_main || sqlite3_strnicmp(plan_skip_blanks(sql), "CREATE", 6) != 0);
    struct read_bindings bindings = {0};
    uint32_t before = mirror_read_pragma(s, "schema_version");

    if (may_rebind) read_bindings_note(s, &bindings);
    if (mirror_query(s, NULL, "%s", sql)) s->has_schema = false;
    if (may_rebind) read_bindings_follow(s, &bindings);
    /* If the server counts differently, it rejects the next request as stale. */
    schema_set_version(s, s->schema_version + mirror_read_pragma(s, "schema_version") -
                              before);
    session_status(s, SQLITE_OK);
}

int schema_check_trigger(struct session *s, const char *sql, const char *table)
{
    static const char WRITES[] =
        "SELECT printf(column1, %Q, (SELECT group_concat(printf('\"%%w\"=?', name)) FROM "
        "pragma_table_info(%Q, 'main'))) FROM (VALUES ('INSERT INTO main.\"%%w\" DEFAULT "
        "VALUES'), ('UPDATE main.\"%%w\" SET %%s'), ('DELETE FROM main.\"%%w\"'))";
    struct spool writes = {0};

    if (mirror_query(s, NULL, "SAVEPOINT rqlite_run")) return s->code;
    int code = mirror_query(s, NULL, "%s", sql);

    if (!code) code = mirror_query(s, &writes, WRITES, table, table);
    while (!code && spool_next_row(&writes))
        code = plan_check_schema(s, spool_take(&writes).data);
    spool_clear(&writes);
    struct saved_error error = session_save_error(s);

    mirror_query(s, NULL, "ROLLBACK TO rqlite_run");
    mirror_query(s, NULL, "RELEASE rqlite_run");
    return session_restore_error(s, error);
}

void schema_after_rollback(struct session *s)
{
    if (!s->schema_uncommitted) return;
    s->schema_uncommitted = !sqlite3_get_autocommit(s->db);
    s->schema_version = mirror_read_pragma(s, "user_version");
    s->generation++;
}
