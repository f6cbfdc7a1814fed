/* SPDX-License-Identifier: MIT */
/*
 * Radix sort for SQLite's sorter and for the pending terms of FTS5.
 *
 * SQLite merges linked lists, with a cache miss for most comparisons. Here an array of key
 * prefixes is sorted instead, and SQLite's comparison only breaks ties. The order is the
 * same, also among equal records. Input whose comparisons are metered takes SQLite's path,
 * so an entry costs the same either way, and a node without scratch memory can fall back.
 */
#pragma weak meter_reserve_scratch

enum {
    SORT_MIN_ITEMS = 64,
    SORT_PREFIX_BYTES = 7,
    SORT_MAX_OFFSET = 256, /* bounds the recursion */
    SORT_CONTINUES = 1,    /* in a prefix: the string has more bytes */
    SORT_PREFETCH = 8
};

struct sort_item {
    u64 prefix;
    void *record;
};

struct sort {
    /* A smaller prefix implies a smaller record, among those equal up to the offset. */
    u64 (*prefix)(const void *record, u32 offset);
    /* Receives the runs of records with equal prefixes, in order. */
    void (*emit)(struct sort *s, struct sort_item *run, u32 n);
    u32 max_offset;
    u64 invert; /* all ones for descending order */
    SortSubtask *task;
    void *tail; /* the last link of the output list */
};

static struct sort_item *sort_alloc(u32 n)
{
    i64 bytes = n * (i64)sizeof(struct sort_item);

    if (n < SORT_MIN_ITEMS || !meter_reserve_scratch || !meter_reserve_scratch(bytes))
        return NULL;
    struct sort_item *items = malloc((size_t)bytes);

    if (!items) meter_reserve_scratch(-bytes);
    return items;
}

static void sort_free(struct sort_item *items, u32 n)
{
    free(items);
    meter_reserve_scratch(-(n * (i64)sizeof *items));
}

static void sort_by_insertion(struct sort_item *items, u32 n)
{
    for (u32 i = 1, k; i < n; i++) {
        struct sort_item item = items[i];

        for (k = i; k > 0 && items[k - 1].prefix > item.prefix; k--)
            items[k] = items[k - 1];
        items[k] = item;
    }
}

/* In place and not stable, starting at the highest bit in which the prefixes differ. */
static void sort_by_prefix(struct sort_item *items, u32 n)
{
    enum { FEW = 24, MAX_BITS = 8 };
    u32 next[1 << MAX_BITS], end[1 << MAX_BITS];
    u64 differing = 0;
    bool sorted = true;

    if (n <= FEW) {
        sort_by_insertion(items, n);
        return;
    }
    for (u32 i = 1; i < n; i++) {
        differing |= items[i].prefix ^ items[i - 1].prefix;
        sorted &= items[i].prefix >= items[i - 1].prefix;
    }
    if (sorted) return;
    int bits = MIN(MAX_BITS, 31 - __builtin_clz(n));
    int shift = MAX(0, 64 - __builtin_clzll(differing) - bits);
    u32 mask = (1u << bits) - 1;

    memset(end, 0, sizeof *end << bits);
    for (u32 i = 0; i < n; i++) end[items[i].prefix >> shift & mask]++;
    for (u32 b = 0, at = 0; b <= mask; at = end[b++]) {
        next[b] = at;
        end[b] += at;
    }
    for (u32 b = 0, start = 0; b <= mask; start = end[b++]) {
        /* Each swap places one item. Those of a sweep do not wait for each other. */
        while (next[b] < end[b])
            for (u32 i = next[b]; i < end[b]; i++) {
                u32 to = next[items[i].prefix >> shift & mask]++;

                SWAP(struct sort_item, items[i], items[to]);
            }
        if (end[b] - start > 1) sort_by_prefix(items + start, end[b] - start);
    }
}

