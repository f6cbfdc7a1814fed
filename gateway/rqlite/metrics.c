/* SPDX-License-Identifier: MIT */
/* GET /metrics: figures for Prometheus.  Most are numbers of /status under a name of
 * their own, so the two cannot disagree: a table of paths and names. */
#include <stdio.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/metrics.h"
#include "core/base/process.h"
#include "gateway/rqlite/api.h"
#include "gateway/json/json_doc.h"
#include "gateway/rqlite/prom.h"

static const struct api_endpoint endpoint = {API_OTHER, "status", API_PROM};

/* --- figures of the node: paths into the document of /status ---------------------- */

struct figure {
    const char *path, *name;
    enum prom_type type;
    const char *help;
};

/* clang-format off */
static const struct figure figures[] = {
    {"store.open", "rqlite_store_open", PROM_GAUGE, "1 if the database is open."},
    {"store.ready", "rqlite_store_ready", PROM_GAUGE, "1 if the node knows a leader and, as leader itself, has caught up."},
    {"store.dir_size", "rqlite_data_dir_bytes", PROM_GAUGE, "Size of the data directory."},
    {"store.figures.disk_free", "rqlite_disk_free_bytes", PROM_GAUGE, "Free space on the disk of the data directory."},
    {"store.figures.database_room", "rqlite_sqlite_room_bytes", PROM_GAUGE, "Remaining capacity of the database, in memory or on disk, including its free pages."},
    {"store.figures.full", "rqlite_store_full", PROM_GAUGE, "1 if disk or memory are too full for this node to take writes."},
    {"store.figures.disk_hangs", "rqlite_disk_stalled", PROM_GAUGE, "1 if disk I/O is stalled."},
    {"store.disk_check.damaged", "rqlite_disk_damaged_places_total", PROM_COUNTER, "Corrupt regions found by the background disk scan."},

    {"store.figures.healing", "rqlite_replica_healing", PROM_GAUGE, "1 while the node rebuilds its database and serves no reads."},
    {"store.figures.differences", "rqlite_replica_differences_total", PROM_COUNTER, "Times this node diverged from the majority."},
    {"store.figures.split", "rqlite_replica_split", PROM_GAUGE, "1 on a leader whose voters have diverged with no majority in agreement."},
    {"store.skipped_entries", "rqlite_raft_skipped_entries", PROM_GAUGE, "Log entries that were permanently skipped."},

    {"store.health.voters", "rqlite_cluster_voters", PROM_GAUGE, "Voters in the cluster. Without a leader, the counts of voters and members are absent."},
    {"store.health.spare_voters", "rqlite_cluster_spare_voters", PROM_GAUGE, "How many more voters can fail before writes stop."},
    {"store.health.missing_voters", "rqlite_cluster_missing_voters", PROM_GAUGE, "Voters that do not respond to the leader, or whose disk hangs."},
    {"store.health.full_voters", "rqlite_cluster_full_voters", PROM_GAUGE, "Voters whose disk or memory is full."},
    {"store.health.lagging_voters", "rqlite_cluster_lagging_voters", PROM_GAUGE, "Voters that need much longer than another to apply the committed writes."},
    {"store.health.wrong_clocks", "rqlite_cluster_wrong_clocks", PROM_GAUGE, "Members whose clock is more than 5 s from that of the majority of the voters."},
    {"store.health.other_users", "rqlite_cluster_other_users", PROM_GAUGE, "Members whose users file has differed from the leader's for a minute."},
    {"store.health.certificate_seconds", "rqlite_cluster_certificate_remaining_seconds", PROM_GAUGE, "Time until the first certificate or authority of any member expires, by the majority's clock; absent without TLS."},
    {"store.health.split", "rqlite_cluster_split", PROM_GAUGE, "1 while nodes from before and after a recovery from quorum loss are both running."},

    {"store.raft.voter", "rqlite_raft_voter", PROM_GAUGE, "1 if the node votes, 0 if it is a read replica or not in a cluster."},
    {"store.figures.leader_known", "rqlite_raft_leader_known", PROM_GAUGE, "1 if the node is the leader or knows one."},
    {"store.raft.term", "rqlite_raft_term", PROM_GAUGE, "Raft term."},
    {"store.raft.commit_index", "rqlite_raft_commit_index", PROM_GAUGE, "Last log entry known to be committed."},
    {"store.raft.applied_index", "rqlite_raft_applied_index", PROM_GAUGE, "Last log entry applied to the database."},
    {"store.raft.fsm_pending", "rqlite_raft_pending_entries", PROM_GAUGE, "Entries committed but not yet applied."},
    {"store.raft.last_log_index", "rqlite_raft_last_log_index", PROM_GAUGE, "Last entry in the log."},
    {"store.raft.last_snapshot_index", "rqlite_raft_last_snapshot_index", PROM_GAUGE, "Last entry that the newest snapshot holds."},
    {"store.raft.num_peers", "rqlite_raft_other_voters", PROM_GAUGE, "Other voters in the configuration; 0 on a non-voter."},
    {"store.figures.last_contact_seconds", "rqlite_raft_leader_silent_seconds", PROM_GAUGE, "Time since the last leader contact; 0 on the leader, absent before the first contact."},
    {"store.health.apply_backlog_seconds", "rqlite_raft_apply_backlog_seconds", PROM_GAUGE, "Estimated time that this node needs to apply the committed writes."},
    {"store.figures.apply_lag_seconds", "rqlite_raft_apply_lag_seconds", PROM_GAUGE, "Delay between the leader accepting the latest entry and this node applying it."},

    {"store.raft.log_size", "rqlite_wal_bytes", PROM_GAUGE, "Size of the Raft log on disk."},
    {"store.raft.bolt.segments", "rqlite_wal_segments", PROM_GAUGE, "Files of the Raft log."},
    {"store.raft.bolt.syncs", "rqlite_wal_syncs_total", PROM_COUNTER, "Syncs of the Raft log that had something to write."},
    {"store.raft.bolt.appends", "rqlite_wal_appended_entries_total", PROM_COUNTER, "Entries appended to the Raft log."},
    {"store.raft.bolt.written_bytes", "rqlite_wal_written_bytes_total", PROM_COUNTER, "Bytes written to the Raft log."},
    {"store.snapshot_store.dir_size", "rqlite_snapshot_store_bytes", PROM_GAUGE, "Size of the snapshot store."},
    {"store.snapshot_store.snapshots", "rqlite_snapshot_store_snapshots", PROM_GAUGE, "Snapshots in the store."},

    {"store.transactions.open", "rqlite_transactions_open", PROM_GAUGE, "Interactive transactions open on this node."},
    {"store.transactions.memory", "rqlite_transactions_memory_bytes", PROM_GAUGE, "Memory counted against -tx-max-memory."},
    {"store.transactions.begun", "rqlite_transactions_begun_total", PROM_COUNTER, "Interactive transactions started on this node."},
    {"store.transactions.committed", "rqlite_transactions_committed_total", PROM_COUNTER, "Interactive transactions committed."},
    {"store.transactions.conflicts", "rqlite_transactions_conflicts_total", PROM_COUNTER, "Interactive transactions that conflicted at COMMIT."},
    {"store.transactions.rolled_back", "rqlite_transactions_rolled_back_total", PROM_COUNTER, "Interactive transactions rolled back by the client or by an error in the COMMIT request."},
    {"store.transactions.lost", "rqlite_transactions_lost_total", PROM_COUNTER, "Interactive transactions aborted by a timeout, a size limit or a leader change."},
    {"store.transactions.disk", "rqlite_transactions_disk_bytes", PROM_GAUGE, "Temporary files of open transactions, counted against -tx-max-disk."},
    {"store.write_backlog.waiting", "rqlite_write_backlog_waiting", PROM_GAUGE, "Writes that wait on the leader to enter the log."},
    {"store.write_backlog.delay_seconds", "rqlite_write_backlog_delay_seconds", PROM_GAUGE, "How long the oldest write has waited to enter the log."},
    {"store.write_backlog.work_seconds", "rqlite_write_backlog_work_seconds", PROM_GAUGE, "Estimated time to apply the writes that wait to enter the log."},
    {"store.write_backlog.abandoned", "rqlite_write_backlog_abandoned_total", PROM_COUNTER, "Waiting writes that were dropped because their clients had left."},
    {"store.write_backlog.skipped", "rqlite_write_backlog_skipped_total", PROM_COUNTER, "Waiting writes that were not applied because their clients were expected to time out."},
    {"store.write_lease.held", "rqlite_transactions_lease_held", PROM_GAUGE, "1 while a BEGIN IMMEDIATE transaction holds the write lease."},
    {"store.write_lease.waiting", "rqlite_transactions_lease_waiting", PROM_GAUGE, "Transactions queued for the write lease."},
    {"store.write_lease.grants", "rqlite_transactions_lease_grants_total", PROM_COUNTER, "Write leases granted."},
    {"store.write_lease.waits", "rqlite_transactions_lease_waits_total", PROM_COUNTER, "Transactions that queued behind another for the write lease."},
    {"store.write_lease.wait_seconds", "rqlite_transactions_lease_wait_seconds_total", PROM_COUNTER, "Time that transactions waited for the write lease."},
    {"store.write_lease.timeouts", "rqlite_transactions_lease_timeouts_total", PROM_COUNTER, "Requests for the write lease that failed as busy."},
    {"store.write_lease.expiries", "rqlite_transactions_lease_expiries_total", PROM_COUNTER, "Write leases revoked because the holder was idle or exceeded -tx-lease-timeout."},
    {"store.write_lease.deferred_writes", "rqlite_transactions_lease_deferred_writes_total", PROM_COUNTER, "Other writes that the write lease delayed."},
    {"store.row_locks.waiting", "rqlite_transactions_lock_waiting", PROM_GAUGE, "Transactions and single writes that wait for row locks."},
    {"store.row_locks.waits", "rqlite_transactions_lock_waits_total", PROM_COUNTER, "Waits for row locks."},
    {"store.row_locks.wait_seconds", "rqlite_transactions_lock_wait_seconds_total", PROM_COUNTER, "Time that transactions waited for row locks."},
    {"store.row_locks.deadlocks", "rqlite_transactions_lock_deadlocks_total", PROM_COUNTER, "Transactions aborted by a deadlock."},
    {"store.row_locks.timeouts", "rqlite_transactions_lock_timeouts_total", PROM_COUNTER, "Transactions aborted because a row was locked beyond their busy timeout."},
    {"store.row_locks.expiries", "rqlite_transactions_lock_expiries_total", PROM_COUNTER, "Transactions aborted because they were idle while another needed their row locks."},
    {"store.read_lease.period_seconds", "rqlite_read_lease_period_seconds", PROM_GAUGE, "This node's -read-lease; 0 without one."},
    {"store.read_lease.held", "rqlite_read_lease_held", PROM_GAUGE, "1 while this node holds a read lease."},
    {"store.read_lease.reads_local", "rqlite_read_lease_local_reads_total", PROM_COUNTER, "Weak reads served as a follower."},
    {"store.read_lease.reads_forwarded_no_lease", "rqlite_read_lease_lapsed_reads_total", PROM_COUNTER, "Weak reads forwarded because no lease was held."},
    {"store.read_lease.reads_forwarded_behind", "rqlite_read_lease_behind_reads_total", PROM_COUNTER, "Weak reads forwarded because the data or the clock lagged."},
    {"store.sqlite3.db_size", "rqlite_sqlite_db_bytes", PROM_GAUGE, "Size of the SQLite database."},
    {"store.sqlite3.wal_size", "rqlite_sqlite_wal_bytes", PROM_GAUGE, "Size of SQLite's own WAL."},
    {"store.sqlite3.mem_stats.freelist_count", "rqlite_sqlite_free_pages", PROM_GAUGE, "Unused pages in the SQLite database."},
    {"store.figures.net.connections", "rqlite_net_connections", PROM_GAUGE, "Open connections with other nodes, both ways."},
    {"store.figures.net.accepted", "rqlite_net_accepted_total", PROM_COUNTER, "Connections accepted on the Raft port."},
    {"store.figures.net.dialed", "rqlite_net_dialed_total", PROM_COUNTER, "Connections tried to other nodes."},
    {"store.figures.net.dial_failed", "rqlite_net_dial_failures_total", PROM_COUNTER, "Failed connection attempts to other nodes."},
    {"store.figures.net.lost", "rqlite_net_lost_connections_total", PROM_COUNTER, "Open connections that broke."},
    {"store.figures.net.bytes_in", "rqlite_net_received_bytes_total", PROM_COUNTER, "Bytes received from other nodes."},
    {"store.figures.net.bytes_out", "rqlite_net_sent_bytes_total", PROM_COUNTER, "Bytes sent to other nodes."},
    {"store.figures.net.calls_in", "rqlite_net_calls_served_total", PROM_COUNTER, "Calls received from other nodes."},
    {"store.figures.net.calls_out", "rqlite_net_calls_made_total", PROM_COUNTER, "Calls to other nodes."},
    {"store.figures.net.calls_failed", "rqlite_net_calls_failed_total", PROM_COUNTER, "Failed calls to other nodes."},
    {"store.figures.net.queued_bytes", "rqlite_net_queued_bytes", PROM_GAUGE, "Bytes that wait to be sent to other nodes."},

    {"store.figures.readers", "rqlite_sqlite_readers", PROM_GAUGE, "Threads with a read connection."},
    {"store.figures.readers_busy", "rqlite_sqlite_readers_in_use", PROM_GAUGE, "Reader threads that are busy."},
    {"store.figures.reads_queued", "rqlite_sqlite_reads_waiting", PROM_GAUGE, "Reads that wait for a thread."},
    {"store.read_queue.delay_seconds", "rqlite_sqlite_read_queue_delay_seconds", PROM_GAUGE, "Time for which the oldest queued read has waited."},
    {"store.read_queue.abandoned", "rqlite_sqlite_reads_abandoned_total", PROM_COUNTER, "Reads whose client left during a backlog."},
    {"store.figures.read_waits", "rqlite_sqlite_read_waits_total", PROM_COUNTER, "Reads that found no idle thread."},
    {"store.figures.read_wait_seconds", "rqlite_sqlite_read_wait_seconds_total", PROM_COUNTER, "Total time reads waited for a thread."},

    {"figures.backup_enabled", "rqlite_backup_enabled", PROM_GAUGE, "1 with -auto-backup. The other backup gauges exist only then."},
    {"figures.backup_interval", "rqlite_backup_interval_seconds", PROM_GAUGE, "Time between two automatic backups."},
    {"figures.backup_success", "rqlite_backup_last_success_timestamp_seconds", PROM_GAUGE, "All writes before this time are backed up. Advances on the leader only, even when idle; 0 after a start. Use the maximum across nodes."},
    {"figures.backup_upload", "rqlite_backup_last_upload_timestamp_seconds", PROM_GAUGE, "End of this node's last upload; 0 if there was none."},
    {"figures.backup_duration", "rqlite_backup_last_duration_seconds", PROM_GAUGE, "Duration of the last upload, including copy and verification."},
    {"figures.backup_index", "rqlite_backup_last_index", PROM_GAUGE, "Last log entry that this node knows to be in the backup."},
    {"figures.backup_failures", "rqlite_backup_consecutive_failures", PROM_GAUGE, "Backups that have failed since the last good one; 0 on a node that does not lead."},
    {"figures.restore_pending", "rqlite_restore_pending", PROM_GAUGE, "1 while the node waits for the backup of -auto-restore to become its database."},
    {"cdc.fifo.length", "rqlite_cdc_waiting_batches", PROM_GAUGE, "Upper bound on batches waiting for the CDC endpoint."},
    {"figures.restore_failed", "rqlite_restore_failed", PROM_GAUGE, "1 if -auto-restore has failed, and the node went on without the backup."},
};

