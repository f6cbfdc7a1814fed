/* SPDX-License-Identifier: MIT */
#include "core/adoption/source.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/adoption/decode.h"
#include "core/base/arena.h"
#include "core/base/bytes.h"
#include "core/base/io.h"
#include "core/base/progress.h"

static const char SQLITE_MAGIC[] = "SQLite format 3";

/* --- the entries after the snapshot ---------------------------------------------------- */

struct cursor {
    uint64_t snapshot_index, key, index, term;
    enum err (*take)(void *arg, const struct decoded_entry *entry, struct why *why);
    void *arg;
};

static enum err source_visit(void *arg, struct bolt_bytes key, struct bolt_bytes value,
                             struct why *why)
{
    struct cursor *c = arg;
    struct decoded_entry entry;
    uint64_t index =
        key.len == 8 ? (uint64_t)get_be32(key.data) << 32 | get_be32(key.data + 4) : 0;

    if (index <= c->key) return why_set(why, ERR_CORRUPT, "raft.db has a corrupt key");
    c->key = index;
    if (index <= c->snapshot_index) return ERR_OK;
    enum err e = decode_entry(&entry, value, why);

    if (!e && (index != c->index + 1 || entry.index != index || entry.term < c->term))
        return why_set(why, ERR_CORRUPT, "its log does not continue after index %" PRIu64,
                       c->index);
    if (!e) e = c->take(c->arg, &entry, why);
    if (e) return err_wrap(why, e, "log entry %" PRIu64, index);
    c->index = index;
    c->term = entry.term;
    return ERR_OK;
}

static enum err source_walk(const struct adoption_source *s, struct cursor *c,
                            struct why *why)
{
    c->snapshot_index = c->index = s->snapshot.index;
    c->term = s->snapshot.term;
    return bolt_each(s->log, "logs", source_visit, c, why);
}

/* --- inspecting ------------------------------------------------------------------------ */

static enum err source_note_members(void *members, const struct decoded_entry *entry,
                                    struct why *why)
{
    return entry->kind == DECODED_MEMBERS ? decode_members(members, entry->data, why)
                                          : ERR_OK;
}

enum err source_inspect(struct adoption_source *s, const char *dir, int log_fd,
                        struct why *why)
{
    struct cursor c = {.take = source_note_members, .arg = &s->members};
    struct stat st;

    *s = (struct adoption_source){.had_extensions =
                                      path_has_entries(PATH("%s/extensions", dir))};
    raft_config_init(&s->members);
    enum err e = chain_open(&s->snapshot, dir, why);

    if (e) return e;
    if (fstat(log_fd, &st) != 0 || st.st_size == 0)
        return why_set(why, ERR_CORRUPT, "raft.db is empty");
    void *map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, log_fd, 0);

    if (map == MAP_FAILED) return why_errno(why, "map raft.db");
    s->log = (struct bolt_bytes){map, (size_t)st.st_size};
    if (raft_config_copy(&s->members, &s->snapshot.members))
        return why_set(why, ERR_NOMEM, "out of memory");
    e = source_walk(s, &c, why);
    s->index = c.index;
    s->term = c.term;
    return e;
}

void source_close(struct adoption_source *s)
{
    if (s->log.data) munmap((void *)(uintptr_t)s->log.data, s->log.len);
    raft_config_fini(&s->members);
    chain_close(&s->snapshot);
}

bool source_has_snapshots(const char *dir)
{
    struct chain c;
    bool found = chain_open(&c, dir, NULL) == ERR_OK && c.index > 0;

    chain_close(&c);
    return found;
}

/* --- converting ------------------------------------------------------------------------ */

struct conversion {
    struct tail_options o;
    struct tail *tail;
    struct progress progress;
};

static enum err source_load(struct conversion *c, struct bolt_bytes file, struct why *why)
{
    /* rqlite rejects other files. */
    if (file.len < sizeof SQLITE_MAGIC ||
        memcmp(file.data, SQLITE_MAGIC, sizeof SQLITE_MAGIC) != 0)
        return ERR_OK;
    enum err e = tail_finish(c->tail, why);

    if (e) return e;
    tail_close(c->tail);
    c->tail = NULL;
    int fd = open(c->o.path, O_WRONLY | O_TRUNC | O_CLOEXEC);

    if (fd < 0 || !io_write_all(fd, 0, file.data, file.len)) e = why_errno(why, "write");
    if (fd >= 0 && close(fd) != 0 && !e) e = why_errno(why, "write");
    return e ? e : tail_open(&c->tail, &c->o, why);
}

static enum err source_apply(void *arg, const struct decoded_entry *entry,
                             struct why *why)
{
    struct conversion *c = arg;
    struct decoded_command command;
    struct arena arena;

    if (entry->kind != DECODED_COMMAND) return ERR_OK;
    arena_init(&arena, 0);
    enum err e = decode_command(&command, &arena, entry->data, why);

    command.request.time_s = entry->time_s;
    command.request.time_ms = entry->time_ms;
    if (!e && command.kind == DECODED_WRITE)
        e = tail_execute(c->tail, &command.request, why);
    if (!e && command.kind == DECODED_LOAD) e = source_load(c, command.file, why);
    arena_fini(&arena);
    progress_add(&c->progress, entry->data.len);
    return e;
}

enum err source_convert(const struct adoption_source *s, struct tail_options o,
                        struct why *why)
{
    struct conversion c = {.o = o};
    struct cursor cursor = {.take = source_apply, .arg = &c};

    c.o.release = s->snapshot.release;
    c.o.had_extensions = s->had_extensions;
    enum err e = chain_restore(&s->snapshot, o.path, o.logger, why);

    progress_begin(&c.progress, o.logger, "replaying rqlite's log", 0);
    if (!e) e = tail_open(&c.tail, &c.o, why);
    if (!e) e = source_walk(s, &cursor, why);
    if (!e) e = tail_finish(c.tail, why);
    progress_end(&c.progress);
    tail_close(c.tail);
    return e;
}

/* Under another name, SQLite finds only a copy of the WAL, and creates nothing beside rqlite's
 * files. */
void source_compare(const struct tail_options *o, const char *old_file, const char *work)
{
    const char *slash = strrchr(old_file, '/'), *name = slash ? slash + 1 : old_file;
    const char *dir = slash ? PATH("%.*s", (int)(name - old_file), old_file) : ".";
    const char *copies = PATH("%s/old", work), *alias = PATH("%s/%s", copies, name);
    const bool is_readable =
        mkdir(copies, 0700) == 0 && link(old_file, alias) == 0 &&
        (!path_exists(PATH("%s-wal", old_file)) ||
         io_copy_file(io_real(), dir, PATH("%s-wal", name), copies, NULL) == ERR_OK);

    tail_compare(o, is_readable ? alias : NULL);
    path_remove_tree(copies);
}
