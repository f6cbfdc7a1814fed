/* SPDX-License-Identifier: MIT */
/*
 * allowance: what a reader may use: time, processors, memory, and disk for temporary
 * files.
 *
 * SQLite allocates memory and opens files without saying for whom.  So whoever runs it
 * for a reader has the thread enter that reader's allowance; the functions by which
 * SQLite allocates count there, and so do those of vfs_read.c.  A thread that has entered
 * none, above all the one that applies, is never refused anything.
 *
 * Limits hold between allowance_begin() and allowance_end(): for what clients ask.
 * Those of memory alone hold between allowance_bind() and allowance_end(): for backups.
 * All readers draw on the same memory and the same disk.  There each has its own small
 * part; beyond it nobody gets more than is left for others, so that who comes next always
 * finds some.
 *
 * Owner: the reader's thread, but for what is atomic.
 */
#ifndef CORE_SQL_ALLOWANCE_H
#define CORE_SQL_ALLOWANCE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/list.h"
#include "core/db/sql/stop.h"

struct sqlite3;
struct sqlite3_file;
struct sqlite3_stmt;

struct db_reads { /* of one database: the limits, and what all reads use together */
    uint64_t time_ns, memory; /* most that one may use; 0 = no limit */
    uint64_t grace_ns; /* CPU time in which a stopped statement may still allocate */
    bool
        many; /* they are hundreds: memory is given in small steps, and none is set aside */
    char *scratch_dir; /* borrowed; where temporary files are */
    _Atomic uint64_t memory_used, files_used;
    _Atomic uint64_t lent;   /* allowance_borrow(); not a part of memory_used */
    _Atomic uint64_t freed;  /* by reads that ended; see db_reads_freed() */
    _Atomic uint64_t old_ns; /* reads that began before this keep the WAL from its end */

    pthread_mutex_t lock;              /* guards all below */
    struct list readers;               /* of struct db_allowance */
    unsigned turns;                    /* more long reads that may compute now */
    struct db_allowance *first, **end; /* those that wait for a turn */
    struct db_allowance *at_work;      /* and those that have one */
    atomic_uint waiting;               /* so many; any thread may look */
};

/* Why a read has to end. */
enum db_over {
    DB_OVER_NOT,
    DB_OVER_LEFT,       /* nobody wants it any more */
    DB_OVER_CANCELLED,  /* by a cancel request */
    DB_OVER_TIMEOUT,    /* the client's db_timeout */
    DB_OVER_LATE,       /* the server's limit */
    DB_OVER_IN_THE_WAY, /* others wait for its thread */
    DB_OVER_OLD,        /* because of it the WAL grows too large */
    /* Only the statement that runs: */
    DB_OVER_MEMORY,     /* the limit of one read */
    DB_OVER_ALL_MEMORY, /* that of all */
    DB_OVER_FILES,      /* temporary ones: the limit of one read */
    DB_OVER_ALL_FILES,  /* that of all */
    DB_OVER_DISK,       /* what is free */
    DB_OVER_DEEP        /* what of the stack SQLite may use */
};

enum { DB_HOLD_TAKEN = -1 }; /* by vfs_read_lose() */

struct db_allowance {
    struct db_reads *all;
    struct list link; /* in all->readers */
    int64_t used;     /* memory, by the connection and what it runs */
    int64_t granted;  /* of all->memory_used; used may grow up to this without asking */
    _Atomic uint64_t
        *owner;      /* granted counts there, too, with others of its user; or NULL */
    int64_t ceiling; /* of used, also where there are no other limits; 0: none */
    int64_t
        schemas; /* of used, so much may be copies of the schema: they count for all, but
                        not against the limit of one */
    bool bound;  /* allowance_bind() */
    uint32_t pieces;        /* allocated so far */
    uint64_t worked;        /* bytes gone through since the latest look at the time */
    struct sqlite3 *sqlite; /* borrowed: the connection, to interrupt; or NULL */
    uint64_t files;         /* bytes in temporary files */
    uint64_t counted;       /* of them, in all->files_used */
    uint64_t max_files;     /* limit of all->files_used; 0: derived from all->memory */

    /* What keeps the state of the database that it reads (vfs_read.c). */
    struct sqlite3_file *file; /* borrowed */
    atomic_int hold;           /* its lock of the wal-index; 0: none; DB_HOLD_TAKEN */
    bool lost;                 /* it had one that was taken from it */

    struct db_stop stop;
    _Atomic uint64_t began_ns;     /* 0: no limits */
    uint64_t deadline_ns;          /* 0: none */
    bool timeout;                  /* which is the client's */
    uint64_t cpu_began_ns, cpu_ns; /* allowance_begin_cpu(); else 0 */
    uint64_t grace_end_ns;         /* in thread CPU time; 0: the grace has not begun */
    _Atomic uint64_t turn_ns;      /* it has had a turn since; 0: it has none */
    struct db_allowance *next;     /* that waits for one, or has one */
    pthread_cond_t turn;
    uint64_t awaited_ns; /* blocks since, while others wait */
    enum db_over over;
};

