/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/preflight.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/pages/program/workdir.h"
#include "clients/run/pages/report.h"

enum { SCRIPT_LINE_BYTES = 256, INTERPRETERS_MAX = 5 };

/* Returns an errno value. */
static int preflight_executable(const char *path)
{
    struct stat info;

    if (stat(path, &info) || faccessat(AT_FDCWD, path, X_OK, AT_EACCESS)) return errno;
    return S_ISREG(info.st_mode) ? 0 : EACCES;
}

static bool preflight_read_loader(int fd, char out[PATH_MAX])
{
    ElfW(Ehdr) file;
    ElfW(Phdr) segment;

    if (pread(fd, &file, sizeof file, 0) != sizeof file ||
        memcmp(file.e_ident, ELFMAG, SELFMAG) != 0 || file.e_phentsize != sizeof segment)
        return false;
    for (size_t i = 0; i < file.e_phnum; i++) {
        if (pread(fd, &segment, sizeof segment,
                  (off_t)(file.e_phoff + i * sizeof segment)) != sizeof segment)
            return false;
        if (segment.p_type == PT_INTERP)
            return pread(fd, out, PATH_MAX - 1, (off_t)segment.p_offset) > 0 &&
                   *out == '/';
    }
    return false;
}

/* The program that runs this file: that of its #! line, or its dynamic loader. Sets
 * *is_searched if it is one that env(1) looks up. */
static bool preflight_read_interpreter(const char *path, char out[PATH_MAX],
                                       bool *is_searched)
{
    char line[SCRIPT_LINE_BYTES + 1] = "", *rest;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    memset(out, 0, PATH_MAX);
    *is_searched = false;
    if (fd < 0) return false;
    bool is_script = read(fd, line, SCRIPT_LINE_BYTES) > 2 && !strncmp(line, "#!", 2);
    bool has_loader = !is_script && preflight_read_loader(fd, out);

    close(fd);
    if (!is_script) return has_loader;
    char *end = strchrnul(line, '\n');

    while (end[-1] == ' ' || end[-1] == '\t') end--;
    *end = 0;
    /* The kernel passes the rest of the line as one argument. */
    const char *program = strtok_r(line + 2, " \t", &rest);
    const char *argument = program && *rest ? rest + strspn(rest, " \t") : NULL;

    *is_searched = argument && !strcmp(basename(program), "env") && *argument != '-' &&
                   !strchr(argument, '=');
    if (program) snprintf(out, PATH_MAX, "%s", *is_searched ? argument : program);
    return program;
}

/* Would execve() find the interpreters of this executable file? */
static bool preflight_has_interpreters(const char *file)
{
    char path[PATH_MAX], interpreter[PATH_MAX];
    bool is_searched;

    snprintf(path, sizeof path, "%s", file);
    for (int depth = 0; depth < INTERPRETERS_MAX; depth++) {
        if (!preflight_read_interpreter(path, interpreter, &is_searched) || is_searched)
            break;
        if (preflight_executable(interpreter)) return false;
        memcpy(path, interpreter, sizeof path);
    }
    return true;
}

/* Searches as execvp() does, which skips a file that lacks its interpreter. Finds the first
 * such file if there is no other. Returns an errno value. */
static int preflight_find(const char *name, char out[PATH_MAX])
{
    const char *directories = getenv("PATH");
    char *rest = strdupa(directories ? directories : "/bin:/usr/bin"), path[PATH_MAX];
    int failure = ENOENT;

    snprintf(out, PATH_MAX, "%s", name);
    if (!*name || strchr(name, '/')) return preflight_executable(name);
    for (const char *directory; (directory = strsep(&rest, ":"));) {
        snprintf(path, sizeof path, "%s/%s", *directory ? directory : ".", name);
        int error = preflight_executable(path);
        bool runs = !error && preflight_has_interpreters(path);

        if (runs || (!error && failure)) memcpy(out, path, PATH_MAX);
        if (runs) return 0;
        if (failure && (!error || error == EACCES)) failure = error;
    }
    return failure;
}

static void preflight_warn_of_privileges(const char *path)
{
    struct stat info;

    if (geteuid() == 0 || stat(path, &info)) return;
    if (getxattr(path, "security.capability", NULL, 0) > 0)
        report(
            "warning: %s runs without its file capabilities; give them to rqlite-run as "
            "ambient capabilities, or start it as root",
            path);
    if ((info.st_mode & S_ISUID && info.st_uid != geteuid()) ||
        (info.st_mode & S_ISGID && info.st_gid != getegid()))
        report(
            "warning: %s is setuid or setgid, which has no effect under --pages; start "
            "rqlite-run as the user that the program needs",
            path);
}

static void preflight_warn_of_init(const char *path)
{
    char real[PATH_MAX];
    const char *name = realpath(path, real) ? basename(real) : "";

    if (getpid() == 1 && (!strcmp(name, "init") || !strcmp(name, "systemd")))
        report(
            "warning: %s may need to be process 1, which rqlite-run is; if it fails, let "
            "it start rqlite-run as the application's service",
            path);
}

/* A standby gets such a command only from the cluster. */
static bool preflight_is_replicated(const struct pages_options *options)
{
    char path[PATH_MAX];

    return options->directory.path && strchr(*options->command, '/') &&
           placeholder_resolve(*options->command, path) &&
           pages_is_inside(path, options->directory.path);
}

int preflight_command(const struct pages_options *options, struct why *why)
{
    static bool has_passed; /* so it has given its warnings */
    const char *command = *options->command;
    char path[PATH_MAX], interpreter[PATH_MAX] = "";
    bool is_searched;

    workdir_refresh();
    if (!command || preflight_is_replicated(options)) return 0;
    char files[INTERPRETERS_MAX][PATH_MAX];
    int error = preflight_find(command, path), n_files = 0;

    while (!error && n_files < INTERPRETERS_MAX) {
        memcpy(files[n_files++], path, sizeof path);
        if (!preflight_read_interpreter(path, interpreter, &is_searched)) break;
        memcpy(path, interpreter, sizeof path);
        error =
            is_searched ? preflight_find(interpreter, path) : preflight_executable(path);
    }
    if (error) {
        why_set(why, ERR_NOT_FOUND, "%s: %s%s%s", command, strerror(error),
                *interpreter ? ": its interpreter " : "", interpreter);
        return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN;
    }
    if (!has_passed) preflight_warn_of_init(files[0]);
    for (int i = 0; !has_passed && i < n_files; i++)
        preflight_warn_of_privileges(files[i]);
    has_passed = true;
    return 0;
}

enum err preflight_database(const char *path, struct why *why)
{
    struct statx info;

    if (statx(AT_FDCWD, path, 0, 0, &info) ||
        !(info.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "%s is mounted as a single file, which a restart or a takeover cannot "
                   "replace; the program was not started; mount its directory instead",
                   path);
}
