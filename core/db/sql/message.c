/* SPDX-License-Identifier: MIT */
#include "core/db/sql/message.h"

#include <sqlite3.h>
#include <string.h>

static const struct {
    enum { ANYWHERE, START, WHOLE, WHOLE_ANY_CASE } place;
    const char *text;
} messages[MESSAGE_COUNT] = {
    [MESSAGE_SYNTAX_ERROR] = {ANYWHERE, "syntax error"},
    [MESSAGE_INCOMPLETE_INPUT] = {WHOLE, "incomplete input"},
    [MESSAGE_UNRECOGNIZED_TOKEN] = {START, "unrecognized token"},
    [MESSAGE_NOT_AUTHORIZED] = {WHOLE, "not authorized"},
    [MESSAGE_OPTIMIZE_DENIED] = {WHOLE_ANY_CASE,
                                 "not authorized to use function: optimize"},
    [MESSAGE_NO_QUERY_SOLUTION] = {WHOLE, "no query solution"},
    [MESSAGE_UNSAFE_VIRTUAL_TABLE] = {START, "unsafe use of virtual table"},
    [MESSAGE_RESERVED_NAME] = {START, "object name reserved for internal use: "},
    [MESSAGE_ABOUT_TABLE] = {START, "table "},
    [MESSAGE_TABLE_PROTECTED] = {ANYWHERE, " may not be "},
    [MESSAGE_NOT_MODIFIABLE] = {ANYWHERE, " may not be modified"},
    [MESSAGE_NOT_DROPPABLE] = {ANYWHERE, " may not be dropped"},
    [MESSAGE_SCHEMA_NOT_MODIFIABLE] = {WHOLE, "table sqlite_master may not be modified"},
    [MESSAGE_SEQUENCE_NOT_DROPPABLE] = {WHOLE,
                                        "table sqlite_sequence may not be dropped"},
    [MESSAGE_NO_INTERNAL_TABLE] = {ANYWHERE, "no such table: sqlite_"},
    [MESSAGE_NO_COLUMN_INF] = {WHOLE, "no such column: Inf"},
    [MESSAGE_NO_SUCH_FUNCTION] = {ANYWHERE, "no such function: "},
    [MESSAGE_UNKNOWN_FUNCTION] = {ANYWHERE, "unknown function: "},
    [MESSAGE_MALFORMED_SCHEMA] = {ANYWHERE, "schema ("},
    [MESSAGE_SHADOW_TRIGGER] = {ANYWHERE, "triggers on shadow tables"},
    [MESSAGE_FILE_FORMAT] = {ANYWHERE, "file format"},
    [MESSAGE_RUN_REBUILD] = {ANYWHERE, " - run 'rebuild'"},
    [MESSAGE_BAD_VALUE] = {ANYWHERE, " value in "},
    [MESSAGE_BAD_TYPE] = {START, "non-"},
    [MESSAGE_CHECK_FAILED] = {START, "CHECK constraint failed"},
    [MESSAGE_INDEX_COUNT] = {START, "wrong # of entries in index "},
    [MESSAGE_KEY_ORDER] = {ANYWHERE, "not in PRIMARY KEY order"},
    [MESSAGE_ABOUT_PAGES] = {START, "***"},
    [MESSAGE_PAGE_LIST] = {ANYWHERE, "***\n"},
    [MESSAGE_TREE] = {ANYWHERE, "ree "},
    [MESSAGE_FREELIST] = {ANYWHERE, "Freelist: "},
    [MESSAGE_UNUSED_PAGE] = {ANYWHERE, ": never used"},
    [MESSAGE_BAD_POINTER_MAP] = {ANYWHERE, "ptr map entry "},
    [MESSAGE_UNREADABLE_POINTER_MAP] = {ANYWHERE, " ptrmap key="},
    [MESSAGE_MAX_ROOT_PAGE] = {ANYWHERE, "max rootpage "},
    [MESSAGE_STRAY_INCREMENTAL_VACUUM] = {ANYWHERE, "incremental_vacuum enabled "},
};

const char *message_find(const char *text, enum message which)
{
    const char *part = messages[which].text;

    switch (messages[which].place) {
    case ANYWHERE: break;
    case START: return strncmp(text, part, strlen(part)) == 0 ? text : NULL;
    case WHOLE: return strcmp(text, part) == 0 ? text : NULL;
    case WHOLE_ANY_CASE: return sqlite3_stricmp(text, part) == 0 ? text : NULL;
    }
    return strstr(text, part);
}

const char *message_after(const char *text, enum message which)
{
    const char *at = message_find(text, which);

    return at ? at + strlen(messages[which].text) : NULL;
}
