/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/backup/incremental/origin.h"
#include "core/base/buf.h"
#include "core/base/text.h"

#define HOUR_NS (3600 * UINT64_C(1000000000))
/* Of two histories that were written side by side, neither is "the newest" until the other
 * has rested so long. */
#define RIVAL_NS (24 * HOUR_NS)

enum { MOMENT_MAX = TEXT_TIME_MAX + 32, GAP_MAX = 200, LAPSE_PARTS = 7 };

void catalog_path(char out[STORE_NAME_MAX + 1], const char *name, const struct link *l)
{
    char own[LINK_NAME_MAX] = "";

    if (l) link_name(own, l);
    snprintf(out, STORE_NAME_MAX + 1, "%.780s.history/%s", name, own);
}

enum err catalog_add(struct catalog *c, const struct link *l, struct why *why)
{
    if (c->n == CATALOG_LINKS_MAX)
        return why_set(why, ERR_TOO_BIG,
                       "the backup has more than %d objects: remove old histories, and "
                       "keep less or upload less often. Copy them elsewhere first, since "
                       "a history may be the only copy of its data",
                       CATALOG_LINKS_MAX);
    if (c->n == c->cap) {
        size_t cap = c->cap ? 2 * c->cap : 64;
        struct link *links = realloc(c->links, cap * sizeof *links);

        if (links == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        c->links = links;
        c->cap = cap;
    }
    c->links[c->n++] = *l;
    return ERR_OK;
}

void catalog_fini(struct catalog *c)
{
    free(c->links);
    *c = (struct catalog){0};
}

struct listing {
    struct catalog *catalog;
    char prefix[STORE_NAME_MAX + 1];
};

static enum err catalog_listed(void *arg, const struct store_object *o, struct why *why)
{
    const char *name = o->name;
    struct listing *listing = arg;
    size_t len = strlen(listing->prefix);
    struct link l;

    if (strncmp(name, listing->prefix, len) != 0 || !link_parse(&l, name + len))
        return ERR_OK;
    l.size = o->size;
    return catalog_add(listing->catalog, &l, why);
}

enum err catalog_list(struct catalog *c, struct store *s, const char *name,
                      struct why *why)
{
    struct listing listing = {.catalog = c};
    enum err e;

    c->n = 0;
    catalog_path(listing.prefix, name, NULL);
    e = store_list(s, listing.prefix, "",
                   &(struct store_lister){catalog_listed, &listing}, why);
    if (e) c->n = 0;
    catalog_judge(c);
    return e;
}

enum err catalog_put(struct store *s, const char *name, const struct link *l, int fd,
                     struct why *why)
{
    char path[STORE_NAME_MAX + 1];
    const struct store_put put = {
        .name = path, .fd = fd, .size = l->size, .if_absent = true};

