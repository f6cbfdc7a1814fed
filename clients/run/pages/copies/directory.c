/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/directory.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "clients/run/pages/copies/first_start.h"
#include "clients/run/pages/copies/local.h"
#include "clients/run/pages/tree/quota.h"
#include "clients/run/pages/tree/stray.h"
#include "clients/run/pages/tree/watch.h"

enum { FETCH_ROWS = 2048 };

/* The settings are this line with a number, and then a line for each pattern. */
#define MAX_SIZE_LINE "max-size "

static enum err directory_describe_settings(struct directory *d, struct why *why)
{
    const struct directory_options *options = &d->options->directory;
    struct buf text = {0};

    buf_printf(&text, MAX_SIZE_LINE "%" PRIu64 "\n", options->max_bytes);
    for (size_t i = 0; i < options->n_given_excludes; i++)
        buf_printf(&text, "exclude %s\n", options->excludes[i]);
    buf_append_u8(&text, 0);
    tree_check_memory(!buf_error(&text));
    d->settings = (char *)text.data;
    return text.len > ENTRY_TEXT_MAX
               ? why_set(why, ERR_TOO_BIG, "the patterns of --exclude are too long")
               : ERR_OK;
}

enum err directory_open(struct directory *d, const struct pages_options *options,
                        size_t row, struct why *why)
{
    const char *state = options->directory.state;

    *d = (struct directory){options, row, .history = {.directory = -1, .fd = -1}};
    entry_init(&d->entries);
    if (state)
        local_make_directory(strndupa(state, (size_t)(strrchr(state, '/') - state) + 1));
    return directory_describe_settings(d, why) ? why->code
                                               : history_open(&d->history, state, why);
}

void directory_close(struct directory *d)
{
    mirror_fini(&d->mirror);
    tree_fini(&d->tree);
    entry_fini(&d->entries);
    history_close(&d->history);
    free(d->settings);
}

/* Hosts would write into each other's directory, and inotify would not report it. */
static bool directory_is_shared(const char *path)
{
    enum { GFS2 = 0x01161970, LUSTRE = 0x0bd00bd0, GPFS = 0x47504653 };
    static const uint32_t SHARED[] = {NFS_SUPER_MAGIC,  SMB_SUPER_MAGIC,
                                      CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC,
                                      CEPH_SUPER_MAGIC, OCFS2_SUPER_MAGIC,
                                      AFS_FS_MAGIC,     GFS2,
                                      LUSTRE,           GPFS};
    struct statfs system;

    for (size_t i = 0; !statfs(path, &system) && i < sizeof SHARED / sizeof *SHARED; i++)
        if ((uint32_t)system.f_type == SHARED[i]) return true;
    return false;
}

/* These may be local, so they are not refused. virtiofs counts as FUSE. */
static void directory_warn_if_remote(const char *path)
{
    enum { FUSE = 0x65735546, VBOXSF = 0x786f4256 };
    struct statfs system;
    const uint32_t type = statfs(path, &system) ? 0 : (uint32_t)system.f_type;

    if (type == FUSE || type == V9FS_MAGIC || type == VBOXSF)
        report_warning(
            "warning: %s is on a %s file system; rqlite-run misses changes that "
            "another machine makes there; if hosts share it, give each a directory on a "
            "local disk",
            path,
            type == FUSE     ? "FUSE"
            : type == VBOXSF ? "vboxsf"
                             : "9p");
}

static enum err directory_check_place(struct directory *d, struct why *why)
{
    const char *path = d->tree.path;
    struct statx info = {0};

    (void)statx(AT_FDCWD, path, 0, STATX_TYPE, &info);
    bool is_mount = info.stx_attributes & STATX_ATTR_MOUNT_ROOT;

    if (d->history.token && is_mount != d->history.is_mount)
        return why_set(
            why, ERR_EXISTS,
            "%s %s a mount point when it was last replicated; nothing was changed; "
            "check its volume, or remove %s/history if this is intended",
            path, is_mount ? "was not" : "was", d->history.path);
    d->history.is_mount = is_mount;
    local_make_directory(path);
    if (watch_open(&d->tree, why)) return why->code;
    if (d->history.path) directory_warn_if_remote(path);
    if (d->history.path && directory_is_shared(path))
        return why_set(
            why, ERR_UNSUPPORTED,
            "%s is on a network file system; give each host a directory on a local disk",
            path);
    return faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) && info.stx_uid != geteuid()
               ? why_errno(why, "--dir needs a writable directory: %s", path)
               : ERR_OK;
}