static void sort_run(struct sort *s, struct sort_item *items, u32 n, u32 offset)
{
    for (u32 i = 0; i < n; i++) {
        if (i + SORT_PREFETCH < n) __builtin_prefetch(items[i + SORT_PREFETCH].record);
        items[i].prefix = s->prefix(items[i].record, offset) ^ s->invert;
    }
    sort_by_prefix(items, n);
    for (u32 i = 0, end; i < n; i = end) {
        if (i + SORT_PREFETCH < n) __builtin_prefetch(items[i + SORT_PREFETCH].record);
        for (end = i + 1; end < n && items[end].prefix == items[i].prefix;) end++;
        if (end - i > 1 && offset < s->max_offset &&
            ((items[i].prefix ^ s->invert) & SORT_CONTINUES))
            sort_run(s, items + i, end - i, offset + SORT_PREFIX_BYTES);
        else
            s->emit(s, items + i, end - i);
    }
}

static u64 sort_string_prefix(const char *text, u32 len, u32 offset)
{
    const u8 *p = (const u8 *)text + offset;
    u32 n = len - offset;
    u64 bytes = 0;

    if (n > SORT_PREFIX_BYTES)
        return ((u64)get4byte(p) << 32 | get4byte(p + 4)) >> 7 | SORT_CONTINUES;
    for (u32 i = 0; i < n; i++) bytes = bytes << 8 | p[i];
    return bytes << 8 * (SORT_PREFIX_BYTES - n) << 1;
}

/* --- CREATE INDEX, ORDER BY and GROUP BY ---------------------------------------------- */

static void sort_first_value(const void *record, Mem *value)
{
    const u8 *p = SRVAL(record);
    u32 header_bytes, type;
    const u8 *types = p + getVarint32(p, header_bytes);

    getVarint32NR(types, type);
    sqlite3VdbeSerialGet(p + header_bytes, type, value);
}

static u64 sort_integer_prefix(const void *record, u32 offset)
{
    Mem value;

    (void)offset;
    sort_first_value(record, &value);
    return (u64)value.u.i ^ (u64)1 << 63;
}

/* The two highest bits order the types. */
static u64 sort_value_prefix(const void *record, u32 offset)
{
    const u64 number = (u64)1 << 62, text = 2 * number, blob = 3 * number;
    Mem value;
    u64 bits;

    sort_first_value(record, &value);
    if (value.flags & MEM_Null) return 0;
    if (value.flags & (MEM_Str | MEM_Blob))
        return (value.flags & MEM_Str ? text : blob) |
               sort_string_prefix(value.z, (u32)value.n, offset);
    double real = value.flags & MEM_Int ? (double)value.u.i : value.u.r;

    memcpy(&bits, &real, sizeof bits);
    return number | (real < 0 ? ~bits : bits | (u64)1 << 63) >> 3 << 1;
}

/* A stable merge sort, linear on sorted input. Returns the list and its last record. */
static SorterRecord *sort_ties(SortSubtask *task, const struct sort_item *run, u32 n,
                               SorterRecord **last)
{
    if (n == 1) {
        *last = run->record;
        (*last)->u.pNext = NULL;
        return *last;
    }
    SorterRecord *middle, *left = sort_ties(task, run, n / 2, &middle);
    SorterRecord *right = sort_ties(task, run + n / 2, n - n / 2, last);
    int cached = 0;

    if (task->xCompare(task, &cached, SRVAL(middle), middle->nVal, SRVAL(right),
                       right->nVal) <= 0) {
        middle->u.pNext = right;
        return left;
    }
    left = vdbeSorterMerge(task, left, right);
    if (!middle->u.pNext) *last = middle;
    return left;
}

static void sort_emit_records(struct sort *s, struct sort_item *run, u32 n)
{
    SorterRecord *first = run->record, *last = first;

    if (n > 1) {
        /* The records lie in one buffer, so their addresses give the input order. */
        for (u32 i = 0; i < n; i++) run[i].prefix = (uintptr_t)run[i].record;
        sort_by_prefix(run, n);
        first = sort_ties(s->task, run, n, &last);
    }
    *(SorterRecord **)s->tail = first;
    s->tail = &last->u.pNext;
}

