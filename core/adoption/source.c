/* SPDX-License-Identifier: MIT */
#include "core/adoption/source.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "core/base/bytes.h"

/* 0 if it is malformed. */
/* --- the entries after the snapshot ---------------------------------------------------- */

struct cursor {
    uint64_t snapshot_index, key, index, term;
    source_take take;
    void *arg;
};

static enum err source_visit(void *arg, struct bolt_bytes key, struct bolt_bytes value,
                             struct why *why)
{
    struct cursor *c = arg;
    struct decoded_entry entry;
    uint64_t index = bolt_number(key);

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

enum err source_each(const struct adoption_source *s, source_take take, void *arg,
                     struct why *why)
{
    struct cursor c = {.snapshot_index = s->snapshot.index,
                       .index = s->snapshot.index,
                       .term = s->snapshot.term,
                       .take = take,
                       .arg = arg};

    return bolt_each(s->log, "logs", source_visit, &c, why);
}

/* --- inspecting ------------------------------------------------------------------------ */

static enum err source_note_entry(void *source, const struct decoded_entry *entry,
                                  struct why *why)
{
    struct adoption_source *s = source;

    s->index = entry->index;
    s->term = entry->term;
    return entry->kind == DECODED_MEMBERS ? decode_members(&s->members, entry->data, why)
                                          : ERR_OK;
}

/* Also sees the entries that the snapshot covers. */
static enum err source_note_request(void *source, struct bolt_bytes key,
                                    struct bolt_bytes value, struct why *why)
{
    struct adoption_source *s = source;
    struct decoded_entry entry;

    (void)key;
    if (decode_entry(&entry, value, why) || entry.kind != DECODED_COMMAND) return ERR_OK;
    s->term_has_request |= entry.term == s->term;
    if (entry.term < s->term && entry.index > s->snapshot.index)
        s->term_start = entry.index + 1;
    return ERR_OK;
}

struct last_vote {
    struct bolt_bytes term, address;
};

static bool source_equals(struct bolt_bytes b, const char *text)
{
    return b.data && b.len == strlen(text) && memcmp(b.data, text, b.len) == 0;
}

static enum err source_note_vote(void *arg, struct bolt_bytes key,
                                 struct bolt_bytes value, struct why *why)
{
    struct last_vote *vote = arg;

    (void)why;
    if (source_equals(key, "LastVoteTerm")) vote->term = value;
    if (source_equals(key, "LastVoteCand")) vote->address = value;
    return ERR_OK;
}

/* An unreadable vote is merely unknown. */
static void source_read_vote(struct adoption_source *s)
{
    struct last_vote vote = {0};
    const bool is_read =
        bolt_each(s->log, "conf", source_note_vote, &vote, NULL) == ERR_OK;
    const uint64_t term = bolt_number(vote.term);

    s->abstained = is_read && term < s->term;
    for (size_t i = 0; i < s->members.n; i++) {
        const struct raft_member *m = &s->members.members[i];

        if (raft_config_voters(&s->members) == 1
                ? m->voter
                : term == s->term && source_equals(vote.address, m->addr))
            snprintf(s->term_vote, sizeof s->term_vote, "%s", m->id);
    }
}

enum err source_inspect(struct adoption_source *s, const char *dir, int log_fd,
                        struct why *why)
{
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
    s->index = s->snapshot.index;
    s->term = s->snapshot.term;
    e = source_each(s, source_note_entry, s, why);
    if (!e) e = bolt_each(s->log, "logs", source_note_request, s, why);
    if (!e) source_read_vote(s);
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
