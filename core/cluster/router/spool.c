/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/spool.h"

#include "core/base/io.h"
#include "core/base/lane.h"
#include "core/base/process.h"
#include "core/base/readable.h"
#include "core/cluster/router/internal.h"

static void spool_deliver_done(struct mail *m, void *node)
{
    struct spool_job *j = LIST_ITEM(m, struct spool_job, mail);

    (void)node;
    j->done(j);
}

static void spool_carry_out(struct spool_job *j)
{
    if (j->write && j->room > 0 &&
        io_ask_room(node_scratch_dir(j->router->node), j->room, &j->why))
        return;
    if (j->write) {
        if (!io_write_all(j->fd, (int64_t)j->offset, j->data, j->len))
            (void)why_errno(&j->why, "write a scratch file");
        return;
    }
    (void)!readable_read((struct readable){j->fd, j->file}, j->offset, j->data, j->len,
                         &j->why);
}

static int spool_turn(void *owner, struct mail *m)
{
    (void)owner;
    for (struct mail *next; m; m = next) {
        struct spool_job *j = LIST_ITEM(m, struct spool_job, mail);

        next = m->next;
        if (j->work)
            j->work(j);
        else
            spool_carry_out(j);
        router_post(j->router, &j->mail, spool_deliver_done);
    }
    return LANE_NO_MATTER;
}

static enum err spool_new(struct lane **out, struct why *why)
{
    const struct lane_options o = {.name = "spool", .turn = spool_turn};
    struct lane *lane;
    enum err e = lane_new(&lane, &o, why);

    if (!e) e = lane_start(lane, why);
    if (e)
        lane_free(lane);
    else
        *out = lane;
    return e;
}

enum err spool_submit(struct router *router, struct spool_job *j, struct why *why)
{
    enum err e = router->spool ? ERR_OK : spool_new(&router->spool, why);

    if (e) return e;
    j->router = router;
    j->why = (struct why){0};
    if (lane_post(router->spool, &j->mail)) return ERR_OK;
    return why_set(why, ERR_CLOSED, "the spool thread has ended");
}

void spool_free(struct lane *spool)
{
    lane_stop(spool);
    lane_free(spool);
}

enum err spool_file(const struct router *router, int *fd, struct why *why)
{
    const char *dir = node_scratch_dir(router->node);

    *fd = -1;
    if (!process_has_files()) return why_set(why, ERR_BUSY, "too many files are open");
    if (io_scratch_file(fd, dir, why) == ERR_OK) return ERR_OK;
    return why_errno(why, "create a scratch file in %s", dir);
}
