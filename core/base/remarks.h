/* SPDX-License-Identifier: MIT */
/*
 * remarks: how the comments begin by which a SQL dump tells that it is not all.
 *
 * Nobody reads a dump, so the server and the shell look for these lines, and warn.
 */
#ifndef CORE_BASE_REMARKS_H
#define CORE_BASE_REMARKS_H

/* Its first line. */
#define REMARK_CASE                                                                      \
    "-- Made with PRAGMA case_sensitive_like=ON, which its tables and indexes go by."
#define REMARK_CASE_WARNING                                                              \
    "the dump was made with PRAGMA case_sensitive_like=ON, and is loaded without: "      \
    "to have its indexes and computed columns as they were, send that PRAGMA first"

/* Before a row that stands in comments. */
#define REMARK_ROW "-- Left out, as the table does not take the row by now: "
#define REMARK_ROW_WARNING                                                               \
    "the dump has rows only as comments, since their tables do not take them any more: " \
    "search it for \"Left out\". A SQLite file (/db/backup) has them all"

#endif
