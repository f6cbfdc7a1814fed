/* SPDX-License-Identifier: MIT */
#include "cli/text/transaction.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/text/sqltext.h"

void transaction_init(struct transaction *t)
{
    *t = (struct transaction){0};
}

static void transaction_cut(char **list, size_t *n, size_t keep)
{
    while (*n > keep) free(list[--*n]);
}

void transaction_clear(struct transaction *t)
{
    transaction_cut(t->statements, &t->n, 0);
    transaction_cut(t->savepoints, &t->n_savepoints, 0);
    free(t->statements);
    free(t->savepoints);
    free(t->encoding);
    transaction_init(t);
}

/* The room doubles whenever it is full, that is when n is a power of two. */
static enum err transaction_add(char ***list, size_t *n, const char *text, size_t len,
                                struct why *why)
{
    char *copy = strndup(text, len), **grown = *list;

    if (copy && (*n & (*n - 1)) == 0)
        grown = realloc(*list, (*n ? 2 * *n : 1) * sizeof(*grown));
    if (!copy || !grown) {
        free(copy);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    *list = grown;
    grown[(*n)++] = copy;
    return ERR_OK;
}

static enum err transaction_keep(struct transaction *t, const char *sql, struct why *why)
{
    return transaction_add(&t->statements, &t->n, sql, strlen(sql), why);
}

/* --- what a statement says -------------------------------------------------------- */

struct says {
    const char *verb, *name; /* of a savepoint; NULL = none */
    size_t verb_len, name_len;
    bool more; /* words that do not belong there: the server has to judge */
};

static struct says transaction_read_statement(const char *sql)
{
    struct says says = {0};
    const char *at = sql;
    size_t len;

    says.verb = sqltext_token(at, &says.verb_len);
    at = says.verb + says.verb_len;
    bool begin = sqltext_is(says.verb, says.verb_len, "BEGIN");
    bool rollback = sqltext_is(says.verb, says.verb_len, "ROLLBACK");
    bool named = sqltext_is(says.verb, says.verb_len, "SAVEPOINT") ||
                 sqltext_is(says.verb, says.verb_len, "RELEASE");

    if (begin && !sqltext_skip(&at, "DEFERRED") && !sqltext_skip(&at, "IMMEDIATE"))
        (void)sqltext_skip(&at, "EXCLUSIVE");
    if (!named) (void)sqltext_skip(&at, "TRANSACTION");
    if (named || (rollback && sqltext_skip(&at, "TO"))) {
        (void)sqltext_skip(&at, "SAVEPOINT");
        says.name = sqltext_token(at, &says.name_len);
        at = says.name + says.name_len;
    }
    (void)sqltext_skip(&at, ";");
    sqltext_token(at, &len);
    says.more = len > 0;
    return says;
}

bool transaction_begins(const char *sql)
{
    const struct says says = transaction_read_statement(sql);

    return sqltext_is(says.verb, says.verb_len, "BEGIN") ||
           sqltext_is(says.verb, says.verb_len, "SAVEPOINT");
}

/* A name, where it may stand in quotes. */
static bool transaction_is_name(const char *token, size_t len, const char *name)
{
    bool quoted = len > 1 && strchr("'\"`[", *token);

    return sqltext_is(token + quoted, len - 2 * quoted, name);
}

/* CREATE TEMP ..., CREATE TABLE temp.t, or ATTACH, which only memory can follow. */
static bool transaction_makes_temporary(const char *sql)
{
    static const char *const WHAT[] = {"UNIQUE",  "VIRTUAL", "TABLE", "INDEX", "VIEW",
                                       "TRIGGER", "IF",      "NOT",   "EXISTS"};
    const char *at = sql, *name;
    size_t len;

    if (sqltext_skip(&at, "ATTACH")) return true;
    if (!sqltext_skip(&at, "CREATE")) return false;
    if (sqltext_skip(&at, "TEMP") || sqltext_skip(&at, "TEMPORARY")) return true;
    for (size_t i = 0; i < sizeof(WHAT) / sizeof(*WHAT); i++)
        (void)sqltext_skip(&at, WHAT[i]);
    name = sqltext_token(at, &len);
    at = name + len;
    return transaction_is_name(name, len, "temp") && sqltext_skip(&at, ".");
}

bool transaction_sets(const char *sql)
{
    static const char *const NAMES[] = {"ignore_check_constraints", "case_sensitive_like",
                                        "recursive_triggers", "legacy_alter_table",
                                        "reverse_unordered_selects"};
    static const char *const OFF[] = {"OFF", "0", "NO", "FALSE"};
    size_t len;
    const char *at = sql, *name = sqltext_pragma(&at, &len);
    bool known = false, off = false;

    if (!name) return false;
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++)
        known = known || sqltext_is(name, len, NAMES[i]);
    if (!known) return false;
    if (!sqltext_skip(&at, "=") && !sqltext_skip(&at, "(")) return false;
    at = sqltext_token(at, &len);
    for (size_t i = 0; i < sizeof OFF / sizeof *OFF; i++)
        off = off || transaction_is_name(at, len, OFF[i]);
    return !off;
}

