/* SPDX-License-Identifier: MIT */
/*
 * A preloaded resolver, in which every name under .test is 127.0.0.1. The file that
 * NAME_SERVER names is empty, or has "f" to fail or "s" for a silent server.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **out)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    const char *path = getenv("NAME_SERVER");
    char state = 0;

    if (!path || !host || !strstr(host, ".test") ||
        (hints && hints->ai_flags & AI_NUMERICHOST))
        return real(host, port, hints, out);
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    while (pread(fd, &state, 1, 0) == 1 && state == 's') usleep(100000);
    close(fd);
    return state == 'f' ? EAI_AGAIN : real("127.0.0.1", port, hints, out);
}
