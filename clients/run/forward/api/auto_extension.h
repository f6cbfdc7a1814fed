/* SPDX-License-Identifier: MIT */
/*
 * Automatic extensions. SQLite would run them while it opens the mirror, before the session
 * can note what they register. So we keep the list, and SQLite calls only our dispatcher.
 *
 * Any thread.
 */
#ifndef CLIENTS_RUN_FORWARD_API_AUTO_EXTENSION_H
#define CLIENTS_RUN_FORWARD_API_AUTO_EXTENSION_H

#include "clients/run/forward/session/session.h"

/* session_new() without them. */
struct session *auto_extension_new_session(const char *path, int open_flags);
/* Run them on a session that is registered. Stores any error there. */
int auto_extension_load(struct session *s);

#endif
