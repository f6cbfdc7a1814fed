/* SPDX-License-Identifier: MIT */
#include "core/node/serve/file_job.h"

#include <stdio.h>

#include "core/base/io.h"

void file_job_scratch_path(struct serve *s, char *out, size_t size, const char *what)
{
    static _Atomic unsigned serial;

    (void)io_has_scratch(s->o.scratch_dir); /* else opening will tell */
    snprintf(out, size, "%.4000s/%s-%u.sqlite", s->o.scratch_dir, what,
             atomic_fetch_add(&serial, 1));
}

void file_job_end_turn(struct serve *s, struct turns *t, uint64_t who)
{
    struct request *next = turns_end(t, who);

    if (next) readers_submit(*s->o.readers, &next->job);
}

void file_job_submit(struct serve *s, struct turns *t, struct request *c,
                     void (*run)(struct reader_job *j, struct db_reader *r),
                     void (*refuse)(struct reader_job *j, const char *why))
{
    c->job.kind = READER_FILE;
    c->job.run = run;
    c->job.refuse = refuse;
    request_set_stage(c, STAGE_AWAITS_READER);
    if (turns_take(t, c)) readers_submit(*s->o.readers, &c->job);
}

enum err file_job_read(int fd, uint64_t off, void *out, size_t len, struct why *why)
{
    int64_t got = io_read_all(fd, (int64_t)off, out, len);

    if (got < 0) return why_errno(why, "read the loaded file");
    if ((size_t)got < len) return why_set(why, ERR_IO, "the loaded file became shorter");
    return ERR_OK;
}
