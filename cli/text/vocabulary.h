/* SPDX-License-Identifier: MIT */
/*
 * vocabulary: the words of SQLite's SQL that Tab completes, with a blank behind each.
 */
#ifndef CLI_TEXT_VOCABULARY_H
#define CLI_TEXT_VOCABULARY_H

/* In capitals; also the names of types. */
extern const char VOCABULARY_KEYWORDS[];

/* In small letters, each with its '('. */
extern const char VOCABULARY_FUNCTIONS[];

#endif
