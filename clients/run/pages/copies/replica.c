/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/replica.h"

#include <unistd.h>

#include "clients/run/pages/copies/directory.h"
#include "core/base/io.h"

enum { FETCH_ROWS = 2048, READS_PER_FILE = 2 };

struct replica_request {
    struct store *store;
    struct replica *replicas;
    size_t n;
    struct directory *directory;
};

struct position replica_position_of(const struct store *store, size_t file)
{
    const struct store_file *f = &store->files[file];

    return (struct position){store->app.token, store->app.serial, f->version, f->content};
}

void replica_start(struct replica *replica, int fd, struct position position)
{
    *replica = (struct replica){fd, replica->map, position,
                                .is_from_scratch = !position.version};
}

static void replica_on_attempt(void *context)
{
    struct replica_request *request = context;

    store_on_attempt(request->store);
    if (request->directory) directory_on_attempt(request->directory);
    for (size_t i = 0; i < request->n; i++) {
        request->replicas[i].state = REPLICA_BEHIND;
        request->replicas[i].fetched_rows = 0;
    }
}

static enum err replica_begin(struct replica *r, const struct store_file *file,
                              bool is_included, struct why *why)
{
    const struct content *content = &file->content;
    uint64_t bytes = (uint64_t)content->pages * content->page_size;

    if (page_content_equal(&r->map.content, content)) {
        r->state = REPLICA_CURRENT;
        return ERR_OK;
    }
    if (r->is_read_only || (r->position.version && !is_included)) {
        r->state = REPLICA_DIVERGED;
        return ERR_OK;
    }
    r->was_written = true;
    if (ftruncate(r->fd, (off_t)bytes))
        return why_errno(why, "cannot resize this host's copy of %s", file->name);
    return page_map_resize(&r->map, content->page_size, content->pages, why);
}

static enum err replica_apply(struct replica *r, const struct store_file *file,
                              const struct batch_row *row, struct why *why)
{
    const struct content *content = &file->content;
    int64_t page = batch_integer(row, 1);
    ProtobufCBinaryData data = batch_bytes(row, 2);

    r->fetched_version = batch_integer(row, 0);
    r->fetched_rows++;
    /* Rows from before the file shrank, or its page size changed, are deleted later. */
    if (page < 1 || page > content->pages || data.len != content->page_size)
        return ERR_OK;
    if (!io_write_all(r->fd, (page - 1) * (int64_t)data.len, data.data, data.len))
        return why_errno(why, "cannot write this host's copy of %s", file->name);
    report_progress(&r->progress, "downloading", file->name, r->fetched_bytes += data.len,
                    (uint64_t)content->pages * content->page_size);
    return page_map_set(&r->map, (uint32_t)page, data.data, why);
}

static enum err replica_on_row(void *context, const struct batch_row *row,
                               struct why *why)
{
    struct replica_request *request = context;

    if (row->statement < STORE_READS) return store_on_row(request->store, row, why);
    size_t i = (row->statement - STORE_READS) / READS_PER_FILE;

    if (i == request->n && request->directory)
        return directory_on_row(request->directory,
                                (row->statement - STORE_READS) % READS_PER_FILE, row,
                                why);
    if (i >= request->n)
        return why_set(why, ERR_CORRUPT, "the response has too many results");
    struct replica *r = &request->replicas[i];
    const struct store_file *file = &request->store->files[i];

    if (r->fd < 0 || r->state != REPLICA_BEHIND) return ERR_OK;
    return (row->statement - STORE_READS) % READS_PER_FILE == 0
               ? replica_begin(r, file, batch_integer(row, 0), why)
               : replica_apply(r, file, row, why);
}

static enum err replica_end(struct replica *r, const struct store *store, size_t i,
                            struct why *why)
{
    struct position now = replica_position_of(store, i);

    if (r->fd < 0 || r->state == REPLICA_DIVERGED) return ERR_OK;
    if (r->state == REPLICA_BEHIND && r->fetched_rows == FETCH_ROWS) {
        r->position = now;
        r->position.version = r->fetched_version;
        return ERR_OK;
    }
    if (!page_content_equal(&r->map.content, &now.content)) {
        r->state = REPLICA_DIVERGED;
        return r->is_from_scratch && now.version
                   ? why_set(why, ERR_CORRUPT,
                             "the cluster's copy of %s does not match its "
                             "checksum; "
                             "restore the cluster from a backup, or --reset it and "
                             "import a good file" REPORT_KEEP_CORRUPT,
                             store->files[i].name)
                   : ERR_OK;
    }
    r->position = now;
    r->is_from_scratch = !now.version;
    r->fetched_bytes = r->progress.next_ms = 0;
    r->state = REPLICA_CURRENT;
    return ERR_OK;
}

enum err replica_fetch(struct store *store, struct replica *replicas, size_t n,
                       struct directory *directory, struct why *why)
{
    struct replica_request request = {store, replicas, n, directory};
    struct batch batch = {&store->source, replica_on_attempt, replica_on_row,
                          .context = &request};

    store_add_reads(store, &batch);
    for (size_t i = 0; i < n; i++) {
        const struct position *at = &replicas[i].position;

        replicas[i].was_written = false;
        batch_add(&batch, STORE_INCLUDES_SQL, "tii", store->name, at->token, at->serial);
        batch_add(&batch,
                  UNCOUNTED
                  "SELECT p.id - (f.id << ?1), page, data FROM _rqlite_files f CROSS "
                  "JOIN _rqlite_pages p WHERE f.app = ?2 AND f.name = ?3 AND p.id > "
                  "(f.id << ?1) + ?4 AND p.id <= (f.id << ?1) + f.version "
                  "ORDER BY p.id LIMIT ?5",
                  "ittii", (int64_t)STORE_VERSION_BITS, store->name, store->files[i].name,
                  at->version, (int64_t)(replicas[i].fd < 0 ? 0 : FETCH_ROWS));
    }
    if (directory) directory_add_reads(directory, store, &batch);
    enum err e = store_query(store, &batch, why);

    if (directory) directory_end_reads(directory, store, !e);
    for (size_t i = 0; !e && i < n; i++) e = replica_end(&replicas[i], store, i, why);
    batch_fini(&batch);
    return e;
}
