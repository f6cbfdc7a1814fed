/* SPDX-License-Identifier: MIT */
/*
 * source: the data of a stopped rqlite node, which is its newest snapshot plus every later log
 * entry. Its db.sqlite records no log position, and may lack acknowledged writes.
 *
 * Inspecting is cheap, and yields what ranks the nodes of a cluster. Converting is separate, since
 * only one of them needs to. Neither changes the directory. Thread: the main thread.
 */
#ifndef CORE_ADOPTION_SOURCE_H
#define CORE_ADOPTION_SOURCE_H

#include "core/adoption/bolt.h"
#include "core/adoption/chain.h"

struct adoption_source {
    struct chain snapshot;
    struct bolt_bytes log;      /* raft.db, mapped */
    uint64_t index, term;       /* of the last entry */
    struct raft_config members; /* at that entry */
    bool had_extensions;
};

/* log_fd is dir's raft.db, locked by the caller. source_close() is safe after a failure. */
MUST_USE enum err source_inspect(struct adoption_source *s, const char *dir, int log_fd,
                                 struct why *why);
void source_close(struct adoption_source *s);

/* Writes the database to the new file o->path. The release and had_extensions are filled in. */
MUST_USE enum err source_convert(const struct adoption_source *s, struct tail_options o,
                                 struct why *why);

/* Logs how the converted file differs from rqlite's own. work is a directory for scratch files. */
void source_compare(const struct tail_options *o, const char *old_file, const char *work);

/* Does dir have snapshots of rqlite's? */
bool source_has_snapshots(const char *dir);

#endif
