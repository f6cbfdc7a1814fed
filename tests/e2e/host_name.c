/* SPDX-License-Identifier: MIT */
/* Preloaded, it makes the variable HOST_NAME the name of the host. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int gethostname(char *name, size_t len)
{
    const char *given = getenv("HOST_NAME");

    snprintf(name, len, "%s", given ? given : "");
    return 0;
}
