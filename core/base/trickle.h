/* SPDX-License-Identifier: MIT */
/*
 * Writes a file's dirty pages to the disk in small steps, with pauses.
 *
 * A sync hands the disk all of them at once, and each sync of the log then waits behind those. After
 * a trickle, the file's own sync finds little left. A trickle itself makes nothing durable.
 *
 * Thread: any that may sleep.
 */
#ifndef CORE_BASE_TRICKLE_H
#define CORE_BASE_TRICKLE_H

#include <stdint.h>

/* From that offset to the file's end. Returns early at until_ms of clock_real_ms(), or once no other
 * file is being synced. Returns 0 or a write's errno, which a later sync would not report again. */
int trickle_file(int fd, uint64_t offset, uint64_t until_ms);

/* Frees most of a file's blocks, one file at a time, since a file system may discard each block
 * as it frees it. Returns early after a failure, or once no other file is being synced. */
void trickle_truncate(int fd);

#endif
