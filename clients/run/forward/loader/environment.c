/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/loader/environment.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

enum { VARIABLES_MAX = 64 };

static char *variables[VARIABLES_MAX];

static void environment_copy(void)
{
    size_t n = 0;

    for (char **each = environ; each && *each && n < VARIABLES_MAX; each++)
        if (!strncmp(*each, "RQLITE_RUN_", 11) && (variables[n] = strdup(*each))) n++;
}

char *environment_of_rqlite_run(const char *name)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    size_t len = strlen(name);

    pthread_once(&once, environment_copy);
    for (size_t i = 0; i < VARIABLES_MAX && variables[i]; i++)
        if (!strncmp(variables[i], name, len) && variables[i][len] == '=')
            return variables[i] + len + 1;
    return NULL;
}
