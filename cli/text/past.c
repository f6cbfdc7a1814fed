/* SPDX-License-Identifier: MIT */
#include "cli/text/past.h"

#include <string.h>

#include "cli/text/sqltext.h"

void past_init(struct past *p)
{
    *p = (struct past){0};
    buf_init(&p->askers, 0);
    buf_init(&p->users, 0);
    buf_init(&p->numberless, 0);
}

void past_fini(struct past *p)
{
    temporary_clear(&p->gone);
    buf_fini(&p->askers);
    buf_fini(&p->users);
    buf_fini(&p->numberless);
}

/* --- what was done ------------------------------------------------------------------ */

void past_add(struct past *p, char *const *statements, size_t n)
{
    temporary_follow(&p->gone, statements, n);
    for (size_t i = 0; i < n && !p->inserted; i++) {
        if (sqltext_kind(statements[i]) != SQLTEXT_WRITES) continue;
        p->wrote = true;
        p->inserted = sqltext_has(statements[i], "INTO");
    }
}

bool past_drops(struct past *p, const char *sql)
{
    return temporary_drop(&p->gone, sql);
}

bool past_has_temporary(const struct past *p)
{
    return p->gone.n > 0 || p->gone.unknown;
}

bool past_outlives(char *const *statements, size_t n)
{
    struct past p;
    bool outlives;

    past_init(&p);
    past_add(&p, statements, n);
    outlives = past_has_temporary(&p);
    past_fini(&p);
    return outlives;
}

/* --- questions ---------------------------------------------------------------------- */

/* Lists have each text with its NUL.  NULL: there is none at i, or it is cut. */
static const char *past_next_text(const struct buf *list, size_t *i)
{
    const char *text;

    if (*i >= list->len || buf_error(list)) return NULL;
    text = (const char *)list->data + *i;
    *i += strlen(text) + 1;
    return text;
}

static void past_note(struct buf *list, const char *text, size_t len)
{
    buf_append(list, text, len);
    buf_append_u8(list, '\0');
}

static bool past_is_numberless(const struct past *p, struct sqltext_word name)
{
    const char *known;

    for (size_t i = 0; (known = past_next_text(&p->numberless, &i));)
        if (sqltext_same(sqltext_next(&known), name)) return true;
    return false;
}

/* The name that comes next, without its schema. */
static struct sqltext_word past_name(const char **at)
{
    struct sqltext_word name = sqltext_next(at);

    return sqltext_skip(at, ".") ? sqltext_next(at) : name;
}

/* Go behind the next such word.  False: there is none. */
static bool past_seek(const char **at, const char *word)
{
    struct sqltext_word w;

    do w = sqltext_next(at);
    while (w.len > 0 && !sqltext_is(w.at, w.len, word));
    return w.len > 0;
}

/* In the list of askers a name follows what it asks, as a digit, and who asks thereby. */
enum { ASKS_WHEN_USED = 'u', ASKS_WHEN_WRITTEN = 'w' };

static unsigned past_asked_by(const struct past *p, struct sqltext_word name,
                              bool written)
{
    unsigned asks = 0;
    const char *known;

    for (size_t i = 0; (known = past_next_text(&p->askers, &i));)
        if ((written || known[1] == ASKS_WHEN_USED) &&
            sqltext_same((struct sqltext_word){known + 2, strlen(known + 2)}, name))
            asks |= (unsigned)(known[0] - '0');
    return asks;
}

static void past_note_asker(struct past *p, unsigned asks, char when,
                            struct sqltext_word name)
{
    if (!(asks & ~past_asked_by(p, name, when == ASKS_WHEN_WRITTEN))) return;
    buf_append_u8(&p->askers, (uint8_t)('0' + asks));
    buf_append_u8(&p->askers, (uint8_t)when);
    past_note(&p->askers, name.at, name.len);
}

/* What do those ask that the text names? */
static unsigned past_asked_by_named(const struct past *p, const char *at, bool written)
{
    struct sqltext_word name;
    unsigned asks = 0;

    while (p->askers.len > 0 && (name = sqltext_next(&at)).len > 0)
        asks |= past_asked_by(p, name, written);
    return asks;
}

enum made { MADE_OTHER, MADE_TABLE, MADE_VIEW, MADE_TRIGGER };

/* What CREATE makes; *name is that of the table, for a trigger. */
static enum made past_read_made(const char **at, struct sqltext_word *name)
{
    enum made made;

    if (!sqltext_skip(at, "CREATE")) return MADE_OTHER;
    if (!sqltext_skip(at, "TEMP")) (void)sqltext_skip(at, "TEMPORARY");
    made = sqltext_skip(at, "VIEW")      ? MADE_VIEW
           : sqltext_skip(at, "TRIGGER") ? MADE_TRIGGER
           : sqltext_skip(at, "TABLE")   ? MADE_TABLE
                                         : MADE_OTHER;
    if (sqltext_skip(at, "IF") && sqltext_skip(at, "NOT"))
        (void)sqltext_skip(at, "EXISTS");
    if (made == MADE_TRIGGER) (void)past_seek(at, "ON");
    *name = past_name(at);
    return made;
}

