/* SPDX-License-Identifier: MIT */
#include "gateway/http/stream.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/mailbox.h"
#include "core/db/engine/sink.h"
#include "gateway/http/http.h"
#include "gateway/http/server.h"
#include "gateway/http/transport.h"

struct piece {
    struct piece *next;
    uint8_t *data; /* owned */
    size_t len;
};

struct http_stream {
    struct http_exchange *x; /* valid until the writer's end */
    uint64_t stall_ms;
    void (*begin)(struct http_exchange *x, struct http_stream *s, void *arg);
    void *arg;
    struct mail mail; /* wakes the reader */
    bool begun;       /* on the exchange's thread */

    pthread_mutex_t lock; /* guards all below */
    pthread_cond_t room;
    struct piece *first, **end;
    size_t pos;          /* taken of the first */
    size_t unsent;       /* bytes */
    size_t ahead;        /* so many may be */
    struct share memory; /* covers them */
    uint64_t taken;
    uint64_t grown; /* of a file: what is there */
    bool hungry;    /* the reader has run out: the next piece wakes it */
    bool posted;    /* the mail is on its way */
    bool ended, broken;
    const char *cut;     /* broken: why, if not by the reader */
    bool writer, reader; /* who holds it */
    void (*on_room)(void *arg);
    void *on_room_arg;
};

