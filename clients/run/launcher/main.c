/* SPDX-License-Identifier: MIT */
#include <ctype.h>
#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/launcher/launcher.h"
#include "clients/run/loader/files.h"

/* Appends a file of lib/rqlite-run to one of the dynamic linker's lists. */
static enum err main_add_library(const char *variable, const char *name, struct why *why)
{
    char self[PATH_MAX], library[PATH_MAX + 32], *list;
    const char *others = getenv(variable);

    if (!realpath("/proc/self/exe", self))
        return why_errno(why, "cannot locate rqlite-run");
    snprintf(library, sizeof library, "%s/lib/rqlite-run/%s", dirname(dirname(self)),
             name);
    /* The dynamic linker would only warn about these, and run without the library. */
    if (access(library, R_OK)) return why_errno(why, "cannot read %s", library);
    if (strpbrk(library, " :"))
        return why_set(why, ERR_INVALID,
                       "cannot preload %s: install it at a path without spaces or colons",
                       library);
    /* A launcher may run under another, and two auditors would redirect each other. */
    if (others && strstr(others, library)) return ERR_OK;
    if (asprintf(&list, "%s%s%s", others ? others : "", others ? ":" : "", library) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    int failed = setenv(variable, list, 1);

    free(list);
    return failed ? why_errno(why, "cannot set %s", variable) : ERR_OK;
}

/* The static launcher also runs where its libraries cannot. */
static enum err main_check_glibc(struct why *why)
{
    glob_t found;
    bool has_glibc =
        !glob("/lib{,64}/ld{-linux*,64,}.so.[0-9]", GLOB_BRACE, NULL, &found);

    globfree(&found);
    return has_glibc ? ERR_OK
                     : why_set(why, ERR_UNSUPPORTED,
                               "statement forwarding needs glibc, which this system "
                               "lacks; use --pages");
}

static enum err main_forward(const struct pages_options *options, int *status,
                             struct why *why)
{
    const char *path = config.text[CONFIG_DB];
    const char *replica = config.text[CONFIG_REPLICA];
    const char *report = config.text[CONFIG_REPLICA_REPORT];

    if (main_check_glibc(why) || main_add_library("LD_PRELOAD", FILE_LIBRARY, why) ||
        main_add_library("LD_AUDIT", FILE_LOADER, why) ||
        (replica && replica_check(replica, why)) ||
        (report && read_report_open(report, why)) ||
        database_prepare(path, options->import, why))
        return why->code;
    if (*options->command) *status = supervisor_run(options->command, path);
    return ERR_OK;
}

static const char *main_hint(enum err e)
{
    const char *user = config.text[CONFIG_USER];

    return e == ERR_UNAUTHORIZED && user &&
                   (isblank((unsigned char)*user) ||
                    isblank((unsigned char)user[strlen(user) - 1]))
               ? "; note that the credentials begin or end with a space"
               : "";
}

int main(int argc, char **argv)
{
    static struct options options;
    struct why why;
    int status = 0;
    enum err e = options_parse(&options, argc, argv, &why);

    if (!e)
        e = (options.uses_pages ? pages_main : main_forward)(&options.pages, &status,
                                                             &why);
    if (!e) return status;
    fprintf(stderr, "rqlite-run: %s%s\n", why.text, main_hint(e));
    return EXIT_LAUNCHER;
}
