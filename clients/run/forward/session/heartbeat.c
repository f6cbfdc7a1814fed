/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/heartbeat.h"

#include <poll.h>
#include <stdio.h>

#include "clients/run/common/nodes.h"
#include "clients/run/forward/session/background.h"
#include "core/base/clock.h"

enum { INTERVAL_MS = 300, TICK_MS = 100, LINGER_MS = 2000 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static TAILQ_HEAD(, heartbeat) queue = TAILQ_HEAD_INITIALIZER(queue); /* by due time */
static bool running;
static uint64_t last_due_ms;

static void heartbeat_lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void heartbeat_unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

static void heartbeat_after_fork(void)
{
    for (struct heartbeat *beat = TAILQ_FIRST(&queue); beat;
         beat = TAILQ_NEXT(beat, link))
        beat->state = NULL;
    TAILQ_INIT(&queue);
    running = false;
    heartbeat_unlock();
}

__attribute__((constructor)) static void heartbeat_init(void)
{
    pthread_atfork(heartbeat_lock, heartbeat_unlock, heartbeat_after_fork);
}

static void heartbeat_schedule(struct heartbeat *beat)
{
    beat->due_ms = last_due_ms = clock_real_ms() + INTERVAL_MS;
    TAILQ_INSERT_TAIL(&queue, beat, link);
}

/* If the transaction is lost, its next statement finds that out. */
static void heartbeat_send(const struct buf *state, char *connection_id,
                           uint64_t snapshot_index)
{
    Pb__RunRequest request = PB__RUN_REQUEST__INIT;

    request.heartbeat = true;
    request.snapshot_index = snapshot_index;
    if (snapshot_index) {
        request.connection_id = connection_id;
        request.serial = 1; /* required with an ID; a heartbeat is never repeated */
    }
    request.state = (ProtobufCBinaryData){state->len, state->data};
    nodes_call(&(struct call){.method = CHANNEL_METHOD("Run"),
                              .request = &request.base,
                              .response_type = &pb__response__descriptor});
}

static void *heartbeat_run(void *unused)
{
    heartbeat_lock();
    while (!TAILQ_EMPTY(&queue) || clock_real_ms() < last_due_ms + LINGER_MS) {
        struct heartbeat *beat = TAILQ_FIRST(&queue);
        struct buf state = {0};
        char id[64] = "";
        uint64_t snapshot_index = 0;

        if (beat && beat->due_ms <= clock_real_ms()) {
            buf_append(&state, beat->state->data, beat->state->len);
            snprintf(id, sizeof id, "%s", beat->connection_id);
            snapshot_index = beat->snapshot_index;
            TAILQ_REMOVE(&queue, beat, link);
            heartbeat_schedule(beat);
        }
        heartbeat_unlock();
        if (state.len)
            heartbeat_send(&state, id, snapshot_index);
        else
            poll(NULL, 0, TICK_MS);
        buf_fini(&state);
        heartbeat_lock();
    }
    running = false;
    heartbeat_unlock();
    return unused;
}

void heartbeat_start(struct heartbeat *beat, const struct buf *state,
                     const char *connection_id, uint64_t snapshot_index)
{
    heartbeat_lock();
    beat->state = state;
    beat->connection_id = connection_id;
    beat->snapshot_index = snapshot_index;
    heartbeat_schedule(beat);
    if (!running) running = background_start(heartbeat_run);
    heartbeat_unlock();
}

void heartbeat_stop(struct heartbeat *beat)
{
    if (!beat->state) return;
    heartbeat_lock();
    TAILQ_REMOVE(&queue, beat, link);
    beat->state = NULL;
    heartbeat_unlock();
}
