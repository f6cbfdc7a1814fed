/* SPDX-License-Identifier: MIT */
/*
 * rqbench: sends one statement to a node many times and says how long that took.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/bench/arrivals.h"
#include "cli/bench/bench.h"
#include "cli/bench/options.h"
#include "cli/bench/series.h"
#include "cli/logins.h"
#include "cli/man.h"
#include "core/base/buf.h"
#include "core/base/text.h"

/* A JSON array that holds the statement n times. */
static void rqbench_append_body(struct buf *out, const char *statement, int64_t n)
{
    for (int64_t i = 0; i < n; i++) {
        buf_append_u8(out, i == 0 ? '[' : ',');
        bench_series_append_statement(out, statement, 0);
    }
    buf_append_u8(out, ']');
}

struct request {
    struct buf url, path, body;
};

static void rqbench_request_fini(struct request *r)
{
    buf_fini(&r->url);
    buf_fini(&r->path);
    buf_fini(&r->body);
}

/* path with the flags that query names, added to the query string that is there. */
static enum err rqbench_request_init(struct request *r, const struct bench_options *o,
                                     const char *path, const char *query,
                                     const char *statement, int64_t batch,
                                     struct why *why)
{
    memset(r, 0, sizeof(*r));
    buf_printf(&r->path, "%s%s%s%s", *path == '/' ? "" : "/", path,
               !*query             ? ""
               : strchr(path, '?') ? "&"
                                   : "?",
               query);
    buf_append(&r->path, "", 1);
    buf_printf(&r->url, "%s://%s%s", o->tls ? "https" : "http", o->addr,
               (char *)r->path.data);
    buf_append(&r->url, "", 1);
    rqbench_append_body(&r->body, statement, batch);
    if (buf_error(&r->url) || buf_error(&r->path) || buf_error(&r->body))
        return why_set(why, ERR_NOMEM, "out of memory");
    return ERR_OK;
}

static void bench_of(struct bench *b, const struct bench_options *o,
                     const struct request *r)
{
    memset(b, 0, sizeof(*b));
    b->url = (const char *)r->url.data;
    b->addr = o->addr;
    b->path = (const char *)r->path.data;
    b->user = o->user;
    b->body = (const char *)r->body.data;
    b->body_len = r->body.len;
    b->conns = 1;
    b->requests = 1;
}

/* One request by itself; its time goes to *took_ns. */
static enum err rqbench_send_once(const struct bench_options *o, const char *path,
                                  const char *query, const char *statement, int64_t batch,
                                  bool parse, uint64_t *took_ns, struct why *why)
{
    struct request request;
    struct bench bench;
    enum err e = rqbench_request_init(&request, o, path, query, statement, batch, why);

    if (!e) {
        bench_of(&bench, o, &request);
        bench.parse = parse;
        e = bench_curl_run(&bench, why);
        *took_ns = bench.stats.sum_ns;
    }
    rqbench_request_fini(&request);
    return e;
}

static void rqbench_print_latency(const struct bench_stats *s)
{
    static const struct {
        const char *name;
        double share;
    } ROWS[] = {
        {"p50", 0.5}, {"p90", 0.9}, {"p95", 0.95}, {"p99", 0.99}, {"p99.9", 0.999}};
    char text[TEXT_DURATION_MAX];

    text_duration(text, (int64_t)s->min_ns);
    printf("Latency min: %s\n", text);
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        text_duration(text, (int64_t)bench_stats_quantile(s, ROWS[i].share));
        printf("Latency %s: %s\n", ROWS[i].name, text);
    }
    text_duration(text, (int64_t)s->max_ns);
    printf("Latency max: %s\n", text);
}

static void rqbench_print_totals(const struct bench_options *o, const struct bench *b)
{
    uint64_t total_ns = b->conns > 1 || o->series || o->keys || o->rate > 0
                            ? b->end_ns - b->begin_ns
                            : b->stats.sum_ns;
    double seconds = (double)total_ns / 1e9;
    double rate = total_ns > 0 ? (double)b->stats.count / seconds : 0;
    char text[TEXT_DURATION_MAX];

    text_duration(text, (int64_t)total_ns);
    printf("Total duration: %s\n", text);
    if (o->series) {
        printf("Transactions/sec: %.2f\n", rate);
        printf("Transactions: %" PRIu64 "\nConflicts: %" PRIu64 "\n", b->stats.count,
               b->conflicts);
        if (o->latency) rqbench_print_latency(&b->stats);
        return;
    }
    printf("Requests/sec: %.2f\n", rate);
    printf("Statements/sec: %.2f\n", rate * (double)o->batch);
    if (o->duration_ns > 0)
        printf("Requests: %llu\n", (unsigned long long)b->stats.count);
    if (o->latency) rqbench_print_latency(&b->stats);
}

