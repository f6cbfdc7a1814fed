/* SPDX-License-Identifier: MIT */
/* What intercept.c shares with the handlers of --db and of --dir. Thread: those of the hook. */
#ifndef CLIENTS_RUN_PAGES_INTERCEPT_CALLS_H
#define CLIENTS_RUN_PAGES_INTERCEPT_CALLS_H

#include "clients/run/pages/intercept/intercept.h"

/* What to respond: one of these, or an errno value. */
enum {
    RETURN_ZERO = 0,
    CONTINUE = -1,
    NO_RESPONSE = -2,
    UNRELATED = -3 /* the next handler decides, or else the call continues */
};

/* A call that cannot be examined might concern a database, so it must fail. */
int intercept_unreadable(const struct trap *trap);
/* False if the caller has died: its locks may be another's, so its call means nothing.
 * Unlock in either case. */
bool intercept_lock(struct intercept *in, const struct trap *trap);
void intercept_unlock(struct intercept *in);
int intercept_respond(struct intercept *in, const char *path, enum verdict verdict,
                      const struct why *why);

/* Reads the caller's credentials, and checks that they reach the call's places. */
bool intercept_identify(struct identity *out, const struct trap *trap,
                        const struct place *places);
/* These return RETURN_ZERO if the kernel would allow the call, and otherwise the response.
 * ftruncate() has no place. */
int intercept_check_write(const struct trap *trap, const struct place *place);
int intercept_check_truncate(const struct trap *trap, const struct place *place);
/* Opens a file as the caller would, and ends the call with a trapped descriptor. `own_path` is
 * the launcher's path for a file of --db, or NULL. */
int intercept_give(struct intercept *in, const struct trap *trap,
                   const struct place *place, const char *own_path, bool is_log);
bool intercept_move(const struct identity *caller, const struct place places[2],
                    unsigned flags);

struct intercept_write {
    struct file_op op;
    uint8_t data[4 * PAGE_SIZE_MAX]; /* SQLite writes at most a page at a time */
};

/* Returns RETURN_ZERO if the write must be observed, or else the response. */
int intercept_read_write(const struct trap *trap, enum file_kind kind,
                         struct intercept_write *out);

/* A call by name has one place, and a rename two. */
int intercept_file_at(struct intercept *in, const struct trap *trap,
                      const struct place places[2]);
int intercept_file_descriptor(struct intercept *in, const struct trap *trap);
/* The path of the --db that has this name, or whose log has. Otherwise NULL. */
const char *intercept_file_named(const struct intercept *in, const struct place *place);

int intercept_tree_at(struct intercept *in, const struct trap *trap,
                      const struct place places[2]);
int intercept_tree_descriptor(struct intercept *in, const struct trap *trap);
/* mmap() on a descriptor outside the reserved ranges. It is never refused. */
int intercept_tree_mapping(struct intercept *in, const struct trap *trap);
int intercept_tree_sync(struct intercept *in, const struct trap *trap);
/* Is it a database, or may it be a new or encrypted one whose log has these open flags? */
bool intercept_tree_may_be_database(const struct place *place, int log_flags);
bool intercept_tree_contains(const struct intercept *in, const struct place *place);

/* Must each write to the node with these open flags be a barrier? */
bool intercept_synced_applies(const struct intercept *in, const struct tree_node *node,
                              int flags);
/* O_DSYNC if the call itself requests that. It is then trapped on any descriptor. */
int intercept_synced_flag(const struct trap *trap);
/* Is the call trapped only in case standard error has O_SYNC, which it has not? No lock. */
bool intercept_synced_skips(const struct intercept *in, const struct trap *trap);
/* The position and the flags are the descriptor's. */
int intercept_synced_write(struct intercept *in, const struct trap *trap,
                           struct tree_node *node, int64_t position, int flags);
/* A duplicate with O_SYNC must be trapped too. Other writes are found like outside ones. */
int intercept_synced_duplicate(struct intercept *in, const struct trap *trap,
                               struct tree_node *node);

#endif
