/* SPDX-License-Identifier: MIT */
#include "core/node/duties/maintenance.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/io.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/pb.h"
#include "core/base/smallfile.h"
#include "core/base/text.h"
#include "core/db/sql/figures.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/remember.h"
#include "core/net/rpc/loop.h"
#include "core/node/replica/member.h"
#include "core/node/serve/serve.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"

#define FILE_NAME "maintenance"

enum {
    LOOK_MS_MIN = 100, /* between two looks at the clock, which may be set */
    LOOK_MS_MAX = 60000,
    FILE_MAX = 256,
    OPTIMIZE_FIRST = 0x10002, /* all tables, not only those this process has read */
    OPTIMIZE_LATER = 0xfffe
};

struct task {
    int64_t period_ns;   /* 0 = off */
    uint64_t enabled_ns; /* when it was switched on; wall clock, as the next */
    struct db_upkept last;
};

struct maintenance {
    struct maintenance_options o;
    char path[4200];
    struct task tasks[DB_UPKEEPS];
    uint64_t look_ms; /* the next look; UINT64_MAX = everything is off */

    bool running; /* what follows is under way */
    bool optimized, sampled;
    bool must_count; /* a sample missed growth, so an optimize that counts is due */
    enum db_upkeep what;
    uint64_t begun_ns;
    struct request_execute execute;
    struct row_sink sink;
    char failure[200]; /* "" = none; the sink's until the call is done */
    struct mail mail;
};

static const struct kind {
    const char *name, *done;
    enum metric runs, failed, duration;
} kinds[DB_UPKEEPS] = {
    [DB_UPKEEP_VACUUM] = {"vacuum", "vacuumed", METRIC_store_num_auto_vacuums,
                          METRIC_store_num_auto_vacuums_failed,
                          METRIC_store_auto_vacuum_duration},
    [DB_UPKEEP_OPTIMIZE] = {"optimize", "optimized", METRIC_store_num_auto_optimizes,
                            METRIC_store_num_auto_optimizes_failed,
                            METRIC_store_auto_optimize_duration},
};

/* --- what is kept: a line "name enabled last index changed" for each --------------- */

/* Times that are yet to come were not written by this clock, and would last for ever. */
static void maintenance_parse(struct maintenance *m, const char *text)
{
    uint64_t now_ns = clock_wall_ns(m->o.node->clock);

    for (int i = 0; i < DB_UPKEEPS; i++) {
        struct task *t = &m->tasks[i], found = {0};
        const char *line = strstr(text, kinds[i].name);

        if (t->period_ns <= 0 || line == NULL) continue;
        if (sscanf(line + strlen(kinds[i].name),
                   " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, &found.enabled_ns,
                   &found.last.time_ns, &found.last.index,
                   &found.last.changed_before) != 4)
            continue;
        if (found.enabled_ns > now_ns || found.last.time_ns > now_ns) continue;
        t->enabled_ns = found.enabled_ns;
        t->last = found.last;
    }
}

/* Not being able to is told and no failure: a run may come too early. */
static void maintenance_save(struct maintenance *m)
{
    struct io *io = m->o.node->io;
    const char *dir = m->o.node->data_dir;
    char text[FILE_MAX + 1] = "";
    struct why why = {0};
    size_t len = 0;
    enum err e;

    for (int i = 0; i < DB_UPKEEPS; i++) {
        const struct task *t = &m->tasks[i];

        if (t->period_ns <= 0) continue;
        len += (size_t)snprintf(text + len, sizeof text - len,
                                "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
                                kinds[i].name, t->enabled_ns, t->last.time_ns,
                                t->last.index, t->last.changed_before);
    }
    e = len > 0 ? smallfile_save(io, dir, FILE_NAME, text, &why)
                : io->ops->unlink(io, m->path, &why);
    if (e && e != ERR_NOT_FOUND)
        logger_warn(m->o.node->logger, "store",
                    "the times of maintenance are not kept: %s", why.text);
}

/* --- the entry --------------------------------------------------------------------- */

static void maintenance_on_failed(struct row_sink *s, bool read_side, const char *text,
                                  size_t len)
{
    struct maintenance *m = LIST_ITEM(s, struct maintenance, sink);

    (void)read_side;
    snprintf(m->failure, sizeof m->failure, "%.*s", (int)(len < 190 ? len : 190), text);
}

static const struct row_sink_ops sink_ops = {.columns = null_columns,
                                             .row = null_row,
                                             .rows_end = null_rows_end,
                                             .written = null_written,
                                             .failed = maintenance_on_failed,
                                             .request_failed = maintenance_on_failed};

