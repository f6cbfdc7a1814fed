/* SPDX-License-Identifier: MIT */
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

int main(int argc, char **argv)
{
    struct options options = {0};
    struct why why;

    if (options_parse(&options, argc, argv, &why) || main_set_preload(&why) ||
        database_prepare(config.text[CONFIG_DB], options.import, &why)) {
        fprintf(stderr, "rqlite-run: %s\n", why.text);
        return EXIT_LAUNCHER;
    }
    return *options.command ? supervisor_run(options.command, config.text[CONFIG_DB]) : 0;
}
