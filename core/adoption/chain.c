/* SPDX-License-Identifier: MIT */
#include "core/adoption/chain.h"

#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/gunzip.h"
#include "core/base/io.h"
#include "core/base/progress.h"

enum { STATE_HEADER_BYTES = 16, BLOCK_BYTES = 1 << 16 };

static const char *const STORES[] = {
    [TAIL_V7] = "snapshots", [TAIL_V8_OR_V9] = "rsnapshots", [TAIL_V10] = "wsnapshots"};

/* --- meta.json ------------------------------------------------------------------------- */

static enum err chain_take_meta(struct chain *c, json_t *meta, struct why *why)
{
    json_int_t version, index, term;
    json_t *servers, *server;
    size_t i;

    raft_config_fini(&c->members);
    raft_config_init(&c->members);
    if (!meta ||
        json_unpack(meta, "{s:I,s:I,s:I,s:{s:o}}", "Version", &version, "Index", &index,
                    "Term", &term, "Configuration", "Servers", &servers) ||
        version != 1 || index <= 0 || term <= 0)
        return why_set(why, ERR_CORRUPT,
                       "the snapshot's meta.json is corrupt or unknown");
    c->index = (uint64_t)index;
    c->term = (uint64_t)term;
    json_array_foreach(servers, i, server)
    {
        const char *id, *address;
        json_int_t suffrage;

        if (json_unpack(server, "{s:s,s:s,s:I}", "ID", &id, "Address", &address,
                        "Suffrage", &suffrage) ||
            !*id || raft_config_put(&c->members, id, address, suffrage == 0))
            return why_set(why, ERR_CORRUPT, "the snapshot's list of members is corrupt");
    }
    return ERR_OK;
}

enum err chain_parse_meta(struct chain *c, const char *text, size_t len, struct why *why)
{
    json_t *meta = json_loadb(text, len, 0, NULL);
    enum err e = chain_take_meta(c, meta, why);

    json_decref(meta);
    return e;
}

/* --- finding the files ----------------------------------------------------------------- */

struct snapshot_name {
    uint64_t term, index, ms;
    const char *text;
};

struct listing {
    char dir[PATH_MAX];
    struct path_list files;
    struct snapshot_name *names; /* oldest first */
    size_t n;
};

static int chain_compare_names(const void *left, const void *right)
{
    const struct snapshot_name *a = left, *b = right;

    if (a->term != b->term) return a->term < b->term ? -1 : 1;
    if (a->index != b->index) return a->index < b->index ? -1 : 1;
    return (a->ms > b->ms) - (a->ms < b->ms);
}

static enum err chain_list(struct listing *l, struct why *why)
{
    enum err e = path_list(&l->files, l->dir, why);

    if (e) return e;
    l->names = calloc((size_t)l->files.n + 1, sizeof *l->names);
    if (!l->names) return why_set(why, ERR_NOMEM, "out of memory");
    for (int i = 0; i < l->files.n; i++) {
        struct snapshot_name s = {.text = l->files.entries[i]->d_name};
        char more;

        if (sscanf(s.text, "%19" SCNu64 "-%19" SCNu64 "-%19" SCNu64 "%c", &s.term,
                   &s.index, &s.ms, &more) == 3)
            l->names[l->n++] = s;
    }
    qsort(l->names, l->n, sizeof *l->names, chain_compare_names);
    return ERR_OK;
}

static enum err chain_read_meta(struct chain *c, const struct listing *l, struct why *why)
{
    const struct snapshot_name *newest = &l->names[l->n - 1];
    json_t *meta = json_load_file(PATH("%s/%s/meta.json", l->dir, newest->text), 0, NULL);
    enum err e = chain_take_meta(c, meta, why);

    json_decref(meta);
    if (!e && (c->index != newest->index || c->term != newest->term))
        e = why_set(why, ERR_CORRUPT, "snapshot %s contradicts its meta.json",
                    newest->text);
    return e;
}

static void chain_add_wal(struct chain *c, const char *path)
{
    if (path_exists(path)) buf_append(&c->wals, path, strlen(path) + 1);
}

static enum err chain_broken(const char *name, struct why *why)
{
    return why_set(why, ERR_CORRUPT, "a file of snapshot %s is missing", name);
}

/* After a crash, the file may still have the name of the snapshot before. */
static enum err chain_find_v8(struct chain *c, const struct listing *l, struct why *why)
{
    const char *name = l->names[l->n - 1].text;

    chain_add_wal(c, PATH("%s/%s.db-wal", l->dir, name));
    if (path_exists(path_format(c->base, "%s/%s.db", l->dir, name))) return ERR_OK;
    if (l->n < 2 || c->wals.len == 0) return chain_broken(name, why);
    path_format(c->base, "%s/%s.db", l->dir, l->names[l->n - 2].text);
    return ERR_OK;
}

static enum err chain_add_wals_of(struct chain *c, const char *store, const char *name,
                                  struct why *why)
{
    size_t before = c->wals.len;
    struct path_list files;
    enum err e = path_list(&files, PATH("%s/%s", store, name), why);

