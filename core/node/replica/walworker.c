/* SPDX-License-Identifier: MIT */
#include "core/node/replica/walworker.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/list.h"
#include "core/base/mutation.h"

#ifdef RAFT_MUTATIONS
enum node_mutations node_mutant;
#endif

struct wal_job *walworker_persist_job(const struct raft_effects *fx,
                                      const struct raft_config *now)
{
    struct wal_job *j = calloc(1, sizeof *j);

    if (j == NULL) return NULL;
    j->kind = WAL_JOB_PERSIST;
    j->ticket = fx->ticket;
    j->save_hard = fx->save_hard;
    j->term = fx->term;
    if (fx->save_hard && fx->vote) {
        strncpy(j->vote, fx->vote, sizeof j->vote - 1);
    }
    j->reset_log = fx->reset_log;
    j->reset_index = fx->reset_index;
    j->reset_term = fx->reset_term;
    j->truncate_from = fx->truncate_from;
    j->drop_before = fx->drop_before;
    j->has_work = j->save_hard || j->reset_log || j->truncate_from || fx->n_append > 0;
    if (fx->config_changed && (j->members = raft_config_encode(now)) == NULL) goto fail;
    if (fx->n_append > 0) {
        j->entries = malloc(fx->n_append * sizeof *j->entries);
        if (j->entries == NULL) goto fail;
        for (size_t i = 0; i < fx->n_append; i++) {
            j->entries[i] = fx->append[i];
            blob_ref(j->entries[i].payload);
        }
        j->n_entries = j->cap_entries = fx->n_append;
    }
    if (fx->n_send_after > 0) {
        j->messages = malloc(fx->n_send_after * sizeof *j->messages);
        if (j->messages == NULL) goto fail;
        memcpy(j->messages, fx->send_after, fx->n_send_after * sizeof *j->messages);
        j->n_messages = fx->n_send_after;
        /* Votes and acks carry no entries; what they would point to is gone by then. */
        for (size_t i = 0; i < j->n_messages; i++) CHECK(j->messages[i].n_entries == 0);
    }
    return j;
fail:
    walworker_free_job(j);
    return NULL;
}

struct wal_job *walworker_fetch_job(const char *peer, uint64_t from, uint64_t to,
                                    size_t max_bytes)
{
    struct wal_job *j = calloc(1, sizeof *j);

    if (j == NULL) return NULL;
    j->kind = WAL_JOB_FETCH;
    strncpy(j->peer, peer, sizeof j->peer - 1);
    j->from = from;
    j->to = to;
    j->max_bytes = max_bytes;
    return j;
}

void walworker_free_job(struct wal_job *j)
{
    if (j == NULL) return;
    for (size_t i = 0; i < j->n_entries; i++) blob_unref(j->entries[i].payload);
    free(j->entries);
    free(j->messages);
    blob_unref(j->members);
    free(j);
}

/* What has been done is taken out of the job: it may have to be run again. */
static enum err walworker_persist(struct wal *w, struct wal_job *j, struct why *why)
{
    enum err e = ERR_OK;
    uint64_t last;

    if (j->reset_log) e = wal_reset(w, j->reset_index, j->reset_term, why);
    if (!e) j->reset_log = false;
    if (!e && j->truncate_from) e = wal_truncate_from(w, j->truncate_from, why);
    if (!e) j->truncate_from = 0;
    if (!e && j->save_hard) e = wal_save_hard(w, j->term, j->vote, why);
    if (!e) j->save_hard = false;
    if (e || j->n_written == j->n_entries) return e;
    last = wal_last(w);
    e = wal_append(w, j->entries + j->n_written, j->n_entries - j->n_written, why);
    j->n_written += (size_t)(wal_last(w) - last);
    return e;
}

static enum err walworker_collect(const struct raft_entry *entry, void *arg,
                                  struct why *why)
{
    struct wal_job *j = arg;

    if (j->n_entries == j->cap_entries) {
        size_t cap = j->cap_entries ? j->cap_entries * 2 : 256;
        struct raft_entry *p = realloc(j->entries, cap * sizeof *p);

        if (p == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        j->entries = p;
        j->cap_entries = cap;
    }
    j->entries[j->n_entries] = *entry;
    blob_ref(entry->payload);
    j->n_entries++;
    return ERR_OK;
}

static void walworker_fetch(struct wal *w, struct wal_job *j)
{
    j->why.code =
        wal_read(w, j->from, j->to, j->max_bytes, walworker_collect, j, &j->why);
    if (j->why.code == ERR_OK) return;
    if (j->n_entries > 0)
        j->why.code = ERR_OK; /* the next one meets the error again */
    else
        j->damaged_to = wal_damaged_to(w);
}

/* There is no room, or the log's files are not there.  It can be tried again. */
static bool walworker_is_to_wait(enum err e)
{
    return e == ERR_NO_SPACE || e == ERR_NOT_FOUND;
}

/* All writes up to the first that has to wait.  What follows waits with it: its messages
 * may speak of what came before. */
static enum err walworker_persist_all(struct wal *w, struct mail *jobs, struct why *why)
{
    enum err full = ERR_OK;

