/* SPDX-License-Identifier: MIT */
/*
 * lists: a name is found at once, whoever has chosen the others.
 *
 * SQLite's hashes are simple sums, so that anybody can make as many names as he likes that lie
 * in one list, which is gone through for each of them.  The words of a full-text index come
 * from the users of an application; and with some thousand such tables no schema could be read
 * any more.
 *
 * The functions stand in the place of SQLite's own, as those of work.c; the Makefile gives its
 * lists what they need for them.
 */
#include "core/base/sip.h"

uint64_t chance_key(void); /* chance.h */
uint64_t chance_own(void);
#pragma weak chance_key
#pragma weak chance_own

/* --- tables, indexes, triggers, functions --------------------------------------------- */

/* In which order SQLite goes through them shows (ANALYZE), and follows from its own hash: that
 * stays.  But they are also in a tree, by one that nobody knows. */
static _Thread_local u64 lists_passed;

/* How many names has the thread looked at to find others?  For tests. */
uint64_t lists_count_passed(void);
uint64_t lists_count_passed(void)
{
    return lists_passed;
}

/* Upper and lower case are alike.  A long name counts for all that is done to find it: two
 * hashes and a comparison, letter by letter. */
static u32 lists_hash(const char *name)
{
    enum { LETTER = 8 };
    u64 h = chance_own ? chance_own() : 0;
    u8 part[64];
    size_t n = strlen(name);

    if (n > WORK_LONG) work_on(n * LETTER);
    do {
        for (n = 0; n < sizeof part && name[n]; n++)
            part[n] = sqlite3UpperToLower[(u8)name[n]];
        h = sip_hash(h, part, n);
        name += n;
    } while (n == sizeof part);
    return (u32)h;
}

/* Of the columns of a constraint and their collations, while its table is being read.  Not of one
 * column alone, whose collation may follow. */
static unsigned long long lists_sum(Index *x)
{
    if (x->sum || x->nKeyCol == 1) return x->sum;
    u64 h =
        sip_hash(chance_own ? chance_own() : 0, x->aiColumn, sizeof(i16) * x->nKeyCol);

    for (int i = 0; i < x->nKeyCol; i++) {
        u8 begin[32]; /* of its name */
        size_t n = 0;

        for (; n < sizeof begin && x->azColl[i][n]; n++)
            begin[n] = sqlite3UpperToLower[(u8)x->azColl[i][n]];
        h = sip_hash(h, begin, n);
    }
    return x->sum = h | 1;
}

static HashElem **lists_next(HashElem *e, u32 hash)
{
    return hash < e->own ? &e->less : &e->more;
}

/* In place of plain_findElementWithHash(), which goes through a list: of 64 at most, however
 * many tables there are. */
static HashElem *findElementWithHash(const Hash *list, const char *name, u32 *hash)
{
    static HashElem none;
    u32 own = lists_hash(name);
    HashElem *e = list->top;

    if (hash) *hash = strHash(name);
    for (; e; e = *lists_next(e, own)) {
        lists_passed++;
        if (e->own == own && sqlite3StrICmp(e->pKey, name) == 0) break;
    }
    return e ? e : &none;
}

void *sqlite3HashInsert(Hash *list, const char *name, void *data)
{
    void *old = plain_sqlite3HashInsert(list, name, data);
    HashElem *e, **at = &list->top;

    if (old || !data) return old;
    e = list->ht ? list->ht[strHash(name) % list->htsize].chain : list->first;
    e->own = lists_hash(name);
    e->less = e->more = NULL;
    while (*at) at = lists_next(*at, e->own);
    *at = e;
    return NULL;
}

static void removeElement(Hash *list, HashElem *e)
{
    HashElem **at = &list->top, **next = &e->more, *by;

    while (*at != e) at = lists_next(*at, e->own);
    if (e->less && e->more) {
        while ((*next)->less) next = &(*next)->less;
        by = *next;
        *next = by->more;
        by->less = e->less;
        by->more = e->more;
    } else {
        by = e->less ? e->less : e->more;
    }
    *at = by;
    plain_removeElement(list, e);
}

void sqlite3HashInit(Hash *list)
{
    plain_sqlite3HashInit(list);
    list->top = NULL;
}

void sqlite3HashClear(Hash *list)
{
    plain_sqlite3HashClear(list);
    list->top = NULL;
}

/* --- the words that a full-text index has not written yet ------------------------------ */

/* They are written in their order, whatever list they were in.  But to compare long ones
 * counts: so all nodes have the same lists for an entry. */
static _Thread_local u32 words_key; /* of the index at hand; 0: they are SQLite's */

static void lists_words_begin(u32 *key, int words)
{
    if (words == 0) {
        u64 seed = chance_key ? chance_key() : 0;

        *key = (u32)(seed ^ seed >> 32) | 1;
    }
    words_key = *key;
}

/* The number of lists is a power of two. */
static unsigned fts5HashKey2(int lists, u8 index, const u8 *word, int n)
{
    return words_key
               ? sip_hash(words_key + 2 * index, word, (size_t)n) & (unsigned)(lists - 1)
               : plain_fts5HashKey2(lists, index, word, n);
}

static unsigned fts5HashKey(int lists, const u8 *key, int n)
{
    return words_key ? fts5HashKey2(lists, key[0], key + 1, n - 1)
                     : plain_fts5HashKey(lists, key, n);
}

static int sqlite3Fts5HashWrite(Fts5Hash *words, i64 row, int column, int at, char index,
                                const char *word, int n)
{
    lists_words_begin(&words->key, words->nEntry);
    return plain_sqlite3Fts5HashWrite(words, row, column, at, index, word, n);
}

static int sqlite3Fts5HashQuery(Fts5Hash *words, int before, const char *key, int n,
                                void **out, int *size)
{
    words_key = words->key;
    return plain_sqlite3Fts5HashQuery(words, before, key, n, out, size);
}

static int fts3StrHash(const void *word, int n)
{
    return words_key ? sip_hash(words_key, word, (size_t)n) & 0x7fffffff
                     : plain_fts3StrHash(word, n);
}

/* As FTS5 compares them, where long ones count. */
static int fts3StrCompare(const void *a, int n, const void *b, int m)
{
    return words_key ? n != m || memcmp(a, b, (size_t)n)
                     : plain_fts3StrCompare(a, n, b, m);
}

void *sqlite3Fts3HashInsert(Fts3Hash *words, const void *word, int n, void *data)
{
    lists_words_begin(&words->key, words->count);
    return plain_sqlite3Fts3HashInsert(words, word, n, data);
}

Fts3HashElem *sqlite3Fts3HashFindElem(const Fts3Hash *words, const void *word, int n)
{
    if (words) words_key = words->key;
    return plain_sqlite3Fts3HashFindElem(words, word, n);
}