static enum err rqbench_run_arrivals(const struct bench_options *o, struct bench *b,
                                     struct why *why)
{
    struct arrivals_result r;
    char text[TEXT_DURATION_MAX];
    enum err e = arrivals_run(b, o, &r, why);

    if (e) return e;
    text_duration(text, (int64_t)r.late_ns);
    printf("Offered: %" PRIu64 "\nSucceeded: %" PRIu64 "\n", b->started, b->stats.count);
    printf("Attempts: %" PRIu64 "\nTimeouts: %" PRIu64 "\nErrors: %" PRIu64 "\n",
           r.attempts, r.timeouts, r.errors);
    if (r.errors > 0) printf("Last error: %s\n", r.last_error.text);
    printf("Longest delay of a start: %s\n", text);
    return b->started > 0 && b->stats.count == 0
               ? why_set(why, ERR_SQL, "no request succeeded")
               : ERR_OK;
}

static enum err rqbench_run(const struct bench_options *o, struct bench *b,
                            struct why *why)
{
    bool raw = o->raw || o->keys || o->series || (b->conns > 1 && !o->tls);
    char text[TEXT_DURATION_MAX];
    uint64_t wait_ns;
    enum err e;

    if (o->queued) puts("using queued write tester");
    printf("Test target: %s\n", b->url);
    fflush(stdout);
    if (o->rate > 0)
        e = rqbench_run_arrivals(o, b, why);
    else
        e = raw ? bench_epoll_run(b, why) : bench_curl_run(b, why);
    if (e || !o->queued) return e;

    e = rqbench_send_once(o, o->path, "queue&wait", o->statement, o->batch, false,
                          &wait_ns, why);
    if (e) return e;
    text_duration(text, (int64_t)wait_ns);
    printf("Queued tester wait request took %s\n", text);
    return ERR_OK;
}

/* Everything after the command line.  Says itself what went wrong. */
static enum err rqbench_test(const struct bench_options *o)
{
    const char *query = o->queued ? "queue" : o->transaction ? "transaction" : "";
    const char *path =
        o->series && strcmp(o->path, "/db/execute") == 0 ? "/db/request" : o->path;
    const struct bench_series series = {o->statements, o->n_statements,
                                        (uint64_t)o->think_ns};
    struct why why = {0};
    struct request request = {0};
    struct bench *b = malloc(sizeof(*b));
    uint64_t ns;
    enum err e = ERR_OK;

    if (*o->once)
        e = rqbench_send_once(o, "/db/execute", "", o->once, 1, true, &ns, &why);
    if (e) {
        printf("failed to execute oneshot: %s\n", why.text);
    } else {
        e = b ? rqbench_request_init(&request, o, path, query, o->statement, o->batch,
                                     &why)
              : why_set(&why, ERR_NOMEM, "out of memory");
        if (!e) {
            bench_of(b, o, &request);
            b->parse = !o->queued;
            b->requests = (uint64_t)o->requests;
            b->duration_ns = (uint64_t)o->duration_ns;
            b->progress = (uint64_t)o->progress;
            b->conns = (unsigned)o->conns;
            b->keys = (uint64_t)o->keys;
            b->series = o->series ? &series : NULL;
            e = rqbench_run(o, b, &why);
        }
        if (e)
            printf("failed to run test: %s\n", why.text);
        else
            rqbench_print_totals(o, b);
    }
    rqbench_request_fini(&request);
    free(b);
    return e;
}

static int rqbench_main(int argc, char **argv)
{
    struct bench_options o;
    struct why why;
    enum err e = bench_options_parse(&o, argc, argv, &why);

    if (e) {
        fprintf(stderr, "%s\n", why.text);
        if (strcmp(o.transport, "http") == 0) bench_options_usage(stderr);
        return strcmp(o.transport, "http") == 0 ? 2 : 1;
    }
    if (o.help) {
        bench_options_usage(stdout);
        return 0;
    }
    if (o.man) {
        FILE *out = man_open();
        bench_options_man(out);
        man_close(out);
        return 0;
    }
    if (!o.statement) {
        bench_options_usage(stderr);
        return 1;
    }
    return rqbench_test(&o) == ERR_OK ? 0 : 1;
}

int main(int argc, char **argv)
{
    char **words = logins_hide(argc, argv);

    if (!words) {
        fputs("out of memory\n", stderr);
        return 1;
    }
    const int status = rqbench_main(argc, words);

    free(words);
    return status;
}
