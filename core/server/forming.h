/* SPDX-License-Identifier: MIT */
/* What joining a cluster (forming.c) shares with leaving it (leaving.c). Thread: main only. */
#ifndef CORE_SERVER_FORMING_H
#define CORE_SERVER_FORMING_H

#include <stdbool.h>

#include "core/net/auth/auth.h"

struct asker;
struct server;

/* *founded (may be NULL): it has been so from the beginning. */
bool forming_alone_in_cluster(struct server *s, bool *founded);
/* As the user of -join-as, if its password is known; else anonymously. */
void forming_log_in(struct server *s, struct asker *a,
                    char password[AUTH_PASSWORD_MAX + 1]);
/* Record in the data directory that this node has removed itself, or withdraw that. */
void forming_note_left(struct server *s);
void forming_forget_left(struct server *s);

#endif
