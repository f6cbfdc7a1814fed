/*
 * The router of tests/e2e/network.py: forwards IPv4 packets between tun devices, with
 * a delay, a rate, a bounded queue and loss for each direction between two hosts.
 *
 * Usage: router SOCKET_FD. Each message on that socket is a command, and gets a reply:
 *
 *   host N               attach the tun device passed with the message; N is the last
 *                        byte of its address
 *   link FROM TO DELAY_NS BITS_PER_S QUEUE_BYTES LOSS CUT IDLE_NS TRANSMITTER
 *   sever FROM TO        drop all further packets of the connections that exist now
 *   count FROM TO        reply with the bytes delivered and the packets dropped
 *
 * The devices use TCP segmentation offload, so a fast link costs one read and one write
 * per 64 KiB. A packet is split only where its size would distort rate or loss.
 */
#include <errno.h>
#include <linux/virtio_net.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define HOSTS        32
#define FLOW_BUCKETS 4096
#define NS_PER_S     1000000000
#define BURST_NS     1000000 /* the longest that one packet may occupy a link */
#define READ_BATCH   64

/* What a tun device reads and writes. The padding aligns the IP header. */
struct frame {
    uint16_t padding;
    struct virtio_net_hdr offload;
    struct iphdr ip;
};
#define FRAME_START offsetof(struct frame, offload)
#define IP_START    offsetof(struct frame, ip)

struct packet {
    struct packet *next;
    int64_t due_ns;
    size_t ip_bytes;
    struct frame frame; /* continues beyond the struct */
};

struct link {
    int64_t delay_ns, bits_per_s, queue_bytes, idle_ns;
    double loss;
    bool cut;
    int64_t *busy_until_ns; /* of its transmitter, which other links may share */
    int64_t severed_ns;
    int64_t delivered_bytes, dropped;
    struct packet *head, *tail;
};

/* A TCP connection, as a stateful firewall sees it. */
struct flow {
    struct flow *next;
    uint64_t key;
    int64_t opened_ns, seen_ns;
};

static struct link links[HOSTS][HOSTS];
static int64_t transmitters[HOSTS * HOSTS];
static struct flow *flows[FLOW_BUCKETS];
static struct pollfd fds[HOSTS]; /* the control socket, then the hosts */
static int fd_count = 1;

static _Noreturn void die(const char *what)
{
    fprintf(stderr, "router: %s: %s\n", what, strerror(errno));
    exit(1);
}

static void *allocate(size_t size)
{
    void *p = malloc(size);
    if (!p) die("malloc");
    return p;
}

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * NS_PER_S + t.tv_nsec;
}

static struct tcphdr *tcp_header(struct frame *f)
{
    return (struct tcphdr *)((char *)f + IP_START + (size_t)f->ip.ihl * 4);
}

static bool firewall_admits(const struct link *link, uint32_t from, uint32_t to,
                            const struct tcphdr *tcp, int64_t now)
{
    uint64_t a = from << 16 | tcp->source, b = to << 16 | tcp->dest;
    uint64_t key = a < b ? a << 32 | b : b << 32 | a;
    struct flow **bucket = &flows[(key * 0x9e3779b97f4a7c15U >> 32) % FLOW_BUCKETS];
    struct flow *flow = *bucket;
    while (flow && flow->key != key) flow = flow->next;
    if (!flow) {
        flow = allocate(sizeof *flow);
        *flow = (struct flow){*bucket, key, now, now};
        *bucket = flow;
    }
    if (tcp->syn && !tcp->ack) flow->opened_ns = flow->seen_ns = now;
    if (flow->opened_ns < link->severed_ns) return false;
    if (link->idle_ns && now - flow->seen_ns > link->idle_ns) return false;
    flow->seen_ns = now;
    return true;
}

