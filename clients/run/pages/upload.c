/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/upload.h"

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/ownership.h"
#include "clients/run/pages/space.h"

/* No request delays renewals and other applications for long. */
enum { REQUEST_BYTES = 4 << 20, REQUEST_ROWS = 1024 };

static int64_t upload_row_id(const struct store_file *file, int64_t version)
{
    return (file->id << STORE_VERSION_BITS) + version;
}

enum err upload_init(struct upload *upload, struct lease *lease, struct why *why)
{
    struct store *store = lease->store;

    *upload = (struct upload){lease, store, .batch = {.source = &store->source},
                              .files = calloc(store->n_files, sizeof *upload->files)};
    if (!upload->files) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < store->n_files; i++) upload->files[i].may_have_excess = true;
    return ERR_OK;
}

void upload_fini(struct upload *upload)
{
    free(upload->files);
    batch_fini(&upload->batch);
}

static void upload_begin_request(struct upload *upload)
{
    struct store *store = upload->store;

    for (size_t i = 0; i < store->n_files; i++) {
        upload->files[i].next = store->files[i];
        upload->files[i].is_changed = false;
    }
    batch_clear(&upload->batch);
    /* An UPDATE would not fail if the row were missing. */
    batch_add(&upload->batch,
              rules_hold("fence")
                  ? UNCOUNTED
                  "INSERT INTO _rqlite_apps(name, token) VALUES(?1, (SELECT token "
                  "FROM _rqlite_apps WHERE name = ?1 AND token = ?2 AND serial = ?3)) "
                  "ON CONFLICT DO UPDATE SET serial = serial + 1, beat = beat + 1"
                  : "UPDATE _rqlite_apps SET serial = ?3 + 1 WHERE name = ?1 AND ?2",
              "tii", store->name, store->app.token, store->app.serial);
}

/* After a failed fence: had an earlier attempt of the request been applied? */
static bool upload_was_applied(struct upload *upload)
{
    const struct store *store = upload->store;
    struct store now = {.source = store->source};
    struct why why;

    memcpy(now.name, store->name, sizeof now.name);
    bool applied = upload->batch.may_be_applied && !store_read(&now, &why) &&
                   now.app.token == store->app.token &&
                   now.app.serial == store->app.serial + 1;

    free(now.files);
    return applied;
}

static bool upload_has_staged(const struct upload *upload)
{
    for (size_t i = 0; i < upload->store->n_files; i++)
        if (upload->store->files[i].staged > upload->store->files[i].version) return true;
    return false;
}

/* A full cluster accepts only requests that delete, so `staged` and the serial stay. Any
 * later write raises the serial, which turns a delayed request into one without effect. */
void upload_abandon(struct upload *upload)
{
    const struct store *store = upload->store;
    struct batch batch = {.source = &(struct batch_source){0}, .stops_when_full = true};
    struct why why;
    enum err e = ERR_OK;

    if (upload->is_in_doubt || !upload_has_staged(upload) ||
        !rules_hold("discard-staged"))
        return;
    for (const struct store_file *f = store->files; f < store->files + store->n_files;
         f++)
        for (int64_t last = f->staged; !e && last > f->version; last -= REQUEST_ROWS) {
            int64_t keep =
                last - REQUEST_ROWS > f->version ? last - REQUEST_ROWS : f->version;

            batch_add(
                &batch,
                UNCOUNTED
                "DELETE FROM _rqlite_pages WHERE id > ? AND id <= ? AND EXISTS("
                "SELECT 1 FROM _rqlite_apps WHERE name = ? AND token = ? AND serial = ?)",
                "iitii", upload_row_id(f, keep), upload_row_id(f, last), store->name,
                store->app.token, store->app.serial);
            e = batch_execute(&batch, &why);
        }
    batch_fini(&batch);
    if (e)
        report("warning: cannot delete the pages that were uploaded: %s", why.text);
    else
        space_release();
}

/* Adds the file's owners if they have changed. */
static bool upload_add_owners(struct upload *upload, size_t i)
{
    struct store_file *f = &upload->files[i].next;

    if (i >= upload->n_paths || !upload->store->has_owners || !f->version) return false;
    ownership_describe(upload->paths[i], f->owners);
    if (!strcmp(f->owners, upload->store->files[i].owners)) return false;
    batch_add(&upload->batch,
              UNCOUNTED "UPDATE _rqlite_files SET owners = ? WHERE id = ?", "ti",
              f->owners, f->id);
    return true;
}

/* Adds the checksum of a file's first commit, for first_start.h. */
static void upload_add_origin(struct upload *upload, struct upload_file *file)
{
    struct store_file *f = &file->next;

    if (f->version || !upload->store->has_owners) return;
    f->origin = file->content.checksum.words[0];
    batch_add(&upload->batch,
              UNCOUNTED "UPDATE _rqlite_files SET origin = ? WHERE id = ?", "ii",
              (int64_t)f->origin, f->id);
}

