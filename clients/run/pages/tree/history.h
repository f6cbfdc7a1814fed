/* SPDX-License-Identifier: MIT */
/*
 * The contents that this host has published or fetched [directories#hosts]. A file with one
 * of them may be replaced or deleted, because the cluster once had it.
 *
 * The file is never synced: without a record, a file is only set aside. One owner.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_HISTORY_H
#define CLIENTS_RUN_PAGES_TREE_HISTORY_H

#include "clients/run/pages/tree/entry.h"
#include "core/base/buf.h"

/* The entry with this number had this content, and no later row up to this version. */
struct history_record {
    struct page_hash key;
    uint32_t number;
    int64_t version;
};

struct history {
    const char *path; /* of the state directory; NULL to keep nothing */
    int directory, fd;
    /* The records count only if the cluster's past includes this. 0: there are none. */
    int64_t token, serial;
    bool is_mount; /* the replicated directory was a mount point */

    /* From history_load() to history_rewrite(). */
    struct history_record *records;
    size_t n_records, capacity;
    struct map by_key, by_number;

    struct buf unwritten;
    size_t n_written;
};

/* Creates the state directory, and waits while another launcher uses it. */
MUST_USE enum err history_open(struct history *history, const char *path,
                               struct why *why);
void history_close(struct history *history);

MUST_USE enum err history_load(struct history *history, struct why *why);
/* Drops the loaded records and the position, but leaves the file. */
void history_forget(struct history *history);
/* Adds the entries, which the cluster has at this version, and makes all records findable. */
void history_index(struct history *history, const struct entries *entries,
                   int64_t version);
const struct history_record *history_find(const struct history *history,
                                          struct page_hash key);
/* The last loaded record with this number, or NULL. */
const struct history_record *history_find_number(const struct history *history,
                                                 uint32_t number);

/* The entry's file has its content, at entry->held_version. */
void history_record(struct history *history, const struct entry *entry);
/* Writes the new records and a position. Unless `version` is 0, every entry's last record
 * still holds at it. A failure is only reported. */
void history_flush(struct history *history, int64_t token, int64_t serial,
                   int64_t version);
/* Replaces all records by those of the entries that have a node. Then flush. */
void history_rewrite(struct history *history, const struct entries *entries);
bool history_is_long(const struct history *history, const struct entries *entries);

#endif
