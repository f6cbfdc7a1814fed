/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/loader/other_database.h"

#include <fcntl.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "clients/run/common/link_message.h"
#include "core/base/fnv.h"

enum { REPORTS_MAX = 32 };

/* Two threads may overwrite each other's slot, which only repeats a report. */
static bool other_database_is_new(const char *path)
{
    static _Atomic uint64_t reported[REPORTS_MAX];
    const uint64_t hash = fnv_text(FNV_BEGIN, path);
    size_t i = 0;

    while (i < REPORTS_MAX && reported[i] && reported[i] != hash) i++;
    if (i == REPORTS_MAX || reported[i] == hash) return false;
    reported[i] = hash;
    return true;
}

/* It waits for the response, because the launcher must see the file before its change. */
static void other_database_send(const char *link, struct link_message *message)
{
    const struct timeval wait = {.tv_sec = LINK_WAIT_MS / 1000};
    const sa_family_t any_name = AF_UNIX;
    struct sockaddr_un address;
    uint64_t name;

    link_parse(link, &name, message->request.secret);
    const socklen_t len = link_address(&address, name);
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd < 0) return;
    if (!bind(fd, (const void *)&any_name, sizeof any_name) &&
        !connect(fd, (void *)&address, len) &&
        !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) &&
        !setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) &&
        send(fd, message, sizeof message->request + strlen(message->database),
             MSG_NOSIGNAL) > 0)
        (void)recv(fd, &(char){0}, 1, 0);
    close(fd);
}

void other_database_report(const char *link, int fd)
{
    struct link_message message = {.request.version = LINK_VERSION};
    char name[32];

    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, message.database, sizeof message.database - 1) > 0 &&
        other_database_is_new(message.database) &&
        (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDWR)
        other_database_send(link, &message);
}
