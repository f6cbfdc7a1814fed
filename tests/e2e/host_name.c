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

/* With _FORTIFY_SOURCE, clang calls this instead. */
// NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
int __gethostname_chk(char *name, size_t len, size_t capacity)
{
    return gethostname(name, len < capacity ? len : capacity);
}
