/* SPDX-License-Identifier: MIT */
/* The owner and the standby, driven as the launcher drives them. */
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/pages/tree/stray.h"
#include "clients/run/pages/tree/watch.h"
#include "tests/unit/clients/run/directory/model.h"

enum { LINES = 256, LINE_BYTES = 320, FETCHES_MAX = 10 };

static char lines[LINES][LINE_BYTES];
static size_t n_lines;

#define LOG(format)                                                                      \
    do {                                                                                 \
        va_list arguments;                                                               \
        va_start(arguments, format);                                                     \
        vsnprintf(lines[n_lines++ % LINES], LINE_BYTES, format, arguments);              \
        va_end(arguments);                                                               \
    } while (0)

void model_log(const char *format, ...)
{
    LOG(format);
}

void report(const char *format, ...)
{
    LOG(format);
}

void report_warning(const char *format, ...)
{
    LOG(format);
}

void report_progress(struct progress *progress, const char *verb, const char *name,
                     uint64_t done_bytes, uint64_t total_bytes)
{
    (void)verb;
    (void)name;
    EXPECT(done_bytes <= total_bytes);
    progress->next_ms = UINT64_MAX;
}

void model_fail(const char *format, ...)
{
    LOG(format);
    for (size_t i = n_lines > LINES ? n_lines - LINES : 0;
         !getenv("PAGES_MUTATION") && i < n_lines; i++)
        fprintf(stderr, "  %s\n", lines[i % LINES]);
    _exit(MODEL_FAILED);
}

unsigned model_count_warnings(const char *text)
{
    unsigned n = 0;

    for (size_t i = 0; i < LINES; i++)
        n += !strncmp(lines[i], "warning", 7) && strstr(lines[i], text);
    return n;
}

unsigned model_below(struct model *m, unsigned n)
{
    return (unsigned)rand_below(&m->rand, n);
}

static uint64_t model_now_ns(const struct clock *clock)
{
    return ((const struct model *)clock)->now_ms * 1000000;
}

static int model_remove(const char *path, const struct stat *info, int type,
                        struct FTW *where)
{
    (void)info;
    (void)type;
    (void)where;
    return remove(path);
}

static void model_remove_all(const char *path)
{
    EXPECT(!nftw(path, model_remove, 16, FTW_DEPTH | FTW_PHYS));
}

static void host_open(struct host *host)
{
    struct why why;

    char name[] = "host.XXXXXX";

    memset(host, 0, sizeof *host);
    EXPECT(mkdtemp(name) && realpath(name, host->path));
    host->tree.path = host->path;
    tree_init(&host->tree);
    entry_init(&host->entries);
    EXPECT(!history_open(&host->history, NULL, &why) && !watch_open(&host->tree, &why));
    host->mirror =
        (struct mirror){&host->tree, &host->entries, .history = &host->history};
    mirror_init(&host->mirror);
}

static void host_close(struct host *host)
{
    if (host->barrier.tree) barrier_fini(&host->barrier);
    tree_fini(&host->tree);
    entry_fini(&host->entries);
    history_close(&host->history);
    model_remove_all(host->path);
}

static void host_own(struct model *m, struct host *host)
{
    host->group.sink = cluster_sink(&m->cluster);
    host->barrier = (struct barrier){{.max_bytes = 1 << 30,
                                      .lease_ms = LEASE_MS,
                                      .settings = "",
                                      .clock = &m->clock,
                                      .small_bytes = SMALL_BYTES,
                                      .step_bytes = STEP_BYTES,
                                      .trusts_append = true},
                                     &host->tree,
                                     &host->entries,
                                     .group = &host->group};
    barrier_init(&host->barrier);
    m->owner = host;
    unlink("own");
    EXPECT(!symlink(host->path, "own") && model_barrier(m));
}

struct model *model_start(uint64_t seed)
{
    struct model *m = tree_allocate(sizeof *m);

    m->clock.mono_ns = model_now_ns;
    m->now_ms = 1000000;
    rand_init(&m->rand, seed);
    cluster_init(&m->cluster);
    EXPECT(!mkdir("out", 0700));
    host_open(&m->hosts[0]);
    host_open(m->standby = &m->hosts[1]);
    host_own(m, &m->hosts[0]);
    return m;
}

void model_stop(struct model *m)
{
    host_close(m->owner);
    host_close(m->standby);
    cluster_fini(&m->cluster);
    model_remove_all("out");
    free(m);
}

bool model_barrier(struct model *m)
{
    struct why why;

    model_log("barrier");
    const enum verdict verdict = barrier_run(&m->owner->barrier, &why);

    m->cluster.interfere = NULL;
    m->cluster.fails_after = 0;
    if (verdict != VERDICT_PASS && why.code != ERR_UNREACHABLE)
        model_fail("barrier: %s", why.text);
    if (verdict != VERDICT_PASS) {
        model_log("  its upload fails");
        return false;
    }
    cluster_compare(&m->cluster, m->owner->path, program_may_lag, m);
    m->barriers++;
    return true;
}

void model_wait(struct model *m, uint64_t ms)
{
    struct barrier *b = &m->owner->barrier;
    struct barrier_excess excess[4];
    struct why why;

    model_log("wait %u ms", (unsigned)ms);
    for (const uint64_t end_ms = m->now_ms + ms; m->now_ms < end_ms;) {
        m->now_ms += b->is_catching_up ? 1 : ms > 100 ? 100 : BARRIER_TICK_MS;
        if (barrier_tick(b, &why) != VERDICT_PASS) model_fail("tick: %s", why.text);
        m->audit_differences += audit_tick(&m->owner->audit, b);
    }
    for (size_t n = barrier_take_excess(b, excess, 4); n > 0;)
        cluster_delete(&m->cluster, excess[--n]);
}

void model_check_all(struct model *m)
{
    cluster_compare(&m->cluster, m->owner->path, NULL, NULL);
    m->n_edited = 0;
}

void model_check_standby(struct model *m)
{
    struct mirror *mirror = &m->standby->mirror;
    struct why why;
    int fetches = 0;

    model_log("the standby follows");
    do {
        EXPECT(fetches++ < FETCHES_MAX);
        cluster_serve(&m->cluster, mirror);
        if ((mirror->is_cold && stray_survey(mirror, m->cluster.version, NULL, &why)) ||
            mirror_settle(mirror, m->cluster.version, &why))
            model_fail("standby: %s", why.text);
    } while (!mirror->is_current);
    cluster_compare(&m->cluster, m->standby->path, NULL, NULL);
}

void model_take_over(struct model *m)
{
    struct host *former = m->owner;

    m->standby->mirror.is_promoting = true;
    model_check_standby(m);
    model_log("the standby takes over");
    host_close(former);
    host_open(former);
    host_own(m, m->standby);
    m->standby = former;
}
