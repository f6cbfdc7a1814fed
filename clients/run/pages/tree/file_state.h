/* SPDX-License-Identifier: MIT */
/*
 * What the owner knows about a regular file [directories#changes]. A barrier publishes every
 * file, unless its state shows that it is unchanged.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_FILE_STATE_H
#define CLIENTS_RUN_PAGES_TREE_FILE_STATE_H

#include <stdbool.h>

enum file_state {
    STATE_UNCHANGED, /* it was read when it had no writer, and no event has followed */
    STATE_UNKNOWN, /* a writer that the launcher did not see opening it may have it open */
    STATE_CLOSED,  /* it has no writer, and has not been read since */

    /* Each kind of writer has a pair: without and with a write since the file was read. */
    STATE_APPENDABLE, /* every writer has O_APPEND, and none has mapped it */
    STATE_APPENDED,
    STATE_WRITABLE, /* every write raises an event */
    STATE_WRITTEN,
    STATE_MAPPABLE, /* a store through a mapping raises none */
    STATE_MAPPABLE_WRITTEN,
    FILE_STATES
};

enum file_event {
    /* The program is about to open it. */
    EVENT_OPEN_APPEND,
    EVENT_OPEN_WRITE,
    EVENT_OPEN_MAP, /* or to map it */

    EVENT_WRITE,
    EVENT_FORGET, /* what was known about its writers may be wrong */

    /* The result of asking the kernel. SQLite does not write through mappings. */
    EVENT_NO_WRITER,
    EVENT_ANY_WRITER,
    EVENT_SQLITE_WRITER,
    EVENT_ONLY_APPENDERS,

    EVENT_READ, /* after that result, all that may differ was read */
    FILE_EVENTS
};

enum file_state file_state_next(enum file_state state, enum file_event event);
/* For an open by the program with these flags. With trusts_append, O_RDWR and O_APPEND make a log,
 * which gets EVENT_OPEN_MAP only when it is mapped. */
enum file_event file_state_event_of_open(int flags, bool trusts_append);

/* Has it changed since it was read, as far as events tell? */
bool file_state_is_written(enum file_state state);
/* Can it differ from the cluster's copy before the end of that copy? */
bool file_state_changes_in_place(enum file_state state);
bool file_state_only_appends(enum file_state state);
bool file_state_may_be_mapped(enum file_state state);

#endif