    catalog_path(path, name, l);
    return store_put(s, &put, why);
}

/* --- chains ------------------------------------------------------------------------- */

static int catalog_compare(const void *a, const void *b)
{
    const struct link *x = a, *y = b;
    const uint64_t p[] = {x->stray, x->history, x->number, x->to, x->time_ns, x->sum},
                   q[] = {y->stray, y->history, y->number, y->to, y->time_ns, y->sum};

    for (size_t i = 0; i < sizeof p / sizeof *p; i++)
        if (p[i] != q[i]) return p[i] < q[i] ? -1 : 1;
    return 0;
}

/* From the end of each history back, by the checksums of the predecessors.  What is not on
 * that way was written by a leader that did not know yet of its successor. */
static void catalog_find_strays(struct catalog *c)
{
    const struct link *child = NULL;

    for (size_t i = 0; i < c->n; i++) c->links[i].stray = false;
    qsort(c->links, c->n, sizeof *c->links, catalog_compare);
    c->chained = 0;
    for (size_t i = c->n; i-- > 0;) {
        struct link *l = &c->links[i];

        l->stray = child && child->history == l->history &&
                   (l->number == child->number ||
                    (l->number + 1 == child->number && l->sum != child->parent));
        if (l->stray) continue;
        child = l;
        c->chained++;
    }
    if (c->chained < c->n) qsort(c->links, c->n, sizeof *c->links, catalog_compare);
}

/* What is missing matters only if entries are missing with it, or pages. */
static void catalog_judge_chain(const struct catalog_chain *h)
{
    uint64_t reach = 0; /* the last entry that can be restored so far */

    for (struct link *l = h->links; l < h->links + h->n; l++) {
        const struct link *below =
            l->kind == LINK_DELTA ? catalog_find(h, l->image) : NULL;

        l->whole = !l->damaged && (l->kind == LINK_BASE || (below && below->whole));
        l->inside = reach >= l->to ||
                    (l->kind == LINK_LOG && !l->damaged && reach && reach >= l->from);
        l->good = l->whole || l->inside;
        if (l->whole || (l->good && l->to > reach)) reach = l->to;
    }
}

void catalog_judge(struct catalog *c)
{
    c->chained = 0;
    if (c->n == 0) return;
    catalog_find_strays(c);
    for (struct catalog_chain h = {0}; catalog_next(c, &h);) catalog_judge_chain(&h);
}

/* The position after the last link of this history, strays aside. */
static size_t catalog_end_of(const struct catalog *c, uint64_t history)
{
    size_t low = 0, high = c->chained;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (c->links[middle].history <= history)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Then l is good, and changes the judgement of no other link. */
static bool catalog_extends(const struct link *l, const struct link *last)
{
    return l->kind == LINK_LOG && l->history == last->history && last->good && last->to &&
           l->from == last->to && l->number > last->number && l->parent == last->sum;
}

enum err catalog_insert(struct catalog *c, const struct link *l, struct why *why)
{
    const size_t at = catalog_end_of(c, l->history);
    const enum err e = catalog_add(c, l, why);

    if (e) return e;
    if (at == 0 || !catalog_extends(l, &c->links[at - 1])) {
        catalog_judge(c);
        return ERR_OK;
    }
    memmove(c->links + at + 1, c->links + at, (c->n - 1 - at) * sizeof *l);
    c->links[at] = *l;
    c->links[at].good = c->links[at].inside = true;
    c->chained++;
    return ERR_OK;
}

struct link *catalog_search(const struct catalog *c, const struct link *l)
{
    struct link key = *l, *found = NULL;

    for (int stray = 0; c->n > 0 && !found && stray <= 1; stray++) {
        key.stray = stray;
        found = bsearch(&key, c->links, c->n, sizeof key, catalog_compare);
    }
    return found;
}

void catalog_forget_removed(struct catalog *c)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->n; i++)
        if (!c->links[i].removed) c->links[kept++] = c->links[i];
    c->n = kept;
    catalog_judge(c);
}

uint64_t catalog_first_number(const struct catalog *c)
{
    uint64_t first = 1;

    /* Whoever can write to the store must not use up the numbers. */
    for (const struct link *l = c->links; l < c->links + c->n; l++)
        if (l->number >= first && l->number < INT64_MAX / 2) first = l->number + 1;
    return first;
}

bool catalog_next(const struct catalog *c, struct catalog_chain *h)
{
    size_t first = h->links ? (size_t)(h->links - c->links) + h->n : 0, end;

    if (first >= c->chained) return false;
    end = catalog_end_of(c, c->links[first].history);
    *h = (struct catalog_chain){&c->links[first], end - first};
    return true;
}