/* Takes ownership of the packet. wire_bytes includes the headers of every segment. */
static void enqueue(struct link *link, struct packet *p, size_t wire_bytes, int64_t now)
{
    bool drop = link->loss > 0 && drand48() < link->loss;
    int64_t sent_ns = now;
    if (link->bits_per_s && !drop) {
        double ns_per_byte = 8.0 * NS_PER_S / (double)link->bits_per_s;
        if (*link->busy_until_ns > now) sent_ns = *link->busy_until_ns;
        drop = (double)(sent_ns - now) > (double)link->queue_bytes * ns_per_byte;
        sent_ns += (int64_t)((double)wire_bytes * ns_per_byte);
        if (!drop) *link->busy_until_ns = sent_ns;
    }
    if (drop) {
        link->dropped++;
        free(p);
        return;
    }
    p->next = NULL;
    p->due_ns = sent_ns + link->delay_ns;
    *(link->head ? &link->tail->next : &link->head) = p;
    link->tail = p;
}

static struct packet *packet_new(const struct frame *f, size_t copy, size_t ip_bytes)
{
    struct packet *p = allocate(sizeof *p + ip_bytes);
    memcpy((char *)p + offsetof(struct packet, frame), f, IP_START + copy);
    p->ip_bytes = ip_bytes;
    return p;
}

static void set_ip_length(struct frame *f, size_t ip_bytes)
{
    const uint8_t *bytes = (const uint8_t *)f + IP_START;
    uint32_t sum = 0;
    f->ip.tot_len = htons((uint16_t)ip_bytes);
    f->ip.check = 0;
    for (int i = 0; i < f->ip.ihl * 4; i += 2)
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    while (sum >> 16) sum = (sum & 0xffff) + (sum >> 16);
    f->ip.check = htons((uint16_t)~sum);
}

/* The TCP checksum stays marked as offloaded, so the receiver does not verify it. */
static void enqueue_segments(struct link *link, struct frame *f, size_t ip_bytes,
                             int64_t now)
{
    size_t headers = (size_t)(f->ip.ihl + tcp_header(f)->doff) * 4;
    size_t payload = ip_bytes - headers, mss = f->offload.gso_size, step = payload;
    if (link->loss > 0)
        step = mss;
    else if (link->bits_per_s)
        step = mss * (1 + (size_t)(link->bits_per_s / 8 / (NS_PER_S / BURST_NS)) / mss);
    for (size_t at = 0; at < payload; at += step) {
        size_t n = payload - at < step ? payload - at : step;
        struct packet *p = packet_new(f, headers, headers + n);
        memcpy((char *)p + offsetof(struct packet, frame) + IP_START + headers,
               (char *)f + IP_START + headers + at, n);
        struct tcphdr *tcp = tcp_header(&p->frame);
        tcp->seq = htonl(ntohl(tcp->seq) + (uint32_t)at);
        if (at + n < payload) tcp->fin = tcp->psh = 0;
        if (n <= mss) p->frame.offload.gso_type = VIRTIO_NET_HDR_GSO_NONE;
        set_ip_length(&p->frame, headers + n);
        enqueue(link, p, n + (n + mss - 1) / mss * headers, now);
    }
}

static void route(uint32_t from, struct frame *f, size_t ip_bytes)
{
    uint32_t to = ntohl(f->ip.daddr) & 0xff;
    if (f->ip.version != 4 || to == 0 || to >= (uint32_t)fd_count) return;
    struct link *link = &links[from][to];
    int64_t now = now_ns();
    if (link->cut || (f->ip.protocol == IPPROTO_TCP &&
                      !firewall_admits(link, from, to, tcp_header(f), now)))
        link->dropped++;
    else if (f->offload.gso_type == VIRTIO_NET_HDR_GSO_TCPV4)
        enqueue_segments(link, f, ip_bytes, now);
    else
        enqueue(link, packet_new(f, ip_bytes, ip_bytes), ip_bytes, now);
}