static bool sort_supports(const VdbeSorter *sorter, const SorterList *list)
{
    const KeyInfo *key = sorter->pKeyInfo;

    for (int i = 0; i < key->nAllField; i++)
        if (!sqlite3IsBinary(key->aColl[i])) return false;
    return list->aMemory && list->pList && sorter->mxKeysize <= WORK_LONG &&
           key->nKeyField > 0 && key->enc == SQLITE_UTF8 &&
           !(key->aSortFlags[0] & KEYINFO_ORDER_BIGNULL);
}

static SorterRecord *sort_next_in_buffer(SorterRecord *r)
{
    return (SorterRecord *)((u8 *)r + ROUND8(sizeof *r + (size_t)r->nVal));
}

static int vdbeSorterSort(SortSubtask *task, SorterList *list)
{
    const VdbeSorter *sorter = task->pSorter;
    SorterRecord *first = (SorterRecord *)list->aMemory, *r;
    bool integers = sorter->typeMask & SORTER_TYPE_INTEGER;
    int rc = vdbeSortAllocUnpacked(task);
    u32 n = 0;

    if (rc != SQLITE_OK) return rc;
    if (sort_supports(sorter, list))
        for (r = first; r <= list->pList; r = sort_next_in_buffer(r)) n++;
    struct sort_item *items = sort_alloc(n);

    if (!items) return plain_vdbeSorterSort(task, list);
    struct sort s = {.prefix = integers ? sort_integer_prefix : sort_value_prefix,
                     .emit = sort_emit_records,
                     .max_offset = integers ? 0 : SORT_MAX_OFFSET,
                     .invert = sorter->pKeyInfo->aSortFlags[0] ? LARGEST_UINT64 : 0,
                     .task = task,
                     .tail = &list->pList};

    r = first;
    for (u32 i = 0; i < n; i++, r = sort_next_in_buffer(r)) items[i].record = r;
    task->xCompare = vdbeSorterGetCompare(task->pSorter);
    sort_run(&s, items, n, 0);
    *(SorterRecord **)s.tail = NULL;
    sort_free(items, n);
    return task->pUnpacked->errCode;
}

/* --- FTS5 ----------------------------------------------------------------------------- */

static u64 sort_term_prefix(const void *record, u32 offset)
{
    const Fts5HashEntry *term = record;

    return sort_string_prefix(fts5EntryKey(term), (u32)term->nKey, offset);
}

/* Terms are distinct, so a run has several only if they differ in trailing NUL bytes. */
static void sort_emit_terms(struct sort *s, struct sort_item *run, u32 n)
{
    Fts5HashEntry **tail = s->tail;

    for (u32 i = 0; i < n; i++) {
        Fts5HashEntry *term = run[i].record;

        term->pScanNext = NULL;
        *tail = *tail ? fts5HashEntryMerge(*tail, term) : term;
    }
    while (*tail) tail = &(*tail)->pScanNext;
    s->tail = tail;
}

/* Links all pending terms in order to *list, which is NULL. False: SQLite has to. */
static bool sort_terms(const Fts5Hash *hash, Fts5HashEntry **list)
{
    struct sort_item *items = sort_alloc((u32)hash->nEntry);
    struct sort s = {.prefix = sort_term_prefix,
                     .emit = sort_emit_terms,
                     .max_offset = SORT_MAX_OFFSET,
                     .tail = list};
    bool all_short = true;
    u32 n = 0;

    if (!items) return false;
    /* Without a branch on empty slots, the loads of the terms overlap. */
    for (int i = 0; i < hash->nSlot && n < (u32)hash->nEntry; i++) {
        items[n].record = hash->aSlot[i];
        n += hash->aSlot[i] != NULL;
    }
    for (u32 i = 0; i < n; i++) {
        const Fts5HashEntry *term = items[i].record;

        if (i + SORT_PREFETCH < n) __builtin_prefetch(items[i + SORT_PREFETCH].record);
        if (term->pHashNext) items[n++].record = term->pHashNext;
        all_short &= term->nKey <= SORT_MAX_OFFSET;
    }
    if (all_short) sort_run(&s, items, n, 0);
    sort_free(items, (u32)hash->nEntry);
    return all_short;
}