/* Counters of /debug/vars that operators ask for first, under names of their own, too. */
static const struct {
    enum metric metric;
    const char *name, *help;
} counters[] = {
    {METRIC_db_executions, "rqlite_sqlite_writes_total", "Statements run on the write connection."},
    {METRIC_db_execution_errors, "rqlite_sqlite_write_errors_total", "Failed statements on the write connection."},
    {METRIC_db_queries, "rqlite_sqlite_queries_total", "Statements run on read connections."},
    {METRIC_db_query_errors, "rqlite_sqlite_query_errors_total", "Failed statements on read connections."},
    {METRIC_store_num_snapshots, "rqlite_snapshots_total", "Snapshots taken."},
    {METRIC_store_num_snapshots_failed, "rqlite_snapshots_failed_total", "Snapshots that could not be taken."},
    {METRIC_store_num_restores, "rqlite_snapshots_received_total", "Snapshots received from the leader and installed."},
    {METRIC_uploader_num_uploads_ok, "rqlite_backups_total", "Automatic backups that were uploaded, read back and found equal."},
    {METRIC_uploader_num_uploads_fail, "rqlite_backups_failed_total", "Automatic backups that have failed."},
    {METRIC_store_leader_changes_observed, "rqlite_raft_leader_changes_total", "Changes of leader that this node has seen."},
};