    for (int i = 0; !e && i < files.n; i++) {
        char *path = PATH("%s/%s/%s", store, name, files.entries[i]->d_name);

        if (path_ends_with(path, ".wal")) chain_add_wal(c, path);
        if (!path_ends_with(path, ".wal.crc32")) continue;
        *strrchr(path, '.') = '\0';
        if (!path_exists(path)) e = chain_broken(name, why);
    }
    path_list_fini(&files);
    if (!e && c->wals.len == before && !path_exists(PATH("%s/%s/data.db", store, name)))
        e = chain_broken(name, why);
    return e;
}

/* Continues the chain with the snapshots from first on. */
static enum err chain_find_v10(struct chain *c, const struct listing *l, size_t first,
                               struct why *why)
{
    enum err e = ERR_OK;

    for (size_t i = l->n; i-- > first;) {
        const char *base = PATH("%s/%s/data.db", l->dir, l->names[i].text);

        if (!path_exists(base)) continue;
        path_format(c->base, "%s", base);
        c->is_merging = false;
        buf_clear(&c->wals);
        first = i;
    }
    if (!*c->base) return chain_broken(l->names[0].text, why);
    for (size_t i = first; !e && i < l->n; i++)
        e = chain_add_wals_of(c, l->dir, l->names[i].text, why);
    return e;
}

/* The plan's paths are absolute, and the directory may have moved. */
static char *chain_relocate(char out[PATH_MAX], const char *store, const json_t *path)
{
    const char *text = json_string_value(path), *last = text ? strrchr(text, '/') : NULL;
    const char *before = last ? memrchr(text, '/', (size_t)(last - text)) : NULL;

    return path_format(out, "%s/%s", store, before ? before + 1 : text ? text : "?");
}

static json_t *chain_find_operation(json_t *plan, const char *type)
{
    json_t *op;
    size_t i;

    json_array_foreach(json_object_get(plan, "ops"), i, op)
    {
        const char *its = json_string_value(json_object_get(op, "type"));

        if (its && strcmp(its, type) == 0) return op;
    }
    return NULL;
}

/* An interrupted merge removes each WAL once the base has it, and renames the base last. */
static enum err chain_follow_plan(struct chain *c, const char *store, struct why *why)
{
    const char *path = PATH("%s/REAP_PLAN", store);
    char file[PATH_MAX];
    enum err e = ERR_OK;
    size_t i;

    if (!path_exists(path)) return ERR_OK;
    json_t *plan = json_load_file(path, 0, NULL), *wal;
    json_t *merge = chain_find_operation(plan, "checkpoint");

    if (!plan) return why_set(why, ERR_CORRUPT, "REAP_PLAN is corrupt");
    if (merge && path_exists(chain_relocate(file, store, json_object_get(merge, "db")))) {
        c->is_merging = true;
        path_format(c->base, "%s", file);
        chain_add_wal(c, PATH("%s-wal", file));
        json_array_foreach(json_object_get(merge, "wals"), i, wal)
        {
            chain_add_wal(c, chain_relocate(file, store, wal));
        }
        e = chain_take_meta(
            c, json_object_get(chain_find_operation(plan, "write_meta"), "data"), why);
    }
    json_decref(plan);
    return e;
}

static enum err chain_find_files(struct chain *c, struct listing *l, struct why *why)
{
    size_t first = 0;
    enum err e = chain_list(l, why);

    if (!e && c->release == TAIL_V10) e = chain_follow_plan(c, l->dir, why);
    while (!e && c->is_merging && first < l->n && l->names[first].index <= c->index)
        first++;
    if (e || first == l->n) return e;
    e = chain_read_meta(c, l, why);
    if (e) return e;
    if (c->release == TAIL_V10) return chain_find_v10(c, l, first, why);
    if (c->release == TAIL_V8_OR_V9) return chain_find_v8(c, l, why);
    path_format(c->base, "%s/%s/state.bin", l->dir, l->names[l->n - 1].text);
    return ERR_OK;
}

/* Each release creates its store at startup, and converts and removes an older one. */
static enum err chain_find_release(struct chain *c, const char *dir, struct why *why)
{
    struct path_list files;
    unsigned found = 0;
    enum err e = path_list(&files, dir, why);

    for (int i = 0; !e && i < files.n; i++) {
        const char *name = files.entries[i]->d_name;
        unsigned r = TAIL_V7;

        while (r <= TAIL_V10 && strcmp(name, STORES[r]) != 0) r++;
        if (r <= TAIL_V10) {
            c->release = (enum tail_release)r;
            found++;
        } else if (path_ends_with(name, "snapshots") &&
                   strlen(name) <= strlen(STORES[TAIL_V10])) {
            e = why_set(why, ERR_UNSUPPORTED, "%s/ is an unknown snapshot store", name);
        }
    }
    path_list_fini(&files);
    if (e || found == 1) return e;
    return why_set(why, ERR_UNSUPPORTED, "it has %u known snapshot stores instead of one",
                   found);
}

