/* SPDX-License-Identifier: MIT */
/*
 * Notices changes to a tracker's files that the program did not make through the hook
 * [pages#outside-writes]. It only tests SQLite's locks, so it never makes the program busy.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_OUTSIDE_H
#define CLIENTS_RUN_PAGES_COMMIT_OUTSIDE_H

#include "clients/run/pages/commit/tracker.h"

void outside_init(struct tracker *t);
/* Any page may have changed. */
void outside_note_change(struct tracker *t);
/* Looks at the files again. Passes unless they are displaced or unreadable. */
enum verdict outside_check(struct tracker *t, struct why *why);
/* Call when the program's writes to the database file so far have been performed. */
void outside_stamp(struct tracker *t);

/* Call a few times a second. VERDICT_COMMIT: the files hold changes, and no writer is at
 * work. The view that is then read is valid only if outside_is_unchanged() afterwards. */
enum verdict outside_poll(struct tracker *t, struct why *why);
bool outside_is_unchanged(struct tracker *t);

bool outside_is_same_file(const struct stat *a, const struct stat *b);
/* Also of the same size and modification time. */
bool outside_is_same_version(const struct stat *a, const struct stat *b);
/* Does any process hold one of SQLite's locks for changing these files? */
bool outside_has_writer(struct tracker *t);
/* Or any lock on the database, as every connection in WAL mode does? */
bool outside_has_connection(struct tracker *t);
/* Does the database file without its WAL agree with the map, in all touched pages? */
bool outside_db_is_published(struct tracker *t);

#endif
