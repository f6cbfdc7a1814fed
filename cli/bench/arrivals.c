/* SPDX-License-Identifier: MIT */
#include "cli/bench/arrivals.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cli/bench/transfer.h"
#include "core/base/list.h"
#include "core/base/rand.h"

static const uint64_t MS = 1000000;

enum {
    BACKOFF_MS = 100,
    BACKOFF_DOUBLINGS = 5,
    BURST_MAX = 256, /* arrivals between two looks at the responses */
    IDLE_CONNECTIONS_MAX = 10000
};

struct arrival {
    struct transfer transfer;
    struct list link; /* in pending or running */
    uint64_t due_ns;  /* of the next attempt */
    int64_t retries;
};

struct arrivals {
    struct bench *bench;
    const struct bench_options *options;
    struct arrivals_result *result;
    CURLM *multi;
    struct curl_slist *header;
    struct list pending, running;
    struct rand jitter;
    uint64_t next_ns; /* of the next arrival */
    bool is_complete; /* no more arrivals */
};

static void arrivals_free_one(struct arrivals *a, struct arrival *r)
{
    list_remove(&r->link);
    curl_multi_remove_handle(a->multi, r->transfer.easy);
    curl_easy_cleanup(r->transfer.easy);
    buf_fini(&r->transfer.reply);
    free(r);
}

static void arrivals_free_all(struct arrivals *a, struct list *head)
{
    for (struct list *l = head->next, *next; l != head; l = next) {
        next = l->next;
        arrivals_free_one(a, LIST_ITEM(l, struct arrival, link));
    }
}

static enum err arrivals_add(struct arrivals *a, struct why *why)
{
    struct bench *b = a->bench;

    a->is_complete = !bench_start_one(b, a->next_ns);
    if (a->is_complete) return ERR_OK;
    struct arrival *r = calloc(1, sizeof *r);

    if (!r) return why_set(why, ERR_NOMEM, "out of memory");
    list_push_back(&a->pending, &r->link);
    r->due_ns = r->transfer.sent_at_ns = a->next_ns;
    a->next_ns = b->begin_ns + (uint64_t)((double)b->started * 1e9 / a->options->rate);
    return curl_transfer_open(b, a->header, &r->transfer, why);
}

/* Starts the attempts that are due, and lowers *wake_ns to the time of the next one. */
static enum err arrivals_start(struct arrivals *a, uint64_t now_ns, uint64_t *wake_ns,
                               struct why *why)
{
    long timeout_ms = (long)(((uint64_t)a->options->timeout_ns + MS - 1) / MS);

    for (struct list *l = a->pending.next, *next; l != &a->pending; l = next) {
        struct arrival *r = LIST_ITEM(l, struct arrival, link);

        next = l->next;
        if (r->due_ns > now_ns) {
            *wake_ns = MIN(*wake_ns, r->due_ns);
            continue;
        }
        list_remove(l);
        list_push_back(&a->running, l);
        a->result->attempts++;
        a->result->late_ns = MAX(a->result->late_ns, now_ns - r->due_ns);
        buf_clear(&r->transfer.reply);
        curl_easy_setopt(r->transfer.easy, CURLOPT_TIMEOUT_MS, timeout_ms);
        if (curl_multi_add_handle(a->multi, r->transfer.easy))
            return why_set(why, ERR_NOMEM, "out of memory");
    }
    return ERR_OK;
}

static void arrivals_finish(struct arrivals *a, CURL *easy, CURLcode code)
{
    struct transfer *t = NULL;
    bool has_failed = true;

    curl_easy_getinfo(easy, CURLINFO_PRIVATE, &t);
    struct arrival *r = LIST_ITEM(t, struct arrival, transfer);

    if (code == CURLE_OPERATION_TIMEDOUT)
        a->result->timeouts++;
    else if (curl_transfer_done(a->bench, t, code, &a->result->last_error))
        a->result->errors++;
    else
        has_failed = false;
    if (!has_failed || r->retries == a->options->retries) {
        arrivals_free_one(a, r);
        return;
    }
    uint64_t backoff_ns = BACKOFF_MS * MS << MIN(r->retries, BACKOFF_DOUBLINGS);

    curl_multi_remove_handle(a->multi, easy);
    r->retries++;
    r->due_ns = bench_now_ns() + backoff_ns / 2 + rand_below(&a->jitter, backoff_ns);
    list_remove(&r->link);
    list_push_back(&a->pending, &r->link);
}

static bool arrivals_are_done(const struct arrivals *a)
{
    return a->is_complete && list_empty(&a->pending) && list_empty(&a->running);
}

static enum err arrivals_step(struct arrivals *a, struct why *why)
{
    uint64_t now_ns = bench_now_ns(), wake_ns = now_ns + 1000 * MS;
    const CURLMsg *message;
    enum err e = ERR_OK;
    int count;

    for (int n = 0; !e && !a->is_complete && a->next_ns <= now_ns && n < BURST_MAX; n++)
        e = arrivals_add(a, why);
    if (!a->is_complete) wake_ns = MIN(wake_ns, MAX(now_ns, a->next_ns));
    if (!e) e = arrivals_start(a, now_ns, &wake_ns, why);
    if (e || arrivals_are_done(a)) return e;
    /* Returns at once if a handle was just added. */
    CURLMcode code =
        curl_multi_poll(a->multi, NULL, 0, (int)((wake_ns - now_ns + MS - 1) / MS), NULL);

    if (!code) code = curl_multi_perform(a->multi, &count);
    if (code) return why_set(why, ERR_IO, "%s", curl_multi_strerror(code));
    while ((message = curl_multi_info_read(a->multi, &count)))
        arrivals_finish(a, message->easy_handle, message->data.result);
    return ERR_OK;
}

enum err arrivals_run(struct bench *b, const struct bench_options *o,
                      struct arrivals_result *result, struct why *why)
{
    struct arrivals a = {.bench = b, .options = o, .result = result};
    enum err e = ERR_OK;

    *result = (struct arrivals_result){0};
    if (curl_global_init(CURL_GLOBAL_DEFAULT))
        return why_set(why, ERR_NOMEM, "out of memory");
    bench_raise_file_limit();
    list_init(&a.pending);
    list_init(&a.running);
    rand_init(&a.jitter, rand_entropy());
    a.header = curl_slist_append(NULL, "Content-Type: application/json");
    a.multi = curl_multi_init();
    if (!a.header || !a.multi) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) curl_multi_setopt(a.multi, CURLMOPT_MAXCONNECTS, (long)IDLE_CONNECTIONS_MAX);

    a.next_ns = b->begin_ns = bench_now_ns();
    while (!e && !arrivals_are_done(&a)) e = arrivals_step(&a, why);
    b->end_ns = bench_now_ns();

    arrivals_free_all(&a, &a.pending);
    arrivals_free_all(&a, &a.running);
    curl_multi_cleanup(a.multi);
    curl_slist_free_all(a.header);
    curl_global_cleanup();
    return e;
}
