/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/reset.h"

#include "clients/run/pages/cluster/space.h"

enum { REQUEST_ROWS = 1024 };

enum err reset_delete_orphans(const struct store *store, struct why *why)
{
    struct batch batch = {.source = &store->source};
    bool has_deleted = false;
    enum err e;

    do {
        /* The ranges of row IDs after each file, and before the first. */
        batch_add(
            &batch,
            UNCOUNTED
            "DELETE FROM _rqlite_pages WHERE id IN (SELECT p.id FROM (SELECT 0 AS id "
            "UNION ALL SELECT id FROM _rqlite_files) f CROSS JOIN _rqlite_pages p WHERE "
            "p.id > (f.id << ?1) + ((1 << ?1) - 1) AND p.id < ifnull((SELECT min(id) << "
            "?1 "
            "FROM _rqlite_files WHERE id > f.id), ?2) LIMIT ?3)",
            "iii", (int64_t)STORE_VERSION_BITS, INT64_MAX, (int64_t)REQUEST_ROWS);
        e = batch_execute(&batch, why);
        has_deleted |= !e && batch.rows_affected > 0;
    } while (!e && (batch.rows_affected > 0 || batch.may_be_applied));
    batch_fini(&batch);
    if (e) return e;
    if (has_deleted) space_release();
    return has_deleted ? ERR_OK : ERR_NOTHING;
}

enum err reset_unclaimed(struct store *store, const struct store_app *seen,
                         struct why *why)
{
    if (store_delete_rows(store, seen, why) || store_read(store, why)) return why->code;
    if (store->app.exists)
        return why_set(
            why, ERR_BUSY,
            "%s has started on %s; nothing was reset; stop its standbys and its "
            "owner first",
            store->name, store->app.host);
    enum err e = reset_delete_orphans(store, why);

    return e && e != ERR_NOTHING ? err_wrap(why, e, "some pages remain; repeat --reset")
                                 : ERR_OK;
}
