/* SPDX-License-Identifier: MIT */
#include "clients/run/common/read_counts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/shm.h>

static const char MAGIC[] = "rqlite-run reads 1";

static struct read_counts {
    char magic[sizeof MAGIC]; /* the ID may be reused after the run */
    _Atomic uint64_t by_route[READ_ROUTES];
} *counts;

static struct read_counts *read_counts_map(int id)
{
    void *memory = shmat(id, NULL, 0);

    return (intptr_t)memory == -1 ? NULL : memory;
}

enum err read_counts_create(struct why *why)
{
    /* The command may change its user. Unlike a file, a segment cannot be truncated. */
    int id = shmget(IPC_PRIVATE, sizeof *counts, 0666);
    char text[16];

    if (id >= 0) {
        counts = read_counts_map(id);
        shmctl(id, IPC_RMID, NULL); /* takes effect when the last process exits */
    }
    snprintf(text, sizeof text, "%d", id);
    if (!counts || setenv(READ_COUNTS_VARIABLE, text, 1))
        return why_errno(why, "--replica-report: cannot create shared memory");
    memcpy(counts->magic, MAGIC, sizeof MAGIC);
    return ERR_OK;
}

void read_counts_attach(const char *id)
{
    counts = id ? read_counts_map((int)strtol(id, NULL, 10)) : NULL;
    if (!counts || !memcmp(counts->magic, MAGIC, sizeof MAGIC)) return;
    shmdt(counts);
    counts = NULL;
}

void read_counts_add(enum read_route route)
{
    if (counts) counts->by_route[route]++;
}

uint64_t read_counts_get(enum read_route route)
{
    return counts ? counts->by_route[route] : 0;
}
