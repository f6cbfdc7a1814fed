/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/node_file.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/common/known_cluster.h"
#include "clients/run/common/launcher_link.h"
#include "clients/run/common/nodes.h"
#include "clients/run/forward/session/background.h"
#include "core/base/clock.h"
#include "core/base/freshness_file.h"

enum {
    TICK_MS = 200,
    /* The node can only truncate its WAL while no process has an old snapshot. Whenever the
     * WAL passes a multiple of this size, all processes therefore stop taking snapshots, and
     * end those that outlast the grace period. */
    WAL_STEP_BYTES = 64 << 20,
    GRACE_MS = 2000,
    PAUSE_MS = 5000
};

static struct {
    pthread_mutex_t mutex; /* its holder only tries those of the connections */
    LIST_HEAD(, node_file) open;
    bool has_watcher;
    ino_t page_inode;
    uint64_t next_map_ms;
    unsigned forks;

    const struct freshness *_Atomic page; /* never unmapped, so readers need no lock */
    _Atomic uint64_t stalled_at;          /* the applied index when a wait last failed */
    _Atomic uint64_t paused_at_ms;        /* 0 if snapshots may be taken */
    _Atomic uint64_t unreadable_schema;   /* generation and version */
} files = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void node_file_lock_all(void)
{
    pthread_mutex_lock(&files.mutex);
}

static void node_file_unlock_all(void)
{
    pthread_mutex_unlock(&files.mutex);
}

/* SQLite's mutexes may be locked here, so the connections are closed later. */
static void node_file_after_fork(void)
{
    files.forks++;
    files.has_watcher = false;
    node_file_unlock_all();
}

__attribute__((constructor)) static void node_file_init(void)
{
    pthread_atfork(node_file_lock_all, node_file_unlock_all, node_file_after_fork);
}

unsigned node_file_count_forks(void)
{
    return files.forks;
}

void node_file_enter(struct node_file *f)
{
    if (f->depth++ == 0) pthread_mutex_lock(&f->mutex);
}

void node_file_leave(struct node_file *f)
{
    if (--f->depth == 0) pthread_mutex_unlock(&f->mutex);
}

/* --- the node's state ----------------------------------------------------------------- */

/* Zeroed if the file is missing. */
static struct stat node_file_stat(const char *suffix)
{
    char path[PATH_MAX + 8];
    struct stat found;

    snprintf(path, sizeof path, "%s%s", config.text[CONFIG_REPLICA], suffix);
    return stat(path, &found) ? (struct stat){0} : found;
}

/* Locked. A node that was wiped has a new page. */
static void node_file_map_page(void)
{
    const struct freshness *page = NULL;
    ino_t inode = node_file_stat(FRESHNESS_FILE_SUFFIX).st_ino;

    files.next_map_ms = clock_real_ms() + TICK_MS;
    if (files.page && inode == files.page_inode) return;
    files.page =
        freshness_file_open(&page, config.text[CONFIG_REPLICA], NULL) ? NULL : page;
    files.page_inode = inode;
}

static bool node_file_has_lease(const struct freshness *page, uint64_t *index)
{
    return page &&
           freshness_read_index(page, clock_boot_ns(clock_real()) / 1000000, index);
}

static bool node_file_is_current(const struct node_file *f)
{
    return f->page && f->page == files.page && f->generation == f->page->generation &&
           f->forks == files.forks;
}

/* A long write delays only the first read. */
static bool node_file_await(const struct freshness *page, uint64_t index)
{
    uint64_t applied = page->applied;

    if (applied >= index) return true;
    if (applied != files.stalled_at &&
        freshness_await(page, index, FRESHNESS_PATIENCE_MS))
        return true;
    files.stalled_at = applied;
    return false;
}

/* --- closing -------------------------------------------------------------------------- */

static void node_file_drop(struct node_statement *statement)
{
    if (!statement->handle) return;
    REAL(finalize)(statement->handle);
    statement->handle = NULL;
    LIST_REMOVE(statement, link);
}