enum err directory_restart(struct directory *d, struct why *why)
{
    const struct directory_options *options = &d->options->directory;

    mirror_fini(&d->mirror);
    tree_fini(&d->tree);
    entry_fini(&d->entries);
    d->tree = (struct tree){options->path ? options->path : "", options->excludes,
                            .n_excludes = options->n_excludes};
    tree_init(&d->tree);
    d->mirror = (struct mirror){&d->tree, &d->entries, .history = &d->history};
    mirror_init(&d->mirror);
    d->state = DIRECTORY_BEHIND;
    d->is_surveyed = false;
    if (history_load(&d->history, why)) return why->code;
    d->token = d->history.token;
    d->serial = d->history.serial;
    d->was_replicated |= d->token != 0;
    return options->path ? directory_check_place(d, why) : ERR_OK;
}

void directory_add_reads(const struct directory *d, const struct store *store,
                         struct batch *batch)
{
    const struct mirror_request *request = &d->mirror.request;

    batch_add(batch, STORE_INCLUDES_SQL, "tii", store->name, d->token, d->serial);
    batch_add(
        batch,
        UNCOUNTED
        "SELECT p.id - (f.id << ?1), page, CASE WHEN (page & 4294967295) = 0 OR p.id - "
        "(f.id << ?1) > ?5 OR instr(?6, ',' || (page >> 32) || ',') THEN data END FROM "
        "_rqlite_files f CROSS JOIN _rqlite_pages p WHERE f.app = ?2 AND f.name = ?3 AND "
        "p.id > (f.id << ?1) + ?4 AND p.id <= (f.id << ?1) + f.version ORDER BY p.id "
        "LIMIT ?7",
        "ittiiti", (int64_t)STORE_VERSION_BITS, store->name, STORE_DIRECTORY,
        request->cursor, request->blocks_after, request->wanted, (int64_t)FETCH_ROWS);
}

void directory_on_attempt(struct directory *d)
{
    d->state = DIRECTORY_BEHIND;
    d->fetched_rows = 0;
}

enum err directory_on_row(struct directory *d, size_t statement,
                          const struct batch_row *row, struct why *why)
{
    ProtobufCBinaryData data = batch_bytes(row, 2);

    if (statement == 0 && d->token && !batch_integer(row, 0))
        d->state = DIRECTORY_DIVERGED;
    if (statement == 0 || d->state == DIRECTORY_DIVERGED) return ERR_OK;
    d->fetched_rows++;
    return mirror_apply(&d->mirror, batch_integer(row, 0),
                        (uint64_t)batch_integer(row, 1), data.data, data.len, why);
}

void directory_end_reads(struct directory *d, const struct store *store, bool succeeded)
{
    mirror_pause(&d->mirror);
    if (d->state == DIRECTORY_DIVERGED || !store->files[d->row].version) return;
    d->token = store->app.token;
    d->serial = store->app.serial;
    if (succeeded && d->fetched_rows < FETCH_ROWS) d->state = DIRECTORY_FETCHED;
}

enum err directory_check_history(const struct directory *d, const struct store *store,
                                 struct why *why)
{
    if (!d->history.token || (store->app.exists && d->state != DIRECTORY_DIVERGED))
        return ERR_OK;
    return why_set(
        why, ERR_STALE,
        "the cluster was restored to an earlier state, and lacks changes of %s; the "
        "directory is unchanged; %s",
        d->tree.path,
        store->files[d->row].version
            ? "start again to set those aside and use the "
              "cluster's copy, or --reset and then --import it" REPORT_RESET_KEEPS
            : "add --import to upload it");
}

bool directory_has_data(struct directory *d)
{
    struct tree_node *root = d->tree.root;
    struct why why;

    if (watch_drain(&d->tree, &why)) return true; /* the import will report it */
    for (struct tree_node *node = root; node; node = tree_next(root, node))
        if (!stray_is_left_alone(node) && !S_ISDIR(node->type)) return true;
    return false;
}

