/* SPDX-License-Identifier: MIT */
/*
 * The shell's connection settings (core/base/conn_settings.h). session->settings is 0 if
 * the server does not support them; PRAGMAs then apply to the whole cluster (keys.h).
 * With a connection they are a copy of its settings, for /db/load.
 */
#ifndef CLI_SHELL_SETTINGS_H
#define CLI_SHELL_SETTINGS_H

#include "core/base/conn_settings.h"

struct session;

enum { SETTINGS_PATH_MAX = CONN_SETTINGS_TEXT_MAX + 64 };

/* The query parameter for the next request, or "". Returns out. */
const char *settings_param(const struct session *s, char out[SETTINGS_PATH_MAX]);
/* The path of /db/load with that parameter. Returns out. */
const char *settings_load_path(const struct session *s, char out[SETTINGS_PATH_MAX]);

/* Store the "settings" of a response. NULL means unchanged. */
void settings_update(struct session *s, const char *text);

/* Make the connection's switches the cluster's, and close it. */
void settings_publish(struct session *s);

#endif
