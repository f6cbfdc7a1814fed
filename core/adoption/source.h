/* SPDX-License-Identifier: MIT */
/*
 * source: the data of a stopped rqlite node, which is its newest snapshot plus every later log
 * entry. Its db.sqlite records no log position, and may lack acknowledged writes.
 *
 * Inspecting is cheap, and yields what ranks the nodes of a cluster. convert.h is separate, since
 * only one of them needs it. Neither changes the directory. Thread: the main thread.
 */
#ifndef CORE_ADOPTION_SOURCE_H
#define CORE_ADOPTION_SOURCE_H

#include "core/adoption/decode.h"
#include "core/adoption/chain.h"

struct adoption_source {
    struct chain snapshot;
    struct bolt_bytes log;      /* raft.db, mapped */
    uint64_t index, term;       /* of the last entry */
    struct raft_config members; /* at that entry */
    bool had_extensions;

    /* Of the last entry's term. */
    uint64_t
        term_start; /* follows the last request of an earlier term after the snapshot; else 0 */
    bool term_has_request; /* otherwise its leader may have served no client */
    char term_vote[RAFT_ID_MAX +
                   1]; /* the member that this node voted for; "" = unknown */
    bool abstained;    /* this node has cast no vote in it, or since */
};

/* log_fd is dir's raft.db, locked by the caller. source_close() is safe after a failure. */
MUST_USE enum err source_inspect(struct adoption_source *s, const char *dir, int log_fd,
                                 struct why *why);
void source_close(struct adoption_source *s);

/* Calls take for each entry after the snapshot, until that fails. */
typedef enum err (*source_take)(void *arg, const struct decoded_entry *entry,
                                struct why *why);
MUST_USE enum err source_each(const struct adoption_source *s, source_take take,
                              void *arg, struct why *why);

/* Does dir have snapshots of rqlite's? */
bool source_has_snapshots(const char *dir);

#endif
