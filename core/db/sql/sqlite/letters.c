/* SPDX-License-Identifier: MIT */
/*
 * letters: what it takes to go through a long name while a statement is prepared.
 *
 * SQLite keeps no lengths of names and types, and reads them anew at each use, which allocates
 * nothing.  No limit could stand in for this: a column of a subquery is named by the whole text
 * of its expression.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#pragma weak weight_name

/* So many were looked at one by one.  The statement ends where SQLite asks next (deep.c). */
static void letters_passed(size_t n)
{
    enum { LETTER = 2 };

    if (n > FREE && weight_name) (void)weight_name((u64)n * LETTER);
}

static void letters_measured(size_t n)
{
    if (weight_name) (void)weight_name(n / COPIES);
}

/* It stands behind the name and the type. */
const char *sqlite3ColumnColl(Column *c)
{
    const char *order = plain_sqlite3ColumnColl(c);

    if (order) letters_passed((size_t)(order - c->zCnName));
    return order;
}

/* As plain_sqlite3StrICmp(), which does not say how far it has looked. */
int sqlite3StrICmp(const char *one, const char *other)
{
    const u8 *a = (const u8 *)one, *b = (const u8 *)other;
    size_t i = 0;

    while (a[i] && sqlite3UpperToLower[a[i]] == sqlite3UpperToLower[b[i]]) i++;
    letters_passed(i);
    return sqlite3UpperToLower[a[i]] - sqlite3UpperToLower[b[i]];
}

int sqlite3_strnicmp(const char *one, const char *other, int n)
{
    if (n > FREE && one && other) letters_passed(strnlen(one, strnlen(other, (size_t)n)));
    return plain_sqlite3_strnicmp(one, other, n);
}

u8 sqlite3StrIHash(const char *name)
{
    if (name) letters_passed(strlen(name));
    return plain_sqlite3StrIHash(name);
}

char sqlite3AffinityType(const char *type, Column *c)
{
    enum { WORDS = 3 }; /* that it looks for take so many times as long */

    letters_passed(WORDS * strlen(type));
    return plain_sqlite3AffinityType(type, c);
}
