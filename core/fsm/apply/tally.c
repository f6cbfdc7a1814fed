/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/tally.h"

#include <string.h>

#include "core/base/list.h"
#include "core/db/sql/stop.h"

static struct tally *tally_of(struct row_sink *s)
{
    return LIST_ITEM(s, struct tally, sink);
}

static void tally_keep_text(struct tally *t, const char *text, size_t len)
{
    t->found.len = len < sizeof t->text ? len : sizeof t->text;
    memcpy(t->text, text, t->found.len);
}

/* Those before it were not the last. */
static void tally_had_turn(struct row_tally *found)
{
    found->failed += found->late;
    found->late = 0;
}

static void tally_rows_end(struct row_sink *s, uint64_t elapsed_ns)
{
    struct row_tally *found = &tally_of(s)->found;

    (void)elapsed_ns;
    tally_had_turn(found);
    found->done++;
}

static void tally_written(struct row_sink *s, int64_t last_insert_id,
                          int64_t rows_affected, uint64_t elapsed_ns)
{
    (void)last_insert_id, (void)rows_affected;
    tally_rows_end(s, elapsed_ns);
}

static void tally_failed(struct row_sink *s, bool read_side, const char *text, size_t len)
{
    struct tally *t = tally_of(s);

    (void)read_side;
    /* The queue must learn of a cancel even after another failure. */
    bool cancelled = s->sqlite_code == DB_CANCELLED_CODE && len == strlen(DB_CANCELLED) &&
                     memcmp(text, DB_CANCELLED, len) == 0;

    if (cancelled || t->found.failed + t->found.late == 0) tally_keep_text(t, text, len);
    if (s->late) {
        t->found.late++;
    } else {
        tally_had_turn(&t->found);
        t->found.failed++;
    }
}

static void tally_request_failed(struct row_sink *s, bool undone, const char *text,
                                 size_t len)
{
    struct tally *t = tally_of(s);

    tally_keep_text(t, text, len);
    t->over = true;
    t->undone = undone;
}

static void tally_counters(struct row_sink *s, struct db_counted counters)
{
    sink_counters(tally_of(s)->counters_to, counters);
}

static const struct row_sink_ops tally_ops = {.columns = null_columns,
                                              .row = null_row,
                                              .rows_end = tally_rows_end,
                                              .written = tally_written,
                                              .failed = tally_failed,
                                              .counters = tally_counters,
                                              .request_failed = tally_request_failed};

void tally_init(struct tally *t)
{
    *t = (struct tally){.sink.ops = &tally_ops};
}

void tally_tell(const struct tally *t, struct row_sink *to)
{
    struct row_tally found = t->found;

    found.text = t->text;
    if (t->over)
        to->ops->request_failed(to, t->undone, found.text, found.len);
    else if (to->ops->tally)
        to->ops->tally(to, &found);
}
