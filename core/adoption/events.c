/* SPDX-License-Identifier: MIT */
#include "core/adoption/events.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/adoption/bolt.h"
#include "core/adoption/fence.h"
#include "core/base/buf.h"
#include "core/base/gzip.h"

static enum err events_visit_file(const char *path, const char *bucket, bolt_visit visit,
                                  void *arg, struct why *why)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const size_t len = (size_t)path_bytes(path);
    void *map = fd < 0 ? MAP_FAILED : mmap(NULL, len, PROT_READ, MAP_PRIVATE, fd, 0);
    const enum err e = map == MAP_FAILED ? why_errno(why, "read %s", path)
                                         : bolt_each((struct bolt_bytes){map, len},
                                                     bucket, visit, arg, why);

    if (map != MAP_FAILED) munmap(map, len);
    if (fd >= 0) close(fd);
    return e;
}

/* The key is the last index in the batch, and the value its deflated request body. */
static enum err events_visit_batch(void *arg, struct bolt_bytes key,
                                   struct bolt_bytes value, struct why *why)
{
    struct cdc_backlog_reader *reader = arg;
    struct buf body = {0};

    if (bolt_number(key) == 0) return why_set(why, ERR_CORRUPT, "a key is corrupt");
    if (bolt_number(key) <= reader->after) return ERR_OK;
    enum err e = gzip_decompress_raw(&body, value.data, value.len);

    if (e)
        e = why_set(why, e, e == ERR_CORRUPT ? "a batch is corrupt" : "out of memory");
    else
        e = reader->take(reader, bolt_number(key), &body, why);
    buf_fini(&body);
    return e;
}

static enum err events_note_index(void *last, struct bolt_bytes key,
                                  struct bolt_bytes value, struct why *why)
{
    (void)value, (void)why;
    *(uint64_t *)last = bolt_number(key);
    return ERR_OK;
}

enum err events_each(const char *data_dir, struct cdc_backlog_reader *reader,
                     struct why *why)
{
    char queue[PATH_MAX];

    /* rqlite v9.0 has it in the data directory itself, where an adoption leaves it. */
    if (!path_exists(path_format(queue, "%s/" FENCE_KEPT "/cdc/fifo.db", data_dir)) &&
        !path_exists(path_format(queue, "%s/fifo.db", data_dir)))
        return ERR_OK;
    /* Without the log, the end is unknown, and the endpoint gets a gap. */
    (void)events_visit_file(PATH("%s/" FENCE_KEPT "/raft.db", data_dir), "logs",
                            events_note_index, &reader->end, NULL);
    return events_visit_file(queue, "fifo_queue", events_visit_batch, reader, why);
}
