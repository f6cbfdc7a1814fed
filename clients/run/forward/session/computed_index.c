/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/computed_index.h"

#include "clients/run/forward/session/mirror.h"

/* To keep opening a connection cheap, this skips plain lists of ordinary columns. */
static const char CANDIDATES[] =
    "SELECT rootpage, 'REINDEX main.' || quote(name) FROM main.sqlite_master "
    "WHERE type = 'index' AND (sql GLOB '*(*[()|>]?*' OR lower(sql) GLOB '*like*' OR "
    "lower(sql) GLOB '*glob*' OR tbl_name IN (SELECT name FROM main.sqlite_master "
    "WHERE type = 'table' AND lower(sql) GLOB '*as[^a-z_]*'))";

static int computed_index_list(struct session *s, struct buf *roots)
{
    struct spool rows = {0};
    int code = mirror_query(s, &rows, "%s", CANDIDATES);

    buf_fini(roots);
    *roots = (struct buf){0};
    while (!code && spool_next_row(&rows)) {
        int root = (int)spool_take(&rows).integer;
        struct footprint f;

        if (plan_find_footprint(s, spool_take(&rows).data, &f) || f.depends_on_build ||
            f.function || f.collation)
            buf_printf(roots, ",%d", root);
        plan_fini_footprint(&f);
    }
    if (!code) code = roots->error ? SQLITE_NOMEM : rows.error;
    spool_clear(&rows);
    return code;
}

static bool computed_index_refresh(struct session *s)
{
    struct replica *r = &s->replica;

    if (r->computed_at == s->generation + 1) return true;
    if (computed_index_list(s, &r->computed_roots)) return false;
    r->computed_at = s->generation + 1;
    return true;
}

bool computed_index_exists(struct session *s)
{
    return !computed_index_refresh(s) || s->replica.computed_roots.len;
}

bool computed_index_affects(struct session *s, const struct footprint *query)
{
    const struct buf *roots = &s->replica.computed_roots;
    bool found = false;

    if (!computed_index_refresh(s)) return true;
    if (!roots->len) return false;
    return mirror_exists(
               s, &found,
               "SELECT 1 FROM main.sqlite_master WHERE rootpage IN (-1%.*s) AND tbl_name "
               "IN "
               "(SELECT tbl_name FROM main.sqlite_master WHERE rootpage IN (-1%s))",
               (int)roots->len, (const char *)roots->data,
               (const char *)query->roots[0].data) ||
           found;
}
