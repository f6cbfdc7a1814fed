/* SPDX-License-Identifier: MIT */
/* The two ends of the socket of --exec. The guard's part is in exec_session.c. */
#include "clients/run/pages/program/exec.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/program/exec_message.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/report.h"

enum { BACKLOG = 16, RETRY_MS = 100 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static int listener = -1, guard = -1;

struct exec_address {
    char lock[PATH_MAX + 8]; /* the launcher's lock, whose inode names the socket */
    uid_t owner;
    struct sockaddr_un name;
    socklen_t len;
};

static bool exec_find_address(const struct pages_options *options,
                              struct exec_address *out)
{
    struct stat info;

    if (options->directory.state)
        snprintf(out->lock, sizeof out->lock, "%s", options->directory.state);
    else
        snprintf(out->lock, sizeof out->lock, "%s-rqlite", options->paths[0]);
    if (stat(out->lock, &info)) return false;
    out->owner = info.st_uid;
    out->name = (struct sockaddr_un){.sun_family = AF_UNIX};
    out->len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1) +
               (socklen_t)snprintf(out->name.sun_path + 1, sizeof out->name.sun_path - 1,
                                   "rqlite-run/%jx/%jx", (uintmax_t)info.st_dev,
                                   (uintmax_t)info.st_ino);
    return true;
}

static bool exec_peer_is(int connection, uid_t user)
{
    struct ucred peer;

    return !getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer,
                       &(socklen_t){sizeof peer}) &&
           (peer.uid == 0 || peer.uid == user);
}

static void exec_pass_on(int connection)
{
    struct monitor_state state = monitor_read();
    struct why reason;

    pthread_mutex_lock(&mutex);
    bool is_permitted = exec_peer_is(connection, geteuid());
    bool is_passed =
        is_permitted && guard >= 0 && exec_send(guard, "", 1, &connection, 1);

    pthread_mutex_unlock(&mutex);
    if (is_passed) return;
    if (!is_permitted)
        why_set(&reason, ERR_UNAUTHORIZED,
                "only root and the launcher's user %u may use --exec", geteuid());
    else if (*state.owner)
        why_set(&reason, ERR_BUSY, "this host is a standby; the owner of %s is %s",
                state.application, state.owner);
    else
        why_set(&reason, ERR_BUSY,
                "%s has no owner whose program is running; retry shortly",
                state.application);
    exec_refuse(connection, reason.text);
}

static void *exec_accept(void *unused)
{
    for (;;) {
        int connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

        if (connection < 0) {
            poll(NULL, 0, RETRY_MS);
            continue;
        }
        exec_pass_on(connection);
        close(connection);
    }
    return unused;
}

void exec_listen(const struct pages_options *options)
{
    struct exec_address address;
    pthread_t thread;

    if (exec_find_address(options, &address) &&
        (listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)) >= 0 &&
        !bind(listener, (struct sockaddr *)&address.name, address.len) &&
        !listen(listener, BACKLOG) && child_start_thread(&thread, exec_accept, NULL))
        pthread_detach(thread);
    else
        report("warning: --exec will not work: cannot listen for it: %s",
               strerror(errno));
}

void exec_set_guard(int socket)
{
    pthread_mutex_lock(&mutex);
    if (guard >= 0) close(guard);
    guard = socket;
    pthread_mutex_unlock(&mutex);
}

static bool exec_append(struct exec_request *request, size_t *len, const char *text)
{
    size_t size = strlen(text) + 1;

    if (size > sizeof request->text - *len) return false;
    memcpy(request->text + *len, text, size);
    *len += size;
    return true;
}

static enum err exec_send_request(int connection, char **command, struct why *why)
{
    static struct exec_request request = {.version = EXEC_VERSION};
    char directory[PATH_MAX];
    size_t len = 0;
    bool fits =
        exec_append(&request, &len, getcwd(directory, sizeof directory) ? directory : "");