static void receive(uint32_t host, struct frame *buffer)
{
    for (int i = 0; i < READ_BATCH; i++) {
        ssize_t n = read(fds[host].fd, (char *)buffer + FRAME_START,
                         sizeof buffer->offload + IP_MAXPACKET);
        if (n < (ssize_t)(sizeof *buffer - FRAME_START)) return;
        route(host, buffer, (size_t)n - sizeof buffer->offload);
    }
}

/* Delivers the packets that are due. Returns when the next one is, or INT64_MAX. */
static int64_t deliver(void)
{
    int64_t now = now_ns(), next = INT64_MAX;
    for (int from = 1; from < fd_count; from++) {
        for (int to = 1; to < fd_count; to++) {
            struct link *link = &links[from][to];
            while (link->head && link->head->due_ns <= now) {
                struct packet *p = link->head;
                link->head = p->next;
                if (!link->cut && write(fds[to].fd, (char *)&p->frame + FRAME_START,
                                        sizeof p->frame.offload + p->ip_bytes) > 0)
                    link->delivered_bytes += (int64_t)p->ip_bytes;
                else
                    link->dropped++;
                free(p);
            }
            if (link->head && link->head->due_ns < next) next = link->head->due_ns;
        }
    }
    return next;
}

static int64_t next_integer(char **cursor, int64_t limit)
{
    int64_t n = strtoll(*cursor, cursor, 10);
    errno = ERANGE;
    if (n < 0 || n >= limit) die("command");
    return n;
}

static void configure(struct link *link, char *cursor)
{
    link->delay_ns = next_integer(&cursor, INT64_MAX);
    link->bits_per_s = next_integer(&cursor, INT64_MAX);
    link->queue_bytes = next_integer(&cursor, INT64_MAX);
    link->loss = strtod(cursor, &cursor);
    link->cut = next_integer(&cursor, 2);
    link->idle_ns = next_integer(&cursor, INT64_MAX);
    link->busy_until_ns = &transmitters[next_integer(&cursor, (int64_t)HOSTS * HOSTS)];
}

/* Executes one command. Returns false once the control socket is closed. */
static bool control(void)
{
    char text[256] = "";
    _Alignas(struct cmsghdr) char passed[CMSG_SPACE(sizeof(int))] = "";
    struct msghdr message = {.msg_iov = &(struct iovec){text, sizeof text - 1},
                             .msg_iovlen = 1,
                             .msg_control = passed,
                             .msg_controllen = sizeof passed};
    if (recvmsg(fds[0].fd, &message, 0) <= 0) return false;
    char *cursor = text + strcspn(text, " ");
    int64_t from = next_integer(&cursor, HOSTS), to = next_integer(&cursor, HOSTS);
    struct link *link = &links[from][to];
    if (!strncmp(text, "host ", 5)) {
        memcpy(&fds[from].fd, passed + CMSG_LEN(0), sizeof(int));
        fds[from].events = POLLIN;
        fd_count = (int)from + 1;
    } else if (!strncmp(text, "link ", 5)) {
        configure(link, cursor);
    } else if (!strncmp(text, "sever ", 6)) {
        link->severed_ns = now_ns();
    }
    return dprintf(fds[0].fd, "%lld %lld", (long long)link->delivered_bytes,
                   (long long)link->dropped) > 0;
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: router SOCKET_FD\n", stderr);
        return 2;
    }
    srand48(now_ns());
    struct frame *buffer = allocate(sizeof *buffer + IP_MAXPACKET);
    fds[0] = (struct pollfd){.fd = (int)strtol(argv[1], NULL, 10), .events = POLLIN};
    do {
        int64_t next = deliver(), wait = next - now_ns();
        if (wait < 0) wait = 0;
        struct timespec timeout = {wait / NS_PER_S, wait % NS_PER_S};
        if (ppoll(fds, (nfds_t)fd_count, next == INT64_MAX ? NULL : &timeout, NULL) < 0)
            die("ppoll");
        for (int host = 1; host < fd_count; host++)
            if (fds[host].revents) receive((uint32_t)host, buffer);
    } while (!fds[0].revents || control());
    free(buffer);
    return 0;
}
