/* SPDX-License-Identifier: MIT */
/*
 * names: tables, views and columns of the database, for Tab to complete.
 */
#ifndef CLI_CLIENT_NAMES_H
#define CLI_CLIENT_NAMES_H

#include "cli/client/client.h"

struct names {
    struct client *client; /* borrowed */
    char **list;           /* owned, as each of them; ended by NULL */
};

/* Ask for them, for a moment at most.  Gives a list that is ended by NULL and stays until
 * the next call; it is empty where nobody answers. */
const char *const *names_ask(struct names *n);

void names_fini(struct names *n);

#endif