struct link *catalog_find(const struct catalog_chain *h, uint64_t number)
{
    size_t low = 0, high = h->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (h->links[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < h->n && h->links[low].number == number ? &h->links[low] : NULL;
}

bool catalog_images_are_linear(const struct catalog_chain *h)
{
    const struct link *last = catalog_last(h), *above = NULL;

    for (size_t i = h->n; i-- > 0;) {
        const struct link *l = &h->links[i];

        if (l->kind == LINK_LOG) continue;
        if (above ? above->image != l->number : last->image > l->number) return false;
        if (l->kind == LINK_BASE) return true;
        above = l;
    }
    return false;
}

/* --- time that has passed ----------------------------------------------------------- */

/* A pause between two objects looks just like a clock that jumps ahead [A6].  So the longest
 * does not count, no other for more than a part of what is to be shown, and a step back takes
 * back as much. */
struct lapse {
    uint64_t wanted_ns;
    uint64_t ahead_ns, back_ns, longest_ns;
};

/* The step from the object before l to l. */
static void catalog_lapse_add(struct lapse *t, const struct link *l)
{
    uint64_t from = l[-1].time_ns, to = l->time_ns,
             step = to > from ? to - from : from - to;
    uint64_t most =
        t->wanted_ns / LAPSE_PARTS > HOUR_NS ? t->wanted_ns / LAPSE_PARTS : HOUR_NS;

    if (step > most) step = most;
    if (to < from) {
        t->back_ns += step;
        return;
    }
    t->ahead_ns += step;
    if (step > t->longest_ns) t->longest_ns = step;
}

static bool catalog_lapse_is_over(const struct lapse *t)
{
    uint64_t ahead_ns = t->ahead_ns - t->longest_ns;

    return ahead_ns >= t->back_ns && ahead_ns - t->back_ns >= t->wanted_ns;
}

/* --- words -------------------------------------------------------------------------- */

static const char *catalog_moment(char out[MOMENT_MAX], const struct link *l)
{
    char time[TEXT_TIME_MAX];

    text_time(time, l->time_ns);
    snprintf(out, MOMENT_MAX, "%s (entry %" PRIu64 ")", time, l->to);
    return out;
}

/* Why does the history not lead to l from the one before, which is good if there is one? */
static const char *catalog_gap(char out[GAP_MAX], const struct catalog_chain *h,
                               const struct link *l)
{
    const struct link *before = l > h->links ? l - 1 : NULL, *image = l, *below;
    uint64_t first = before ? before->number + 1 : l->number - 1;
    char entries[80] = "";

    if (before && l->from > before->to)
        snprintf(entries, sizeof entries, ", with entries %" PRIu64 " to %" PRIu64,
                 before->to + 1, l->from);
    while (image->kind == LINK_DELTA && !image->damaged &&
           (below = catalog_find(h, image->image)))
        image = below;
    if (!before && !l->damaged && l->image && l->image < first)
        snprintf(out, GAP_MAX,
                 "objects up to %" PRIu64 " are missing, its base among them", first);
    else if (first + 1 < l->number && *entries)
        snprintf(out, GAP_MAX, "objects %" PRIu64 " to %" PRIu64 " are missing%s", first,
                 l->number - 1, entries);
    else if (first < l->number && (*entries || (!before && !l->damaged)))
        snprintf(out, GAP_MAX,
                 "object %" PRIu64 " (checksum %016" PRIx64 ") is missing%s", first,
                 l->parent, entries);
    else if (image->damaged)
        snprintf(out, GAP_MAX, "object %" PRIu64 " (checksum %016" PRIx64 ") is corrupt",
                 image->number, image->sum);
    else if (!l->whole)
        snprintf(out, GAP_MAX,
                 "object %" PRIu64 " is missing, on whose pages object %" PRIu64
                 " builds",
                 image->image, image->number);
    else
        snprintf(out, GAP_MAX,
                 "entries %" PRIu64 " to %" PRIu64
                 " had left the log before they could be uploaded",
                 l->from + 1, l->to);
    return out;
}

/* The moment that was asked for lies in at, or before it; at is past the end: behind all. */
static enum err catalog_refuse(const struct catalog_chain *h, const struct link *at,
                               struct why *why)
{
    const struct link *end = h->links + h->n, *gap = at, *next = at;
    char what[GAP_MAX], moment[MOMENT_MAX],
        before[MOMENT_MAX + 40] = "", after[MOMENT_MAX + 40] = "";

    while (gap > h->links && !gap[-1].good) gap--;
    while (next < end && !next->good) next++;
    if (gap == end)
        snprintf(what, sizeof what, "it ends before, with object %" PRIu64,
                 end[-1].number);
    else if (gap == h->links && gap->good)
        snprintf(what, sizeof what, "it begins later, with object %" PRIu64, gap->number);
    else
        catalog_gap(what, h, gap);
    if (gap > h->links)
        snprintf(before, sizeof before, "The last good point is %s",
                 catalog_moment(moment, gap - 1));
    if (next < end)
        snprintf(after, sizeof after, "; the next good one is %s",
                 catalog_moment(moment, next));
    return why_set(why, ERR_INVALID,
                   "history %016" PRIx64 " cannot be restored to that point: %s. %s%s",
                   h->links->history, what,
                   *before ? before : "There is no earlier good point", after);
}

static void catalog_describe_chain(const struct catalog_chain *h, struct buf *out)
{
    const struct link *end = h->links + h->n;
    char size[TEXT_SIZE_MAX], from[MOMENT_MAX], to[MOMENT_MAX], gap[GAP_MAX];
    uint64_t bytes = 0, count[LINK_LOG + 1] = {0};

    for (const struct link *l = h->links; l < end; l++) {
        bytes += l->size;
        count[l->kind]++;
    }
    text_size(size, bytes);
    buf_printf(out,
               "history %016" PRIx64 ": %s; bases: %" PRIu64 ", deltas: %" PRIu64
               ", logs: %" PRIu64 "\n",
               h->links->history, size, count[LINK_BASE], count[LINK_DELTA],
               count[LINK_LOG]);
    for (const struct link *l = h->links, *first; l < end;) {
        if (l > h->links && l->inside)
            buf_printf(out, "  the clock was set back: near here, restore by index\n");
        else if (l > h->links || !l->good)
            buf_printf(out, "  gap: %s\n", catalog_gap(gap, h, l));
        while (l < end && !l->good) l++;
        if (l == end) break;
        first = l++;
        while (l < end && l->inside && !link_goes_back(l[-1].time_ns, l->time_ns)) l++;
        buf_printf(out, "  from %s to %s\n", catalog_moment(from, first),
                   catalog_moment(to, l - 1));
    }
}

void catalog_describe(const struct catalog *c, struct buf *out)
{
    for (struct catalog_chain h = {0}; catalog_next(c, &h);)
        catalog_describe_chain(&h, out);
}

/* --- restoring ---------------------------------------------------------------------- */

static uint64_t catalog_place(const struct link *l, const struct link_until *until)
{
    return until->kind == UNTIL_INDEX ? l->to : l->time_ns;
}

/* The first that ends at that moment or later; past the end if none does. */
static struct link *catalog_seek(const struct catalog_chain *h,
                                 const struct link_until *until)
{
    struct link *l = h->links;

    if (until->kind == UNTIL_NEWEST) return catalog_last(h);
    while (l < h->links + h->n && catalog_place(l, until) < until->value) l++;
    return l;
}

/* A time tells the place only between two objects whose times are in order with all others.
 * Else one of the clocks was wrong, and nobody knows which [A6].  Returns an object whose time
 * is less than that of one before it; NULL: there is no doubt.  at: as catalog_seek() says. */
static const struct link *catalog_doubt(const struct catalog_chain *h,
                                        const struct link *at, uint64_t time_ns)
{
    const struct link *end = h->links + h->n;

    if (at == end) return NULL;
    for (const struct link *l = at + 1; l < end; l++)
        if (link_goes_back(at->time_ns, l->time_ns) &&
            (at > h->links || l->time_ns <= time_ns))
            return l;
    for (const struct link *l = at; at->time_ns != time_ns && l-- > h->links;)
        if (link_goes_back(l->time_ns, at[-1].time_ns)) return l + 1;
    return NULL;
}

/* Names each place where the clock has passed that time, or was set back before it could; the
 * latest first. */
static enum err catalog_refuse_time(const struct catalog_chain *h,
                                    const struct link *back, uint64_t time_ns,
                                    struct why *why)
{
    const struct link *last = catalog_last(h);
    char places[240] = "";
    size_t n = 0;

    if (last->time_ns < time_ns)
        n = (size_t)snprintf(places, sizeof places, "after %" PRIu64 ", the last",
                             last->to);
    for (const struct link *l = last; l > h->links && n + 60 < sizeof places; l--)
        if (l[-1].time_ns <= time_ns &&
            (time_ns <= l->time_ns || link_goes_back(l[-1].time_ns, l->time_ns)))
            n += (size_t)snprintf(places + n, sizeof places - n,
                                  "%s%" PRIu64 " to %" PRIu64, n ? ", or " : "", l[-1].to,
                                  l->to);
    return why_set(why, ERR_CONFLICT,
                   "history %016" PRIx64
                   ": the clock was set back between entries %" PRIu64 " and %" PRIu64
                   ", so that time is ambiguous. Restore until an index: by the clock it "
                   "is %s. See `rqlited restore -list`",
                   h->links->history, back[-1].to, back->to, places);
}

/* How well does it suit?  The last has the moment. */
enum fit { FIT_NOT, FIT_BEGINS_LATER, FIT_ENDS_BEFORE, FIT_SPANS };

static enum fit catalog_fit(const struct catalog_chain *h, const struct link_until *until)
{
    if (until->history && until->history != h->links->history) return FIT_NOT;
    if (until->kind == UNTIL_NEWEST) return FIT_ENDS_BEFORE;
    if (catalog_place(h->links, until) > until->value)
        return until->kind == UNTIL_TIME && catalog_doubt(h, h->links, until->value)
                   ? FIT_SPANS
                   : FIT_BEGINS_LATER;
    return catalog_seek(h, until) < h->links + h->n ? FIT_SPANS : FIT_ENDS_BEFORE;
}

/* By their numbers, h began when the other had ended.  That is no proof: of two that are written
 * side by side, one may count faster. */
static bool catalog_follows(const struct catalog_chain *h,
                            const struct catalog_chain *other)
{
    return h->links->number > catalog_last(other)->number;
}

/* It ends in the future, and latest, which does not, has followed it: two witnesses against its
 * clock. */
static bool catalog_is_outlived(const struct catalog_chain *h,
                                const struct catalog_chain *latest,
                                const struct link_until *until)
{
    return until->kind == UNTIL_NEWEST && !until->history && catalog_follows(latest, h) &&
           link_goes_back(catalog_last(h)->time_ns, until->now_ns) &&
           !link_goes_back(catalog_last(latest)->time_ns, until->now_ns);
}

/* Has it gone on for so long after that time that who ended then is no rival? */
static bool catalog_went_on(const struct catalog_chain *h, uint64_t time_ns)
{
    struct lapse since = {.wanted_ns = RIVAL_NS};

    for (const struct link *l = catalog_last(h); l > h->links && l[-1].time_ns >= time_ns;
         l--)
        catalog_lapse_add(&since, l);
    return catalog_lapse_is_over(&since);
}

static bool catalog_is_rival(const struct catalog_chain *h,
                             const struct catalog_chain *best,
                             const struct link_until *until)
{
    uint64_t end_ns = catalog_last(h)->time_ns;

    if (h->links == best->links || until->history) return false;
    if (until->kind != UNTIL_NEWEST) return catalog_fit(h, until) == FIT_SPANS;
    return catalog_follows(h, best) ||
           (end_ns > best->links->time_ns && !catalog_went_on(best, end_ns));
}

/* A cluster that was not restored may have started empty by mistake, so its history is no
 * default until it has run for a day. Returns the last object of the history that it displaced. */
static const struct link *catalog_displaced(const struct catalog *c,
                                            const struct catalog_chain *best)
{
    const uint64_t history = best->links->history;
    const struct link *displaced = NULL;

    if (origin_find(c, history)) return NULL;
    for (struct catalog_chain h = {0}; catalog_next(c, &h);) {
        const struct link *last = catalog_last(&h);

        if (origin_same_cluster(history, last->history)) {
            if (catalog_went_on(&h, 0)) return NULL;
        } else if (!displaced || last->number > displaced->number) {
            displaced = last;
        }
    }
    return displaced;
}

static enum err catalog_choose(struct catalog_chain *best, const struct catalog *c,
                               const struct link_until *until, struct why *why)
{
    struct catalog_chain latest = {0}; /* by the numbers */
    enum fit most = FIT_NOT;

    for (struct catalog_chain h = {0}; catalog_next(c, &h);)
        if (!latest.n || h.links->number > latest.links->number) latest = h;
    for (struct catalog_chain h = {0}; catalog_next(c, &h);) {
        enum fit fit = catalog_fit(&h, until);

        if (fit == FIT_NOT || fit < most || catalog_is_outlived(&h, &latest, until))
            continue;
        if (fit > most || (catalog_last(&h)->time_ns > catalog_last(best)->time_ns) !=
                              (fit == FIT_BEGINS_LATER))
            *best = h;
        most = fit;
    }
    if (c->n == 0) return why_set(why, ERR_NOT_FOUND, "there is no incremental backup");
    if (most == FIT_NOT)
        return why_set(why, ERR_INVALID,
                       "there is no history %016" PRIx64
                       ": `rqlited restore -list` shows what there is",
                       until->history);
    for (struct catalog_chain h = {0}; catalog_next(c, &h);)
        if (!catalog_is_outlived(&h, &latest, until) && catalog_is_rival(&h, best, until))
            return why_set(
                why, ERR_CONFLICT,
                "histories %016" PRIx64 " and %016" PRIx64
                " may both be meant. See `rqlited restore -list`, and name one "
                "with \"history\" or -history",
                best->links->history, h.links->history);
    if (until->kind != UNTIL_NEWEST || until->history) return ERR_OK;
    const struct link *displaced = catalog_displaced(c, best);

    if (!displaced) return ERR_OK;
    return why_set(
        why, ERR_CONFLICT,
        "the newest history %016" PRIx64 " may be that of a cluster that started "
        "empty: it is not known to continue history %016" PRIx64
        ". Nothing was restored. See `rqlited restore -list`, and name one with "
        "\"history\" or -history",
        best->links->history, displaced->history);
}

enum err catalog_plan(struct catalog_plan *out, const struct catalog *c,
                      const struct link_until *until, struct why *why)
{
    struct catalog_chain h = {0};
    enum err e = catalog_choose(&h, c, until, why);
    const struct link *back;
    struct link *l;
    bool at_end;

    if (e) return e;
    l = catalog_seek(&h, until);
    if (l == h.links + h.n) return catalog_refuse(&h, l, why);
    back = until->kind == UNTIL_TIME ? catalog_doubt(&h, l, until->value) : NULL;
    if (back) return catalog_refuse_time(&h, back, until->value, why);
    /* A log and the image behind it end at the same moment: either will do. */
    at_end = until->kind == UNTIL_NEWEST || catalog_place(l, until) == until->value;
    if (at_end && l < catalog_last(&h) && l[1].whole && l[1].to == l->to) l++;
    if (at_end ? !l->good : !l->inside) return catalog_refuse(&h, l, why);
    *out = (struct catalog_plan){.chain = h, .image = l, .last = l};
    while (!out->image->whole) out->image--;
    return ERR_OK;
}

/* --- forgetting --------------------------------------------------------------------- */

/* By the clock, and by what has followed it. */
static bool catalog_is_old(const struct link *l, const struct lapse *since,
                           uint64_t now_ns)
{
    return since->wanted_ns == 0 ||
           (l->time_ns < now_ns && now_ns - l->time_ns >= since->wanted_ns &&
            catalog_lapse_is_over(since));
}

/* The base before which nothing is needed; NULL: there are too few, or too young. */
static const struct link *catalog_oldest_kept(const struct catalog_chain *h,
                                              const struct catalog_keep *keep,
                                              uint64_t now_ns)
{
    struct lapse since = {.wanted_ns = keep->for_ns, .ahead_ns = keep->rested_ns};
    uint64_t bases = 0;

    for (size_t i = h->n; i-- > 0;) {
        const struct link *l = &h->links[i];

        if (l->kind == LINK_BASE && l->whole && ++bases >= keep->bases &&
            catalog_is_old(l, &since, now_ns) &&
            (!keep->base_sum || l->sum == keep->base_sum))
            return l;
        if (i > 0) catalog_lapse_add(&since, l);
    }
    return NULL;
}

/* Another history goes only if ours continues it, and never by the count alone. */
static bool catalog_is_superseded(const struct catalog *c, const struct catalog_chain *h,
                                  const struct link *kept)
{
    return h->links->history != kept->history &&
           catalog_last(h)->time_ns < kept->time_ns &&
           origin_descends_from(c, kept->history, h->links->history);
}

/* Its ID may be the only record that ours continues an older one, which must go first. */
static bool catalog_awaits_older(const struct catalog *c, const struct catalog_chain *h,
                                 const struct link *kept)
{
    for (struct catalog_chain next = *h; catalog_next(c, &next);)
        if (catalog_last(&next)->time_ns < catalog_last(h)->time_ns &&
            catalog_is_superseded(c, &next, kept))
            return true;
    return false;
}

uint64_t catalog_expire(const struct catalog *c, const struct catalog_chain *own,
                        const struct catalog_keep *keep, uint64_t now_ns,
                        bool (*drop)(void *arg, const struct link *l), void *arg)
{
    const struct link *kept = catalog_oldest_kept(own, keep, now_ns);

    for (struct catalog_chain h = {0}; kept && catalog_next(c, &h);) {
        uint64_t before = kept->number;

        if (h.links != own->links) {
            if (keep->for_ns == 0 || !catalog_is_superseded(c, &h, kept) ||
                catalog_awaits_older(c, &h, kept))
                continue;
            before = UINT64_MAX;
        }
        for (const struct link *l = c->links + c->chained; l < c->links + c->n; l++)
            if (l->history == h.links->history && l->number < before && !drop(arg, l))
                return kept->sum;
        for (const struct link *l = h.links; l < h.links + h.n && l->number < before; l++)
            if (!drop(arg, l)) return kept->sum;
    }
    return kept ? kept->sum : 0;
}
