/* SPDX-License-Identifier: MIT */
#include "core/server/opener.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <signal.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/file_map.h"
#include "core/base/io.h"
#include "core/db/engine/schema_copy.h"

/* The first byte of the child's output. Its exit status is lost if SIGCHLD is ignored. */
enum { OPENED = '+', REFUSED = '-' };
enum { LIMIT_SECONDS = 30 };

/* Returns an error number. */
static int opener_spawn(int input, int output)
{
    char name[] = "rqlited", flag[] = OPENER_FLAG;
    char *argv[] = {name, flag, NULL};
    posix_spawn_file_actions_t actions;
    pid_t child;
    int error = posix_spawn_file_actions_init(&actions);

    if (error) return error;
    error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (!error) error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (!error)
        error = posix_spawn(&child, "/proc/self/exe", &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    while (!error && waitpid(child, NULL, 0) < 0 && errno == EINTR) continue;
    return error;
}

bool opener_run(const void *schema, size_t len, char *report, size_t size)
{
    const int input = memfd_create("schema", MFD_CLOEXEC);
    const int output = memfd_create("report", MFD_CLOEXEC);
    const int error = input >= 0 && output >= 0 && io_write_all(input, 0, schema, len)
                          ? opener_spawn(input, output)
                          : errno;
    char verdict = 0;

    memset(report, 0, size);
    if (error)
        snprintf(report, size, "cannot run /proc/self/exe: %s", strerror(error));
    else if (io_read_all(output, 0, &verdict, 1) != 1 ||
             io_read_all(output, 1, report, size - 1) < 0)
        snprintf(report, size, "it crashed or timed out on this schema");
    if (input >= 0) close(input);
    if (output >= 0) close(output);
    return verdict == OPENED;
}

int opener_main(void)
{
    const off_t len = lseek(STDIN_FILENO, 0, SEEK_END);
    struct file_map schema;
    struct buf indexes;
    struct why why = {.text = "standard input is not a file"};
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    alarm(LIMIT_SECONDS);
    buf_init(&indexes, 0);
    enum err e =
        len > 0 ? file_map_open(&schema, STDIN_FILENO, (size_t)len, &why) : ERR_IO;

    if (!e) {
        e = schema_copy_open(schema.data, (size_t)len, &indexes, &why);
        file_map_close(&schema);
    }
    if (e)
        printf("%c%s", REFUSED, why.text);
    else
        printf("%c%.*s", OPENED, (int)indexes.len,
               indexes.len ? (char *)indexes.data : "");
    buf_fini(&indexes);
    return e != ERR_OK;
}
