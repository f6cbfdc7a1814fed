/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/process.h"
#include "core/cluster/router/internal.h"

struct spool {
    struct mailbox *box; /* owned */
    pthread_t thread;
};

static void spool_deliver_done(struct mail *m, void *node)
{
    struct spool_job *j = LIST_ITEM(m, struct spool_job, mail);

    (void)node;
    j->done(j);
}

static void spool_carry_out(struct spool_job *j)
{
    int64_t got;

    if (j->write && j->room > 0 &&
        io_ask_room(node_scratch_dir(j->router->node), j->room, &j->why))
        return;
    if (j->write) {
        if (!io_write_all(j->fd, (int64_t)j->offset, j->data, j->len))
            (void)why_errno(&j->why, "write a scratch file");
        return;
    }
    got = io_read_all(j->fd, (int64_t)j->offset, j->data, j->len);
    if (got < 0)
        (void)why_errno(&j->why, "read the file");
    else if ((size_t)got < j->len)
        (void)why_set(&j->why, ERR_IO, "the file became shorter");
}

static void *spool_main(void *arg)
{
    struct spool *s = arg;
    struct mail *m;

    while ((m = mailbox_wait(s->box, -1)) != NULL || !mailbox_closed(s->box)) {
        for (struct mail *next; m; m = next) {
            struct spool_job *j = LIST_ITEM(m, struct spool_job, mail);

            next = m->next;
            if (j->work)
                j->work(j);
            else
                spool_carry_out(j);
            router_post(j->router, &j->mail, spool_deliver_done);
        }
    }
    return NULL;
}

static enum err spool_new(struct spool **out, struct why *why)
{
    struct spool *s = calloc(1, sizeof *s);
    enum err e;
    int rc;

    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    e = mailbox_new(&s->box, 0, false, why);
    if (e) {
        free(s);
        return e;
    }
    rc = pthread_create(&s->thread, NULL, spool_main, s);
    if (rc != 0) {
        mailbox_free(s->box);
        free(s);
        errno = rc;
        return why_errno(why, "start the spool thread");
    }
    (void)pthread_setname_np(s->thread, "spool");
    *out = s;
    return ERR_OK;
}

enum err spool_submit(struct router *router, struct spool_job *j, struct why *why)
{
    enum err e = router->spool ? ERR_OK : spool_new(&router->spool, why);

    if (e) return e;
    j->router = router;
    j->why = (struct why){0};
    e = mailbox_post(router->spool->box, &j->mail);
    return e ? why_set(why, e, "the spool thread has ended") : ERR_OK;
}

void spool_free(struct spool *s)
{
    if (s == NULL) return;
    mailbox_close(s->box);
    pthread_join(s->thread, NULL);
    mailbox_free(s->box);
    free(s);
}

enum err spool_file(const struct router *router, int *fd, struct why *why)
{
    const char *dir = node_scratch_dir(router->node);
    char path[4200];

    *fd = -1;
    if (!process_has_files()) return why_set(why, ERR_BUSY, "too many files are open");
    /* Without a name from the beginning, but one can be given: the check of a loaded file
     * needs one (core/node/runtime/loads.c). */
    (void)io_has_scratch(dir); /* else opening will tell */
    *fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (*fd >= 0) return ERR_OK;
    snprintf(path, sizeof path, "%.4000s/spool-XXXXXX", dir);
    *fd = mkostemp(path, O_CLOEXEC);
    if (*fd < 0) return why_errno(why, "create a scratch file in %s", dir);
    unlink(path);
    return ERR_OK;
}
