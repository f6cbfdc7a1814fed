/* SPDX-License-Identifier: MIT */
/*
 * Serves backups. A large plain backup is an image of the newest snapshot, which is taken
 * first if it lacks a change. Every other backup, and one for which no snapshot can be had,
 * is copied to a scratch file on a reader thread.
 */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/db/file/dbfile.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/room.h"
#include "core/node/serve/file_job.h"
#include "core/node/snapshotter/snapshot_image.h"
#include "core/node/snapshotter/snapshots.h"

enum { APPLY_WAIT_MS = 1000 }; /* for the writes that a snapshot would queue behind */

struct copying {
    struct request_backup *request;
    const char *path;
};

static void backups_on_copied(void *arg, uint64_t bytes, uint64_t size)
{
    const struct copying *w = arg;
    struct request_backup *c = w->request;

    if (c->fd < 0) {
        c->fd = open(w->path, O_RDONLY | O_CLOEXEC);
        c->size = size;
    }
    if (c->fd >= 0) c->on_copied(c, bytes);
}

static void backups_make_backup(struct serve *s, struct request_backup *c,
                                struct db_reader *r)
{
    char path[4200];
    struct copying copying = {c, path};
    struct stat st;
    enum err e;

    c->fd = -1;
    if (r == NULL) {
        request_fail(&c->base, ERR_IO, "no read connection");
        return;
    }
    if (serve_refuse(s, &c->base, ACCESS_BACKUP_COPY)) return;
    if (c->streams && !snapshot_image_open(s->o.snapshots, c->format == DB_BACKUP_WAL,
                                           &c->image, &c->size, NULL)) {
        metrics_add(s->o.node->metrics, METRIC_store_num_backups, 1);
        c->base.why.code = ERR_OK;
        c->base.settled(&c->base);
        return;
    }
    file_job_scratch_path(s, path, sizeof path, "backup");
    backup_heed(r, &c->base.cancelled);
    backup_tell(r, c->on_copied ? backups_on_copied : NULL, &copying);
    backup_place(r, c->placed ? &c->base.raft_index : NULL);
    e = dbfile_backup(r, c->format, c->tables, path, &c->base.why);
    backup_place(r, NULL);
    backup_tell(r, NULL, NULL);
    backup_heed(r, NULL);
    if (!e && c->fd < 0) {
        c->fd = open(path, O_RDONLY | O_CLOEXEC);
        if (c->fd < 0 || fstat(c->fd, &st) != 0)
            e = why_errno(&c->base.why, "open the backup %s", path);
        else
            c->size = (uint64_t)st.st_size;
    }
    unlink(path); /* what is open stays until the answer has been sent */
    if (e && c->fd >= 0) {
        close(c->fd);
        c->fd = -1;
    }
    c->base.why.code = e;
    if (!e) metrics_add(s->o.node->metrics, METRIC_store_num_backups, 1);
    c->base.settled(&c->base);
}

static void backups_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_backup *c = LIST_ITEM(j, struct request_backup, base.job);
    struct serve *s = c->base.owner;
    uint64_t who = j->who;

    backups_make_backup(s, c, r);
    file_job_end_turn(s, &s->backups, who);
}

static void backups_refuse_backup(struct reader_job *j, const char *why)
{
    struct serve *s = LIST_ITEM(j, struct request, job)->owner;
    uint64_t who = j->who;

    job_refuse_late(j, why);
    file_job_end_turn(s, &s->backups, who);
}

static void backups_submit(struct request_backup *c)
{
    struct serve *s = c->base.owner;

    file_job_submit(s, &s->backups, &c->base, backups_on_reader, backups_refuse_backup);
}

/* --- getting a current snapshot; node thread ---------------------------------------- */

/* The snapshot must have the changes up to base.wait_index. Otherwise the backup is a copy. */
static void backups_on_snapshot(struct request *q)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, snapshot.base);
    struct serve *s = c->base.owner;

    if (q->why.code == ERR_CLOSED || q->why.code == ERR_NOT_OPEN) {
        c->streams = false;
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
        return;
    }
    c->streams = snapshot_image_is_current(s->o.snapshots, c->base.wait_index);
    backups_submit(c);
}

static void backups_take_snapshot(struct request *q, void *host)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, snapshot.base);
    struct serve *s = c->base.owner;

    (void)host;
    snapshots_take_for(s->o.snapshots, &c->snapshot);
}

/* A long write is running. A copy does not have to wait for it. */
static void backups_on_long_write(struct request *q, void *host, bool applied)
{
    struct serve *s = q->owner;

    (void)applied;
    if (s->o.room->space.free_bytes / 2 > db_bytes(s->o.db))
        backups_on_snapshot(q);
    else
        backups_take_snapshot(q, host);
}

static bool backups_may_stream(const struct serve *s, const struct request_backup *c)
{
    return c->streams && !c->placed &&
           (c->format == DB_BACKUP_WAL || c->format == DB_BACKUP_DELETE) &&
           db_bytes(s->o.db) >= REQUEST_BACKUP_STREAM_MIN;
}

static void backups_resume(struct request *q, void *host)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, base);
    struct serve *s = q->owner;
    uint64_t handed_over = member_handed_over(s->o.member);

    (void)host;
    q->wait_index = handed_over;
    c->streams = backups_may_stream(s, c) && heal_is_sound(s->o.heal);
    if (!c->streams || snapshot_image_is_current(s->o.snapshots, handed_over)) {
        backups_submit(c);
    } else if (raft_leader(s->o.raft)[0] == '\0') { /* no majority would confirm it */
        c->streams = false;
        backups_submit(c);
    } else {
        c->snapshot =
            (struct request_snapshot){.base = {.owner = s,
                                               .parent = q,
                                               .settled = backups_on_snapshot,
                                               .resume = backups_take_snapshot}};
        member_wait_applied_or(s->o.member, &c->snapshot.base, handed_over,
                               backups_on_long_write, APPLY_WAIT_MS, serve_now_ms(s));
    }
}

static void backups_deliver_local(struct mail *m, void *host)
{
    backups_resume(LIST_ITEM(m, struct request, mail), host);
}

static void backups_deliver_backup(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);

    (void)host;
    member_wait_ready(s->o.member, LIST_ITEM(m, struct request, mail), DEFAULT_WAIT_MS,
                      serve_now_ms(s));
}

void serve_backup(struct serve *s, struct request *q)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, base);
    c->base.owner = s;
    c->fd = -1;
    c->image = NULL;
    if (serve_refuse(s, q, q->no_leader ? ACCESS_BACKUP_LOCAL : ACCESS_BACKUP_LEADER))
        return;
    if (q->no_leader && backups_may_stream(s, c)) {
        serve_post(s, q, backups_deliver_local);
    } else if (q->no_leader) {
        c->streams = false;
        backups_submit(c);
    } else {
        q->resume = backups_resume;
        serve_post(s, q, backups_deliver_backup);
    }
}
