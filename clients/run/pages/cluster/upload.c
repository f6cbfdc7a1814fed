/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/upload.h"

#include "clients/run/common/child.h"
#include "clients/run/common/config.h"
#include "clients/run/common/socket.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/copies/ownership.h"
#include "clients/run/pages/cluster/space.h"

/* No request delays renewals and other applications for long. A node also reuses its memory for
 * requests under 1 MiB, and maps new pages for each larger one. */
enum { REQUEST_BYTES = 896 << 10, REQUEST_ROWS = 1024 };
enum {
    FAR_MS = 10,                     /* a round trip from which more connections help */
    SLOW_STEPS_PER_PERIOD = 3,       /* of the lease; if fewer fit, the link is thin */
    SLOW_EXECUTIONS_PER_PERIOD = 10, /* if fewer fit, the cluster's log is slow */
    REST_BYTES = 64 << 10            /* the least that is worth a step of its own */
};

#define FENCE_SQL                                                                        \
    UNCOUNTED                                                                            \
    "INSERT INTO _rqlite_apps(name, token) VALUES(?1, (SELECT token FROM _rqlite_apps "  \
    "WHERE name = ?1 AND token = ?2 AND serial = ?3)) ON CONFLICT DO UPDATE SET "

static int64_t upload_row_id(const struct store_file *file, int64_t version)
{
    return (file->id << STORE_VERSION_BITS) + version;
}

enum err upload_init(struct upload *upload, struct lease *lease, struct why *why)
{
    struct store *store = lease->store;

    *upload = (struct upload){lease, store, .batch = {.source = &store->source},
                              .staged = {.source = &store->source},
                              .files = calloc(store->n_files, sizeof *upload->files)};
    if (!upload->files) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < store->n_files; i++) upload->files[i].may_have_excess = true;
    for (size_t i = 0; i < UPLOAD_STEPS; i++)
        upload->steps[i].batch.source = &store->source;
    return ERR_OK;
}

static void upload_note_failure(struct upload *upload, const struct batch *batch,
                                const struct why *why)
{
    lease_check_write(upload->lease, why->code);
    upload->is_in_doubt |= batch->may_be_applied;
    if (batch->may_be_applied)
        lease_give_up(upload->lease, "the outcome of a commit is unknown: %s", why->text);
}

/* Waits for a step, and returns its outcome. */
static enum err upload_join(struct upload *upload, struct upload_step *step,
                            struct why *why)
{
    if (!step->is_sent) return ERR_OK;
    if (step->has_thread) pthread_join(step->thread, NULL);
    step->is_sent = false;
    upload->is_slow =
        step->took_ms > (uint64_t)upload->lease->period_ms / SLOW_STEPS_PER_PERIOD;
    if (!step->error) return ERR_OK;
    upload_note_failure(upload, &step->batch, &step->why);
    *why = step->why;
    return step->error;
}

static enum err upload_join_all(struct upload *upload, struct why *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < UPLOAD_STEPS; i++)
        if (upload_join(upload, &upload->steps[i], why)) e = why->code;
    return e;
}

/* For a publication that has failed, or has stopped early. */
static void upload_drain(struct upload *upload)
{
    struct why unused;

    upload_join_all(upload, &unused);
}

static void upload_free_steps(struct upload *upload)
{
    for (struct upload_step *step = upload->steps; step < upload->steps + UPLOAD_STEPS;
         step++) {
        batch_fini(&step->batch);
        free((void *)step->last_row.data);
        *step = (struct upload_step){.batch.source = &upload->store->source};
    }
}

