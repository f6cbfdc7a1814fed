/* SPDX-License-Identifier: MIT */
#include "core/db/sql/weight.h"

#include <sqlite3.h>
#include <stddef.h>
#include <string.h>

#include "core/db/sql/changed.h"
#include "core/db/sql/meter.h"
#include "core/db/sql/rules.h"
#include "core/db/sql/steps.h"
#include "core/db/sql/allowance.h"

enum {
    LIGHT = 68 << 10,     /* more than a journal or the page cache ever want at once */
    STEPS_PER_PIECE = 20, /* that SQLite allocates, and then works with */
    STEPS_PER_PLAN = 1000,
    STEPS_PER_SEARCH = 100, /* that reads a page, and writes another to make room */
    STEPS_PER_SCAN = 25,    /* that reads the next page */
    INNER_PLAN = 1 << 20,   /* bytes; less than that is small */
    PLAN_LARGE = 8 << 10,   /* bytes of one piece */
    SMALL_PLAN = 10000,     /* steps; an ordinary statement takes fewer */
    PLAN_LIGHTER = 4,       /* as small pieces are soon allocated */
};

/* Some seconds.  A statement of a million words takes less than half of it. */
static const uint64_t PLAN_STEPS_MOST = 100000000, PLAN_STEPS_FREE = 200000;

static _Thread_local struct db_weight *here;
extern _Thread_local struct db_weight *meter_current __attribute__((alias("here")));
static _Thread_local bool lacked;

int64_t weight_most(uint32_t max_pages)
{
    enum {
        LEAST = 64 << 20
    }; /* what counts as low leaves more (core/node/repair/space.h) */
    int64_t bytes = 2 * (int64_t)max_pages * DB_PAGE;

    if (max_pages == 0 || bytes > DB_WEIGHT_MOST) return DB_WEIGHT_MOST;
    return bytes < LEAST ? LEAST : bytes;
}

void weight_begin(struct db_weight *w, struct db_steps *steps)
{
    w->used = 0;
    w->little = 0;
    w->plan_steps = w->plan_large = 0;
    w->plan_most = PLAN_STEPS_MOST;
    w->inner_free = PLAN_STEPS_FREE;
    w->steps = steps;
    w->preparing = w->paused = w->all = false;
    w->refused = DB_REFUSED_NOT;
    w->trees = 0;
    w->begun++;
    lacked = false;
    if (++w->run > INT32_MAX) w->run = 1;
    here = w;
    allowance_stack_begin();
}

void weight_begin_plan(struct db_weight *w)
{
    weight_begin(w, NULL);
    w->preparing = true;
}

void weight_plan_most(struct db_weight *w, uint64_t steps)
{
    if (steps < w->plan_most) w->plan_most = steps;
}

void weight_end(void)
{
    here = NULL;
}

static bool weight_goes_on(void)
{
    if (!here->preparing || here->plan_steps <= here->plan_most) return true;
    here->refused = DB_REFUSED_PLAN;
    return false;
}

bool weight_plans(uint64_t n)
{
    if (!here || !here->preparing) return true;
    here->plan_steps += n * STEPS_PER_PLAN;
    return weight_goes_on();
}

void weight_too_deep(void)
{
    if (here) here->refused = DB_REFUSED_PLAN;
}

static inline bool weight_add_steps(uint64_t n)
{
    if (here->preparing) {
        here->plan_steps += n;
        return weight_goes_on();
    }
    return here->paused || steps_add(here->steps, n);
}

static bool weight_add_work(uint64_t bytes)
{
    return weight_add_steps(bytes / BYTES_PER_STEP);
}

bool weight_inner(struct db_inner_plan *before)
{
    static const uint32_t INNER = UINT32_C(1) << 31;

    if (!here || !here->steps || here->preparing || here->paused) return false;
    *before = (struct db_inner_plan){here->plan_steps, here->used, here->run};
    here->run ^= INNER;
    here->preparing = true;
    return true;
}

/* Whether a virtual table has to have a small one prepared may differ from node to node.
 * But it may have one for each row: all together are small, or count. */
void weight_outer(const struct db_inner_plan *before)
{
    uint64_t took = here->plan_steps - before->steps;
    uint64_t free = took < here->inner_free ? took : here->inner_free;

    here->used -= (here->used - before->used) % INNER_PLAN;
    here->run = before->run;
    here->plan_steps = before->steps;
    here->preparing = false;
    here->inner_free -= free;
    took -= free;
    if (took > 0) weight_add_steps(took > PLAN_STEPS_FREE ? took : took / PLAN_LIGHTER);
}