    umask(request.umask = umask(0));
    for (; *command; request.n_arguments++)
        fits &= exec_append(&request, &len, *command++);
    for (char **variable = environ; *variable; variable++)
        fits &= exec_append(&request, &len, *variable);
    if (!fits)
        return why_set(why, ERR_TOO_BIG,
                       "the command and the environment are too long for --exec");
    /* A refusal may already have closed the connection. */
    return exec_send(connection, &request, offsetof(struct exec_request, text) + len,
                     (int[]){STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}, EXEC_STREAMS) ||
                   errno == EPIPE || errno == ECONNRESET
               ? ERR_OK
               : why_errno(why, "cannot pass the command to the launcher");
}

/* A blocked signal is delivered even if it is ignored, as SIGHUP is under nohup. */
static void exec_block_signals(sigset_t *signals)
{
    struct sigaction action;

    sigfillset(signals);
    for (int number = 1; number < NSIG; number++)
        if (!sigaction(number, NULL, &action) && action.sa_handler == SIG_IGN)
            sigdelset(signals, number);
    sigprocmask(SIG_SETMASK, signals, NULL);
}

/* The kernel would discard SIGTSTP for the command, whose process group is orphaned. */
static void exec_forward(int connection, uint32_t number)
{
    if (number == SIGTSTP) number = SIGSTOP;
    exec_send(connection, &number, sizeof number, NULL, 0);
    if (number == SIGSTOP) raise(SIGSTOP);
}

static enum err exec_await(int connection, const sigset_t *signals, int *status,
                           struct why *why)
{
    struct exec_response response;
    struct signalfd_siginfo info;
    struct pollfd ready[2] = {{connection, .events = POLLIN},
                              {signalfd(-1, signals, SFD_CLOEXEC), .events = POLLIN}};

    while (poll(ready, 2, -1) < 0 || !ready[0].revents)
        if (ready[1].revents && read(ready[1].fd, &info, sizeof info) > 0)
            exec_forward(connection, info.ssi_signo);
    ssize_t len = recv(connection, &response, sizeof response, 0);

    /* That error only says that the launcher has not read the request. */
    if (len < 0 && errno == ECONNRESET)
        len = recv(connection, &response, sizeof response, 0);
    if (len != sizeof response)
        return why_set(
            why, ERR_CLOSED,
            "the command was killed, because the owner's program has ended; its "
            "commits so far are replicated");
    if (*response.refusal)
        return why_set(why, ERR_BUSY, "%.*s", (int)sizeof response.refusal,
                       response.refusal);
    *status = child_exit_status(response.status);
    return ERR_OK;
}

enum err exec_call(const struct pages_options *options, int *status, struct why *why)
{
    struct exec_address address;
    sigset_t signals;

    /* Otherwise the connection would take a closed stream's place, and reach the command. */
    for (int stream = 0; stream < EXEC_STREAMS; stream++)
        if (fcntl(stream, F_GETFD) < 0 && open("/dev/null", O_RDWR) < 0)
            return why_errno(why, "cannot open /dev/null");
    int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    enum err e = ERR_OK;

    if (connection < 0) return why_errno(why, "cannot create a socket");
    if (!exec_find_address(options, &address) ||
        connect(connection, (struct sockaddr *)&address.name, address.len))
        e = errno == EACCES
                ? why_errno(why, "cannot examine %s", address.lock)
                : why_set(
                      why, ERR_NOT_FOUND,
                      "no rqlite-run on this host uses %s; "
                      "nothing was run; give --exec "
                      "the running launcher's --state if it has one, as under systemd, "
                      "and otherwise its --dir or first --db",
                      address.lock);
    else if (!exec_peer_is(connection, address.owner) &&
             !exec_peer_is(connection, geteuid()))
        e = why_set(
            why, ERR_UNAUTHORIZED,
            "the process that listens for --exec does not belong to the owner of %s",
            address.lock);
    if (!e) exec_block_signals(&signals);
    if (!e) e = exec_send_request(connection, options->command, why);
    if (!e) e = exec_await(connection, &signals, status, why);
    close(connection);
    return e;
}