static const struct {
    enum metric_timer timer;
    const char *name, *help;
} timers[] = {
    {TIMER_wal_sync, "rqlite_wal_sync_duration_seconds", "Syncs of the Raft log, writing included."},
    {TIMER_apply, "rqlite_apply_duration_seconds", "Batches of committed entries, until they are in the database."},
    {TIMER_snapshot, "rqlite_snapshot_duration_seconds", "Snapshots taken, until they are on the disk."},
};
/* clang-format on */

static void metrics_put_value(struct buf *b, const char *name, const struct doc *d)
{
    switch (d->type) {
    case DOC_BOOL: prom_uint(b, name, NULL, 0, d->v.b); break;
    case DOC_INT: prom_int(b, name, NULL, 0, d->v.i); break;
    case DOC_UINT: prom_uint(b, name, NULL, 0, d->v.u); break;
    case DOC_REAL: prom_real(b, name, NULL, 0, d->v.r); break;
    case DOC_ARRAY: prom_uint(b, name, NULL, 0, d->v.kids.n); break;
    default: break;
    }
}

static bool metrics_is_number(const struct doc *d)
{
    return d && (d->type == DOC_BOOL || d->type == DOC_INT || d->type == DOC_UINT ||
                 d->type == DOC_REAL || d->type == DOC_ARRAY);
}

