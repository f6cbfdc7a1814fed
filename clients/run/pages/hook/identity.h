/* SPDX-License-Identifier: MIT */
/*
 * The credentials of a trapped thread. The launcher assumes them for what it does on that
 * thread's behalf, so the kernel decides the permissions [pages#the-hook].
 *
 * Any thread; only the calling one is affected. Functions fail with errno set.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_IDENTITY_H
#define CLIENTS_RUN_PAGES_HOOK_IDENTITY_H

#include "clients/run/pages/hook/trap.h"

struct identity {
    const struct trap *trap;
    uid_t user;
    gid_t group, *groups;
    size_t n_groups;
    uint64_t capabilities;        /* effective in the launcher's user namespace */
    uint64_t nested_capabilities; /* effective in another one */
    mode_t umask;
    bool is_own; /* it has exactly the launcher's permissions */
};

/* Call identity_fini() if it succeeds. */
bool identity_read(struct identity *out, const struct trap *trap);
void identity_fini(struct identity *identity);

/* Runs `attempt` with these credentials. If they are refused, and the thread has capabilities
 * in a user namespace, a process that shares this one's memory repeats it there. */
bool identity_run(const struct identity *identity, bool (*attempt)(void *),
                  void *context);
/* Within `attempt`: switches between these credentials and the launcher's. */
bool identity_assume(const struct identity *identity);
void identity_drop(void);

/* openat() with the credentials and the umask. One thread at a time, because the umask is
 * the whole process's. */
int identity_open(const struct identity *identity, int directory, const char *name,
                  int flags, mode_t mode);

#endif
