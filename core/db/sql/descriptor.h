/* SPDX-License-Identifier: MIT */
/*
 * The descriptor of a file that SQLite has opened (sqlite/descriptor.c). Opening a database a second
 * time is no alternative, because close() would release SQLite's locks.
 *
 * Also compiled with SQLite, and so does not include sqlite3.h.
 */
#ifndef CORE_DB_SQL_DESCRIPTOR_H
#define CORE_DB_SQL_DESCRIPTOR_H

struct sqlite3_file;

/* Borrowed; -1 if the file is of another VFS. The function is NULL with the system's SQLite. */
int descriptor_of(struct sqlite3_file *file) __attribute__((weak));

#endif
