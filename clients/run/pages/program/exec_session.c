/* SPDX-License-Identifier: MIT */
/* The child of the guard that runs one command of --exec. All signals are blocked. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/program/exec.h"
#include "clients/run/pages/program/exec_message.h"
#include "clients/run/pages/report.h"

/* The command runs as the launcher's user, whoever has called. */
static bool exec_names_user(const char *variable)
{
    return !strncmp(variable, "HOME=", 5) || !strncmp(variable, "USER=", 5) ||
           !strncmp(variable, "LOGNAME=", 8);
}

/* The caller's variables are added to the program's. */
static _Noreturn void exec_start(struct exec_request *request, const char *end,
                                 const int *streams, const sigset_t *command_mask)
{
    char **command = calloc((size_t)request->n_arguments + 1, sizeof *command);
    char *at = strchr(request->text, 0) + 1;

    setsid();
    for (int i = 0; i < EXEC_STREAMS; i++) dup2(streams[i], i);
    for (uint32_t i = 0; command && i < request->n_arguments && at < end;
         i++, at += strlen(at) + 1)
        command[i] = at;
    if (!command || !*command) _exit(EXIT_LAUNCHER);
    for (; at < end; at += strlen(at) + 1)
        if (!exec_names_user(at)) putenv(at);
    unsetenv("NOTIFY_SOCKET");
    umask(request->umask);
    if (chdir(request->text))
        report("warning: the command runs in the program's directory, and not in %s: %s",
               request->text, strerror(errno));
    /* A service often ignores some, such as SIGPIPE. */
    for (int number = 1; number < SIGRTMIN; number++) signal(number, SIG_DFL);
    child_exec(command, command_mask);
}

/* Signals go to the command's process group, as from a terminal. */
static int exec_supervise(int connection, pid_t command)
{
    struct signalfd_siginfo info;
    sigset_t ended;
    uint32_t number;
    int status;

    sigemptyset(&ended);
    sigaddset(&ended, SIGCHLD);
    struct pollfd ready[2] = {{connection, .events = POLLIN},
                              {signalfd(-1, &ended, SFD_CLOEXEC), .events = POLLIN}};

    for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) != command && child >= 0;) {
        if (child > 0 || poll(ready, 2, -1) < 0 ||
            (ready[1].revents && read(ready[1].fd, &info, sizeof info) > 0))
            continue;
        if (recv(connection, &number, sizeof number, 0) != sizeof number) {
            number = SIGKILL;
            ready[0].fd = -1;
        }
        if (kill(-command, (int)number)) kill(command, (int)number);
    }
    return status;
}

static bool exec_sync(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && !fsync(fd);
}

static void exec_run_session(int connection, const char *directory,
                             const sigset_t *command_mask)
{
    static struct exec_request request;
    struct exec_response response = {0};
    int streams[EXEC_STREAMS];
    ssize_t len =
        exec_receive(connection, &request, sizeof request, streams, EXEC_STREAMS);
    const char *end = (const char *)&request + (len > 0 ? len : 0);

    if (end <= request.text || request.version != EXEC_VERSION || end[-1]) {
        exec_refuse(connection, "the launcher is of another version; nothing was run");
        return;
    }
    pid_t command = child_fork();

    if (command == 0) exec_start(&request, end, streams, command_mask);
    for (int i = 0; i < EXEC_STREAMS; i++) close(streams[i]);
    if (command < 0) {
        exec_refuse(connection, "the launcher cannot start a process; nothing was run");
        return;
    }
    response.status = exec_supervise(connection, command);
    if (directory && !exec_sync(directory))
        exec_refuse(connection, "the command has run, but its files are not replicated; "
                                "see the launcher's log");
    else
        exec_send(connection, &response, sizeof response, NULL, 0);
}

pid_t exec_serve(int socket, const char *directory, const sigset_t *command_mask)
{
    int connection;
    char byte;

    if (exec_receive(socket, &byte, 1, &connection, 1) <= 0) return -1;
    pid_t session = child_fork();

    if (session == 0) {
        close(socket);
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        exec_run_session(connection, directory, command_mask);
        close(connection);
        while (wait(NULL) > 0) continue;
        _exit(0);
    }
    if (session < 0)
        exec_refuse(connection, "the launcher cannot start a process; nothing was run");
    close(connection);
    return session < 0 ? 0 : session;
}
