/* SPDX-License-Identifier: MIT */
/*
 * An allocator for jansson, which makes two allocations for each row and for each text of a
 * result. With malloc(), those take half of the time of a large export.
 *
 * Small values are cut from a chunk, which is freed with the last of them.
 *
 * Thread: after json_pool_install(), only one thread may use jansson.
 */
#ifndef CLI_TEXT_JSON_POOL_H
#define CLI_TEXT_JSON_POOL_H

/* Call before jansson allocates anything. Under ASan it does nothing, so that each value is
 * still checked. */
void json_pool_install(void);

#endif