/* For a directory that the cluster has never had. */
static enum err directory_check_import(struct directory *d, struct why *why)
{
    if (!directory_has_data(d)) return ERR_OK;
    const struct tree_node *staging = tree_find(&d->tree, d->tree.root, TREE_STAGING);

    if (staging && staging->type)
        return why_set(
            why, ERR_EXISTS,
            "the cluster has no copy of %s, but this host was a standby for one, and "
            "lacks its databases; check --nodes and --app, or empty the directory; "
            "before that, copy it, because " TREE_STAGING
            " may hold the only copy of those databases",
            d->tree.path);
    if (d->was_replicated && !d->options->import)
        return why_set(
            why, ERR_EXISTS,
            "the cluster has no copy of %s, which was replicated before; check --nodes "
            "and --app, add --import to upload it, or move it away",
            d->tree.path);
    return ERR_OK;
}

/* A database that was moved here to correct a path must not give way to an empty one. */
static enum err directory_check_first_database(struct directory *d,
                                               const struct store *store, struct why *why)
{
    struct tree_node *unknown;
    char path[PATH_MAX];

    /* After a crash or an outage, it may hold a first commit that never returned. */
    if (d->has_been_checked || (d->was_replicated && store->app.lease_ms)) return ERR_OK;
    for (const struct entry *entry = NULL; (entry = entry_next(&d->entries, entry));)
        if (entry->data.type == ENTRY_DATABASE && entry->data.content.pages)
            return ERR_OK;
    if (stray_find_unknown(&d->mirror, true, &unknown, why)) return why->code;
    if (!unknown) return ERR_OK;
    return why_set(
        why, ERR_EXISTS,
        "the cluster already has %s, but no database, and this host has %s; nothing was "
        "imported; to keep that file, stop the other hosts, use --reset, and start with "
        "--import" REPORT_RESET_KEEPS "; to start without it, move it away",
        store->name, tree_absolute(&d->tree, unknown, path));
}

static enum err directory_check_first_start(struct directory *d,
                                            const struct store *store, struct why *why)
{
    bool is_import = d->options->import && (!d->was_replicated || !*d->options->command);
    bool holds_more = false;
    struct tree_node *unknown = NULL;
    char path[PATH_MAX];

    if (!is_import && !d->was_replicated &&
        first_start_compare_directory(d, store, &holds_more, why))
        return why->code;
    if ((is_import || holds_more) && stray_find_unknown(&d->mirror, false, &unknown, why))
        return why->code;
    if (!unknown) return ERR_OK;
    return why_set(
        why, ERR_EXISTS,
        "the cluster already has %s, but not this host's %s; nothing was "
        "imported; to use the cluster's copy, empty the directory; to replace that copy, "
        "stop the other hosts and use --reset first" REPORT_RESET_KEEPS
        "; copy the directory before you empty it",
        store->name, tree_absolute(&d->tree, unknown, path));
}

static const char *directory_stored_settings(const struct directory *d)
{
    const struct entry *root = entry_find(&d->entries, ENTRY_ROOT);

    return root && root->text &&
                   !strncmp(root->text, MAX_SIZE_LINE, strlen(MAX_SIZE_LINE)) &&
                   strchr(root->text, '\n')
               ? root->text
               : MAX_SIZE_LINE "0\n";
}

uint64_t directory_stored_limit(const struct directory *d)
{
    return strtoull(directory_stored_settings(d) + strlen(MAX_SIZE_LINE), NULL, 10);
}

static void directory_compare_settings(struct directory *d)
{
    if (d->has_compared_settings || !d->history.path) return;
    d->has_compared_settings = true;
    if (strcmp(strchr(directory_stored_settings(d), '\n'), strchr(d->settings, '\n')) !=
        0)
        report("warning: --exclude differs from that of the last owner; once this host "
               "is the "
               "owner, the cluster drops what it excludes");
    if (d->entries.file_bytes > d->options->directory.max_bytes)
        report("warning: the files in %s are already beyond this host's --max-size",
               d->tree.path);
}

enum err directory_check(struct directory *d, const struct store *store, struct why *why)
{
    const struct store_file *file = &store->files[d->row];
    bool has_diverged = d->state == DIRECTORY_DIVERGED || (!file->version && d->token);

