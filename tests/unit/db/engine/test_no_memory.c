/* SPDX-License-Identifier: MIT */
/* SQLite is refused memory in the middle of what it does: a read's time is up, or it uses
 * too much; a write is too much to prepare.  Whatever it has half built by then, the
 * statement fails, and nothing else. */
#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

enum way {
    NEVER,
    READ_TIME,   /* from there on, now and then */
    READ_MEMORY, /* once */
    WRITE_STEPS, /* from there on */
    WRITE_MEMORY /* until enough has been freed */
};

static sqlite3_mem_methods usual;
static struct {
    enum way way;
    struct db_weight *weight;
    int left; /* until it is refused */
} plan;

/* As if a limit were reached just now.  True: refuse this one. */
static bool refuse_now(void)
{
    struct db_allowance *a = allowance_here();
    bool reads = plan.way == READ_TIME || plan.way == READ_MEMORY;

    if (plan.way == NEVER || plan.left == 0) return false;
    if (reads ? !a || a->began_ns == 0 : a || !plan.weight->preparing) return false;
    if (--plan.left > 0) return false;
    switch (plan.way) {
    case READ_TIME:
        a->over = DB_OVER_TIMEOUT;
        a->pieces = UINT32_MAX; /* so that it looks */
        break;
    case READ_MEMORY: a->over = DB_OVER_MEMORY; return true;
    case WRITE_STEPS: plan.weight->plan_steps = 200000000; break;
    case WRITE_MEMORY: plan.weight->used = DB_WEIGHT_MOST; break;
    case NEVER: break;
    }
    return false;
}

static void *refusing_malloc(int n)
{
    return refuse_now() ? NULL : usual.xMalloc(n);
}

static void *refusing_realloc(void *p, int n)
{
    return refuse_now() ? NULL : usual.xRealloc(p, n);
}

static int refuse_memory(void **state)
{
    struct fixture f;
    sqlite3_mem_methods ours;
    (void)state;
    fixture_open(&f, false, false); /* the first one configures SQLite */
    fixture_close(&f);
    sqlite3_shutdown();
    sqlite3_config(SQLITE_CONFIG_GETMALLOC, &usual);
    ours = usual;
    ours.xMalloc = refusing_malloc;
    ours.xRealloc = refusing_realloc;
    sqlite3_config(SQLITE_CONFIG_MALLOC, &ours);
    return sqlite3_initialize();
}