/* The newest in the log, as far as it has been applied here.  True: it is another. */
static bool maintenance_follow(struct maintenance *m, enum db_upkeep what)
{
    struct task *t = &m->tasks[what];
    struct db_upkept seen;

    db_upkept(m->o.db, what, &seen);
    if (t->period_ns <= 0 || seen.time_ns == 0 || seen.index <= t->last.index)
        return false;
    t->last = seen;
    return true;
}

static void maintenance_deliver_done(struct mail *mail, void *host)
{
    struct maintenance *m = LIST_ITEM(mail, struct maintenance, mail);
    const struct kind *k = &kinds[m->what];
    int64_t took = (int64_t)(clock_mono_ns(m->o.node->clock) - m->begun_ns);
    const char *failure =
        m->execute.base.why.code ? m->execute.base.why.text : m->failure;
    char text[TEXT_DURATION_MAX];

    (void)host;
    m->running = false;
    if (failure[0]) {
        metrics_add(m->o.node->metrics, k->failed, 1);
        logger_warn(m->o.node->logger, "store", "automatic %s failed: %s", k->name,
                    failure);
        return;
    }
    if (m->what == DB_UPKEEP_OPTIMIZE) {
        m->optimized = true;
        m->must_count = m->sampled && db_optimize_missed_growth(m->o.db);
    }
    metrics_add(m->o.node->metrics, k->runs, 1);
    metrics_set(m->o.node->metrics, k->duration, took / 1000000);
    text_duration(text, took);
    logger_info(m->o.node->logger, "store", "database %s in %s", k->done, text);
    if (maintenance_follow(m, m->what)) maintenance_save(m);
}

static void maintenance_on_done(struct request *c)
{
    struct maintenance *m = LIST_ITEM(c, struct maintenance, execute.base);

    blob_unref(m->execute.request);
    m->mail.deliver = maintenance_deliver_done;
    (void)!loop_post(m->o.loop, &m->mail); /* or it is closed */
}

/* Each run is named by the latest change that it is due for: one that is proposed again,
 * be it by the next leader, since nobody knows what became of it, is not carried out
 * twice (once.h). */
static void maintenance_propose(struct maintenance *m, enum db_upkeep what)
{
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    Rqlite__ExecuteRequest request = RQLITE__EXECUTE_REQUEST__INIT;
    uint8_t key = (uint8_t)(what + 1), print[KEY_PRINT_BYTES] = {0};
    char sql[40] = "VACUUM";

    if (what == DB_UPKEEP_OPTIMIZE) {
        m->sampled = !m->must_count;
        m->must_count = false;
        if (!m->sampled) key = DB_UPKEEPS + 1; /* not a retry of the sampled run */
        snprintf(sql, sizeof sql, "PRAGMA optimize=0x%x",
                 (unsigned)(m->optimized ? OPTIMIZE_LATER : OPTIMIZE_FIRST) |
                     (m->sampled ? FIGURES_OPTIMIZE_SAMPLES : 0));
    }
    statement.sql = sql;
    request.statements = &statements;
    request.n_statements = 1;
    request.once_key = (ProtobufCBinaryData){sizeof key, &key};
    request.once_print = (ProtobufCBinaryData){sizeof print, print};
    request.once_serial = db_changed_index(m->o.db);
    m->execute = (struct request_execute){.base.sink = &m->sink};
    m->execute.request = pb_pack(&request.base, REQUEST_SPARE);
    if (m->execute.request == NULL) return; /* the next look tries again */
    m->execute.base.settled = maintenance_on_done;
    m->failure[0] = '\0';
    m->what = what;
    m->begun_ns = clock_mono_ns(m->o.node->clock);
    m->running = true;
    serve_propose(m->o.serve, &m->execute, COMMAND_EXECUTE);
}

/* --- when -------------------------------------------------------------------------- */

static uint64_t maintenance_due_ns(const struct task *t)
{
    return (t->last.time_ns ? t->last.time_ns : t->enabled_ns) + (uint64_t)t->period_ns;
}

/* Times that are yet to come were written while the clocks were wrong: the period begins
 * anew, or it would last until then.  True: so it is. */
static bool maintenance_set_right(struct task *t, uint64_t wall_ns)
{
    uint64_t *last_ns = t->last.time_ns ? &t->last.time_ns : &t->enabled_ns;

    if (*last_ns <= wall_ns) return false;
    *last_ns = wall_ns;
    return true;
}