bool weight_inner_again(const struct db_inner_plan *before)
{
    if (here->plan_steps - before->steps <= SMALL_PLAN && !here->refused) return false;
    here->plan_steps = before->steps;
    here->used = before->used;
    here->refused = DB_REFUSED_NOT;
    return true;
}

void weight_outer_exact(const struct db_inner_plan *before)
{
    uint64_t took = here->plan_steps - before->steps;

    here->used = before->used;
    here->run = before->run;
    here->plan_steps = before->steps;
    here->preparing = false;
    if (took > SMALL_PLAN)
        weight_add_steps(took > PLAN_STEPS_FREE ? took : took / PLAN_LIGHTER);
}

bool weight_work(uint64_t bytes)
{
    return here ? weight_add_work(bytes) : allowance_work(bytes);
}

bool weight_little(uint64_t bytes)
{
    uint64_t much = 0;

    if (!here) return allowance_work(bytes);
    here->little += bytes;
    if (here->little >= LITTLE) {
        much = here->little;
        here->little = 0;
    }
    return weight_add_work(much);
}

bool weight_name(uint64_t bytes)
{
    if (!here) return bytes == 0 || allowance_work(bytes);
    if (!here->preparing) return true;
    return weight_add_work(bytes);
}

uint32_t weight_tree(void)
{
    return here ? ++here->trees : 1;
}

void weight_search(uint32_t tree, uint32_t page, uint32_t pages, bool scan)
{
    uint32_t room = tree ? DB_CACHED_TEMPORARY : DB_CACHED_MAIN;
    struct db_cached *at;

    if (pages <= room || !here || here->preparing || here->paused) return;
    at = here->cached + page % room;
    if (tree) at += DB_CACHED_MAIN + tree % DB_CACHED_TREES * room;
    if (at->begun == here->begun && at->tree == tree && at->page == page) return;
    *at = (struct db_cached){here->begun, tree, page};
    weight_add_steps(scan ? STEPS_PER_SCAN : STEPS_PER_SEARCH);
}

struct db_weight *weight_swap(struct db_weight *w)
{
    struct db_weight *was = here;

    here = w;
    return was;
}

bool weight_pause(bool on)
{
    bool was = here && here->paused;

    if (here) here->paused = on;
    return was;
}

void weight_all(bool on)
{
    if (here) here->all = on && here->steps;
}

int weight_change(uint32_t page, uint32_t pages)
{
    enum err e;

    if (!here || !here->changed || here->paused) return SQLITE_OK;
    e = changed_add(here->changed, page, pages);
    return !e ? SQLITE_OK : e == ERR_NO_SPACE ? SQLITE_FULL : weight_lacks(SQLITE_NOMEM);
}

bool weight_is_counting(void)
{
    return here != NULL;
}

int weight_lacks(int rc)
{
    lacked = true;
    return rc;
}

bool weight_lacked(void)
{
    return lacked;
}

bool weight_take(int64_t n, int64_t old, uint32_t *mark)
{
    if (!here || (n < LIGHT && !here->preparing && !here->all)) return true;
    /* What is prepared may be kept for others. */
    if (here->used + n > (here->preparing ? DB_WEIGHT_MOST : here->most)) {
        here->refused = here->preparing ? DB_REFUSED_PLAN : DB_REFUSED_VALUES;
        return false;
    }
    /* What only grows is seldom copied: SQLite lets a long text grow by a few bytes at a
     * time. */
    if (n > old) weight_add_steps((uint64_t)(n - old) / BYTES_PER_STEP);
    if (here->preparing && n >= PLAN_LARGE && n > old)
        here->plan_large += (uint64_t)(n - old);
    if (here->preparing) weight_add_steps(STEPS_PER_PIECE);
    if (!weight_goes_on()) return false;
    here->used += n;
    *mark = here->run;
    return true;
}

bool meter_reserve_scratch(int64_t bytes)
{
    struct db_allowance *a = allowance_here();

    if (!a) return true;
    enum db_over over = a->over;
    bool reserved = allowance_count(a, bytes);

    a->over = over;
    return reserved;
}

static bool weight_is_ours(uint32_t mark)
{
    return here && mark == here->run;
}

bool weight_small(int64_t n, uint32_t *mark)
{
    if (!here || !here->steps || weight_is_ours(*mark)) return true;
    if (here->used + n > here->most) {
        here->refused = DB_REFUSED_VALUES;
        return false;
    }
    here->used += n;
    *mark = here->run;
    return true;
}

void weight_give(int64_t n, uint32_t mark)
{
    if (weight_is_ours(mark)) here->used -= n;
}

void weight_keep(int64_t n, uint32_t mark)
{
    if (weight_is_ours(mark)) here->used += n;
}