/* Each can run after those before it. */
static const char *const statements[] = {
    "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a INT NOT NULL DEFAULT (1 + "
    "2) CHECK (a > 0 AND a BETWEEN 1 AND 1000), b TEXT COLLATE NOCASE UNIQUE ON "
    "CONFLICT REPLACE, c AS (a || b) STORED, d AS (lower(b)) VIRTUAL, e REFERENCES "
    "t(id) ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, CONSTRAINT u UNIQUE (a, b), "
    "CHECK (a <> b))",
    "CREATE TABLE w(k TEXT, n INT, v ANY, PRIMARY KEY (k, n DESC)) WITHOUT ROWID, "
    "STRICT",
    "CREATE UNIQUE INDEX i ON t(a, lower(b) COLLATE RTRIM DESC) WHERE a > 5 AND b NOT "
    "NULL",
    "CREATE VIEW v(x, y) AS WITH q(a, b) AS (SELECT a, b FROM t) SELECT a, sum(a) OVER "
    "(PARTITION BY b ORDER BY a) FROM q UNION ALL SELECT n, k FROM w",
    "CREATE TABLE log(a, b)",
    "CREATE TRIGGER r AFTER UPDATE OF a ON log WHEN new.a > old.a BEGIN INSERT INTO log "
    "SELECT new.a, sum(1) OVER (ORDER BY a) FROM log; END",
    "ALTER TABLE log ADD COLUMN f INT NOT NULL DEFAULT 5 CHECK (f > 1)",
    "ALTER TABLE log RENAME COLUMN a TO aa",
    "ALTER TABLE log RENAME TO log2",
    "ALTER TABLE log2 DROP COLUMN f",
    "DROP TABLE log2",
    "CREATE TABLE log(a, b)",
    "CREATE TRIGGER r AFTER UPDATE OF a ON t WHEN new.a > old.a BEGIN INSERT INTO log "
    "SELECT new.a, (SELECT max(x) FROM v); UPDATE log SET b = w.v FROM w WHERE w.n = "
    "log.a; DELETE FROM log WHERE a IN (1, 2); END",
    "CREATE TRIGGER s INSTEAD OF INSERT ON v BEGIN INSERT INTO log VALUES(new.x, new.y) "
    "ON CONFLICT DO NOTHING; END",
    "INSERT INTO t(a, b) VALUES(1, 'x'), (2, 'y'), (3, 'z')",
    "INSERT INTO t(a, b) SELECT n, k FROM w WHERE true ON CONFLICT(a, b) DO UPDATE SET "
    "a = excluded.a + 1, b = excluded.b WHERE excluded.a > 3 ON CONFLICT DO NOTHING "
    "RETURNING id, a + 1 AS n",
    "INSERT INTO v VALUES(5, 6)",
    "UPDATE t SET (a, b) = (SELECT n, k FROM w WHERE n = t.a) FROM w AS x WHERE x.n = "
    "t.id RETURNING *",
    "UPDATE t SET a = a + 1 WHERE id = 3",
    "DELETE FROM t WHERE a IN (SELECT n FROM w)",
    "CREATE VIRTUAL TABLE p5 USING fts5(a, b, content='t', content_rowid='id', tokenize "
    "= 'porter ascii', prefix='1 2')",
    "CREATE VIRTUAL TABLE p4 USING fts4(a, b, content='t', matchinfo=fts3, "
    "prefix='1,2')",
    "CREATE VIRTUAL TABLE box USING rtree(id, x0, x1, +name)",
    "INSERT INTO p5(p5) VALUES('rebuild')",
    "SELECT highlight(p5, 0, '<', '>'), snippet(p5, 1, '', '', '', 5), bm25(p5) FROM p5 "
    "WHERE p5 MATCH '(x OR y*) NOT {a b}: \"z w\" AND NEAR(x y, 3)' ORDER BY rank",
    "SELECT snippet(p4), offsets(p4), matchinfo(p4, 'pcnalsxyb') FROM p4 WHERE p4 MATCH "
    "'x OR \"y z\" NEAR/2 w'",
    "SELECT * FROM box WHERE x0 < 5 AND x1 > 3",
    /* Windows: in an expression, by name, of each kind of frame. */
    "SELECT 1 + sum(a) OVER (PARTITION BY b, a + 1 ORDER BY id DESC ROWS BETWEEN 1 + 1 "
    "PRECEDING AND 3 FOLLOWING EXCLUDE TIES), sum(id) FILTER (WHERE a > 1) OVER w, "
    "row_number() OVER (w2 ORDER BY a), count(*) FILTER (WHERE b > 'a') OVER () FROM t "
    "WINDOW w AS (ORDER BY a GROUPS CURRENT ROW), w2 AS (PARTITION BY b) ORDER BY "
    "lag(a, 1, 0) OVER (ORDER BY b)",
    "SELECT sum(1) OVER (ORDER BY 1), sum(1) OVER (ORDER BY 2), sum(1) OVER (ORDER BY "
    "3), sum(1) OVER (ORDER BY 4), (SELECT max(x.a) OVER (ORDER BY t.a) FROM t AS x) "
    "FROM t",
    "SELECT b, count(*) FILTER (WHERE a > 1), group_concat(DISTINCT b ORDER BY a, id "
    "DESC) FROM t GROUP BY b, a + 1 HAVING sum(a) > 0 AND b BETWEEN 'a' AND 'z' ORDER "
    "BY 2, max(a)",
    "WITH RECURSIVE n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n WHERE i < 5 LIMIT 9), "
    "m AS MATERIALIZED (SELECT i, i * 2 AS j FROM n) SELECT * FROM m JOIN n USING (i) "
    "NATURAL LEFT JOIN (SELECT a AS i, b FROM t) FULL JOIN w ON w.n = m.i AND w.k LIKE "
    "'a%'",
    "SELECT a FROM t UNION SELECT n FROM w INTERSECT SELECT x FROM v EXCEPT SELECT 1 "
    "ORDER BY 1 COLLATE NOCASE DESC LIMIT 3 OFFSET 1",
    "SELECT * FROM v JOIN v AS u ON v.x = u.x WHERE v.x = 1 AND u.y = v.x AND EXISTS "
    "(SELECT 1 FROM t WHERE t.a = v.x OR t.b = u.y)",
    "SELECT CASE a WHEN 1 THEN 'x' ELSE b COLLATE NOCASE END, (a, b) < (1, 'x'), a IN "
    "(1, 2, 3), CAST(b AS INT), b -> '$.x' FROM t INDEXED BY i WHERE a > 5 AND b NOT "
    "NULL AND (a, b) IN (SELECT n, k FROM w)",
    "SELECT j.key, t.value, json_set('{\"a\":[1,2]}', '$.a[1]', json('[3]')), "
    "json_group_array(j.value) FROM json_each('{\"a\":[1,2,{\"b\":null}]}') AS j, "
    "json_tree(j.value) AS t, pragma_table_info('t') AS i GROUP BY 1, 2",
    "SELECT printf('%s %d', b, a), replace(b, 'x', 'yy'), strftime('%Y', 'now'), "
    "hex(b), quote(b) FROM t WHERE b GLOB 'x*' OR b LIKE '%y'",
    /* A reader makes these ready when it first needs them. */
    "SELECT json_patch('{}', '{\"a\":1}'), unhex('41', '-')",
    "EXPLAIN QUERY PLAN SELECT * FROM t, w, v WHERE t.a = w.n AND v.x = t.id",
    "PRAGMA table_xinfo(t)",
    "CREATE TABLE copy AS SELECT *, sum(a) OVER (ORDER BY id) AS s FROM t",
    "ANALYZE",
    "REINDEX",
    "DROP TABLE p5",
    "DROP VIEW v",
    "DROP TABLE t",
};