/* Has anything but such work changed the database since the last of this kind? */
static bool maintenance_written_since(const struct maintenance *m, enum db_upkeep what)
{
    const struct db_upkept *other =
        &m->tasks[what == DB_UPKEEP_VACUUM ? DB_UPKEEP_OPTIMIZE : DB_UPKEEP_VACUUM].last;
    uint64_t changed = db_data_index(m->o.db);

    if (other->index > 0 && changed == other->index) changed = other->changed_before;
    return changed > m->tasks[what].last.index;
}

/* Milliseconds from now to the time when a task may be due. */
static uint64_t maintenance_wait_ms(const struct task *t, uint64_t wall_ns)
{
    uint64_t due = maintenance_due_ns(t);
    uint64_t ms =
        due > wall_ns ? (due - wall_ns) / 1000000 + 1 : (uint64_t)t->period_ns / 1000000;

    if (ms < LOOK_MS_MIN) return LOOK_MS_MIN;
    return ms > LOOK_MS_MAX ? LOOK_MS_MAX : ms;
}

uint64_t maintenance_run(void *maintenance, uint64_t now_ms)
{
    struct maintenance *m = maintenance;
    uint64_t wall_ns;
    bool news = false;

    if (now_ms < m->look_ms) return m->look_ms;
    wall_ns = member_wall_ns(m->o.member, now_ms);
    m->look_ms = UINT64_MAX;
    for (int i = 0; i < DB_UPKEEPS; i++) {
        struct task *t = &m->tasks[i];

        if (t->period_ns <= 0) continue;
        if (maintenance_follow(m, i)) news = true;
        if (maintenance_set_right(t, wall_ns)) news = true;
        bool is_due =
            (i == DB_UPKEEP_OPTIMIZE && m->must_count) ||
            (maintenance_due_ns(t) < wall_ns && maintenance_written_since(m, i));

        if (is_due && !m->running && !state_obstacle(m->o.state, ACCESS_STATUS) &&
            state_is_caught_up(m->o.state))
            maintenance_propose(m, i);
        if (now_ms + maintenance_wait_ms(t, wall_ns) < m->look_ms)
            m->look_ms = now_ms + maintenance_wait_ms(t, wall_ns);
    }
    if (news) maintenance_save(m);
    return m->look_ms;
}

/* --- from beginning to end --------------------------------------------------------- */

struct maintenance *maintenance_new(const struct maintenance_options *o)
{
    struct maintenance *m = calloc(1, sizeof *m);
    struct why trouble = {0};
    char text[FILE_MAX + 1];
    struct smallfile f = {.text = text, .size = sizeof text};
    bool fresh = false;
    enum err e;

    if (m == NULL) return NULL;
    m->o = *o;
    m->sink.ops = &sink_ops;
    m->look_ms = UINT64_MAX;
    m->tasks[DB_UPKEEP_VACUUM].period_ns = m->o.node->auto_vacuum_ns;
    m->tasks[DB_UPKEEP_OPTIMIZE].period_ns = m->o.node->auto_optimize_ns;
    snprintf(m->path, sizeof m->path, "%.4000s/" FILE_NAME, m->o.node->data_dir);
    e = smallfile_load(&f, m->o.node->io, m->o.node->data_dir, FILE_NAME, &trouble);
    if (e && e != ERR_NOT_FOUND) /* the times begin anew */
        logger_warn(m->o.node->logger, "store", "%s", trouble.text);
    maintenance_parse(m, text);
    for (int i = 0; i < DB_UPKEEPS; i++) {
        struct task *t = &m->tasks[i];
        bool kept = strstr(text, kinds[i].name) != NULL;

        if (t->period_ns > 0) m->look_ms = 0;
        if (t->period_ns > 0 && t->enabled_ns == 0) {
            t->enabled_ns = clock_wall_ns(m->o.node->clock);
            fresh = true;
        } else if (t->period_ns <= 0 && kept) {
            fresh = true;
        }
    }
    if (fresh) maintenance_save(m);
    return m;
}

void maintenance_status(const struct maintenance *m, struct doc *store)
{
    const struct task *t = &m->tasks[DB_UPKEEP_VACUUM];
    struct doc *d;

    if (t->period_ns <= 0) return;
    d = doc_add_object(store, "auto_vacuum");
    if (t->last.time_ns) doc_add_time(d, "last_vacuum", t->last.time_ns);
    doc_add_time(d, "next_vacuum_after", maintenance_due_ns(t));
}
