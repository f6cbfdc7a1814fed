/* SPDX-License-Identifier: MIT */
#include <ctype.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/launcher/launcher.h"

static enum err main_set_preload(struct why *why)
{
    char self[PATH_MAX], library[PATH_MAX + 32], *list;
    const char *others = getenv("LD_PRELOAD");

    if (!realpath("/proc/self/exe", self))
        return why_errno(why, "cannot locate rqlite-run");
    snprintf(library, sizeof library, "%s/lib/rqlite-run/preload.so.0",
             dirname(dirname(self)));
    /* The dynamic linker would only warn about these, and run without the library. */
    if (access(library, R_OK)) return why_errno(why, "cannot read %s", library);
    if (strpbrk(library, " :"))
        return why_set(why, ERR_INVALID,
                       "cannot preload %s: install it at a path without spaces or colons",
                       library);
    if (asprintf(&list, "%s%s%s", others ? others : "", others ? ":" : "", library) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    int failed = setenv("LD_PRELOAD", list, 1);

    free(list);
    return failed ? why_errno(why, "cannot set LD_PRELOAD") : ERR_OK;
}

static enum err main_forward(const struct pages_options *options, int *status,
                             struct why *why)
{
    const char *path = config.text[CONFIG_DB];

    if (main_set_preload(why) || database_prepare(path, options->import, why))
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
