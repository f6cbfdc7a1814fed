/* SPDX-License-Identifier: MIT */
/*
 * A model of `rqlite-run --dir` without seccomp and without a cluster. A seeded program changes a
 * real directory and announces its calls as the hook would. After each barrier, a fake cluster
 * must hold what is on the disk. Time is simulated.
 */
#ifndef TESTS_UNIT_CLIENTS_RUN_DIRECTORY_MODEL_H
#define TESTS_UNIT_CLIENTS_RUN_DIRECTORY_MODEL_H

#include <unistd.h>

#include "clients/run/pages/tree/audit.h"
#include "clients/run/pages/tree/calls.h"
#include "clients/run/pages/tree/mirror.h"
#include "core/base/rand.h"

enum {
    BLOCK = ENTRY_BLOCK_BYTES,
    FILE_PAGES_MAX = 12,
    FILE_CAPACITY = FILE_PAGES_MAX << 16, /* with the largest kernel pages */
    LEASE_MS = 4000,
    MODEL_FAILED = 3, /* the exit status */
    HANDLES = 6,
    EDITED_MAX = 256,
    NUMBERS_MAX = 1024
};

/* Sizes follow the kernel's pages, because a tripwire watches a whole one. */
#define KERNEL_PAGE    ((unsigned)getpagesize())
#define SMALL_BYTES    (2L * KERNEL_PAGE)
#define STEP_BYTES     (3L * KERNEL_PAGE)
#define FILE_BYTES_MAX ((long)FILE_PAGES_MAX * KERNEL_PAGE)

/* Prints the latest steps and ends the process. */
_Noreturn void model_fail(const char *format, ...) PRINTF_LIKE(1, 2);
void model_log(const char *format, ...) PRINTF_LIKE(1, 2);
#define EXPECT(condition)                                                                \
    ((condition) ? (void)0 : model_fail("%s:%d: %s", __FILE__, __LINE__, #condition))

struct row {
    uint64_t key;
    int64_t version;
    size_t len;
    uint8_t *data;
};

struct cluster {
    struct row *rows[NUMBERS_MAX][FILE_CAPACITY / BLOCK + 1];
    struct row **staged;
    size_t n_staged, staged_capacity;
    struct content staged_total;
    struct entries entries; /* decoded from the rows */
    int64_t version;

    /* For the next publication. */
    unsigned fails_after;             /* so many calls of the sink; 0 = never */
    void (*interfere)(void *context); /* once, while a file is being read */
    void *context;
};

void cluster_init(struct cluster *c);
void cluster_fini(struct cluster *c);
struct commit_sink cluster_sink(struct cluster *c);
void cluster_delete(struct cluster *c, struct barrier_excess range);
/* Gives a standby the rows that it requests. */
void cluster_serve(const struct cluster *c, struct mirror *mirror);
/* Fails unless the directory has the cluster's content. A file for which `may_lag` returns true
 * needs only the right size. It may be NULL. */
void cluster_compare(const struct cluster *c, const char *path,
                     bool (*may_lag)(void *context, const struct stat *info),
                     void *context);

struct host {
    char path[PATH_MAX];
    struct tree tree;
    struct entries entries;
    struct history history;
    struct mirror mirror;
    struct commit_group group;
    struct barrier barrier;
    struct audit audit;
};

/* An open file of the program. It may have closed the descriptor and kept the mapping. */
struct handle {
    ino_t inode; /* 0 if the handle is free */
    int fd, flags;
    uint8_t *mapping;
};

struct model {
    struct clock clock;
    uint64_t now_ms;
    struct rand rand;
    struct cluster cluster;
    struct host hosts[2], *owner, *standby;
    uint64_t barriers, audit_differences;

    struct handle handles[HANDLES];
    ino_t edited
        [EDITED_MAX]; /* changed in place since the cluster last had to have everything */
    size_t n_edited;
};

/* The warnings so far that contain this text. */
unsigned model_count_warnings(const char *text);

/* It works in the current directory, in which "own" is the owner's and "out" is outside it. */
struct model *model_start(uint64_t seed);
void model_stop(struct model *m);
unsigned model_below(struct model *m, unsigned n);
/* Returns false if the upload has failed. Otherwise the cluster has been checked. */
bool model_barrier(struct model *m);
/* The background's work for this long, in which no upload fails. */
void model_wait(struct model *m, uint64_t ms);
/* Checks that no file lags. */
void model_check_all(struct model *m);
void model_check_standby(struct model *m);
/* The program must have closed its files. */
void model_take_over(struct model *m);

/* The program's calls. They return what the system call does. */
int program_open(struct model *m, const char *path, int flags);
void program_rename(struct model *m, const char *from, const char *to, unsigned flags);
void program_remove(struct model *m, const char *path);
void program_sync(struct model *m, int fd);
uint8_t *program_map(struct model *m, int fd); /* read-only, of FILE_BYTES_MAX */
void program_write(int fd, int byte, size_t len);
void program_put(struct model *m, const char *path, int byte, size_t len);

bool program_may_lag(void *model, const struct stat *info);
/* Random steps, with takeovers, until so many barriers have passed. */
void program_run(struct model *m, uint64_t barriers);

#endif
