/* SPDX-License-Identifier: MIT */
#include "cli/terminal/streams.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/terminal/cancel.h"
#include "cli/words.h"

/* Is the call to be made again, as it only was too early?  Ctrl-C ends the waiting. */
static bool streams_is_ready_now(int fd, short events)
{
    struct pollfd fds[2] = {{.fd = fd, .events = events},
                            {.fd = cancel_fd(), .events = POLLIN}};

    if (errno != EAGAIN && errno != EINTR) return false;
    while (!cancel_wished())
        if (poll(fds, 2, -1) > 0 && fds[0].revents) return true;
    errno = EINTR;
    return false;
}

static ssize_t streams_on_read(void *fd, char *out, size_t size)
{
    ssize_t n;

    do n = read((int)(intptr_t)fd, out, size);
    while (n < 0 && streams_is_ready_now((int)(intptr_t)fd, POLLIN));
    return n;
}

static ssize_t streams_on_write(void *fd, const char *data, size_t size)
{
    size_t done = 0;

    while (done < size) {
        ssize_t n = write((int)(intptr_t)fd, data + done, size - done);

        if (n >= 0)
            done += (size_t)n;
        else if (!streams_is_ready_now((int)(intptr_t)fd, POLLOUT))
            break;
    }
    return (ssize_t)done;
}

/* May it be too early?  Of files it never is, and they can go back, which a script needs. */
static bool streams_may_wait(int fd)
{
    struct stat at;

    return !isatty(fd) && fstat(fd, &at) == 0 && !S_ISREG(at.st_mode) &&
           !S_ISDIR(at.st_mode);
}

bool streams_has_more(int wait_ms)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};

    return stdin->_IO_read_ptr < stdin->_IO_read_end || poll(&in, 1, wait_ms) != 0;
}

enum err streams_open(const char *file, struct why *why)
{
    const cookie_io_functions_t reading = {.read = streams_on_read},
                                writing = {.write = streams_on_write};
    FILE *in = stdin, *out = stdout;
    char words[WORDS_ERRNO_MAX];

    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) < 0)
            return why_errno(why, "open /dev/null");
    if (*file && !freopen(file, "re", stdin))
        return why_set(why, ERR_INVALID, "open %s: %s", file, words_errno(errno, words));
    /* In glibc they are variables like any others. */
    if (streams_may_wait(STDIN_FILENO))
        in = fopencookie((void *)STDIN_FILENO, "r", reading);
    if (streams_may_wait(STDOUT_FILENO))
        out = fopencookie((void *)STDOUT_FILENO, "w", writing);
    if (!in || !out) return why_set(why, ERR_NOMEM, "out of memory");
    stdin = in;
    stdout = out;
    return ERR_OK;
}
