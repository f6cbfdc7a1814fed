/* SPDX-License-Identifier: MIT */
/*
 * The texts of SQLite that the server branches on, where the result code says too little.
 *
 * SQLite may reword them in any version. tests/unit/db/sql/test_message.c provokes each
 * one, so that raising the pin cannot disable a branch unnoticed.
 */
#ifndef CORE_DB_SQL_MESSAGE_H
#define CORE_DB_SQL_MESSAGE_H

#include <stdbool.h>

enum message {
    /* Errors of a statement. */
    MESSAGE_SYNTAX_ERROR,
    MESSAGE_INCOMPLETE_INPUT,
    MESSAGE_UNRECOGNIZED_TOKEN,
    MESSAGE_NOT_AUTHORIZED,
    MESSAGE_OPTIMIZE_DENIED,
    MESSAGE_NO_QUERY_SOLUTION,
    MESSAGE_UNSAFE_VIRTUAL_TABLE,
    MESSAGE_RESERVED_NAME,
    MESSAGE_ABOUT_TABLE,
    MESSAGE_TABLE_PROTECTED,
    MESSAGE_NOT_MODIFIABLE,
    MESSAGE_NOT_DROPPABLE,
    MESSAGE_SCHEMA_NOT_MODIFIABLE,
    MESSAGE_SEQUENCE_NOT_DROPPABLE,
    MESSAGE_NO_INTERNAL_TABLE,
    MESSAGE_NO_COLUMN_INF,
    MESSAGE_NO_SUCH_FUNCTION,
    MESSAGE_UNKNOWN_FUNCTION,
    MESSAGE_MALFORMED_SCHEMA,
    MESSAGE_SHADOW_TRIGGER,
    MESSAGE_FILE_FORMAT,
    MESSAGE_RUN_REBUILD,
    /* Rows of PRAGMA integrity_check. */
    MESSAGE_BAD_VALUE,
    MESSAGE_BAD_TYPE,
    MESSAGE_CHECK_FAILED,
    MESSAGE_INDEX_COUNT,
    MESSAGE_KEY_ORDER,
    MESSAGE_ABOUT_PAGES,
    MESSAGE_PAGE_LIST,
    MESSAGE_TREE,
    /* Lines of its page list that concern no stored data. Keep these last. */
    MESSAGE_FREELIST,
    MESSAGE_UNUSED_PAGE,
    MESSAGE_BAD_POINTER_MAP,
    MESSAGE_UNREADABLE_POINTER_MAP,
    MESSAGE_MAX_ROOT_PAGE,
    MESSAGE_STRAY_INCREMENTAL_VACUUM,
    MESSAGE_COUNT
};

/* Where the message's fixed part begins in text, or NULL if text is another message. */
const char *message_find(const char *text, enum message which);
/* Likewise, where that part ends: at the name or number that SQLite has filled in. */
const char *message_after(const char *text, enum message which);

static inline bool message_is(const char *text, enum message which)
{
    return message_find(text, which);
}

#endif
