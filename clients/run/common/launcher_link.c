/* SPDX-License-Identifier: MIT */
#include "clients/run/common/launcher_link.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/common/config.h"
#include "clients/run/common/known_cluster.h"
#include "clients/run/common/link_message.h"
#include "clients/run/common/outside_databases.h"
#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/base/rand.h"

enum { REFRESH_MS = 1000, SILENT_REFRESH_MS = 60000 };

struct link_response {
    struct lineage newest;
    bool is_same_user;
    char user[CREDENTIALS_BYTES]; /* empty without --user-file */
    struct lineage_rivals
        rivals; /* optional, so that the library may be upgraded under a launcher */
};

static struct {
    uint64_t name, secret[2]; /* 0 without a launcher */
    int fd;                   /* in the launcher, as the next */
    credentials_source *user_file;
    _Atomic uint64_t next_refresh_ms; /* in the application, as the next */
    atomic_bool is_same_user;
} served, parent;

static uint64_t link_first_user(void)
{
    return fnv_text(FNV_BEGIN, config.authorization ? config.authorization : "");
}

/* --- the launcher ------------------------------------------------------------------- */

static void link_respond(const struct link_request *in, struct link_response *out)
{
    known_cluster_note(in->newest);
    out->newest = known_cluster_get();
    out->rivals = known_cluster_rivals();
    out->is_same_user = in->first_user == link_first_user();
    if (!out->is_same_user || !served.user_file) return;
    if (!in->was_refused || !served.user_file(out->user))
        snprintf(out->user, sizeof out->user, "%s", credentials_current()->user);
}

static void *link_run(void *unused)
{
    for (;;) {
        struct link_message message = {0};
        const struct link_request *in = &message.request;
        struct link_response out;
        struct sockaddr_un from;
        socklen_t from_len = sizeof from;
        ssize_t n = recvfrom(served.fd, &message, sizeof *in + PATH_MAX - 1, 0,
                             (void *)&from, &from_len);

        if (n < 0 && errno != EINTR) return unused;
        if (n < (ssize_t)sizeof *in || in->version != LINK_VERSION ||
            ((in->secret[0] ^ served.secret[0]) | (in->secret[1] ^ served.secret[1])))
            continue;
        if (*message.database) outside_databases_note(message.database, true);
        memset(&out, 0, sizeof out);
        link_respond(in, &out);
        sendto(served.fd, &out, sizeof out, MSG_DONTWAIT, (void *)&from, from_len);
    }
}

void launcher_link_serve(credentials_source *user_file)
{
    struct sockaddr_un address;
    pthread_t thread;
    char value[64];

    unsetenv(LAUNCHER_LINK_VARIABLE); /* of a launcher above this one */
    served.name = rand_entropy() | 1;
    served.secret[0] = rand_entropy();
    served.secret[1] = rand_entropy();
    served.user_file = user_file;
    served.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t len = link_address(&address, served.name);

    if (served.fd < 0 || bind(served.fd, (void *)&address, len) ||
        !child_start_thread(&thread, link_run, NULL))
        return;
    pthread_detach(thread);
    snprintf(value, sizeof value, "%" PRIx64 "-%" PRIx64 "-%" PRIx64, served.name,
             served.secret[0], served.secret[1]);
    setenv(LAUNCHER_LINK_VARIABLE, value, 1);
}

/* --- the application ---------------------------------------------------------------- */

static bool link_await(int fd)
{
    const uint64_t until_ms = clock_real_ms() + LINK_WAIT_MS;

    for (uint64_t now_ms; (now_ms = clock_real_ms()) < until_ms;)
        if (poll(&(struct pollfd){fd, POLLIN, 0}, 1, (int)(until_ms - now_ms)) > 0)
            return true;
    return false;
}

static bool link_exchange(bool was_refused, const char *database,
                          struct link_response *out)
{
    const struct link_request request = {LINK_VERSION,
                                         {parent.secret[0], parent.secret[1]},
                                         link_first_user(),
                                         was_refused,
                                         known_cluster_get()};
    const struct timeval wait = {.tv_sec =
                                     LINK_WAIT_MS / 1000}; /* for a place in its queue */
    struct iovec parts[] = {{(void *)&request, sizeof request},
                            {(void *)database, strlen(database)}};
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    const sa_family_t any_name = AF_UNIX;
    struct sockaddr_un address;
    socklen_t len = link_address(&address, parent.name);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool ok = fd >= 0 && !bind(fd, (const void *)&any_name, sizeof any_name) &&
              !connect(fd, (void *)&address, len) &&
              !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) &&
              sendmsg(fd, &message, MSG_NOSIGNAL) > 0 && link_await(fd) &&
              recv(fd, out, sizeof *out, MSG_DONTWAIT) >=
                  (ssize_t)offsetof(struct link_response, rivals);

    if (fd >= 0) close(fd);
    if (!*database)
        parent.next_refresh_ms = clock_real_ms() + (ok ? REFRESH_MS : SILENT_REFRESH_MS);
    if (ok) out->user[sizeof out->user - 1] = 0;
    return ok;
}

static bool link_fetch_user(char user[CREDENTIALS_BYTES])
{
    struct link_response response;

    if (!link_exchange(true, "", &response)) return false;
    memcpy(user, response.user, sizeof response.user);
    return true;
}

static void link_report_cluster(void)
{
    struct link_response response;

    (void)link_exchange(false, "", &response);
}

void launcher_link_report_database(const char *path)
{
    static _Atomic uint64_t last;
    static atomic_bool is_silent;
    const uint64_t hash = fnv_text(FNV_BEGIN, path);
    struct link_response response;

    if (parent.name && !is_silent && atomic_exchange(&last, hash) != hash)
        is_silent = !link_exchange(false, path, &response);
}

void launcher_link_open(const char *value)
{
    if (!value) return;
    link_parse(value, &parent.name, parent.secret);
    credentials_set_source(link_fetch_user);
    known_cluster_observe(link_report_cluster);
}

/* Not inlined, because the application's threads may have small stacks. */
__attribute__((noinline)) static void link_refresh(void)
{
    struct link_response response = {0};

    if (!link_exchange(false, "", &response)) return;
    known_cluster_adopt(response.newest);
    known_cluster_add_rivals(&response.rivals);
    /* The environment's may have been replaced long ago. */
    if (!parent.is_same_user) credentials_adopt(response.user);
    parent.is_same_user = response.is_same_user;
}

bool launcher_link_refresh(void)
{
    if (parent.name && clock_real_ms() >= parent.next_refresh_ms) link_refresh();
    return parent.is_same_user;
}