/* Under both locks. */
static void node_file_disconnect(struct node_file *f)
{
    if (!f->page) return;
    while (!LIST_EMPTY(&f->statements)) node_file_drop(LIST_FIRST(&f->statements));
    REAL(close_v2)(f->db);
    LIST_REMOVE(f, link);
    f->db = NULL;
    f->page = NULL;
    f->pinned = f->revoked = f->is_configured = f->has_schema = false;
}

void node_file_close(struct node_file *f)
{
    node_file_enter(f);
    node_file_lock_all();
    node_file_disconnect(f);
    node_file_unlock_all();
    node_file_leave(f);
}

/* Locked. Close obsolete and revoked connections. False if an obsolete one is in use. */
static bool node_file_sweep(void)
{
    bool all_current = true;

    for (struct node_file *f = LIST_FIRST(&files.open), *next; f; f = next) {
        next = LIST_NEXT(f, link);
        if (node_file_is_current(f) && !f->revoked) continue;
        if (pthread_mutex_trylock(&f->mutex)) {
            all_current &= node_file_is_current(f);
        } else {
            node_file_disconnect(f);
            pthread_mutex_unlock(&f->mutex);
        }
    }
    return all_current;
}

/* Locked. *steps is the WAL's size at the previous call. */
static void node_file_limit_wal(off_t *steps)
{
    off_t before = *steps;

    *steps = node_file_stat("-wal").st_size / WAL_STEP_BYTES;
    if (*steps < before) files.paused_at_ms = 0;
    if (files.paused_at_ms && clock_real_ms() >= files.paused_at_ms + GRACE_MS)
        for (struct node_file *f = LIST_FIRST(&files.open); f; f = LIST_NEXT(f, link))
            if (f->pinned) f->revoked = true;
    if (!files.paused_at_ms || clock_real_ms() >= files.paused_at_ms + PAUSE_MS)
        files.paused_at_ms = *steps > before ? clock_real_ms() : 0;
}

static void *node_file_watch(void *unused)
{
    off_t steps = node_file_stat("-wal").st_size / WAL_STEP_BYTES;

    for (bool needed = true; needed;) {
        poll(NULL, 0, TICK_MS);
        node_file_lock_all();
        node_file_map_page();
        node_file_limit_wal(&steps);
        node_file_sweep();
        needed = files.has_watcher = !LIST_EMPTY(&files.open) || files.paused_at_ms;
        node_file_unlock_all();
    }
    return unused;
}

/* --- opening -------------------------------------------------------------------------- */

/* The watcher cannot call a SQLite that is configured for a single thread. */
static bool node_file_start_watcher(void)
{
    sqlite3_mutex *one = sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_APP1);

    return one != sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_APP2) &&
           background_start(node_file_watch);
}

/* Locked. */
static enum read_route node_file_register(struct node_file *f)
{
    uint64_t index;

    node_file_disconnect(f);
    if (clock_real_ms() >= files.next_map_ms) node_file_map_page();
    const struct freshness *page = files.page;

    if (!page) return READ_NO_LEASE;
    f->generation = page->generation;
    if (!node_file_has_lease(page, &index)) return READ_NO_LEASE;
    if (!files.has_watcher) files.has_watcher = node_file_start_watcher();
    if (!files.has_watcher || !node_file_sweep()) return READ_CONNECTION;
    f->page = page;
    f->forks = files.forks;
    LIST_INSERT_HEAD(&files.open, f, link);
    return READ_LOCAL;
}

/* A node from before a recovery can hold a read lease in its own cluster. */
static bool node_file_is_replaced(const struct node_file *f)
{
    (void)launcher_link_refresh();
    return lineage_is_older((struct lineage){f->cluster, 0}, known_cluster_get());
}

/* This also checks the user's permission, which reading the file would bypass. */
static bool node_file_is_of_cluster(struct node_file *f)
{
    uint64_t cluster = f->page->cluster;

    if (node_file_is_replaced(f)) f->cluster = 0;
    if (f->cluster != cluster && clock_real_ms() >= f->next_identify_ms &&
        (nodes_identify(&f->cluster, NULL, NULL) || f->cluster != cluster))
        f->next_identify_ms = clock_real_ms() + TICK_MS;
    return cluster && f->cluster == cluster;
}

