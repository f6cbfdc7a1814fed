/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program/workdir.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/report.h"

static char original[PATH_MAX]; /* empty if no path led to it */

static bool workdir_is_same(const char *a, const char *b)
{
    struct stat first, second;

    return !stat(a, &first) && !stat(b, &second) && outside_is_same_file(&first, &second);
}

void workdir_record(void)
{
    if (!getcwd(original, sizeof original) || !workdir_is_same(original, "."))
        *original = 0;
}

bool workdir_refresh(void)
{
    return !*original || workdir_is_same(original, ".") || !chdir(original);
}

/* Does the relative path that once led to this directory now lead to another? */
static bool workdir_leads_astray(const char *directory)
{
    char relative[3 * PATH_MAX] = ".", *base = strdupa(original);
    size_t len = 1;

    for (; base[1] && !pages_is_inside(directory, base); base = dirname(base))
        len += (size_t)snprintf(relative + len, sizeof relative - len, "/..");
    snprintf(relative + len, sizeof relative - len, "/%s", directory + strlen(base));
    return !access(relative, F_OK) && !workdir_is_same(relative, directory);
}

enum err workdir_enter(const struct pages_options *options, struct why *why)
{
    if (workdir_refresh()) return ERR_OK;
    const char *directory = options->directory.path, *reason = strerror(errno);
    bool matters = directory && (pages_is_inside(original, directory) ||
                                 workdir_leads_astray(directory));

    for (size_t i = 0; !matters && i < options->n_paths; i++) {
        char path[PATH_MAX];

        snprintf(path, sizeof path, "%s", options->paths[i]);
        matters = workdir_leads_astray(dirname(path));
    }
    if (matters)
        return why_set(why, ERR_NOT_FOUND,
                       "cannot enter the working directory %s: %s; the program was not "
                       "started; start rqlite-run in a directory that exists",
                       original, reason);
    report("warning: cannot enter the working directory %s again: %s", original, reason);
    return ERR_OK;
}
