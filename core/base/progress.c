/* SPDX-License-Identifier: MIT */
#include "core/base/progress.h"

#include <pthread.h>
#include <stdio.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/base/text.h"

static const uint64_t SECOND_NS = 1000000000, LOG_NS = 5000000000;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the list */
static struct list running = {&running, &running};
static _Atomic uint64_t next_poll_ns;

void progress_begin(struct progress *p, struct logger *logger, const char *operation,
                    uint64_t total_bytes)
{
    uint64_t now = clock_mono_ns(clock_real());

    *p = (struct progress){.logger = logger,
                           .operation = operation,
                           .total_bytes = total_bytes,
                           .begun_ns = now,
                           .logged_ns = now};
    pthread_mutex_lock(&lock);
    list_push_back(&running, &p->link);
    pthread_mutex_unlock(&lock);
}

void progress_end(struct progress *p)
{
    if (!p->operation) return;
    pthread_mutex_lock(&lock);
    list_remove(&p->link);
    pthread_mutex_unlock(&lock);
    p->operation = NULL;
}

static void progress_log(const struct progress *p, uint64_t now_ns)
{
    char done[TEXT_SIZE_MAX], total[TEXT_SIZE_MAX];
    unsigned seconds = (unsigned)((now_ns - p->begun_ns) / SECOND_NS);

    text_size(done, atomic_load(&p->done_bytes));
    text_size(total, p->total_bytes);
    if (p->total_bytes)
        logger_info(p->logger, "store", "%s: %s of %s after %u s", p->operation, done,
                    total, seconds);
    else
        logger_info(p->logger, "store", "%s: running for %u s", p->operation, seconds);
}

void progress_poll(void)
{
    if (clock_mono_ns(clock_real()) < atomic_load(&next_poll_ns)) return;
    pthread_mutex_lock(&lock);
    uint64_t now = clock_mono_ns(clock_real());

    atomic_store(&next_poll_ns, now + SECOND_NS / 4);
    for (struct list *l = running.next; l != &running; l = l->next) {
        struct progress *p = LIST_ITEM(l, struct progress, link);

        if (now - p->logged_ns < LOG_NS) continue;
        p->logged_ns = now;
        progress_log(p, now);
    }
    pthread_mutex_unlock(&lock);
}

void progress_add(struct progress *p, uint64_t bytes)
{
    atomic_fetch_add(&p->done_bytes, bytes);
    progress_poll();
}

void progress_status(struct doc *into)
{
    pthread_mutex_lock(&lock);
    uint64_t now = clock_mono_ns(clock_real());
    struct doc *all = list_empty(&running) ? NULL : doc_add_array(into, "progress");

    for (struct list *l = running.next; l != &running; l = l->next) {
        const struct progress *p = LIST_ITEM(l, struct progress, link);
        struct doc *d = doc_add_object(all, NULL);

        doc_add_text(d, "operation", p->operation);
        doc_add_duration(d, "elapsed", (int64_t)(now - p->begun_ns));
        if (!p->total_bytes) continue;
        doc_add_uint(d, "done_bytes", atomic_load(&p->done_bytes));
        doc_add_uint(d, "total_bytes", p->total_bytes);
    }
    pthread_mutex_unlock(&lock);
}