bool transaction_only_sets(const struct transaction *t)
{
    for (size_t i = 0; i < t->n; i++)
        if (sqltext_kind(t->statements[i]) != SQLTEXT_ASKS) return false;
    return true;
}

bool transaction_may_ask(const char *text)
{
    return strcasestr(text, "changes") || strcasestr(text, "last_insert_rowid") ||
           strcasestr(text, "temp") || strcasestr(text, "attach");
}

/* CREATE VIEW v AS SELECT changes(): not it asks, but who uses what it makes. */
static bool transaction_asks_later(const char *sql)
{
    const char *at = sql;
    size_t len;

    if (!sqltext_skip(&at, "CREATE")) return false;
    if (!sqltext_skip(&at, "TEMP")) (void)sqltext_skip(&at, "TEMPORARY");
    if (!sqltext_skip(&at, "TABLE")) return true;
    if (sqltext_skip(&at, "IF") && sqltext_skip(&at, "NOT"))
        (void)sqltext_skip(&at, "EXISTS");
    do {
        at = sqltext_token(at, &len);
        at += len;
    } while (sqltext_skip(&at, "."));
    return !sqltext_skip(&at, "AS");
}

/* By a function, which has no arguments: a table of that name has its columns there. */
static unsigned transaction_question_named(const char *name, size_t len)
{
    const char *at = name + len;

    if (!sqltext_skip(&at, "(") || !sqltext_skip(&at, ")")) return 0;
    return transaction_is_name(name, len, "total_changes") ? TRANSACTION_ASKS_TOTAL
           : transaction_is_name(name, len, "changes")     ? TRANSACTION_ASKS_CHANGES
           : transaction_is_name(name, len, "last_insert_rowid") ? TRANSACTION_ASKS_NUMBER
                                                                 : 0;
}

/* The body of a trigger may ask for what it has done itself; and before it begins, the row that
 * sets it off was inserted. */
static unsigned transaction_questions_of_trigger(const char *sql)
{
    unsigned asks = 0, answered = 0, next = 0;
    const char *at = sql;
    size_t len;

    for (bool first = false; at = sqltext_token(at, &len), len > 0; at += len) {
        const char *behind = at + len;
        bool inserts = sqltext_is(at, len, "INSERT") || sqltext_is(at, len, "REPLACE");

        asks |= transaction_question_named(at, len) & ~answered;
        if (sqltext_is(at, len, "AFTER") && sqltext_skip(&behind, "INSERT"))
            answered |= TRANSACTION_ASKS_NUMBER;
        if (first &&
            (inserts || sqltext_is(at, len, "UPDATE") || sqltext_is(at, len, "DELETE")))
            next = TRANSACTION_ASKS_CHANGES | (inserts ? TRANSACTION_ASKS_NUMBER : 0);
        first = *at == ';' || sqltext_is(at, len, "BEGIN");
        if (first) answered |= next, next = 0;
    }
    return asks;
}

