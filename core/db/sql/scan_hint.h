/* SPDX-License-Identifier: MIT */
/*
 * A file control by which a long scan lets a reader's file read ahead (vfs/read_ahead.h).
 * Its argument points to a bool. The scan turns it off before its read transaction ends.
 */
#ifndef CORE_SQL_SCAN_HINT_H
#define CORE_SQL_SCAN_HINT_H

enum { SCAN_HINT_FILE_CONTROL = 0x7363616e };

#endif