static void metrics_put_figures(struct buf *b, struct doc *root)
{
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) {
        const struct figure *f = &figures[i];
        const struct doc *d = json_doc_at(root, f->path);

        if (!metrics_is_number(d)) continue;
        prom_family(b, f->name, f->type, f->help);
        metrics_put_value(b, f->name, d);
    }
}

static bool metrics_text_is(const struct doc *d, const char *s)
{
    return d && d->type == DOC_TEXT && d->v.text.n == strlen(s) &&
           memcmp(d->v.text.s, s, d->v.text.n) == 0;
}

static void metrics_put_role(struct buf *b, struct doc *root)
{
    static const char *const states[] = {"Leader", "Follower", "Candidate", "Shutdown"};
    const struct doc *state = json_doc_at(root, "store.raft.state");

    if (!state) return;
    prom_family(b, "rqlite_raft_state", PROM_GAUGE, "1 for the state the node is in.");
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        const struct prom_label label = {"state", states[i]};

        prom_uint(b, "rqlite_raft_state", &label, 1, metrics_text_is(state, states[i]));
    }
}

/* What a leader knows of the others.  The paths are below an element of the list. */
/* clang-format off */
static const struct figure peer_figures[] = {
    {"match_index", "rqlite_raft_peer_match_index", PROM_GAUGE, "Last entry that the peer has on its disk, as the leader knows."},
    {"lag", "rqlite_raft_peer_lag_entries", PROM_GAUGE, "Entries that the peer has yet to confirm to the leader."},
    {"connected", "rqlite_raft_peer_connected", PROM_GAUGE, "1 if the leader's connection to the peer is up."},
    {"backlog_seconds", "rqlite_raft_peer_apply_backlog_seconds", PROM_GAUGE, "Estimated time that the peer needs to apply the committed writes; absent if it does not report that."},
    {"silent_seconds", "rqlite_raft_peer_silent_seconds", PROM_GAUGE, "Time since the last contact with the peer; absent before the first."},
    {0},
};
static const struct figure holder_figures[] = {
    {"held", "rqlite_read_lease_holder_active", PROM_GAUGE, "1 while writes wait for the holder."},
    {"expiries", "rqlite_read_lease_holder_expiries_total", PROM_COUNTER, "Leases that the holder did not renew in time."},
    {"commits", "rqlite_read_lease_holder_commits_total", PROM_COUNTER, "Commits that needed the holder."},
    {"delay_seconds", "rqlite_read_lease_holder_delay_seconds_total", PROM_COUNTER, "Time that commits waited for the holder after reaching a quorum."},
    {0},
};
/* clang-format on */

