/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/mappings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

/* START-END PERMISSIONS OFFSET MAJOR:MINOR INODE PATH */
static bool mappings_parse_shared(char *at, struct mapping *out)
{
    out->start = strtoull(at, &at, 16);
    out->end = strtoull(at + 1, &at, 16);
    if (at[4] != 's') return false;
    out->is_writable = at[2] == 'w';
    (void)strtoull(at + 5, &at, 16);
    const unsigned major = (unsigned)strtoul(at, &at, 16);

    out->device = makedev(major, (unsigned)strtoul(at + 1, &at, 16));
    out->inode = strtoull(at, &at, 10);
    at += strspn(at, " ");
    at[strcspn(at, "\n")] = 0;
    out->path = at;
    return true;
}

bool mappings_each_shared(int fd, void (*each)(void *context, const struct mapping *),
                          void *context)
{
    FILE *maps = fd < 0 ? NULL : fdopen(fd, "r");
    struct mapping mapping;
    char *line = NULL;
    size_t capacity = 0;

    if (!maps) return false;
    while (getline(&line, &capacity, maps) > 0)
        if (mappings_parse_shared(line, &mapping)) each(context, &mapping);
    free(line);
    fclose(maps);
    return true;
}
