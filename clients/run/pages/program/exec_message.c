/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program/exec_message.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

struct exec_control {
    _Alignas(struct cmsghdr) char bytes[CMSG_SPACE(EXEC_STREAMS * sizeof(int))];
};

bool exec_send(int socket, const void *data, size_t len, const int *fds, size_t n_fds)
{
    struct exec_control control = {{0}};
    struct cmsghdr *header = (struct cmsghdr *)control.bytes;
    struct iovec part = {(void *)data, len};
    struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1};

    if (n_fds) {
        message.msg_control = control.bytes;
        message.msg_controllen = CMSG_SPACE(n_fds * sizeof *fds);
        *header = (struct cmsghdr){CMSG_LEN(n_fds * sizeof *fds), SOL_SOCKET, SCM_RIGHTS};
        memcpy(CMSG_DATA(header), fds, n_fds * sizeof *fds);
    }
    return sendmsg(socket, &message, MSG_NOSIGNAL) == (ssize_t)len;
}

ssize_t exec_receive(int socket, void *out, size_t capacity, int *fds, size_t n_fds)
{
    struct exec_control control;
    struct iovec part = {out, capacity};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = control.bytes,
                             .msg_controllen = sizeof control.bytes};
    ssize_t len = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    struct cmsghdr *header = len > 0 ? CMSG_FIRSTHDR(&message) : NULL;

    if (!header || header->cmsg_len != CMSG_LEN(n_fds * sizeof *fds))
        return len > 0 ? 0 : len;
    memcpy(fds, CMSG_DATA(header), n_fds * sizeof *fds);
    return len;
}

void exec_refuse(int socket, const char *reason)
{
    struct exec_response response = {0};

    snprintf(response.refusal, sizeof response.refusal, "%s", reason);
    exec_send(socket, &response, sizeof response, NULL, 0);
}