static enum err upload_send(struct upload *upload, struct why *why)
{
    struct store *store = upload->store;

    for (size_t i = 0; i < store->n_files; i++) {
        const struct store_file *f = &upload->files[i].next;

        if (!upload->files[i].is_changed) continue;
        batch_add(&upload->batch,
                  UNCOUNTED
                  "UPDATE _rqlite_files SET page_size = ?, pages = ?, checksum_0 = ?, "
                  "checksum_1 = ?, mode = ?, version = ?, staged = ?, swept = ? "
                  "WHERE id = ?",
                  "iiiiiiiii", (int64_t)f->content.page_size, (int64_t)f->content.pages,
                  (int64_t)f->content.checksum.words[0],
                  (int64_t)f->content.checksum.words[1], f->mode, f->version, f->staged,
                  f->swept, f->id);
    }
    /* While its pages fill the cluster, no application can renew its lease. */
    upload->batch.stops_when_full = upload->is_open && upload_has_staged(upload);
    enum err e = batch_execute(&upload->batch, why);

    if (e == ERR_CONFLICT && upload_was_applied(upload)) e = ERR_OK;
    lease_check_write(upload->lease, e);
    upload->is_in_doubt |= e && upload->batch.may_be_applied;
    if (e == ERR_NO_SPACE) upload_abandon(upload);
    if (e && upload->batch.may_be_applied)
        lease_give_up(upload->lease, "the outcome of a commit is unknown: %s", why->text);
    if (e && upload->lease->is_lost)
        return why_set(why, ERR_CLOSED, "%s", upload->lease->loss.text);
    if (e) return err_wrap(why, e, "the cluster did not store it");
    upload->lease->serial = ++store->app.serial;
    for (size_t i = 0; i < store->n_files; i++) {
        bool is_commit = upload->files[i].next.version != store->files[i].version;

        store->files[i] = upload->files[i].next;
        if (is_commit && upload->on_commit) upload->on_commit(upload->context, i);
    }
    upload_begin_request(upload);
    return ERR_OK;
}

/* Adds a step of deleting the rows of a commit that was never completed. */
static void upload_discard(struct upload *upload, struct upload_file *file)
{
    struct store_file *f = &file->next;
    int64_t keep =
        f->staged - REQUEST_ROWS > f->version ? f->staged - REQUEST_ROWS : f->version;

    batch_add(&upload->batch,
              UNCOUNTED "DELETE FROM _rqlite_pages WHERE id > ? AND id <= ?", "ii",
              upload_row_id(f, keep), upload_row_id(f, f->staged));
    f->staged = keep;
    file->is_changed = true;
}

/* Adds a step of deleting the rows that committed ones have superseded. */
static void upload_supersede(struct upload *upload, struct upload_file *file)
{
    struct store_file *f = &file->next;
    int64_t last =
        f->swept + REQUEST_ROWS < f->version ? f->swept + REQUEST_ROWS : f->version;

    batch_add(&upload->batch,
              UNCOUNTED "DELETE FROM _rqlite_pages WHERE id IN (SELECT old.id FROM "
                        "_rqlite_pages new CROSS JOIN _rqlite_pages old INDEXED BY "
                        "_rqlite_pages_by_number WHERE new.id > ? AND new.id <= ? AND "
                        "old.page = new.page AND old.id > ? AND old.id < new.id)",
              "iii", upload_row_id(f, f->swept), upload_row_id(f, last),
              upload_row_id(f, 0));
    f->swept = last;
    file->is_changed = true;
}

static enum err upload_open(struct upload *upload, struct why *why)
{
    for (size_t i = 0; !upload->is_open && i < upload->store->n_files; i++)
        while (upload->files[i].next.staged > upload->files[i].next.version &&
               rules_hold("discard-staged")) {
            upload_discard(upload, &upload->files[i]);
            if (upload_send(upload, why)) return why->code;
        }
    upload->is_open = true;
    return ERR_OK;
}

static void upload_begin(void *context)
{
    struct upload *upload = context;

    for (size_t i = 0; i < upload->store->n_files; i++) upload->files[i].commits = false;
    upload->is_open = false;
    upload->progress = (struct progress){0};
    upload_begin_request(upload);
}