unsigned transaction_questions(const char *sql, bool *later)
{
    unsigned asks = 0;
    const char *at = sql;
    size_t len;

    *later = transaction_asks_later(sql);
    if (!transaction_may_ask(sql)) return 0;
    if (*later && sqltext_has(sql, "TRIGGER"))
        return transaction_questions_of_trigger(sql);
    for (; at = sqltext_token(at, &len), len > 0; at += len)
        asks |= transaction_question_named(at, len);
    return asks;
}

enum transaction_ties transaction_ties(const char *sql)
{
    bool later;
    unsigned asks = transaction_questions(sql, &later);

    if (transaction_makes_temporary(sql)) return TRANSACTION_TEMPORARY;
    if (later || !asks) return TRANSACTION_FREE;
    return asks == TRANSACTION_ASKS_NUMBER ? TRANSACTION_NUMBERS : TRANSACTION_COUNTS;
}

/* --- savepoints ------------------------------------------------------------------- */

/* Names may stand in quotes. */
static bool transaction_same_name(const char *a, size_t a_len, const char *b,
                                  size_t b_len)
{
    if (a_len > 1 && strchr("'\"`[", *a)) a++, a_len -= 2;
    if (b_len > 1 && strchr("'\"`[", *b)) b++, b_len -= 2;
    return a_len == b_len && strncasecmp(a, b, a_len) == 0;
}

/* The innermost of that name; n_savepoints if there is none. */
static size_t transaction_find_savepoint(const struct transaction *t,
                                         const struct says *says)
{
    for (size_t i = t->n_savepoints; i > 0; i--)
        if (transaction_same_name(t->savepoints[i - 1], strlen(t->savepoints[i - 1]),
                                  says->name, says->name_len))
            return i - 1;
    return t->n_savepoints;
}

/* --- taking ----------------------------------------------------------------------- */

static enum err transaction_begin(struct transaction *t, const char *sql,
                                  const struct says *says, struct why *why)
{
    t->open = true;
    t->by_savepoint = says->name != NULL;
    if (says->name) {
        enum err e = transaction_add(&t->savepoints, &t->n_savepoints, says->name,
                                     says->name_len, why);
        if (e) return e;
    }
    /* A BEGIN that is misspelt is kept, so that the server refuses it with all the rest.
     */
    return says->name || says->more ? transaction_keep(t, sql, why) : ERR_OK;
}

/* Within an implied transaction those of the script are savepoints, even one that SAVEPOINT
 * begins: COMMIT may end it. */
static enum err transaction_begin_inner(struct transaction *t, bool by_savepoint,
                                        struct why *why)
{
    t->inner = true;
    t->inner_from = t->n;
    t->by_savepoint = by_savepoint;
    return transaction_keep(t, "SAVEPOINT \"the script's\"", why);
}

static enum err transaction_end_inner(struct transaction *t, bool undoes, struct why *why)
{
    enum err e = ERR_OK;

    if (!t->inner)
        return why_set(why, ERR_INVALID, "cannot %s - no transaction is active",
                       undoes ? "rollback" : "commit");
    t->inner = t->by_savepoint = false;
    transaction_cut(t->savepoints, &t->n_savepoints, 0);
    if (undoes) e = transaction_keep(t, "ROLLBACK TO \"the script's\"", why);
    return e ? e : transaction_keep(t, "RELEASE \"the script's\"", why);
}

static enum err transaction_take_savepoint(struct transaction *t, const char *sql,
                                           const struct says *says,
                                           enum transaction_turn *turn, struct why *why)
{
    size_t at = transaction_find_savepoint(t, says);
    bool release = sqltext_is(says->verb, says->verb_len, "RELEASE");
    bool sets = sqltext_is(says->verb, says->verb_len, "SAVEPOINT");
    enum err e = ERR_OK;

