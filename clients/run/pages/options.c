/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/options.h"

#include <string.h>

bool pages_is_inside(const char *path, const char *directory)
{
    size_t len = strlen(directory);

    return !strncmp(path, directory, len) && (path[len] == '/' || !path[len]);
}
