/* SPDX-License-Identifier: MIT */
/*
 * The credentials that this process sends, which can change while it runs. It keeps the ones that
 * work until they are refused. Then it alternates between the newest two, because the nodes do not
 * all change at the same moment. Any thread.
 */
#ifndef CLIENTS_RUN_COMMON_CREDENTIALS_H
#define CLIENTS_RUN_COMMON_CREDENTIALS_H

#include <stdbool.h>

enum { CREDENTIALS_BYTES = 6145 }; /* the most that a user file yields, and a NUL */

struct credentials {  /* immutable, and never freed */
    const char *user; /* NAME:PASSWORD */
    const char *authorization;
    const struct credentials *older;
};

/* Fetches the newest NAME:PASSWORD. False if it cannot. */
typedef bool credentials_source(char user[CREDENTIALS_BYTES]);

/* Before any request. Without a source, those of the config never change. */
void credentials_set_source(credentials_source *source);
/* Before any request: this process should outlast a refusal, until its source has new ones. */
void credentials_expect_change(void);
/* Is a refusal worth waiting out? Yes if a change is expected, or one has been seen. */
bool credentials_may_change(void);
/* Would only a restart show this process a new version of a password or certificate file?
 * False if that is unknown, or the path is NULL. */
bool credentials_file_is_fixed(const char *path);
/* NULL if there are none. */
const struct credentials *credentials_current(void);
/* Use these from now on, unless they are the newest already. */
void credentials_adopt(const char *user);
/* The cluster has refused them. Returns true if others are current now. */
bool credentials_replace(const struct credentials *refused);

#endif