/* The reader keeps its connection after this. */
static void prepare(struct fixture *f, const char *sql)
{
    struct db_stmt s = {.sql = sql, .sql_len = strlen(sql)};
    bool yes;

    (void)!db_reader_is_read_only(f->reader, &(struct db_request){.stmts = &s, .n = 1},
                                  NULL, &yes, NULL);
}

/* Refuse the first piece of memory that it asks for, then the second, and so on. */
static void refuse_each(struct fixture *f, enum way way, const char *statement)
{
    bool reads = way == READ_TIME || way == READ_MEMORY;
    char sql[2000];

    plan.weight = &f->db->weight;
    plan.left = 0;
    /* Of a write not each: it may read the whole schema again, every time. */
    for (int n = 1; plan.left == 0; n += reads ? 1 : 1 + n / 50) {
        /* Another text each time: one that was prepared in the end is kept. */
        snprintf(sql, sizeof sql, "%s /* %d %d */", statement, way, n);
        plan.weight->preparing = false;
        plan.way = way;
        plan.left = n;
        if (way == READ_TIME)
            query(f, sql, NULL);
        else if (way == READ_MEMORY)
            prepare(f, sql);
        else /* the last fails, so that all is undone */
            execute_tx(f, sql, "INSERT INTO none VALUES(1)", NULL);
        plan.way = NEVER;
        if (reads)
            assert_text(query(f, "SELECT a FROM p_content", NULL), "(a) [1]");
        else
            assert_non_null(
                strstr(execute(f, "UPDATE p_content SET a = 1", NULL), " n=1"));
    }
}

static void a1_a_statement_without_memory_fails_alone(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, true);
    /* A full-text index could have had a table of that name for itself. */
    execute(&f, "CREATE TABLE p_content(a)", "INSERT INTO p_content VALUES(1)",
            "CREATE VIRTUAL TABLE p USING fts5(a, content=p_content)", NULL);
    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        for (enum way way = READ_TIME; way <= WRITE_MEMORY; way++)
            refuse_each(&f, way, statements[i]);
        const char *said = request(&f, statements[i], NULL);
        if (strstr(said, "error")) fail_msg("%s: %s", statements[i], said);
    }
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SOAK(cmocka_unit_test(a1_a_statement_without_memory_fails_alone)),
    };
    return cmocka_run_group_tests(tests, refuse_memory, NULL);
}
