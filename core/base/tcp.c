/* SPDX-License-Identifier: MIT */
#include "core/base/tcp.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>

enum { KEEPALIVE_PROBES = 9 };

static void tcp_set(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value);
}

void tcp_configure(int fd)
{
    tcp_set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPIDLE, TCP_KEEPALIVE_S);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPINTVL, TCP_KEEPALIVE_S);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    tcp_set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
}

uint64_t tcp_unacknowledged(int fd)
{
    int bytes = 0;

    return ioctl(fd, TIOCOUTQ, &bytes) == 0 ? (uint64_t)bytes : 0;
}

static bool tcp_read_info(int fd, struct tcp_info *info)
{
    socklen_t len = sizeof *info;

    *info = (struct tcp_info){0};
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, &len) == 0;
}

static uint32_t tcp_silence_of(const struct tcp_info *info)
{
    return MIN(info->tcpi_last_data_recv, info->tcpi_last_ack_recv);
}

uint32_t tcp_silence_ms(int fd)
{
    struct tcp_info info;

    return tcp_read_info(fd, &info) ? tcp_silence_of(&info) : UINT32_MAX;
}

uint32_t tcp_round_trip_ms(int fd)
{
    struct tcp_info info;

    return tcp_read_info(fd, &info) ? MIN(info.tcpi_min_rtt, info.tcpi_rtt) / 1000 : 0;
}

bool tcp_is_abandoned(int fd, uint64_t limit_ms)
{
    struct tcp_info info;

    /* The response to one attempt may be on its way. */
    return tcp_read_info(fd, &info) && MAX(info.tcpi_retransmits, info.tcpi_probes) > 1 &&
           tcp_silence_of(&info) >= limit_ms;
}

bool tcp_is_reset(int fd)
{
    struct pollfd p = {.fd = fd};

    return poll(&p, 1, 0) == 1 && (p.revents & (POLLERR | POLLHUP));
}
