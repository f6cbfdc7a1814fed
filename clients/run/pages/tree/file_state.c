/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/file_state.h"

#include <fcntl.h>

bool file_state_is_written(enum file_state state)
{
    return state != STATE_UNCHANGED && state != STATE_APPENDABLE &&
           state != STATE_WRITABLE && state != STATE_MAPPABLE;
}

bool file_state_changes_in_place(enum file_state state)
{
    return state == STATE_UNKNOWN || state >= STATE_WRITABLE;
}

bool file_state_only_appends(enum file_state state)
{
    return state == STATE_APPENDABLE || state == STATE_APPENDED;
}

bool file_state_may_be_mapped(enum file_state state)
{
    return state == STATE_UNKNOWN || state >= STATE_MAPPABLE;
}

enum file_event file_state_event_of_open(int flags, bool trusts_append)
{
    const bool can_map = (flags & O_ACCMODE) == O_RDWR;

    if (flags & O_APPEND && (trusts_append || !can_map)) return EVENT_OPEN_APPEND;
    return can_map ? EVENT_OPEN_MAP : EVENT_OPEN_WRITE;
}

static enum file_state file_state_after_write(enum file_state state)
{
    switch (state) {
    case STATE_UNCHANGED:
    case STATE_CLOSED: return STATE_UNKNOWN;
    case STATE_APPENDABLE: return STATE_APPENDED;
    case STATE_WRITABLE: return STATE_WRITTEN;
    case STATE_MAPPABLE: return STATE_MAPPABLE_WRITTEN;
    default: return state;
    }
}

static enum file_state file_state_after_read(enum file_state state)
{
    switch (state) {
    case STATE_CLOSED: return STATE_UNCHANGED;
    case STATE_APPENDED: return STATE_APPENDABLE;
    case STATE_WRITTEN: return STATE_WRITABLE;
    case STATE_MAPPABLE_WRITTEN: return STATE_MAPPABLE;
    default: return state;
    }
}

/* An open counts as a write, because events name a file only while it keeps that name. The
 * writer that can do the most decides. */
static enum file_state file_state_after_open(enum file_state state,
                                             enum file_state opened)
{
    if (state == STATE_UNKNOWN && opened != STATE_MAPPABLE_WRITTEN) return state;
    return state < opened ? opened : file_state_after_write(state);
}

enum file_state file_state_next(enum file_state state, enum file_event event)
{
    const bool has_no_known_writer = state == STATE_UNKNOWN || state == STATE_CLOSED;

    switch (event) {
    case EVENT_OPEN_APPEND: return file_state_after_open(state, STATE_APPENDED);
    case EVENT_OPEN_WRITE: return file_state_after_open(state, STATE_WRITTEN);
    case EVENT_OPEN_MAP: return file_state_after_open(state, STATE_MAPPABLE_WRITTEN);
    case EVENT_WRITE: return file_state_after_write(state);
    case EVENT_NO_WRITER: return state == STATE_UNCHANGED ? state : STATE_CLOSED;
    case EVENT_ANY_WRITER: return has_no_known_writer ? STATE_MAPPABLE_WRITTEN : state;
    case EVENT_SQLITE_WRITER: return has_no_known_writer ? STATE_WRITTEN : state;
    case EVENT_ONLY_APPENDERS: return STATE_APPENDED;
    case EVENT_READ: return file_state_after_read(state);
    default: return STATE_UNKNOWN;
    }
}
