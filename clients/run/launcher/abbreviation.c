/* SPDX-License-Identifier: MIT */
/* Abbreviated options. One that a release accepted keeps its meaning when options are added. */
#include <string.h>

#include "clients/run/launcher/launcher.h"

/* The options that each release added, oldest first. */
static const char *const *const RELEASES[] = {
    (const char *const[]){"--nodes", "--db", "--user", "--user-file", "--tls",
                          "--ca-cert", "--client-cert", "--client-key", "--timeout",
                          "--local-limit", "--import", "--help", "--man", "--version",
                          NULL},
    (const char *const[]){"--replica", "--replica-report", "--pages", "--app", "--lease",
                          "--export", "--from", "--status", "--reset", NULL},
    (const char *const[]){"--legacy-locking", "--dir", "--exclude", "--max-size",
                          "--state", "--exec", "--json", "--check", "--http", "--health",
                          "--health-timeout", NULL},
    (const char *const[]){"--program-notifies", "--priority", "--strict", "--move-to",
                          "--env-file", NULL},
    (const char *const[]){"--any-cluster", "--refusal-timeout", "--trust-append", NULL},
};

const char *abbreviation_expand(const char *text, size_t len)
{
    const char *found = NULL;

    for (size_t i = 0; !found && i < sizeof RELEASES / sizeof *RELEASES; i++)
        for (const char *const *option = RELEASES[i]; *option; option++) {
            if (strncmp(*option, text, len) != 0) continue;
            if (found) return NULL;
            found = *option;
        }
    return found;
}
