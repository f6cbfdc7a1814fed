/* SPDX-License-Identifier: MIT */
/* Serves backup requests: copies the database to a scratch file on a reader thread. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/db/file/dbfile.h"
#include "core/node/runtime/file_job.h"
#include "core/node/runtime/restoring.h"

struct copying {
    struct request_backup *request;
    const char *path;
};

static void calls_on_copied(void *arg, uint64_t bytes, uint64_t size)
{
    const struct copying *w = arg;
    struct request_backup *c = w->request;

    if (c->fd < 0) {
        c->fd = open(w->path, O_RDONLY | O_CLOEXEC);
        c->size = size;
    }
    if (c->fd >= 0) c->on_copied(c, bytes);
}

static void calls_make_backup(struct node *n, struct request_backup *c,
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
    /* Who is disowned has what was written to it. */
    if (!atomic_load(&n->disowned) && calls_refuse_unsound(n, &c->base)) return;
    file_job_scratch_path(n, path, sizeof path, "backup");
    backup_heed(r, &c->base.cancelled);
    backup_tell(r, c->on_copied ? calls_on_copied : NULL, &copying);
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
    if (!e) metrics_add(n->o.metrics, METRIC_store_num_backups, 1);
    c->base.settled(&c->base);
}

static void calls_backup_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_backup *c = LIST_ITEM(j, struct request_backup, base.job);
    struct node *n = c->base.owner;
    uint64_t who = j->who;

    calls_make_backup(n, c, r);
    file_job_end_turn(n, &n->backups, who);
}

static void calls_refuse_backup(struct reader_job *j, const char *why)
{
    struct node *n = LIST_ITEM(j, struct request, job)->owner;
    uint64_t who = j->who;

    calls_refuse_late(j, why);
    file_job_end_turn(n, &n->backups, who);
}

static void calls_backup_resume(struct request *c, void *owner)
{
    struct node *n = owner;

    file_job_submit(n, &n->backups, c, calls_backup_on_reader, calls_refuse_backup);
}

static void calls_deliver_backup(struct mail *m, void *arg)
{
    struct node *n = arg;

    member_wait_ready(n->member, LIST_ITEM(m, struct request, mail), 10000,
                      node_now_ms(n));
}

void node_backup(struct node *n, struct request *q)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, base);
    c->base.owner = n;
    c->fd = -1;
    if (!atomic_load(&n->open)) {
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
    } else if (c->base.no_leader) {
        if ((atomic_load(&n->disowned) || !calls_refuse_unsound(n, &c->base)) &&
            !calls_refuse_unfilled(n, &c->base))
            calls_backup_resume(&c->base, n);
    } else if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
    } else if (!restoring_refuse(n, &c->base)) {
        c->base.resume = calls_backup_resume;
        if (!node_post(n, &c->base.mail, calls_deliver_backup))
            request_fail(&c->base, ERR_NOT_OPEN, "store not open");
    }
}