/* Who sets off what asks, asks: a view, a trigger, and a table by the actions of foreign keys. */
static void past_pass_on(struct past *p, const char *at)
{
    struct sqltext_word name;
    enum made made = past_read_made(&at, &name);

    if (made == MADE_VIEW)
        past_note_asker(p, past_asked_by_named(p, at, false), ASKS_WHEN_USED, name);
    if (made == MADE_TRIGGER)
        past_note_asker(p, past_asked_by_named(p, at, true), ASKS_WHEN_WRITTEN, name);
    while (made == MADE_TABLE && past_seek(&at, "REFERENCES"))
        past_note_asker(p, past_asked_by(p, name, true), ASKS_WHEN_WRITTEN,
                        past_name(&at));
}

/* ALTER TABLE t RENAME TO u */
static void past_learn_renamed(struct past *p, const char *at)
{
    struct sqltext_word old, name;

    if (!sqltext_skip(&at, "ALTER") || !sqltext_skip(&at, "TABLE")) return;
    old = past_name(&at);
    if (!sqltext_skip(&at, "RENAME") || !sqltext_skip(&at, "TO")) return;
    name = sqltext_next(&at);
    past_note_asker(p, past_asked_by(p, old, true), ASKS_WHEN_WRITTEN, name);
    if (past_is_numberless(p, old)) past_note(&p->numberless, name.at, name.len);
}

void past_learn(struct past *p, const char *sql)
{
    const char *at = sql, *user;
    struct sqltext_word name;
    enum made made = past_read_made(&at, &name);
    size_t known = p->askers.len;
    unsigned asks;
    bool later;

    past_learn_renamed(p, sql);
    if (made == MADE_OTHER) return;
    asks = transaction_questions(sql, &later);
    if (later)
        past_note_asker(p, asks, made == MADE_VIEW ? ASKS_WHEN_USED : ASKS_WHEN_WRITTEN,
                        name);
    if (made == MADE_VIEW || sqltext_has(at, "WITHOUT") ||
        (sqltext_has(at, "IGNORE") && (made == MADE_TABLE || sqltext_has(at, "RAISE"))))
        past_note(&p->numberless, name.at, name.len);
    if (made != MADE_TABLE || sqltext_has(at, "CASCADE") || sqltext_has(at, "SET")) {
        past_note(&p->users, sql, strlen(sql));
        past_pass_on(p, sql);
    }
    while (known < p->askers.len) {
        known = p->askers.len;
        for (size_t i = 0; (user = past_next_text(&p->users, &i));) past_pass_on(p, user);
    }
}

/* INSERT INTO t VALUES: only then does last_insert_rowid() tell of this one, and not of one
 * before. */
static bool past_surely_inserts(const struct past *p, const char *sql)
{
    const char *at = sql;

    if (sqltext_kind(sql) != SQLTEXT_WRITES || sqltext_has(sql, "IGNORE") ||
        sqltext_has(sql, "CONFLICT"))
        return false;
    if (!past_seek(&at, "INTO") || past_is_numberless(p, past_name(&at))) return false;
    if (sqltext_skip(&at, "AS")) (void)sqltext_next(&at);
    if (sqltext_skip(&at, "(")) (void)past_seek(&at, ")");
    (void)sqltext_skip(&at, "DEFAULT");
    return sqltext_skip(&at, "VALUES");
}

enum transaction_ties past_asks(const struct past *p, const struct transaction *t,
                                const char *sql)
{
    const char *at = sql;
    bool later;
    unsigned asks = transaction_questions(sql, &later);
    enum sqltext_kind kind = sqltext_kind(sql);

    if (later) return TRANSACTION_FREE;
    if (kind == SQLTEXT_READS || kind == SQLTEXT_WRITES || sqltext_skip(&at, "CREATE"))
        asks |= past_asked_by_named(p, sql, kind == SQLTEXT_WRITES);
    if (asks & TRANSACTION_ASKS_TOTAL) return TRANSACTION_COUNTS;
    for (size_t i = t->n; i > 0 && asks; i--) {
        if (sqltext_kind(t->statements[i - 1]) == SQLTEXT_WRITES)
            asks &= ~(unsigned)TRANSACTION_ASKS_CHANGES;
        if (past_surely_inserts(p, t->statements[i - 1]))
            asks &= ~(unsigned)TRANSACTION_ASKS_NUMBER;
    }
    return asks == 0                         ? TRANSACTION_FREE
           : asks == TRANSACTION_ASKS_NUMBER ? TRANSACTION_NUMBERS
                                             : TRANSACTION_COUNTS;
}

enum transaction_ties past_ties(const struct past *p, const struct transaction *t,
                                const char *sql)
{
    enum transaction_ties asks = past_asks(p, t, sql);

    if (buf_error(&p->askers) || buf_error(&p->users) || buf_error(&p->numberless) ||
        temporary_is_needed(&p->gone, sql))
        return TRANSACTION_TEMPORARY;
    if (asks == TRANSACTION_COUNTS && p->wrote) return asks;
    return asks == TRANSACTION_NUMBERS && p->inserted ? asks : TRANSACTION_FREE;
}
