/* SPDX-License-Identifier: MIT */
/*
 * pragma: the PRAGMAs that the shell does not just hand on in a script.  Pure.
 *
 * One has its role only if every token of it is known.  SQLite reads much else, too: "disable"
 * and 256 are OFF to it.
 */
#ifndef CLI_TEXT_PRAGMA_H
#define CLI_TEXT_PRAGMA_H

#include <stdbool.h>
#include <stddef.h>

enum pragma_role {
    PRAGMA_HANDED_ON,  /* any other statement, and what only asks */
    PRAGMA_OF_KEYS,    /* foreign_keys */
    PRAGMA_OF_MEANING, /* of statements: a file has it for itself, a cluster for all */
    PRAGMA_OF_FILE, /* without effect here, and refused at the beginning of a request */
    PRAGMA_WIDE,    /* encoding='UTF-16le', with which dumps of such databases begin */
    PRAGMA_DOUBTFUL /* it has the name of one of these, in a form that we do not know */
};

struct pragma {
    enum pragma_role role;
    const char *name; /* in small letters, for ever; NULL if it is handed on */
    bool on;          /* of keys and of meaning */
};

struct pragma pragma_read(const char *sql);

#endif