    for (struct mail *m = jobs; m; m = m->next) {
        struct wal_job *j = LIST_ITEM(m, struct wal_job, mail);
        enum err e = ERR_OK;

        if (j->kind != WAL_JOB_PERSIST) continue;
        if (!full) e = walworker_persist(w, j, why);
        if (e && !walworker_is_to_wait(e)) return e;
        if (e) full = e;
        j->waits = full != ERR_OK && !mutation_made(NODE_MUT_FULL_IS_DONE);
    }
    return full;
}

/* While writes wait, the log may be about to change where a fetch wants to read. */
static void walworker_fetch_all(struct wal *w, struct mail *jobs)
{
    bool changes = false, full = false;

    for (struct mail *m = jobs; m; m = m->next) {
        struct wal_job *j = LIST_ITEM(m, struct wal_job, mail);

        if (j->kind == WAL_JOB_PERSIST) {
            full = full || j->waits;
            changes = changes || (j->waits && (j->reset_log || j->truncate_from));
            continue;
        }
        j->waits = changes || (full && j->from > wal_last(w));
        if (!j->waits) walworker_fetch(w, j);
        if (j->why.code != ERR_NO_SPACE) continue;
        j->why.code = ERR_OK;
        j->waits = true;
    }
}

static void walworker_keep_members(struct wal *w, const struct mail *jobs)
{
    const struct blob *newest = NULL;

    for (const struct mail *m = jobs; m; m = m->next) {
        const struct wal_job *j = LIST_ITEM(m, const struct wal_job, mail);

        if (j->members && !j->waits) newest = j->members;
    }
    if (newest) wal_keep_members(w, newest);
}

enum err walworker_run(struct wal *w, struct mail *jobs, struct why *why)
{
    struct why local = {0}, room = {0};
    uint64_t drop_before = 0;
    bool dirty = false;
    enum err e = walworker_persist_all(w, jobs, &local), full = ERR_OK;

    for (struct mail *m = jobs; m; m = m->next) {
        struct wal_job *j = LIST_ITEM(m, struct wal_job, mail);

        if (j->has_work) dirty = true;
        if (mutation_made(NODE_MUT_LAST_DECIDES)) dirty = j->has_work;
        if (j->drop_before > drop_before) drop_before = j->drop_before;
    }
    if (walworker_is_to_wait(e)) {
        room = local;
        full = e;
        e = ERR_OK;
    }
    if (!e && dirty && !mutation_made(NODE_MUT_SKIP_SYNC)) e = wal_sync(w, &local);
    if (!e) walworker_keep_members(w, jobs);
    if (walworker_is_to_wait(e)) { /* so nothing of all this is durable */
        for (struct mail *m = jobs; m; m = m->next)
            LIST_ITEM(m, struct wal_job, mail)->waits = true;
        room = local;
        full = e;
        e = ERR_OK;
    }
    /* Also for a job that waits: this is what makes room. */
    if (!e && drop_before) e = wal_drop_before(w, drop_before, &local);
    if (walworker_is_to_wait(e)) e = ERR_OK; /* the next sync does it */
    if (!e) walworker_fetch_all(w, jobs);
    for (struct mail *m = jobs; m && e; m = m->next) {
        struct wal_job *j = LIST_ITEM(m, struct wal_job, mail);

        j->waits = false;
        j->why = local;
        j->why.code = e;
    }
    if (!e && full) {
        e = full;
        local = room;
    }
    if (e && why) {
        *why = local;
        why->code = e;
    }
    return e;
}

struct mail *walworker_waiting(struct mail **jobs)
{
    struct mail *waiting = NULL, **end = &waiting;

    while (*jobs) {
        struct mail *m = *jobs;

        if (!LIST_ITEM(m, struct wal_job, mail)->waits) {
            jobs = &m->next;
            continue;
        }
        *jobs = m->next;
        m->next = NULL;
        *end = m;
        end = &m->next;
    }
    return waiting;
}
