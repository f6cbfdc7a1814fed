/* SPDX-License-Identifier: MIT */
/* Loads a checked file as a staged load (staged.h). Runs on a reader thread, and blocks. */
#ifndef CORE_NODE_SERVE_LOAD_STAGE_H
#define CORE_NODE_SERVE_LOAD_STAGE_H

#include "core/node/serve/load_log.h"

/* fd is the file at path, which may be moved. Returns false if it must go through the log instead.
 * Otherwise the result is in l->why. */
bool load_stage(struct loading *l, int fd, const char *path);

#endif