void upload_fini(struct upload *upload)
{
    upload_drain(upload);
    upload_free_steps(upload);
    staged_fini(&upload->staged);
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
                  ? FENCE_SQL "serial = serial + 1, beat = beat + 1"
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

    upload_drain(upload);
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

/* Something else may have filled the cluster, and a small commit would outlast that until its
 * timeout or the end of the lease. A large one is repeated at once, and again after that time.
 * Meanwhile it has no pages in the cluster, so all applications can renew their leases. */
static bool upload_await_retry(struct upload *upload)
{
    uint64_t now_ms = lease_now_ms(), period_ms = (uint64_t)upload->lease->period_ms;

    if (upload->last_retry_ms)
        return now_ms < upload->last_retry_ms &&
               lease_pause(upload->lease, upload->last_retry_ms - now_ms, &(bool){false});
    upload->last_retry_ms =
        now_ms + (period_ms < config.timeout_ms ? period_ms : config.timeout_ms);
    return true;
}

/* Ends a publication whose request has failed. ERR_CANCELLED has it repeated. */
static enum err upload_fail(struct upload *upload, struct why *why)
{
    upload_drain(upload);
    if (why->code == ERR_NO_SPACE) upload_abandon(upload);
    bool retries = why->code == ERR_NO_SPACE && upload_await_retry(upload);

    if (!retries) upload->last_retry_ms = 0;
    if (upload->lease->is_lost)
        return why_set(why, ERR_CLOSED, "%s", upload->lease->loss.text);
    return err_wrap(why, retries ? ERR_CANCELLED : why->code,
                    "the cluster did not store it");
}

static bool upload_take_turn(void *context)
{
    struct upload_step *step = context;
    struct upload *upload = step->upload;
    int n = upload->n_executing;

    if (!step->turn_ms && n < (upload->is_log_slow ? 1 : UPLOAD_EXECUTING_STEPS) &&
        atomic_compare_exchange_strong(&upload->n_executing, &n, n + 1))
        step->turn_ms = lease_now_ms();
    return step->turn_ms != 0;
}

static void *upload_run_step(void *context)
{
    struct upload_step *step = context;
    const uint64_t start_ms = lease_now_ms();

    step->batch.may_finish = upload_take_turn;
    step->batch.context = step;
    step->error = batch_execute(&step->batch, &step->why);
    step->batch.may_finish = NULL;
    step->took_ms = lease_now_ms() - start_ms;
    if (!step->turn_ms) return NULL;
    struct upload *upload = step->upload;

    upload->is_log_slow = lease_now_ms() - step->turn_ms >
                          (uint64_t)upload->lease->period_ms / SLOW_EXECUTIONS_PER_PERIOD;
    upload->n_executing--;
    step->turn_ms = 0;
    return NULL;
}

/* Makes the current request fail if a restore of the cluster has undone this step. */
static void upload_require_step(struct upload *upload, const struct upload_step *step)
{
    const struct staged_row *row = &step->last_row;

    if (!row->id) return;
    batch_add(&upload->batch,
              UNCOUNTED "INSERT INTO _rqlite_apps(name) SELECT NULL WHERE NOT EXISTS("
                        "SELECT 1 FROM _rqlite_pages WHERE (id, page, data) = (?, ?, ?))",
              "iib", row->id, (int64_t)row->page, row->data, row->len);
}

/* Whether to keep all UPLOAD_STEPS in flight. */
static bool upload_is_wide(const struct upload *upload)
{
    return socket_round_trip_ms() >= FAR_MS && !upload->is_slow;
}

/* Sends the current request as a step, and does not wait for it. `row` is its last. */
static enum err upload_stage(struct upload *upload, struct staged_row row,
                             struct why *why)
{
    struct store *store = upload->store;
    struct upload_step *last = &upload->steps[upload->n_steps++ % UPLOAD_STEPS];
    struct upload_step *step = &upload->steps[upload->n_steps % UPLOAD_STEPS];
    const bool is_wide = upload_is_wide(upload);

    /* A step that may wait for free space runs alone, so that no other takes it meanwhile. */
    if ((!last->batch.stops_when_full && upload_join(upload, last, why)) ||
        upload_join(upload, step, why))
        return upload_fail(upload, why);
    for (size_t i = 1; !is_wide && i <= UPLOAD_STEPS - UPLOAD_EXECUTING_STEPS; i++)
        if (upload_join(upload, &upload->steps[(upload->n_steps + i) % UPLOAD_STEPS],
                        why))
            return upload_fail(upload, why);
    uint8_t *copy = malloc(row.len + 1);

    if (!copy) return why_set(why, ERR_NOMEM, "out of memory");
    if (row.len > 0) memcpy(copy, row.data, row.len);
    row.data = copy;
    upload_require_step(upload, step);
    free((void *)step->last_row.data);
    step->last_row = row;
    struct batch spare = step->batch;

    step->batch = upload->batch;
    upload->batch = spare;
    /* To save round trips, a wide upload first assumes that the cluster has space. */
    step->batch.stops_when_full =
        upload_has_staged(upload) || (is_wide && !upload->last_retry_ms);
    step->upload = upload;
    for (size_t i = 0; i < store->n_files; i++) {
        if (!upload->files[i].is_changed) continue;
        /* Even if the step fails: the next publication must raise the serial first. */
        store->files[i].staged = upload->files[i].next.staged;
        batch_add(
            &step->batch,
            UNCOUNTED
            "UPDATE _rqlite_files SET staged = max(ifnull(staged, 0), ?) WHERE id = ?",
            "ii", store->files[i].staged, store->files[i].id);
    }
    /* The request was begun as one that raises the serial. */
    if (!arena_failed(&step->batch.arena) && rules_hold("fence"))
        step->batch.statements[0]->sql = (char *)FENCE_SQL "beat = beat + 1";
    step->is_sent = true;
    step->has_thread = child_start_thread(&step->thread, upload_run_step, step);
    if (!step->has_thread) upload_run_step(step);
    upload_begin_request(upload);
    return ERR_OK;
}

static enum err upload_send(struct upload *upload, struct why *why)
{
    struct store *store = upload->store;

    if (upload_join_all(upload, why)) return upload_fail(upload, why);
    upload_free_steps(upload);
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
    if (e) {
        upload_note_failure(upload, &upload->batch, why);
        return upload_fail(upload, why);
    }
    upload->lease->serial = ++store->app.serial;
    for (size_t i = 0; i < store->n_files; i++) {
        bool is_commit = upload->files[i].next.version != store->files[i].version;

        store->files[i] = upload->files[i].next;
        if (is_commit) upload->last_retry_ms = 0;
        if (is_commit && upload->on_commit) upload->on_commit(upload->context, i);
    }
    upload_begin_request(upload);
    return ERR_OK;
}

/* Adds a step of deleting the staged rows after this version. */
static void upload_discard(struct upload *upload, struct upload_file *file, int64_t after)
{
    struct store_file *f = &file->next;
    int64_t keep = f->staged - REQUEST_ROWS > after ? f->staged - REQUEST_ROWS : after;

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

static enum err upload_discard_all(struct upload *upload, struct upload_file *file,
                                   int64_t after, struct why *why)
{
    while (file->next.staged > after) {
        upload_discard(upload, file, after);
        if (upload_send(upload, why)) return why->code;
    }
    return ERR_OK;
}

/* Rows that a failed commit has staged are deleted. Those of an earlier owner's import stay, and
 * are compared with the new ones. */
static enum err upload_open(struct upload *upload, struct why *why)
{
    for (size_t i = 0; !upload->is_open && i < upload->store->n_files; i++) {
        struct upload_file *file = &upload->files[i];
        bool resumes = !upload->has_opened && !file->next.version &&
                       file->next.importing && file->next.staged > 0;

        if (resumes)
            report("resuming the import of %s",
                   i < upload->n_paths ? upload->paths[i] : "the directory");
        else if (rules_hold("discard-staged") &&
                 upload_discard_all(upload, file, file->next.version, why))
            return why->code;
        file->last_row = resumes ? 0 : file->next.staged;
    }
    upload->is_open = upload->has_opened = true;
    return ERR_OK;
}

static void upload_begin(void *context)
{
    struct upload *upload = context;

    upload_drain(upload);
    upload_free_steps(upload);
    for (size_t i = 0; i < upload->store->n_files; i++) upload->files[i].commits = false;
    upload->is_open = false;
    upload->progress = (struct progress){0};
    upload_begin_request(upload);
}

static enum err upload_add_row(void *context, size_t i, uint64_t page,
                               const uint8_t *data, size_t len, struct why *why)
{
    struct upload *upload = context;
    struct upload_file *file = &upload->files[i];
    struct store_file *f = &file->next;
    bool is_stored = false;

    if (upload_open(upload, why)) return why->code;
    struct staged_row row = {upload_row_id(f, ++file->last_row), page, data, len};

    if (file->last_row > f->staged)
        f->staged = file->last_row;
    else if (staged_contains(&upload->staged, &row, &is_stored, why))
        return upload_fail(upload, why);
    if (is_stored) return ERR_OK;
    batch_add(&upload->batch, UNCOUNTED "REPLACE INTO _rqlite_pages VALUES(?, ?, ?)",
              "iib", row.id, (int64_t)page, data, len);
    file->is_changed = true;
    if (upload->batch.bytes < REQUEST_BYTES && upload->batch.n_statements <= REQUEST_ROWS)
        return ERR_OK;
    if (rules_hold("staging")) return upload_stage(upload, row, why);
    f->version = f->staged;
    return upload_send(upload, why);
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

/* Rows that do not fill a step travel beside those in flight, rather than after them. */
static enum err upload_stage_rest(struct upload *upload, struct why *why)
{
    const struct batch *batch = &upload->batch;

    if (!upload_is_wide(upload) ||
        !upload->steps[upload->n_steps % UPLOAD_STEPS].is_sent ||
        batch->bytes < REST_BYTES || arena_failed(&batch->arena))
        return ERR_OK;
    Pb__Value **last = batch->statements[batch->n_statements - 1]->parameters;
    const struct staged_row row = {last[0]->integer, (uint64_t)last[1]->integer,
                                   last[2]->blob.data, last[2]->blob.len};

    return upload_stage(upload, row, why);
}

static enum err upload_end(void *context, struct why *why)
{
    struct upload *upload = context;
    bool commits = false;

    for (size_t i = 0; i < upload->store->n_files; i++)
        commits |= upload->files[i].commits;
    if (!commits) return ERR_OK;
    if (upload_open(upload, why) || upload_stage_rest(upload, why)) return why->code;
    staged_fini(&upload->staged);
    for (size_t i = 0; i < UPLOAD_STEPS; i++)
        upload_require_step(upload, &upload->steps[i]);
    /* A resumed import may be shorter than the interrupted one. */
    for (size_t i = 0; i < upload->store->n_files; i++)
        if (upload_discard_all(upload, &upload->files[i], upload->files[i].last_row, why))
            return why->code;
    for (struct upload_file *file = upload->files;
         file < upload->files + upload->store->n_files; file++) {
        struct store_file *f = &file->next;

        if (!file->commits) continue;
        file->may_have_excess |= file->content.pages < f->content.pages;
        upload_add_origin(upload, file);
        /* A file can shrink without a changed page. */
        if (f->staged == f->version) f->staged++;
        /* The first commit of a database has each page once. */
        if (!f->version && !store_is_directory(f)) f->swept = f->staged;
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
            upload_discard(upload, file, f->version);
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
