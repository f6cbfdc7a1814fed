/* SPDX-License-Identifier: MIT */
/*
 * sink: where results of statements go, row by row, without a detour.
 *
 * Whoever runs statements calls the sink in order, per request:
 *     ( columns row* rows_end | written | failed )*  then possibly  request_failed
 * columns may be followed by failed (a run-time error: rows given so far do not count).
 * One sink writes JSON, another protobuf.  A sink is called by one thread at a time;
 * values and texts are borrowed for the call.
 *
 * A sink may pass on what it was told before the request is over, if its caller says so
 * beforehand by its pace.  Rows that have been passed on stay; a failed or request_failed
 * that comes then is told behind them.
 */
#ifndef CORE_DB_SINK_H
#define CORE_DB_SINK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/db/sql/counted.h"
#include "core/db/sql/stmt.h"

struct row_sink;

/* How the statements of queued writes ended, whose results nobody sees. */
struct row_tally {
    uint64_t failed; /* text is the first one's */
    uint64_t done;
    uint64_t late;     /* the last ones, after the steps of all were used up */
    uint64_t apply_ns; /* 0: unknown */
    const char *text;
    size_t len;
};

/* What the results of a read depend on. */
struct row_basis {
    uint64_t tables; /* as in core/db/sql/told.h */
    bool unlucky; /* one has failed for want of time or memory, or by the node's fault */
};

struct row_sink_ops {
    /* A rows result begins.  n may be 0 (a statement without columns on the read path).
     */
    void (*columns)(struct row_sink *s, const struct row_column *cols, size_t n);
    /* false: the sink takes no more (out of memory, client gone); the statement is ended
     * and the remaining ones are not run.  Or the sink has blocked too long: then they fail,
     * which may be told. */
    bool (*row)(struct row_sink *s, const struct db_value *values, size_t n);
    void (*rows_end)(struct row_sink *s, uint64_t elapsed_ns);
    /* A write result. */
    void (*written)(struct row_sink *s, int64_t last_insert_id, int64_t rows_affected,
                    uint64_t elapsed_ns);
    /* The statement failed.  read_side: it counts as a rows entry [http-api#results]. */
    void (*failed)(struct row_sink *s, bool read_side, const char *text, size_t len);
    /* An error of the request, not of one statement.  undone: nothing that it did stays,
     * and results given so far do not count.  Else something does, or may. */
    void (*request_failed)(struct row_sink *s, bool undone, const char *text, size_t len);
    /* SINK_PAUSES: may more be told now?  If not, on_room(arg) is called once, later, on
     * any thread, when there is room or nobody wants more; it must not block.  NULL:
     * always. */
    bool (*room)(struct row_sink *s, void (*on_room)(void *arg), void *arg);
    /* Instead of all other calls but request_failed, for queued writes.  NULL: it does not
     * come. */
    void (*tally)(struct row_sink *s, const struct row_tally *t);
    /* Once at most, between results: a load has worked, but its client should know this.
     * NULL: nobody is told. */
    void (*warned)(struct row_sink *s, const char *text, size_t len);
    /* At most once, last: the request has changed its connection settings
     * (core/base/conn_settings.h). May be NULL. */
    void (*settings)(struct row_sink *s, uint64_t settings);
    /* With CONN_HAS_COUNTERS, before rows_end(), written() or failed(): the counters after that
     * statement. The read path, which cannot change them, omits it. May be NULL. */
    void (*counters)(struct row_sink *s, struct db_counted counters);
    /* At most once, after the results: a packed TempSchema (command.proto). May be NULL. */
    void (*temp)(struct row_sink *s, const void *schema, size_t len);
    /* Before failed(): an invocation that the call table lacks (call_table.h). May be NULL. */
    void (*missed)(struct row_sink *s, const void *invocation, size_t len);
    /* Before counters() and failed(): a verdict has cancelled the statement. Each node may have
     * produced a different number of its rows. May be NULL. */
    void (*cancelled)(struct row_sink *s);
};

enum sink_pace {
    SINK_KEEPS,  /* what was told may be taken back, and nobody waits: all is kept */
    SINK_WAITS,  /* the sink's functions may block until there is room */
    SINK_PAUSES, /* they may not; the caller asks room() and stops telling meanwhile */
};

struct row_sink {
    const struct row_sink_ops *ops;
    enum sink_pace pace; /* its caller's, who sets it before the first call */
    /* SINK_WAITS: to be asked every SINK_LOOK_MS while it blocks.  True: it has to give
     * up, for the time is up, or others wait.  NULL: it may block for ever. */
    bool (*blocks_too_long)(void *blocks_arg);
    void *blocks_arg;
    /* Set before columns() of each statement of a write: the rows tell of this node, or of
     * how its SQLite works, and others would tell otherwise. */
    bool of_node;
    /* Set during a failed() that other nodes may report as rows_end(). */
    bool local_failure;
    /* Set before failed(): the entry's steps are used up, by this statement or before it. */
    bool late;
    /* During failed() and request_failed(): SQLite's extended result code; 0 if unknown. */
    int sqlite_code;
    struct row_basis *basis; /* a read adds to it; NULL: nobody asks */
    /* When this node received the request (monotonic), or SINK_WAIT_COUNTED. 0: it is
     * internal, and stays out of the statement statistics. */
    uint64_t received_ns;
};

#define SINK_WAIT_COUNTED UINT64_MAX

enum { SINK_LOOK_MS = 200 };

/* Start of the request_failed() text for a BEGIN without COMMIT. */
#define DB_LEFT_OPEN "transaction not committed, rolled back"

/* The failed() text for a write in a request that can only read. */
#define DB_READS_ONLY "attempt to change database via query operation"

/* For the ops of a sink that does not want to know of results. */
void null_columns(struct row_sink *s, const struct row_column *cols, size_t n);
bool null_row(struct row_sink *s, const struct db_value *values, size_t n);
void null_rows_end(struct row_sink *s, uint64_t elapsed_ns);
void null_written(struct row_sink *s, int64_t last_insert_id, int64_t rows_affected,
                  uint64_t elapsed_ns);

/* failed() and request_failed(), with a result code. */
static inline void sink_failed(struct row_sink *s, int sqlite_code, bool read_side,
                               const char *text, size_t len)
{
    s->sqlite_code = sqlite_code;
    s->ops->failed(s, read_side, text, len);
    s->sqlite_code = 0;
}

static inline void sink_request_failed(struct row_sink *s, int sqlite_code, bool undone,
                                       const char *text, size_t len)
{
    s->sqlite_code = sqlite_code;
    s->ops->request_failed(s, undone, text, len);
    s->sqlite_code = 0;
}

static inline void sink_settings(struct row_sink *s, uint64_t settings)
{
    if (s && s->ops->settings) s->ops->settings(s, settings);
}

static inline void sink_counters(struct row_sink *s, struct db_counted counters)
{
    if (s && s->ops->counters) s->ops->counters(s, counters);
}

static inline void sink_temp(struct row_sink *s, const void *schema, size_t len)
{
    if (s && s->ops->temp) s->ops->temp(s, schema, len);
}

static inline void sink_missed(struct row_sink *s, const void *invocation, size_t len)
{
    if (s && s->ops->missed) s->ops->missed(s, invocation, len);
}

static inline bool sink_blocks_too_long(const struct row_sink *s)
{
    return s->blocks_too_long && s->blocks_too_long(s->blocks_arg);
}

/* Part of the error for a TEMP object that hides a real one (shadow.h). */
#define SHADOW_ERROR "shadows a name in main"

#endif