/* Before SQLite is initialized: have it allocate by what counts. */
void allowance_configure(void);
/* The calling thread's count of all bytes that SQLite has got on it, freed or not. */
const uint64_t *allowance_allocated(void);

/*
 * SQLite calls itself for each level of what a statement names: views, triggers, columns
 * that are computed from others.  So that this never ends a process, on the write path
 * even all of them, it is told that there is no more memory once it has used a fixed part
 * of the stack, from this call on.  Threads that have entered an allowance, or weigh
 * (weight.c), have made it.
 */
void allowance_stack_begin(void);
/* Where it calls itself and allocates nothing on the way: is there some of the stack left? */
bool allowance_stack_left(void);
/* Grows whenever this thread has used over half of that part. Frame sizes depend on the
 * architecture and the compiler, so another node may then refuse the statement or accept it. */
uint64_t allowance_deep_calls(void);
#define DB_TOO_COMPLEX                                                                   \
    "statement too complex: simplify it, or the views and triggers that it uses"

void allowance_reads_init(struct db_reads *r);
void allowance_reads_fini(struct db_reads *r);
/* May connections keep so much memory, and leave enough for what they run? */
bool allowance_reads_fit(const struct db_reads *r, uint64_t bytes);

void allowance_init(struct db_allowance *a, struct db_reads *all);
void allowance_fini(struct db_allowance *a); /* when all its memory has been freed */

/* For the thread that calls; returns what allowance_leave() wants. */
struct db_allowance *allowance_enter(struct db_allowance *a);
void allowance_leave(struct db_allowance *before);
/* Where the thread is; NULL: nowhere. */
struct db_allowance *allowance_here(void);

/* A request begins, with its db_timeout (0 = none); it ends. */
void allowance_begin(struct db_allowance *a, const struct db_stop *stop,
                     uint64_t timeout_ns);
/* The same with a limit on this thread's CPU time, so that waiting for the disk does not count. */
void allowance_begin_cpu(struct db_allowance *a, const struct db_stop *stop,
                         uint64_t cpu_ns);
bool allowance_cpu_is_half_used(const struct db_allowance *a);
/* After allowance_begin(): it is the part of a request that began earlier. */
void allowance_began(struct db_allowance *a, uint64_t began_ns);
/* Work begins that may take any time.  It is over once it was refused memory. */
void allowance_bind(struct db_allowance *a);
void allowance_end(struct db_allowance *a);

/* From now on its memory is that owner's (NULL: nobody's), who may have three times what one may. */
void allowance_own(struct db_allowance *a, _Atomic uint64_t *owner);
/* Memory of others than SQLite counts, too, or (negative) no more.  False: too much. */
bool allowance_count(struct db_allowance *a, int64_t bytes);

/* The next so many bytes count against no limit, so no read fails because of them. False: all loans
 * together would exceed max_bytes, or half of what one read may use, or memory is in demand. */
bool allowance_borrow(struct db_allowance *a, uint64_t bytes, uint64_t max_bytes);
/* After that memory has been freed. */
void allowance_repay(struct db_allowance *a, uint64_t bytes);

/* From now on it gets so much more at most (0: as ever).  To be refused that, or more than one
 * may have, ends nothing. */
void allowance_ceiling(struct db_allowance *a, int64_t more);

/* Before each statement: may it begin? */
bool allowance_goes_on(struct db_allowance *a);

/* Must it end?  To be asked every now and then while it works. */
bool allowance_over(struct db_allowance *a);
/* The same, where it may also be held up until it is its turn to compute. */
bool allowance_over_or_waits(struct db_allowance *a);
/* Whether this thread's statement, which must end, may be stopped by a failed allocation.
 * SQLite then rolls back the open transaction, which it does not after an interrupted read.
 * So the statement first gets grace_ns to reach an interrupt check. False without an allowance. */
bool allowance_may_fail_allocation(void);
/* Has the state that it reads been taken from it?  Then nothing counts that it has read. */
bool allowance_lost(struct db_allowance *a);
/* sqlite3_step() for a read. A limit stops SQLite by failing an allocation or a page read.
 * Some modules, such as FTS4, ignore that failure and return a wrong row, so a step that
 * hit a limit never succeeds: it returns SQLITE_INTERRUPT. */
int allowance_step(struct db_allowance *a, struct sqlite3_stmt *stmt);
/* A step of the read at hand has gone through so many bytes.  False, from then on: it must
 * end, and is interrupted. */
bool allowance_work(uint64_t bytes);
/* The same while it waits for its client. */
bool allowance_blocks_too_long(void *a);

/* Its temporary files grow or shrink; false: they would be too large. */
bool allowance_take_disk(struct db_allowance *a, uint64_t more);
void allowance_give_disk(struct db_allowance *a, uint64_t less);

/* Why it had to end, in words; NULL: it did not have to. */
enum { DB_ALLOWANCE_TEXT = 300 };
const char *allowance_words(const struct db_allowance *a, char text[DB_ALLOWANCE_TEXT]);
/* The result code to report for rc. The allocator also detects a cancel or a timeout, and SQLite
 * then returns SQLITE_NOMEM. a may be NULL. */
int allowance_code(const struct db_allowance *a, int rc);

#endif
