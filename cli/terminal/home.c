/* SPDX-License-Identifier: MIT */
#include "cli/terminal/home.h"

#include <stdio.h>
#include <stdlib.h>

const char *home_path(const char *path, char out[PATH_MAX])
{
    const char *home = getenv("HOME");

    if (path[0] != '~' || (path[1] != '/' && path[1] != '\0') || !home || *home == '\0')
        return path;
    return snprintf(out, PATH_MAX, "%s%s", home, path + 1) < PATH_MAX ? out : path;
}
