/* SPDX-License-Identifier: MIT */
#include "core/db/sql/allowance.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>

#include "core/base/clock.h"
#include "core/base/process.h"
#include "core/base/text.h"
#include "core/db/sql/steps.h"
#include "core/db/sql/weight.h"
#include "core/db/sql/heap_counters.h"

enum {
    SHARES = 4,      /* reads that may use all of their memory at once */
    OWN_PARTS = 32,  /* of the memory one may use, this part is always there for it */
    DISK_TIMES = 16, /* as much as memory may lie in temporary files */
    ALONE_PARTS = 4, /* of a small disk, this part is left alone */
    AT_WORK = 2,     /* long reads for each core that compute at once */
    HURRY_MS = 2000, /* a client that reads slowly has so long when others wait */
    PIECES = 100,    /* that are allocated between two looks at the time */
    WORK_BYTES = 4 << 20, /* that are gone through between them: some milliseconds */
    /* Of the stack, where SQLite allocates.  It goes about five times as deep where it
     * does not. */
    STACK_PART = 1 << 20,
    STACK_PARTS = 8 /* one of them is left at its end, for what goes a little deeper */
};

static const uint64_t NS_PER_MS = 1000000, NS_PER_S = 1000000000, LONG_NS = 100000000,
                      TURN_NS = 10000000, LOOK_NS = 100000000, LOST_NS = 3000000000;
static const int64_t MEMORY_STEP = 1 << 20, SMALL_STEP = 64 << 10;
static const uint64_t DISK_STEP = 16 << 20, DISK_ALONE = 256 << 20;

static _Thread_local struct db_allowance *here;
static _Thread_local atomic_uint *pulse;
static _Thread_local uintptr_t stack_end; /* SQLite may go down to here; 0: not set yet */
static _Thread_local uintptr_t stack_rest; /* the same for where it allocates nothing */
static _Thread_local uint64_t deep_calls;

uint64_t allowance_deep_calls(void)
{
    return deep_calls;
}

void allowance_stack_begin(void)
{
    stack_end = (uintptr_t)__builtin_frame_address(0) - STACK_PART;
}

static void allowance_find_rest(void)
{
    pthread_attr_t attr;
    void *lowest = NULL;
    size_t size;

    stack_rest = 1; /* not known: nothing is refused */
    if (pthread_getattr_np(pthread_self(), &attr)) return;
    if (pthread_attr_getstack(&attr, &lowest, &size) == 0)
        stack_rest = (uintptr_t)lowest + size / STACK_PARTS;
    pthread_attr_destroy(&attr);
}

struct db_allowance *allowance_enter(struct db_allowance *a)
{
    struct db_allowance *before = here;

    allowance_stack_begin();
    here = a;
    return before;
}

void allowance_leave(struct db_allowance *before)
{
    here = before;
}

struct db_allowance *allowance_here(void)
{
    return here;
}