    if (release && at == 0 && t->by_savepoint && t->implied && !says->more)
        return transaction_end_inner(t, false, why);
    if (release && at == 0 && t->by_savepoint &&
        !t->implied) { /* as COMMIT does, it can be said again */
        *turn = TRANSACTION_COMMIT;
        return says->more ? transaction_keep(t, sql, why) : ERR_OK;
    }
    if (sets && t->implied && !t->inner) e = transaction_begin_inner(t, true, why);
    if (!e) e = transaction_keep(t, sql, why);
    if (sets) {
        if (!e)
            e = transaction_add(&t->savepoints, &t->n_savepoints, says->name,
                                says->name_len, why);
    } else if (at < t->n_savepoints) {
        transaction_cut(t->savepoints, &t->n_savepoints, release ? at : at + 1);
    }
    return e;
}

void transaction_imply(struct transaction *t)
{
    t->open = t->implied = true;
}

void transaction_go_on(struct transaction *t)
{
    transaction_cut(t->savepoints, &t->n_savepoints, 0);
    t->by_savepoint = false;
    t->implied = t->temporary = true;
}

enum err transaction_take(struct transaction *t, const char *sql,
                          enum transaction_turn *turn, struct why *why)
{
    const struct says says = transaction_read_statement(sql);
    bool begins = sqltext_is(says.verb, says.verb_len, "BEGIN");

    if (!t->open) {
        *turn = transaction_begins(sql) ? TRANSACTION_BEGUN : TRANSACTION_NONE;
        return *turn == TRANSACTION_BEGUN ? transaction_begin(t, sql, &says, why)
                                          : ERR_OK;
    }
    t->temporary =
        t->temporary ||
        (t->implied && (transaction_makes_temporary(sql) || transaction_sets(sql)));
    *turn = begins && t->implied == t->inner ? TRANSACTION_NESTED : TRANSACTION_TAKEN;
    if (*turn == TRANSACTION_NESTED) return ERR_OK;
    if (says.name) return transaction_take_savepoint(t, sql, &says, turn, why);
    bool ends = sqltext_is(says.verb, says.verb_len, "COMMIT") ||
                sqltext_is(says.verb, says.verb_len, "END");
    bool undoes = sqltext_is(says.verb, says.verb_len, "ROLLBACK");
    if (t->implied && !says.more && (begins || ends || undoes))
        return begins ? transaction_begin_inner(t, false, why)
                      : transaction_end_inner(t, undoes, why);
    if (ends) *turn = TRANSACTION_COMMIT;
    if (undoes) *turn = TRANSACTION_ROLLBACK;
    return *turn == TRANSACTION_TAKEN || says.more ? transaction_keep(t, sql, why)
                                                   : ERR_OK;
}

void transaction_drop_inner(struct transaction *t)
{
    transaction_cut(t->statements, &t->n, t->inner_from);
    transaction_cut(t->savepoints, &t->n_savepoints, 0);
    t->inner = t->by_savepoint = false;
}

void transaction_leave_out(struct transaction *t, size_t i)
{
    free(t->statements[i]);
    t->n--;
    memmove(t->statements + i, t->statements + i + 1,
            (t->n - i) * sizeof(*t->statements));
}

enum err transaction_undo_at_end(struct transaction *t, struct why *why)
{
    static const char SET[] = "SAVEPOINT \"the shell's\"",
                      BACK[] = "ROLLBACK TO \"the shell's\"";
    enum err e = transaction_keep(t, SET, why);

    if (e) return e;
    char *set = t->statements[t->n - 1];
    memmove(t->statements + 1, t->statements, (t->n - 1) * sizeof(*t->statements));
    t->statements[0] = set;
    return transaction_keep(t, BACK, why);
}