static enum err upload_add_row(void *context, size_t i, uint64_t page,
                               const uint8_t *data, size_t len, struct why *why)
{
    struct upload *upload = context;
    struct store_file *f = &upload->files[i].next;

    if (upload_open(upload, why)) return why->code;
    if (upload->batch.bytes >= REQUEST_BYTES ||
        upload->batch.n_statements > REQUEST_ROWS) {
        if (!rules_hold("staging")) f->version = f->staged;
        if (upload_send(upload, why)) return why->code;
    }
    batch_add(&upload->batch, UNCOUNTED "INSERT INTO _rqlite_pages VALUES(?, ?, ?)",
              "iib", upload_row_id(f, ++f->staged), (int64_t)page, data, len);
    upload->files[i].is_changed = true;
    return ERR_OK;
}

static enum err upload_add_page(void *context, size_t i, const struct page_view *view,
                                uint32_t page, const uint8_t *data, struct why *why)
{
    struct upload *upload = context;

    if (upload->lease->is_lost)
        return why_set(why, ERR_CLOSED, "%s", upload->lease->loss.text);
    report_progress(&upload->progress, "replicating", upload->files[i].next.name,
                    (uint64_t)page * view->page_size,
                    (uint64_t)view->pages * view->page_size);
    return data ? upload_add_row(upload, i, page, data, view->page_size, why) : ERR_OK;
}

static void upload_add_file(void *context, size_t i, const struct content *content,
                            mode_t mode)
{
    struct upload_file *file = &((struct upload *)context)->files[i];

    file->commits = true;
    file->content = *content;
    file->mode = mode;
}

static enum err upload_end(void *context, struct why *why)
{
    struct upload *upload = context;
    bool commits = false;

    for (size_t i = 0; i < upload->store->n_files; i++)
        commits |= upload->files[i].commits;
    if (!commits) return ERR_OK;
    if (upload_open(upload, why)) return why->code;
    for (struct upload_file *file = upload->files;
         file < upload->files + upload->store->n_files; file++) {
        struct store_file *f = &file->next;

        if (!file->commits) continue;
        file->may_have_excess |= file->content.pages < f->content.pages;
        upload_add_origin(upload, file);
        /* A file can shrink without a changed page. */
        if (f->staged == f->version) f->staged++;
        f->version = f->staged;
        f->content = file->content;
        f->mode = file->mode;
        upload_supersede(upload, file);
        upload_add_owners(upload, (size_t)(file - upload->files));
    }
    return upload_send(upload, why);
}

struct commit_sink upload_sink(struct upload *upload)
{
    return (struct commit_sink){upload_begin,    upload_add_page, upload_add_row,
                                upload_add_file, upload_end,      upload};
}

static enum err upload_trim(struct upload *upload, struct upload_file *file,
                            struct why *why)
{
    const struct store_file *f = &file->next;

    batch_add(&upload->batch,
              UNCOUNTED
              "DELETE FROM _rqlite_pages WHERE id IN (SELECT id FROM _rqlite_pages "
              "INDEXED BY _rqlite_pages_by_number WHERE page > ? AND id > ? AND "
              "id <= ? LIMIT ?)",
              "iiii", (int64_t)f->content.pages, upload_row_id(f, 0),
              upload_row_id(f, f->version), (int64_t)REQUEST_ROWS);
    if (upload_send(upload, why)) return why->code;
    file->may_have_excess =
        upload->batch.rows_affected == REQUEST_ROWS || upload->batch.may_be_applied;
    return ERR_OK;
}

enum err upload_sweep(struct upload *upload, struct why *why)
{
    upload_begin(upload);
    for (struct upload_file *file = upload->files;
         file < upload->files + upload->store->n_files; file++) {
        const struct store_file *f = &file->next;

        if (f->staged > f->version && rules_hold("discard-staged"))
            upload_discard(upload, file);
        else if (f->swept < f->version)
            upload_supersede(upload, file);
        if (file->is_changed || upload_add_owners(upload, (size_t)(file - upload->files)))
            return upload_send(upload, why);
        /* The entries of a directory say which of its rows are needed, while it has any. */
        if (file->may_have_excess && !(store_is_directory(f) && f->content.pages))
            return upload_trim(upload, file, why);
    }
    return ERR_NOTHING;
}

enum err upload_delete(struct upload *upload, size_t file,
                       const struct barrier_excess *ranges, size_t n, struct why *why)
{
    const struct store_file *f = &upload->store->files[file];

    upload_begin(upload);
    for (size_t i = 0; i < n; i++)
        batch_add(&upload->batch,
                  UNCOUNTED
                  "DELETE FROM _rqlite_pages INDEXED BY _rqlite_pages_by_number WHERE "
                  "page >= ? AND page < ? AND id > ? AND id <= ?",
                  "iiii", (int64_t)ranges[i].from, (int64_t)ranges[i].to,
                  upload_row_id(f, 0), upload_row_id(f, f->version));
    return upload_send(upload, why);
}