static void metrics_put_peers(struct buf *b, const struct doc *peers,
                              const struct figure *rows)
{
    if (!peers || peers->type != DOC_ARRAY || peers->v.kids.n == 0) return;
    for (const struct figure *f = rows; f->path; f++) {
        prom_family(b, f->name, f->type, f->help);
        for (const struct doc *p = peers->v.kids.first; p; p = p->next) {
            const struct doc *id = doc_get(p, "id"), *v = doc_get(p, f->path);
            const struct prom_label label = {"peer", id ? id->v.text.s : ""};

            if (!v) continue;
            if (v->type == DOC_REAL)
                prom_real(b, f->name, &label, 1, v->v.r);
            else
                prom_uint(b, f->name, &label, 1, v->type == DOC_BOOL ? v->v.b : v->v.u);
        }
    }
}

/* --- requests --------------------------------------------------------------------- */

static uint64_t metrics_look(const _Atomic uint64_t *c)
{
    return atomic_load_explicit(c, memory_order_relaxed);
}

struct endpoint_sum {
    uint64_t requests[OBSERVE_METHODS][OBSERVE_CLASSES], sent_bytes;
    struct histogram_sum seconds;
};

/* Of all threads. */
static void metrics_add_up(const struct gateway *g, unsigned number,
                           struct endpoint_sum *sum)
{
    memset(sum, 0, sizeof *sum);
    for (unsigned t = 0; t < g->n_threads; t++) {
        const struct observe *o = g->threads[t].observe;

        for (int m = 0; m < OBSERVE_METHODS; m++)
            for (int c = 0; c < OBSERVE_CLASSES; c++)
                sum->requests[m][c] += metrics_look(&o->requests[number][m][c]);
        sum->sent_bytes += metrics_look(&o->sent_bytes[number]);
        histogram_collect(&sum->seconds, &o->seconds[number]);
    }
}