static enum read_route node_file_open(struct node_file *f)
{
    enum {
        FLAGS = SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE |
                SQLITE_OPEN_EXRESCODE
    };

    node_file_lock_all();
    enum read_route route = node_file_register(f);

    node_file_unlock_all();
    if (route) return route;
    /* SQLite would create a missing WAL. */
    bool opened = node_file_is_of_cluster(f) && node_file_stat("-wal").st_ino &&
                  !REAL(open_v2)(config.text[CONFIG_REPLICA], &f->db, FLAGS, NULL) &&
                  node_file_prepare(f, &f->pin, "PRAGMA schema_version") &&
                  REAL(step)(f->pin.handle) == SQLITE_ROW && !REAL(reset)(f->pin.handle);

    node_file_lock_all();
    node_file_map_page(); /* the files that were opened must be this page's */
    if (!opened) node_file_disconnect(f);
    node_file_unlock_all();
    return opened ? READ_LOCAL : READ_ERROR;
}

/* --- snapshots ------------------------------------------------------------------------ */

/* One object with newer syntax makes the whole file unreadable for this SQLite. */
static bool node_file_load_schema(struct node_file *f)
{
    uint32_t version = (uint32_t)REAL(column_int)(f->pin.handle, 0);
    uint64_t key = f->generation << 32 | version;

    if (f->has_schema && version == f->schema_version) return true;
    if (key == files.unreadable_schema) return false;
    int code = REAL(exec)(f->db, "SELECT 1 FROM sqlite_master LIMIT 0", NULL, NULL, NULL);

    if (code == SQLITE_CORRUPT && node_file_is_current(f)) {
        files.unreadable_schema = key;
        dprintf(STDERR_FILENO,
                "rqlite-run: SQLite %s cannot read the replica: %s; queries use the "
                "network until the schema changes\n",
                sqlite3_libversion(), REAL(errmsg)(f->db));
    }
    f->schema_version = version;
    f->has_schema = !code;
    return !code;
}

enum read_route node_file_pin(struct node_file *f)
{
    enum read_route route =
        node_file_is_current(f) && !f->revoked && !node_file_is_replaced(f)
            ? READ_LOCAL
            : node_file_open(f);
    uint64_t index;

    if (route) return route;
    if (!node_file_has_lease(f->page, &index)) return READ_NO_LEASE;
    if (files.paused_at_ms) return READ_WAL_SIZE;
    if (!node_file_await(f->page, index)) return READ_BEHIND;
    f->index = f->page->applied;
    f->pinned = true;
    if (REAL(step)(f->pin.handle) == SQLITE_ROW && node_file_load_schema(f) &&
        node_file_is_current(f)) {
        f->time_ns = f->page->time_ns;
        return READ_LOCAL;
    }
    node_file_unpin(f);
    return READ_ERROR;
}

bool node_file_is_pinned(const struct node_file *f)
{
    return f->pinned && !f->revoked && node_file_is_current(f);
}

void node_file_unpin(struct node_file *f)
{
    node_file_enter(f);
    REAL(reset)(f->pin.handle);
    f->pinned = false;
    node_file_leave(f);
}

bool node_file_prepare(struct node_file *f, struct node_statement *out, const char *sql)
{
    if (out->handle) return true;
    REAL(prepare_v2)(f->db, sql, -1, &out->handle, NULL);
    if (out->handle) LIST_INSERT_HEAD(&f->statements, out, link);
    return out->handle;
}

void node_file_finalize(struct node_file *f, struct node_statement *statement)
{
    node_file_enter(f);
    node_file_drop(statement);
    node_file_leave(f);
}

void node_file_recover(struct node_file *f)
{
    if (!f->depth) return;
    for (struct node_statement *each = LIST_FIRST(&f->statements); each;
         each = LIST_NEXT(each, link))
        if (each != &f->pin) REAL(reset)(each->handle);
    f->depth = 1;
    node_file_leave(f);
}
