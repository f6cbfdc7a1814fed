/*
 * A TCP relay on loopback that delays every response, to simulate a round trip.
 *
 * Usage: delay_relay PORT MICROSECONDS, with a listening socket as standard input.
 * Writes block, so it suits only small messages.
 */
#include <err.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { MAX_SOCKETS = 256, MAX_CHUNKS = 256, CHUNK_BYTES = 16384, SECOND_NS = 1000000000 };

struct relay_chunk {
    int64_t due_ns;
    int to;
    ssize_t size;
    char bytes[CHUNK_BYTES];
};

struct relay {
    /* The listener, then each client followed by its connection to the server. */
    struct pollfd sockets[MAX_SOCKETS + 1];
    nfds_t count;
    struct relay_chunk queue[MAX_CHUNKS];
    size_t head, tail;
    int64_t delay_ns;
    uint16_t port;
};

static int64_t relay_now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * SECOND_NS + now.tv_nsec;
}

static void relay_accept(struct relay *r)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(r->port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int pair[] = {accept(STDIN_FILENO, NULL, NULL), socket(AF_INET, SOCK_STREAM, 0)};
    if (r->count > MAX_SOCKETS) errx(1, "too many connections");
    if (pair[0] < 0 || pair[1] < 0 ||
        connect(pair[1], (struct sockaddr *)&to, sizeof to) != 0)
        err(1, "cannot connect");
    for (int i = 0; i < 2; i++) {
        setsockopt(pair[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        r->sockets[r->count++] = (struct pollfd){.fd = pair[i], .events = POLLIN};
    }
}

static void relay_send(const struct relay_chunk *chunk)
{
    if (chunk->size <= 0 ||
        send(chunk->to, chunk->bytes, (size_t)chunk->size, MSG_NOSIGNAL) != chunk->size)
        shutdown(chunk->to, SHUT_RDWR);
}

static void relay_receive(struct relay *r, nfds_t from)
{
    struct relay_chunk *chunk = &r->queue[r->tail % MAX_CHUNKS];
    chunk->size = read(r->sockets[from].fd, chunk->bytes, sizeof chunk->bytes);
    chunk->to = r->sockets[from % 2 ? from + 1 : from - 1].fd;
    chunk->due_ns = relay_now_ns() + r->delay_ns;
    if (chunk->size <= 0)
        r->sockets[from].fd = -1; /* not closed, because queued chunks may name it */
    if (from % 2)
        relay_send(chunk);
    else if (++r->tail - r->head == MAX_CHUNKS)
        errx(1, "too many responses in flight");
}

int main(int argc, char **argv)
{
    static struct relay r;
    if (argc != 3) errx(2, "usage: delay_relay PORT MICROSECONDS");
    r.port = (uint16_t)strtol(argv[1], NULL, 10);
    r.delay_ns = strtol(argv[2], NULL, 10) * 1000;
    r.sockets[r.count++] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    prctl(PR_SET_TIMERSLACK, 1UL);
    for (;;) {
        int64_t wait_ns = 0;
        while (r.head < r.tail &&
               (wait_ns = r.queue[r.head % MAX_CHUNKS].due_ns - relay_now_ns()) <= 0)
            relay_send(&r.queue[r.head++ % MAX_CHUNKS]);
        struct timespec wait = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
        if (ppoll(r.sockets, r.count, wait_ns > 0 ? &wait : NULL, NULL) < 0)
            err(1, "ppoll");
        for (nfds_t i = 1; i < r.count; i++)
            if (r.sockets[i].revents) relay_receive(&r, i);
        if (r.sockets[0].revents) relay_accept(&r);
    }
}