enum err chain_open(struct chain *c, const char *dir, struct why *why)
{
    struct listing l = {0};

    *c = (struct chain){0};
    raft_config_init(&c->members);
    buf_init(&c->wals, 0);
    enum err e = chain_find_release(c, dir, why);

    path_format(l.dir, "%s/%s", dir, STORES[c->release]);
    if (!e) e = chain_find_files(c, &l, why);
    if (!e && buf_error(&c->wals)) e = why_set(why, ERR_NOMEM, "out of memory");
    free(l.names);
    path_list_fini(&l.files);
    return e;
}

void chain_close(struct chain *c)
{
    raft_config_fini(&c->members);
    buf_fini(&c->wals);
}

uint64_t chain_bytes(const struct chain *c)
{
    return path_bytes(c->base);
}

/* --- restoring ------------------------------------------------------------------------- */

struct copy {
    int from, to;
    uint32_t crc;
    struct progress *progress;
};

static enum err chain_write(void *arg, const void *data, size_t len, struct why *why)
{
    struct copy *c = arg;

    c->crc = crc32c(c->crc, data, len);
    return io_write_all(c->to, IO_HERE, data, len) ? ERR_OK : why_errno(why, "write");
}

/* From offset at to the end; through g unless that is NULL. */
static enum err chain_pump(struct copy *c, int64_t at, struct gunzip *g, struct why *why)
{
    uint8_t block[BLOCK_BYTES];
    enum err e = ERR_OK;

    for (int64_t n; !e && (n = io_read_all(c->from, at, block, sizeof block)) != 0;
         at += n) {
        if (n < 0) return why_errno(why, "read");
        e = g ? gunzip_feed(g, block, (size_t)n, why)
              : chain_write(c, block, (size_t)n, why);
        progress_add(c->progress, (uint64_t)n);
    }
    return e;
}

static enum err chain_unpack_state(struct copy *c, uint64_t bytes, struct why *why)
{
    struct gunzip g = {
        .sink = chain_write, .arg = c, .corrupt = ERR_CORRUPT, .prefix = "gzip"};
    uint8_t header[STATE_HEADER_BYTES];

    if (io_read_all(c->from, 0, header, sizeof header) != sizeof header ||
        get_le64(header) != UINT64_MAX || get_le64(header + 8) != bytes - sizeof header)
        return why_set(why, ERR_CORRUPT, "its header is corrupt or unknown");
    if (bytes == sizeof header) return ERR_OK;
    enum err e = chain_pump(c, sizeof header, &g, why);

    if (!e && !g.complete) e = why_set(why, ERR_CORRUPT, "it is truncated");
    inflateEnd(&g.z);
    return e;
}

static enum err chain_check_crc(const char *file, uint32_t crc, struct why *why)
{
    const char *path = PATH("%s.crc32", file);

    if (!path_exists(path)) return ERR_OK;
    json_t *sum = json_load_file(path, 0, NULL);
    const char *hex = json_string_value(json_object_get(sum, "crc"));
    bool ok = json_is_true(json_object_get(sum, "disabled")) ||
              (hex && strtoul(hex, NULL, 16) == crc);

    json_decref(sum);
    return ok ? ERR_OK : why_set(why, ERR_CORRUPT, "it fails its checksum");
}

static enum err chain_copy(const struct chain *chain, const char *from, const char *to,
                           struct progress *progress, struct why *why)
{
    struct copy c = {.from = open(from, O_RDONLY | O_CLOEXEC), .progress = progress};

    if (c.from < 0) return why_errno(why, "open");
    c.to = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    enum err e = c.to < 0 ? why_errno(why, "create its copy")
                 : chain->release == TAIL_V7
                     ? chain_unpack_state(&c, path_bytes(from), why)
                     : chain_pump(&c, 0, NULL, why);

    if (!e && !(chain->is_merging && from == chain->base))
        e = chain_check_crc(from, c.crc, why);
    if (c.to >= 0 && close(c.to) != 0 && !e) e = why_errno(why, "write");
    close(c.from);
    return e;
}

enum err chain_restore(const struct chain *c, const char *path, struct logger *logger,
                       struct why *why)
{
    const char *file = c->base;
    struct progress progress;

    if (!*file) {
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

        return fd >= 0 && close(fd) == 0 ? ERR_OK : why_errno(why, "create %s", path);
    }
    progress_begin(&progress, logger, "copying rqlite's snapshot",
                   c->wals.len ? 0 : chain_bytes(c));
    enum err e = chain_copy(c, file, path, &progress, why);

    for (size_t at = 0; !e && at < c->wals.len; at += strlen(file) + 1) {
        file = (const char *)c->wals.data + at;
        e = chain_copy(c, file, PATH("%s-wal", path), &progress, why);
        if (!e && path_bytes(file) > 0) e = tail_checkpoint(path, path_bytes(file), why);
    }
    progress_end(&progress);
    return e ? err_wrap(why, e, "snapshot file %s", strrchr(file, '/') + 1) : ERR_OK;
}