static void stream_free(struct http_stream *s)
{
    while (s->first) {
        struct piece *p = s->first;

        s->first = p->next;
        free(p->data);
        free(p);
    }
    budget_share_end(&s->memory);
    pthread_cond_destroy(&s->room);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* Under the lock, which it gives back.  One of the two lets go. */
static void stream_let_go(struct http_stream *s)
{
    bool last = !s->writer && !s->reader;
    void (*on_room)(void *arg) = s->on_room;
    void *arg = s->on_room_arg;

    s->on_room = NULL;
    pthread_cond_broadcast(&s->room);
    pthread_mutex_unlock(&s->lock);
    if (on_room) on_room(arg);
    if (last) stream_free(s);
}

static void stream_on_mail(struct mail *m, void *taker)
{
    struct http_stream *s = LIST_ITEM(m, struct http_stream, mail);
    bool wanted;

    (void)taker;
    pthread_mutex_lock(&s->lock);
    s->posted = false;
    wanted = s->reader;
    pthread_mutex_unlock(&s->lock);
    if (!s->begun) {
        s->begun = true;
        s->begin(s->x, s, s->arg);
        return;
    }
    if (wanted) transport_resume(s->x);
}

/* --- the writer -------------------------------------------------------------------- */

struct http_stream *http_stream_new(struct http_exchange *x, uint64_t stall_ms,
                                    void (*begin)(struct http_exchange *x,
                                                  struct http_stream *s, void *arg),
                                    void *arg)
{
    struct http_stream *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    s->x = x;
    s->stall_ms = stall_ms;
    s->begin = begin;
    s->arg = arg;
    s->mail.deliver = stream_on_mail;
    s->end = &s->first;
    s->ahead = STREAM_AHEAD;
    s->memory.budget = x->memory.budget;
    s->hungry = s->writer = s->reader = true;
    pthread_mutex_init(&s->lock, NULL);
    clock_cond_init(&s->room);
    return s;
}

/* Under the lock.  Must the mail be posted, which is the caller's to do, to wake the
 * reader? */
static bool stream_wakes(struct http_stream *s)
{
    bool wake = s->reader && !s->posted;

    s->hungry = false;
    if (wake) s->posted = true;
    return wake;
}

bool http_stream_put(struct http_stream *s, uint8_t *data, size_t len)
{
    struct piece *p = malloc(sizeof *p);
    bool wake = false, wanted;

    pthread_mutex_lock(&s->lock);
    wanted = s->reader && !s->broken && p != NULL &&
             budget_share_cover(&s->memory, s->unsent + len);
    if (wanted) {
        *p = (struct piece){.data = data, .len = len};
        *s->end = p;
        s->end = &p->next;
        s->unsent += len;
        wake = s->hungry && stream_wakes(s);
    } else {
        if (s->reader && !s->broken) s->cut = "out of memory for what is to be sent";
        s->broken = true; /* what was sent lacks this piece */
    }
    pthread_mutex_unlock(&s->lock);
    if (wake) gateway_post(s->x->thread, &s->mail);
    if (!wanted) {
        free(p);
        free(data);
    }
    return wanted;
}

void http_stream_grown(struct http_stream *s, uint64_t size)
{
    bool wake;

    pthread_mutex_lock(&s->lock);
    s->grown = size;
    wake = s->hungry && stream_wakes(s);
    pthread_mutex_unlock(&s->lock);
    if (wake) gateway_post(s->x->thread, &s->mail);
}

/* Under the lock. */
static bool stream_full(const struct http_stream *s)
{
    return s->unsent >= s->ahead && s->reader && !s->broken;
}

static uint64_t stream_now_ms(void)
{
    return clock_mono_ns(clock_real()) / 1000000;
}

static uint64_t stream_least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

struct patience {             /* with a client that does not take what there is */
    uint64_t taken, taken_ms; /* until when (monotonic) it has taken how much */
};

/* Under the lock.  Is it at an end? */
static bool stream_is_over(const struct http_stream *s, struct patience *p)
{
    uint64_t now = stream_now_ms();

    if (s->taken != p->taken) {
        p->taken = s->taken;
        p->taken_ms = now;
    }
    return now - p->taken_ms >= s->stall_ms;
}

/* Under the lock, until there is room or it is time to look. */
static void stream_wait_for_room(struct http_stream *s, const struct patience *p)
{
    uint64_t until_ms =
        stream_least(p->taken_ms + s->stall_ms, stream_now_ms() + SINK_LOOK_MS);
    struct timespec until;

    until.tv_sec = (time_t)(until_ms / 1000);
    until.tv_nsec = (long)(until_ms % 1000) * 1000000L;
    (void)pthread_cond_timedwait(&s->room, &s->lock, &until);
}

bool http_stream_wait(struct http_stream *s, const struct row_sink *sink)
{
    struct patience patience = {0};
    bool wanted, wake = false, hurry = false;

    pthread_mutex_lock(&s->lock);
    if (stream_full(s)) patience = (struct patience){s->taken, stream_now_ms()};
    while (stream_full(s) && !hurry) {
        stream_wait_for_room(s, &patience);
        if (stream_full(s) &&
            stream_is_over(s, &patience)) { /* a client that does not read */
            s->cut = "its client takes nothing";
            s->broken = true;
            wake = stream_wakes(s);
        }
        hurry = stream_full(s) && sink_blocks_too_long(sink);
    }
    wanted = s->reader && !s->broken && !hurry;
    pthread_mutex_unlock(&s->lock);
    if (wake) gateway_post(s->x->thread, &s->mail);
    return wanted;
}

bool http_stream_room(struct http_stream *s, void (*on_room)(void *arg), void *arg)
{
    bool there;

    pthread_mutex_lock(&s->lock);
    there = !stream_full(s);
    if (!there) {
        s->on_room = on_room;
        s->on_room_arg = arg;
    }
    pthread_mutex_unlock(&s->lock);
    return there;
}

void http_stream_in_step(struct http_stream *s)
{
    pthread_mutex_lock(&s->lock);
    s->ahead = 1;
    pthread_mutex_unlock(&s->lock);
}

const char *http_stream_cut(struct http_stream *s)
{
    const char *cut;

    pthread_mutex_lock(&s->lock);
    cut = s->cut;
    pthread_mutex_unlock(&s->lock);
    return cut;
}

void http_stream_end(struct http_stream *s, bool whole)
{
    struct http_exchange *x = s->x;
    bool wake;

    pthread_mutex_lock(&s->lock);
    s->ended = true;
    if (!whole) s->broken = true;
    wake = s->reader && (s->hungry || s->broken);
    s->hungry = false;
    s->writer = false;
    stream_let_go(s);
    if (wake) transport_resume(x);
}

/* --- the reader -------------------------------------------------------------------- */

/* Under the lock: take bytes of the first piece. */
static size_t stream_take(struct http_stream *s, uint8_t *out, size_t cap)
{
    struct piece *p = s->first;
    size_t n = p->len - s->pos < cap ? p->len - s->pos : cap;

    memcpy(out, p->data + s->pos, n);
    s->pos += n;
    s->unsent -= n;
    s->taken += n;
    if (s->unsent == 0) budget_share_end(&s->memory);
    if (s->pos == p->len) {
        s->first = p->next;
        if (!s->first) s->end = &s->first;
        s->pos = 0;
        free(p->data);
        free(p);
    }
    return n;
}

ssize_t http_stream_read(struct http_stream *s, void *out, size_t cap)
{
    void (*on_room)(void *arg) = NULL;
    void *arg = NULL;
    size_t n = 0;
    ssize_t result;

    pthread_mutex_lock(&s->lock);
    if (!s->broken)
        while (n < cap && s->first) n += stream_take(s, (uint8_t *)out + n, cap - n);
    if (n > 0)
        result = (ssize_t)n;
    else if (s->broken)
        result = STREAM_BROKEN;
    else
        result = s->ended ? 0 : STREAM_LATER;
    s->hungry = result == STREAM_LATER;
    if (!stream_full(s)) {
        pthread_cond_signal(&s->room);
        on_room = s->on_room;
        arg = s->on_room_arg;
        s->on_room = NULL;
    }
    pthread_mutex_unlock(&s->lock);
    if (on_room) on_room(arg);
    return result;
}

int64_t http_stream_ready(struct http_stream *s, uint64_t done)
{
    int64_t result;

    pthread_mutex_lock(&s->lock);
    if (s->broken)
        result = STREAM_BROKEN;
    else
        result = s->grown > done ? (int64_t)(s->grown - done) : STREAM_LATER;
    s->hungry = result == STREAM_LATER;
    pthread_mutex_unlock(&s->lock);
    return result;
}

void http_stream_ahead(struct http_stream *s, size_t bytes)
{
    pthread_mutex_lock(&s->lock);
    if (bytes < s->ahead) s->ahead = bytes < STREAM_PIECE ? STREAM_PIECE : bytes;
    pthread_mutex_unlock(&s->lock);
}

bool http_stream_broken(struct http_stream *s)
{
    bool broken;

    pthread_mutex_lock(&s->lock);
    broken = s->broken;
    pthread_mutex_unlock(&s->lock);
    return broken;
}

void http_stream_close(struct http_stream *s)
{
    pthread_mutex_lock(&s->lock);
    s->reader = false;
    stream_let_go(s);
}
