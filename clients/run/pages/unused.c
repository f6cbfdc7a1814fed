/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/unused.h"

#include <fcntl.h>
#include <unistd.h>

#include "clients/run/pages/report.h"

/* A --db file that the program does not seem to use, or NULL. */
static const char *unused_find(const struct unused *unused,
                               const struct commit_group *group)
{
    for (size_t i = 0; i < group->n_files; i++) {
        const char *path = group->files[i].tracker.files[FILE_DB].path;

        if (!unused->has_used_any || access(path, F_OK)) return path;
    }
    return NULL;
}

void unused_on_other_database(struct unused *unused, const struct commit_group *group,
                              const struct place *place)
{
    const char *path = unused->has_warned ? NULL : unused_find(unused, group);

    if (!path || atomic_exchange(&unused->has_warned, true)) return;
    report("warning: the program uses the database %s, which is not replicated, and has "
           "not opened %s; check --db",
           place_describe(place, unused->other), path);
}

void unused_on_open(struct unused *unused, const struct commit_group *group,
                    const struct place *place, int flags)
{
    if (unused->has_warned || (flags & (O_ACCMODE | O_TRUNC)) != O_RDWR ||
        !S_ISREG(place->info.st_mode) || !unused_find(unused, group))
        return;
    int fd = openat(place->directory, place->name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (format_db_size(format_reader(&fd), (uint64_t)place->info.st_size, 0).has_header)
        unused_on_other_database(unused, group, place);
    if (fd >= 0) close(fd);
}

void unused_on_exit(const struct unused *unused, const struct commit_group *group)
{
    const char *path = unused->has_warned ? unused_find(unused, group) : NULL;

    if (path)
        report("warning: the program never opened %s; it used %s, which was not "
               "replicated; check --db",
               path, unused->other);
}