    if (has_diverged || !watch_is_in_place(&d->tree)) {
        if (directory_restart(d, why)) return why->code;
        if (has_diverged) history_forget(&d->history);
        d->token = d->history.token;
    }
    if (!file->version) return directory_check_import(d, why);
    if (d->state != DIRECTORY_FETCHED) return ERR_OK;
    if (!page_content_equal(&d->entries.total, &file->content))
        return why_set(
            why, ERR_CORRUPT,
            "the cluster's copy of %s does not match its checksum; "
            "restore the cluster from a backup, or --reset it and import a good "
            "directory" REPORT_KEEP_CORRUPT,
            d->tree.path);
    if (d->is_surveyed) return ERR_OK;
    directory_compare_settings(d);
    if (stray_survey(&d->mirror, file->version, local_recover, why) ||
        directory_check_first_database(d, store, why) ||
        directory_check_first_start(d, store, why))
        return why->code;
    d->is_surveyed = d->was_replicated = d->has_been_checked = true;
    return ERR_OK;
}

bool directory_is_listing(const struct directory *d, const struct store *store)
{
    return store->files[d->row].version && !d->is_surveyed;
}

static void directory_flush_history(struct directory *d, const struct store *store,
                                    bool is_complete)
{
    history_flush(&d->history, store->app.token, store->app.serial,
                  is_complete ? store->files[d->row].version : 0);
}

/* A kill may come between a file's completion and the end of the pass. */
static void directory_record_fetched(struct directory *d, const struct store *store)
{
    struct entry *entry;

    if (d->mirror.is_cold || STAILQ_EMPTY(&d->entries.pending)) return;
    STAILQ_FOREACH(entry, &d->entries.pending, pending)
    history_record(&d->history, entry);
    directory_flush_history(d, store, false);
}

enum err directory_follow(struct directory *d, const struct store *store, bool is_owner,
                          struct why *why)
{
    struct mirror *m = &d->mirror;
    int64_t version = store->files[d->row].version;

    m->is_promoting = is_owner;
    if (!version) return ERR_OK;
    if (d->state == DIRECTORY_FETCHED) directory_record_fetched(d, store);
    if (d->state == DIRECTORY_FETCHED && mirror_settle(m, version, why)) return why->code;
    if (m->is_cold) return ERR_OK;
    if (d->fetched_rows || d->history.unwritten.len || !d->history.token)
        directory_flush_history(d, store, directory_is_current(d, store));
    directory_compact_history(d, store);
    return ERR_OK;
}

bool directory_is_current(const struct directory *d, const struct store *store)
{
    return !store->files[d->row].version ||
           (d->state == DIRECTORY_FETCHED && d->mirror.is_current);
}

static struct barrier directory_barrier(struct directory *d)
{
    const struct directory_options *options = &d->options->directory;

    return (struct barrier){{options->max_bytes, (uint64_t)d->options->lease_ms,
                             d->settings, options->databases, options->n_databases,
                             clock_real(), BARRIER_SMALL_BYTES, BARRIER_STEP_BYTES,
                             options->trusts_append},
                            &d->tree,
                            &d->entries,
                            .row = d->row};
}

enum err directory_measure(struct directory *d, uint64_t *bytes, struct why *why)
{
    struct barrier barrier = directory_barrier(d);

    if (watch_drain(&d->tree, why) || quota_check(&barrier, why))
        return err_wrap(why, ERR_TOO_BIG, "nothing was imported");
    *bytes = barrier.total_bytes;
    return ERR_OK;
}

void directory_own(struct directory *d, const struct store *store,
                   struct commit_group *group, struct barrier *barrier)
{
    *barrier = directory_barrier(d);
    barrier->group = group;
    barrier->is_importing = !store->files[d->row].version;
    barrier_init(barrier);
}

void directory_record_commit(struct directory *d, const struct store *store)
{
    struct entry *entry;

    STAILQ_FOREACH(entry, &d->entries.pending, pending)
    {
        entry->held_version = store->files[d->row].version;
        history_record(&d->history, entry);
    }
    directory_flush_history(d, store, true);
    d->was_replicated = d->has_been_checked = true;
}

void directory_compact_history(struct directory *d, const struct store *store)
{
    if (!history_is_long(&d->history, &d->entries) || !STAILQ_EMPTY(&d->entries.pending))
        return;
    history_rewrite(&d->history, &d->entries);
    directory_flush_history(d, store, true);
}
