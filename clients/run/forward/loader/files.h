/* SPDX-License-Identifier: MIT */
/* What statement forwarding loads into a process, from lib/rqlite-run. */
#ifndef CLIENTS_RUN_FORWARD_LOADER_FILES_H
#define CLIENTS_RUN_FORWARD_LOADER_FILES_H

#define FILE_LOADER  "loader.so"
#define FILE_LIBRARY "preload.so.0"
/* The library takes SQLite's name, so it needs the real one under another. */
#define FILE_SQLITE "libsqlite3-system.so"

#define EXPORTED_AS(function) __attribute__((visibility("default"), alias(#function)))

#endif
