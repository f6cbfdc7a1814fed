/* SPDX-License-Identifier: MIT */
/*
 * Position lists that stay valid during snippet(), offsets() and matchinfo('s').
 *
 * These FTS3 functions fetch the list of every phrase, and then read them all. Below an OR,
 * fetching one list can restart or advance its NEAR group, which frees the lists of the
 * group's other phrases. So they get copies of the lists that can be freed.
 *
 * The copies bypass SQLite's allocator and the work meter, so that logged writes keep their
 * memory and step counts. Each is no larger than a list that was counted.
 */

struct poslist_copy {
    struct poslist_copy *older;
    char bytes[];
};

/* A stack, because reading external content can run another full-text query. */
static _Thread_local struct poslist_copy *poslists_newest;

static int poslists_fetch(Fts3Cursor *cursor, Fts3Expr *expr, int column, char **out)
{
    const Fts3Phrase *phrase = expr->pPhrase;
    int rc = sqlite3Fts3EvalPhrasePoslist(cursor, expr, column, out);
    char *end = *out;

    if (!end || !(phrase->bIncr || phrase->doclist.bFreeList)) return rc;
    plain_fts3ColumnlistCopy(NULL, &end);
    size_t size = (size_t)(end - *out) + 1; /* with the terminator */
    struct poslist_copy *copy = calloc(1, sizeof *copy + size + FTS3_BUFFER_PADDING);

    *out = copy ? memcpy(copy->bytes, *out, size) : NULL;
    if (!copy) return SQLITE_NOMEM;
    copy->older = poslists_newest;
    poslists_newest = copy;
    return rc;
}

static void poslists_free_newer(const struct poslist_copy *mark)
{
    while (poslists_newest != mark) {
        struct poslist_copy *copy = poslists_newest;

        poslists_newest = copy->older;
        free(copy);
    }
}

static int fts3BestSnippet(int tokens, Fts3Cursor *cursor, int column, u64 covered,
                           u64 *seen, SnippetFragment *best, int *score)
{
    const struct poslist_copy *mark = poslists_newest;
    int rc = plain_fts3BestSnippet(tokens, cursor, column, covered, seen, best, score);

    poslists_free_newer(mark);
    return rc;
}

static int fts3MatchinfoLcs(Fts3Cursor *cursor, MatchInfo *info)
{
    const struct poslist_copy *mark = poslists_newest;
    int rc = plain_fts3MatchinfoLcs(cursor, info);

    poslists_free_newer(mark);
    return rc;
}

void sqlite3Fts3Offsets(sqlite3_context *context, Fts3Cursor *cursor)
{
    const struct poslist_copy *mark = poslists_newest;

    plain_sqlite3Fts3Offsets(context, cursor);
    poslists_free_newer(mark);
}
