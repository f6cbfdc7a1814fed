/* SPDX-License-Identifier: MIT */
/* Serves backups: copies the database to a scratch file on a reader thread. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/db/file/dbfile.h"
#include "core/node/serve/file_job.h"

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

static void backups_resume(struct request *c, void *host)
{
    struct serve *s = c->owner;

    (void)host;
    file_job_submit(s, &s->backups, c, backups_on_reader, backups_refuse_backup);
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
    if (serve_refuse(s, q, q->no_leader ? ACCESS_BACKUP_LOCAL : ACCESS_BACKUP_LEADER))
        return;
    if (q->no_leader) {
        backups_resume(q, NULL);
    } else {
        q->resume = backups_resume;
        serve_post(s, q, backups_deliver_backup);
    }
}