static void metrics_put_counts(struct buf *b, const char *name, const char *path,
                               const struct endpoint_sum *sum)
{
    static const char *const methods[OBSERVE_METHODS] = {
        "GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "other"};
    static const char *const classes[OBSERVE_CLASSES] = {"gone", "1xx", "2xx",
                                                         "3xx",  "4xx", "5xx"};

    for (int m = 0; m < OBSERVE_METHODS; m++) {
        for (int c = 0; c < OBSERVE_CLASSES; c++) {
            const struct prom_label labels[] = {
                {"endpoint", path}, {"method", methods[m]}, {"code", classes[c]}};

            if (sum->requests[m][c] > 0)
                prom_uint(b, name, labels, 3, sum->requests[m][c]);
        }
    }
}

/* Each family in a go of its own, since its samples must stand together. */
enum request_family { REQUESTS, SENT, SECONDS, REQUEST_FAMILIES };

static void metrics_put_requests(struct buf *b, const struct gateway *g)
{
    static const struct {
        const char *name;
        enum prom_type type;
        const char *help;
    } families[REQUEST_FAMILIES] = {
        {"rqlite_http_requests_total", PROM_COUNTER,
         "Completed requests by endpoint, method and status class (gone: disconnected)."},
        {"rqlite_http_sent_bytes_total", PROM_COUNTER, "Bytes of response bodies."},
        {"rqlite_http_request_duration_seconds", PROM_HISTOGRAM,
         "Time from the end of the request headers until the response is queued."},
    };

    for (int f = 0; f < REQUEST_FAMILIES; f++) {
        const char *name = families[f].name;

        prom_family(b, name, families[f].type, families[f].help);
        for (unsigned i = 0; g->endpoints[i]; i++) {
            const struct prom_label label = {"endpoint", g->endpoints[i]};
            struct endpoint_sum sum;

            metrics_add_up(g, i, &sum);
            if (sum.seconds.total == 0) continue;
            if (f == REQUESTS) metrics_put_counts(b, name, g->endpoints[i], &sum);
            if (f == SENT) prom_uint(b, name, &label, 1, sum.sent_bytes);
            if (f == SECONDS) prom_histogram(b, name, &label, &sum.seconds);
        }
    }
    prom_family(b, "rqlite_http_connections", PROM_GAUGE, "Open connections of clients.");
    prom_uint(b, "rqlite_http_connections", NULL, 0, atomic_load(&g->connections));
}

/* --- the process, and the counters ------------------------------------------------ */

static void metrics_put_one(struct buf *b, const char *name, enum prom_type type,
                            const char *help, double v)
{
    prom_family(b, name, type, help);
    prom_real(b, name, NULL, 0, v);
}

static void metrics_put_process(struct buf *b)
{
    struct process_figures p;

    process_figures(&p);
    metrics_put_one(b, "process_cpu_seconds_total", PROM_COUNTER,
                    "User and system CPU time spent.", p.cpu_seconds);
    metrics_put_one(b, "process_resident_memory_bytes", PROM_GAUGE, "Resident memory.",
                    (double)p.resident_bytes);
    metrics_put_one(b, "process_virtual_memory_bytes", PROM_GAUGE, "Virtual memory.",
                    (double)p.virtual_bytes);
    metrics_put_one(b, "process_open_fds", PROM_GAUGE, "Open file descriptors.",
                    (double)p.open_fds);
    metrics_put_one(b, "process_max_fds", PROM_GAUGE, "File descriptor limit.",
                    (double)p.max_fds);
    metrics_put_one(b, "process_threads", PROM_GAUGE, "Threads.", (double)p.threads);
    metrics_put_one(b, "process_start_time_seconds", PROM_GAUGE,
                    "Start of the process, since 1970.", p.start_seconds);
}

static const char *metrics_doc_text(struct doc *root, const char *path)
{
    const struct doc *d = json_doc_at(root, path);

    return d && d->type == DOC_TEXT ? d->v.text.s : "";
}

static void metrics_put_certificate_field(struct buf *b, const struct doc *list,
                                          const char *key, const char *name,
                                          const char *help)
{
    prom_family(b, name, PROM_GAUGE, help);
    for (struct doc *d = list->v.kids.first; d; d = d->next) {
        const struct doc *at = doc_get(d, key);
        const struct prom_label labels[] = {
            {"port", metrics_doc_text(d, "port")},
            {"file", metrics_doc_text(d, "file")},
            {"subject", metrics_doc_text(d, "subject")},
            {"fingerprint", metrics_doc_text(d, "fingerprint")},
        };

        if (at) prom_int(b, name, labels, sizeof labels / sizeof *labels, at->v.i);
    }
}

static void metrics_put_certificates(struct buf *b, const struct doc *list)
{
    if (!list) return;
    metrics_put_certificate_field(
        b, list, "expires_unix", "rqlite_tls_certificate_expiry_timestamp_seconds",
        "When a certificate or authority that this node has loaded expires.");
    metrics_put_certificate_field(
        b, list, "starts_unix", "rqlite_tls_certificate_start_timestamp_seconds",
        "When a certificate or authority that this node has loaded becomes valid.");
    metrics_put_certificate_field(
        b, list, "obsolete", "rqlite_tls_certificate_obsolete",
        "1 for an unused authority that had expired before this node loaded it.");
}

static void metrics_put_build(struct buf *b, struct doc *root)
{
    const struct prom_label labels[] = {
        {"version", metrics_doc_text(root, "build.version")},
        {"commit", metrics_doc_text(root, "build.commit")},
        {"toolchain", metrics_doc_text(root, "build.compiler_toolchain")},
        {"sqlite", metrics_doc_text(root, "store.sqlite3.version")},
    };

    prom_family(b, "rqlite_build_info", PROM_GAUGE,
                "Always 1; labels give the versions.");
    prom_uint(b, "rqlite_build_info", labels, sizeof labels / sizeof *labels, 1);
}

/* "db.wal", "compact_frames_input" -> rqlite_vars_db_wal_compact_frames_input_total; of a
 * gauge without _total */
static void metrics_put_var(struct buf *b, const struct metrics *m, enum metric which,
                            enum prom_type type)
{
    const char *map = metrics_map_name(which), *key = metrics_key(which);
    char name[160], help[160];

    snprintf(name, sizeof name, "rqlite_vars_%s_%s%s", map, key,
             type == PROM_GAUGE ? "" : "_total");
    for (char *p = name; *p; p++)
        if (*p == '.') *p = '_';
    snprintf(help, sizeof help, "%s in the map %s of /debug/vars.", key, map);
    prom_family(b, name, type, help);
    prom_int(b, name, NULL, 0, metrics_get(m, which));
}

/* A value that may fall is a gauge.  It has its _total name too, which dashboards use. */
static void metrics_put_vars(struct buf *b, const struct metrics *m)
{
    for (enum metric i = 0; i < METRIC_COUNT; i++) {
        if (metrics_is_latest(i)) metrics_put_var(b, m, i, PROM_GAUGE);
        metrics_put_var(b, m, i, PROM_COUNTER);
    }
}

static void metrics_put_counters(struct buf *b, const struct metrics *m)
{
    for (size_t i = 0; i < sizeof counters / sizeof *counters; i++) {
        prom_family(b, counters[i].name, PROM_COUNTER, counters[i].help);
        prom_int(b, counters[i].name, NULL, 0, metrics_get(m, counters[i].metric));
    }
    for (size_t i = 0; m && i < sizeof timers / sizeof *timers; i++) {
        struct histogram_sum sum = {0};

        histogram_collect(&sum, metrics_timer(m, timers[i].timer));
        prom_family(b, timers[i].name, PROM_HISTOGRAM, timers[i].help);
        prom_histogram(b, timers[i].name, NULL, &sum);
    }
}

/* --- the page --------------------------------------------------------------------- */

static void metrics_answer(struct api_call *a)
{
    const struct gateway *g = a->x->thread->gateway;
    struct doc *root = a->c.status.into;
    struct buf body;

    if (a->c.base.why.code) {
        errors_respond_failed(a->x, a->params, a->endpoint, &a->c.base);
        return;
    }
    buf_init(&body, 0);
    metrics_put_build(&body, root);
    metrics_put_figures(&body, root);
    metrics_put_role(&body, root);
    metrics_put_certificates(&body, doc_get(root, "certificates"));
    metrics_put_peers(&body, json_doc_at(root, "store.figures.peers"), peer_figures);
    if (metrics_text_is(json_doc_at(root, "store.raft.state"), "Leader"))
        metrics_put_peers(&body, json_doc_at(root, "store.read_lease.holders"),
                          holder_figures);
    metrics_put_requests(&body, g);
    metrics_put_counters(&body, g->metrics);
    metrics_put_process(&body);
    metrics_put_vars(&body, g->metrics);
    if (arena_failed(&a->x->arena))
        http_respond_no_memory(a->x);
    else
        api_respond_json(a->x, API_PROM, &body);
    buf_fini(&body);
}

void api_prom(struct http_exchange *x, const struct params *p)
{
    api_ask_status(x, p, &endpoint, true, metrics_answer);
}
