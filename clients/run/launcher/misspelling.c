/* SPDX-License-Identifier: MIT */
/* Misspelt variables. Other names with the launcher's prefix may belong to the user's scripts. */
#include <stdio.h>
#include <string.h>

#include "clients/run/launcher/launcher.h"
#include "core/base/text.h"

#define PREFIX "RQLITE_RUN_"

void misspelling_warn(const char *variable)
{
    const char *meant = NULL;
    char name[64];

    if (strncmp(variable, PREFIX, strlen(PREFIX)) != 0) return;
    snprintf(name, sizeof name, "%.*s", (int)strcspn(variable, "="), variable);
    for (int key = 0; key < CONFIG_KEYS; key++) {
        const char *known = config_options[key].variable;
        const bool is_short = strlen(known) <= strlen(PREFIX) + 5;

        if (!strcmp(name, known)) return;
        if (text_is_near(name, known, is_short ? 1 : 2)) meant = known;
    }
    if (meant)
        fprintf(stderr, "rqlite-run: warning: %s is ignored; did you mean %s?\n", name,
                meant);
}
