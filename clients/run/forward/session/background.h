/* SPDX-License-Identifier: MIT */
/* The library's own threads. Any thread. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_BACKGROUND_H
#define CLIENTS_RUN_FORWARD_SESSION_BACKGROUND_H

#include <stdbool.h>

/* Start a detached thread that receives none of the application's signals. */
bool background_start(void *(*run)(void *));

#endif