static uint64_t allowance_thread_cpu_ns(void)
{
    struct timespec t = {0};

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* --- memory ------------------------------------------------------------------------- */

static int64_t allowance_in_steps(const struct db_allowance *a, int64_t bytes)
{
    int64_t step = a->all->many ? SMALL_STEP : MEMORY_STEP;

    return bytes <= 0 ? 0 : (bytes + step - 1) / step * step;
}

static void allowance_set_granted(struct db_allowance *a, int64_t bytes)
{
    atomic_fetch_add(&a->all->memory_used, (uint64_t)(bytes - a->granted));
    if (a->owner) atomic_fetch_add(a->owner, (uint64_t)(bytes - a->granted));
    a->granted = bytes;
}

void allowance_own(struct db_allowance *a, _Atomic uint64_t *owner)
{
    if (a->owner) atomic_fetch_sub(a->owner, (uint64_t)a->granted);
    a->owner = owner;
    if (a->owner) atomic_fetch_add(a->owner, (uint64_t)a->granted);
}

static bool allowance_owner_may_have(const struct db_allowance *a, uint64_t bytes)
{
    return !a->owner || atomic_load(a->owner) + bytes - (uint64_t)a->granted <=
                            (SHARES - 1) * a->all->memory;
}

/* Let used grow to bytes, which is more than was granted. */
static bool allowance_grant(struct db_allowance *a, int64_t bytes)
{
    uint64_t most = a->all->memory, want = (uint64_t)allowance_in_steps(a, bytes);
    uint64_t own = a->all->many ? 0 : most / OWN_PARTS, used, left;
    uint64_t schemas = (uint64_t)a->schemas, rest = want > schemas ? want - schemas : 1;
    bool limited = most > 0 && (a->began_ns || a->bound);

    if (limited && (uint64_t)bytes > most + schemas) {
        a->over = DB_OVER_MEMORY;
        return false;
    }
    used = atomic_load(&a->all->memory_used) + want - (uint64_t)a->granted;
    left = used < SHARES * most ? SHARES * most - used : 0;
    if (limited &&
        ((rest > left && (uint64_t)bytes > own) || !allowance_owner_may_have(a, want))) {
        a->over = DB_OVER_ALL_MEMORY;
        return false;
    }
    allowance_set_granted(a, (int64_t)want);
    return true;
}

static bool allowance_take(struct db_allowance *a, int64_t more)
{
    if (a->ceiling && a->used + more > a->ceiling) return false;
    return a->used + more <= a->granted || allowance_grant(a, a->used + more);
}

bool allowance_count(struct db_allowance *a, int64_t bytes)
{
    if (bytes > 0 && !allowance_take(a, bytes)) return false;
    a->used += bytes;
    return true;
}

bool allowance_borrow(struct db_allowance *a, uint64_t bytes, uint64_t max_bytes)
{
    struct db_reads *all = a->all;

    if (all->memory > 0) {
        if (atomic_load(&all->memory_used) >= all->memory) return false;
        if (max_bytes > all->memory / 2) max_bytes = all->memory / 2;
    }
    if (atomic_fetch_add(&all->lent, bytes) + bytes > max_bytes) {
        atomic_fetch_sub(&all->lent, bytes);
        return false;
    }
    a->used -= (int64_t)bytes;
    return true;
}

void allowance_repay(struct db_allowance *a, uint64_t bytes)
{
    a->used += (int64_t)bytes;
    atomic_fetch_sub(&a->all->lent, bytes);
    atomic_fetch_add(&a->all->freed, bytes);
}

void allowance_ceiling(struct db_allowance *a, int64_t more)
{
    int64_t most = (int64_t)a->all->memory + a->schemas;

    a->ceiling = more ? a->used + more : 0;
    if (a->all->memory > 0 && a->ceiling > most) a->ceiling = most;
}

const uint64_t *allowance_allocated(void)
{
    return &heap_counters()->allocated;
}

/* In front of what SQLite gets, so that it hears the same size on every node: it goes by
 * that when it decides how much more to ask for. */
struct block {
    uint32_t size;
    uint32_t weighed; /* see weight.c */
};
enum { BLOCK = sizeof(struct block) };

static struct block *allowance_block_of(void *p)
{
    return (struct block *)p - 1;
}

static bool allowance_is_above(uintptr_t end)
{
    uintptr_t frame = (uintptr_t)__builtin_frame_address(0);

    if (frame < stack_end + STACK_PART / 2) deep_calls++;
    if (frame >= end) return true;
    if (here && here->began_ns) here->over = DB_OVER_DEEP;
    weight_too_deep();
    return false;
}

bool allowance_stack_left(void)
{
    if (stack_rest == 0) allowance_find_rest();
    return allowance_is_above(stack_rest);
}

bool allowance_may_fail_allocation(void)
{
    if (!here || !here->all->grace_ns) return here != NULL;
    uint64_t cpu_ns = allowance_thread_cpu_ns();

    if (!here->grace_end_ns) here->grace_end_ns = cpu_ns + here->all->grace_ns;
    return cpu_ns >= here->grace_end_ns;
}

/* May SQLite have more?  For a reader also a question of time: while it makes a program
 * of a statement, nothing else asks. */
static bool allowance_here_goes_on(void)
{
    if (!allowance_is_above(stack_end)) return false;
    if (stack_end == 0) allowance_stack_begin();
    return !here || ++here->pieces % PIECES || !allowance_over(here) ||
           !allowance_may_fail_allocation();
}

static void *allowance_count_malloc(int n)
{
    uint32_t weighed = 0;
    struct block *b;

    if (!allowance_here_goes_on() || (here && !allowance_take(here, n + BLOCK)))
        return NULL;
    if (!weight_take(n, 0, &weighed)) return NULL;
    b = malloc((size_t)n + BLOCK);
    if (!b) {
        weight_lacks(SQLITE_NOMEM);
        return NULL;
    }
    *b = (struct block){(uint32_t)n, weighed};
    heap_counters()->allocated += (uint64_t)n;
    if (here) here->used += n + BLOCK;
    return b + 1;
}

static void allowance_count_free(void *p)
{
    struct block *b = allowance_block_of(p);

    if (here) here->used -= (int64_t)b->size + BLOCK;
    weight_give(b->size, b->weighed);
    free(b);
}

static void *allowance_count_realloc(void *p, int n)
{
    struct block *b = allowance_block_of(p), old = *b;
    uint32_t weighed = 0;

    if (!allowance_here_goes_on()) return NULL;
    if (here && n > (int64_t)old.size && !allowance_take(here, n - (int64_t)old.size))
        return NULL;
    weight_give(old.size, old.weighed);
    bool may = weight_take(n, old.size, &weighed);
    if (may && !(b = realloc(b, (size_t)n + BLOCK))) weight_lacks(SQLITE_NOMEM);
    if (!may || !b) {
        weight_keep(old.size, old.weighed);
        return NULL;
    }
    *b = (struct block){(uint32_t)n, weighed};
    heap_counters()->allocated += (uint64_t)n;
    if (here) here->used += n - (int64_t)old.size;
    return b + 1;
}

bool weight_value(void *p)
{
    return weight_small(allowance_block_of(p)->size, &allowance_block_of(p)->weighed);
}

static int allowance_count_size(void *p)
{
    return (int)allowance_block_of(p)->size;
}

static int allowance_count_roundup(int n)
{
    return (n + 7) & ~7;
}

static int allowance_count_init(void *unused)
{
    (void)unused;
    return SQLITE_OK;
}

static void allowance_count_shutdown(void *unused)
{
    (void)unused;
}

void allowance_configure(void)
{
    static const sqlite3_mem_methods methods = {
        .xMalloc = allowance_count_malloc,
        .xFree = allowance_count_free,
        .xRealloc = allowance_count_realloc,
        .xSize = allowance_count_size,
        .xRoundup = allowance_count_roundup,
        .xInit = allowance_count_init,
        .xShutdown = allowance_count_shutdown,
    };

    sqlite3_config(SQLITE_CONFIG_MALLOC, &methods);
}

void allowance_reads_init(struct db_reads *r)
{
    pthread_mutex_init(&r->lock, NULL);
    list_init(&r->readers);
    r->turns = AT_WORK * process_cores();
    r->end = &r->first;
}

void allowance_reads_fini(struct db_reads *r)
{
    pthread_mutex_destroy(&r->lock);
}

bool allowance_reads_fit(const struct db_reads *r, uint64_t bytes)
{
    return r->memory == 0 || bytes <= SHARES * r->memory / 2;
}

void allowance_init(struct db_allowance *a, struct db_reads *all)
{
    *a = (struct db_allowance){.all = all};
    clock_cond_init(&a->turn);
    pthread_mutex_lock(&all->lock);
    list_push_back(&all->readers, &a->link);
    pthread_mutex_unlock(&all->lock);
}

/* What is more than it keeps has been freed. */
static void allowance_give_back(struct db_allowance *a, int64_t keeps)
{
    if (keeps >= a->granted) return;
    atomic_fetch_add(&a->all->freed, (uint64_t)(a->granted - keeps));
    allowance_set_granted(a, keeps);
}

void allowance_fini(struct db_allowance *a)
{
    pthread_mutex_lock(&a->all->lock);
    list_remove(&a->link);
    pthread_mutex_unlock(&a->all->lock);
    allowance_give_back(a, 0);
    pthread_cond_destroy(&a->turn);
}

/* --- temporary files ---------------------------------------------------------------- */

/* A read may fill half of what is free, so the next one finds the other half, and nobody
 * what the log needs. */
static bool allowance_disk_has_room(const struct db_allowance *a)
{
    struct statvfs st;
    uint64_t left, alone;

    if (statvfs(a->all->scratch_dir, &st) != 0) return true; /* then writing will tell */
    left = (uint64_t)st.f_bavail * st.f_frsize;
    alone = (uint64_t)st.f_blocks * st.f_frsize / ALONE_PARTS;
    return left >= a->files + (alone < DISK_ALONE ? alone : DISK_ALONE);
}

static void allowance_count_files(struct db_allowance *a)
{
    uint64_t whole = a->files / DISK_STEP * DISK_STEP;

    atomic_fetch_add(&a->all->files_used, whole - a->counted);
    a->counted = whole;
}

static enum db_over allowance_look_at_files(const struct db_allowance *a)
{
    uint64_t most = DISK_TIMES * a->all->memory, used = atomic_load(&a->all->files_used),
             left = used < SHARES * most ? SHARES * most - used : 0;

    if (a->max_files) {
        if (used >= a->max_files) return DB_OVER_FILES;
    } else if (most > 0) {
        if (a->files > most) return DB_OVER_FILES;
        if (a->files > left) return DB_OVER_ALL_FILES;
    }
    return allowance_disk_has_room(a) ? DB_OVER_NOT : DB_OVER_DISK;
}

bool allowance_take_disk(struct db_allowance *a, uint64_t more)
{
    a->files += more;
    if (a->files - a->counted < DISK_STEP) return true;
    allowance_count_files(a);
    if (a->began_ns) a->over = allowance_look_at_files(a);
    if (!a->over) return true;
    allowance_give_disk(a, more);
    return false;
}

void allowance_give_disk(struct db_allowance *a, uint64_t less)
{
    a->files -= less;
    if (a->files < a->counted) allowance_count_files(a);
}

/* --- time --------------------------------------------------------------------------- */

void allowance_begin(struct db_allowance *a, const struct db_stop *stop,
                     uint64_t timeout_ns)
{
    uint64_t most = a->all->time_ns;

    a->stop = stop ? *stop : (struct db_stop){0};
    a->began_ns = clock_mono_ns(clock_real());
    a->timeout = timeout_ns > 0 && (most == 0 || timeout_ns <= most);
    if (!a->timeout) timeout_ns = most;
    a->deadline_ns = timeout_ns ? a->began_ns + timeout_ns : 0;
    a->cpu_ns = a->grace_end_ns = 0;
    a->over = DB_OVER_NOT;
}

void allowance_begin_cpu(struct db_allowance *a, const struct db_stop *stop,
                         uint64_t cpu_ns)
{
    allowance_begin(a, stop, cpu_ns);
    a->cpu_began_ns = allowance_thread_cpu_ns();
    a->cpu_ns = cpu_ns;
}

bool allowance_cpu_is_half_used(const struct db_allowance *a)
{
    return a->cpu_ns && allowance_thread_cpu_ns() - a->cpu_began_ns > a->cpu_ns / 2;
}

/* The deadline is the earliest time at which the CPU time can run out. */
static bool allowance_extend_deadline(struct db_allowance *a, uint64_t now)
{
    uint64_t used = a->cpu_ns ? allowance_thread_cpu_ns() - a->cpu_began_ns : 0;

    if (used >= a->cpu_ns) return false;
    a->deadline_ns = now + (a->cpu_ns - used);
    return true;
}

void allowance_began(struct db_allowance *a, uint64_t began_ns)
{
    if (a->deadline_ns) a->deadline_ns -= a->began_ns - began_ns;
    a->began_ns = began_ns;
}

void allowance_bind(struct db_allowance *a)
{
    a->bound = true;
    a->over = DB_OVER_NOT;
}

/* Under the lock, as the next two. */
static void allowance_begin_turn(struct db_allowance *a)
{
    a->turn_ns = clock_mono_ns(clock_real());
    a->next = a->all->at_work;
    a->all->at_work = a;
}

/* It is free for the next. */
static void allowance_end_turn(struct db_allowance *a)
{
    struct db_reads *r = a->all;
    struct db_allowance **at = &r->at_work, *next = r->first;

    if (a->turn_ns == 0) return;
    while (*at != a) at = &(*at)->next;
    *at = a->next;
    a->turn_ns = 0;
    if (!next) {
        r->turns++;
        return;
    }
    r->first = next->next;
    if (!r->first) r->end = &r->first;
    atomic_fetch_sub(&r->waiting, 1);
    allowance_begin_turn(next);
    pthread_cond_signal(&next->turn);
}

/* Who has not asked for so long will not soon: SQLite is busy with a single step. */
static void allowance_end_lost_turns(struct db_reads *r, uint64_t since)
{
    for (struct db_allowance *a = r->at_work, *next; a; a = next) {
        next = a->next;
        if (a->turn_ns < since) allowance_end_turn(a);
    }
}

static void allowance_rest(struct db_allowance *a)
{
    if (a->turn_ns == 0) return;
    pthread_mutex_lock(&a->all->lock);
    allowance_end_turn(a);
    pthread_mutex_unlock(&a->all->lock);
}

void allowance_end(struct db_allowance *a)
{
    allowance_rest(a);
    a->began_ns = a->awaited_ns = 0;
    a->lost = a->bound = false;
    a->stop = (struct db_stop){0};
    allowance_give_back(a, allowance_in_steps(a, a->used));
}

bool allowance_goes_on(struct db_allowance *a)
{
    if (a->over >= DB_OVER_MEMORY) a->over = DB_OVER_NOT;
    return !allowance_over(a);
}

void allowance_pulse(atomic_uint *count)
{
    pulse = count;
}

static void allowance_beat(void)
{
    if (pulse)
        atomic_store_explicit(pulse,
                              atomic_load_explicit(pulse, memory_order_relaxed) + 1,
                              memory_order_relaxed);
}

static bool allowance_is_set(const atomic_bool *flag)
{
    return flag && atomic_load_explicit(flag, memory_order_relaxed);
}

static bool allowance_is_unwanted(const struct db_stop *stop)
{
    return stop->cancelled && atomic_load(stop->cancelled) &&
           !allowance_is_set(stop->detached);
}

static enum db_over allowance_look(struct db_allowance *a, uint64_t now)
{
    if (allowance_is_unwanted(&a->stop)) return DB_OVER_LEFT;
    if (allowance_is_set(a->stop.interrupted)) return DB_OVER_CANCELLED;
    if (a->stop.in_the_way && atomic_load(a->stop.in_the_way) & 1 &&
        (!a->stop.grace_ms || now >= a->began_ns + a->stop.grace_ms * 1000000ULL))
        return DB_OVER_IN_THE_WAY;
    if (a->deadline_ns && now >= a->deadline_ns && !allowance_extend_deadline(a, now))
        return a->timeout ? DB_OVER_TIMEOUT : DB_OVER_LATE;
    if (a->began_ns < atomic_load_explicit(&a->all->old_ns, memory_order_relaxed))
        return DB_OVER_OLD;
    return DB_OVER_NOT;
}

/* Under the lock. */
static void allowance_leave_line(struct db_allowance *a)
{
    struct db_reads *r = a->all;
    struct db_allowance **at = &r->first;

    while (*at != a) at = &(*at)->next;
    *at = a->next;
    if (r->end == &a->next) r->end = at;
    atomic_fetch_sub(&r->waiting, 1);
}

/* Under the lock.  Without a turn in the end only if it is over. */
static void allowance_wait_in_line(struct db_allowance *a, uint64_t since)
{
    struct db_reads *r = a->all;

    a->next = NULL;
    *r->end = a;
    r->end = &a->next;
    atomic_fetch_add(&r->waiting, 1);
    while (a->turn_ns == 0 && !a->over) {
        uint64_t until = clock_mono_ns(clock_real()) + LOOK_NS;
        struct timespec t = {(time_t)(until / NS_PER_S), (long)(until % NS_PER_S)};

        (void)pthread_cond_timedwait(&a->turn, &r->lock, &t);
        if (until > since + LOST_NS) allowance_end_lost_turns(r, since);
        a->over = allowance_look(a, clock_mono_ns(clock_real()));
    }
    if (a->turn_ns == 0) allowance_leave_line(a);
}

/*
 * Hundreds of threads that compute without end would have everybody else wait for a
 * processor for seconds, however fair the kernel is.  So of the reads that take long only
 * a few compute at any time, in turns.
 */
static void allowance_take_turns(struct db_allowance *a, uint64_t now)
{
    struct db_reads *r = a->all;

    if (now - a->began_ns < LONG_NS) return;
    if (a->turn_ns && (now - a->turn_ns < TURN_NS || atomic_load(&r->waiting) == 0))
        return;
    pthread_mutex_lock(&r->lock);
    allowance_end_turn(a);
    if (r->turns == 0) {
        allowance_wait_in_line(a, now);
    } else {
        r->turns--;
        allowance_begin_turn(a);
    }
    pthread_mutex_unlock(&r->lock);
}

static bool allowance_untimed_over(const struct db_allowance *a)
{
    return (a->bound && a->over) || allowance_is_unwanted(&a->stop);
}

bool allowance_over(struct db_allowance *a)
{
    allowance_beat();
    if (a->began_ns == 0) return allowance_untimed_over(a);
    if (!a->over) a->over = allowance_look(a, clock_mono_ns(clock_real()));
    return a->over != DB_OVER_NOT;
}

bool allowance_over_or_waits(struct db_allowance *a)
{
    uint64_t now;

    allowance_beat();
    if (a->began_ns == 0) return allowance_untimed_over(a);
    if (a->over) return true;
    now = clock_mono_ns(clock_real());
    a->awaited_ns = 0;
    a->over = allowance_look(a, now);
    if (!a->over) allowance_take_turns(a, now);
    return a->over != DB_OVER_NOT;
}

bool allowance_lost(struct db_allowance *a)
{
    if (!a->lost && atomic_load(&a->hold) != DB_HOLD_TAKEN) return false;
    a->lost = true;
    a->over = DB_OVER_OLD;
    return true;
}

int allowance_step(struct db_allowance *a, sqlite3_stmt *stmt)
{
    int rc = sqlite3_step(stmt);
    bool succeeded = rc == SQLITE_ROW || rc == SQLITE_DONE;

    return allowance_lost(a) || (succeeded && a->over) ? SQLITE_INTERRUPT : rc;
}

bool allowance_work(uint64_t bytes)
{
    if (!here || !here->sqlite) return true;
    here->worked += bytes;
    if (here->worked < WORK_BYTES && !here->over) return true;
    here->worked = 0;
    if (!allowance_over_or_waits(here)) return true;
    sqlite3_interrupt(here->sqlite);
    return false;
}

bool allowance_blocks_too_long(void *arg)
{
    struct db_allowance *a = arg;
    uint64_t now = clock_mono_ns(clock_real());

    allowance_rest(a);
    if (!allowance_is_set(a->stop.awaited))
        a->awaited_ns = 0;
    else if (a->awaited_ns == 0)
        a->awaited_ns = now;
    if (!a->over) a->over = allowance_look(a, now);
    if (!a->over && a->awaited_ns && now - a->awaited_ns >= HURRY_MS * NS_PER_MS)
        a->over = DB_OVER_IN_THE_WAY;
    return a->over != DB_OVER_NOT;
}

/* --- in words ----------------------------------------------------------------------- */

int allowance_code(const struct db_allowance *a, int rc)
{
    return a && a->over != DB_OVER_NOT && a->over < DB_OVER_MEMORY ? SQLITE_INTERRUPT
                                                                   : rc;
}

const char *allowance_words(const struct db_allowance *a, char text[DB_ALLOWANCE_TEXT])
{
    char time[TEXT_DURATION_MAX], size[TEXT_SIZE_MAX];

    switch (a->over) {
    case DB_OVER_NOT: return NULL;
    case DB_OVER_LEFT: return "interrupted";
    case DB_OVER_CANCELLED: return DB_CANCELLED;
    case DB_OVER_TIMEOUT: return DB_QUERY_TIMED_OUT;
    case DB_OVER_LATE:
        text_duration(time, (int64_t)a->all->time_ns);
        snprintf(text, DB_ALLOWANCE_TEXT,
                 "query timeout: a read may take %s here (-db-max-read-time)", time);
        return text;
    case DB_OVER_IN_THE_WAY:
        return "interrupted: all reader threads are busy, and other reads wait";
    case DB_OVER_OLD:
        return "interrupted: what was written since this read began cannot be cleared "
               "away before it ends";
    case DB_OVER_MEMORY:
        text_size(size, a->all->memory);
        snprintf(text, DB_ALLOWANCE_TEXT,
                 "out of memory: a read may use %s here (-db-max-read-memory)", size);
        return text;
    case DB_OVER_ALL_MEMORY:
        text_size(size, SHARES * a->all->memory);
        snprintf(text, DB_ALLOWANCE_TEXT,
                 "out of memory: other reads use most of the %s for all (%d times "
                 "-db-max-read-memory)",
                 size, SHARES);
        return text;
    case DB_OVER_FILES:
        if (a->max_files) {
            text_size(size, a->max_files);
            snprintf(text, DB_ALLOWANCE_TEXT,
                     "disk full: temporary files of open transactions may take %s "
                     "(-tx-max-disk); nothing was applied; split the transaction, or "
                     "raise the limit",
                     size);
            return text;
        }
        text_size(size, DISK_TIMES * a->all->memory);
        snprintf(text, DB_ALLOWANCE_TEXT,
                 "disk full: temporary files of a read may take %s here (%d times "
                 "-db-max-read-memory)",
                 size, DISK_TIMES);
        return text;
    case DB_OVER_ALL_FILES:
        text_size(size, SHARES * DISK_TIMES * a->all->memory);
        snprintf(text, DB_ALLOWANCE_TEXT,
                 "disk full: temporary files of other reads take most of the %s for all "
                 "(%d times -db-max-read-memory)",
                 size, SHARES * DISK_TIMES);
        return text;
    case DB_OVER_DEEP: return DB_TOO_COMPLEX;
    case DB_OVER_DISK:
        if (a->max_files)
            return "disk full: temporary files of a transaction may take half of the "
                   "free space, up to -tx-max-disk; nothing was applied; free some space";
        return "disk full: temporary files of a read may take half of what is free";
    }
    return NULL;
}
