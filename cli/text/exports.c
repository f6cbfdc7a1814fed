/* SPDX-License-Identifier: MIT */
#include "cli/text/exports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/text/pragma.h"
#include "cli/text/sqltext.h"
#include "cli/text/temporary.h"
#include "core/base/utf8.h"

enum role {
    ROLE_ENDS_PART = 1,
    ROLE_WAITS = 2,   /* the first write behind the end of a part */
    ROLE_NEEDLESS = 4 /* it drops what has ended with an earlier part */
};

bool exports_is_write(const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_ASKS)
        return !transaction_gives_rows(sql) && !pragma_read(sql).name &&
               !transaction_defers(sql);
    return kind != SQLTEXT_READS && kind != SQLTEXT_TRANSACTS;
}

static bool exports_count(const char *sql, enum exports_to to)
{
    return to == EXPORTS_FILE ||
           (to == EXPORTS_STREAM &&
            (sqltext_has(sql, "FROM") || sqltext_has(sql, "RETURNING")));
}

/* A part ends behind its last export, and behind the reads that come next: they may ask for what
 * was before, and what comes then may be needed by the write.  False: there is only one. */
static bool exports_find_parts(unsigned char *roles, const struct transaction *t,
                               const bool *undone, enum exports_to to,
                               enum exports_to others)
{
    struct temporaries made = {0};
    size_t end = 0;   /* behind the part, if a write comes; 0: no rows are owed */
    size_t begun = 0; /* where a file would have committed last */
    bool exported = false, reads = true, several = false;

    for (size_t i = 0; i < t->n; i++) {
        const char *sql = t->statements[i];
        bool write = exports_is_write(sql);

        if (!undone[i] && !temporary_takes(&made, t->statements[i]) && write && end > 0) {
            roles[end - 1] |= ROLE_ENDS_PART;
            roles[i] |= ROLE_WAITS;
            several = true;
            end = 0;
        }
        if (transaction_gives_rows(sql)) {
            exported = exported || exports_count(sql, to);
            to = others;
        }
        reads = reads && !write && !transaction_defers(sql);
        if (!*transaction_mark(t, i)) continue;
        if (exported || (end > 0 && end == begun && reads)) end = i + 1;
        begun = i + 1;
        exported = false;
        reads = true;
    }
    temporary_clear(&made);
    return several;
}

/* For the first write behind the part that ends before from. */
static enum err exports_refuse(const unsigned char *roles, const struct transaction *t,
                               size_t from, const char *tie, const char *advice,
                               struct why *why)
{
    enum { SHOWN = 50 };
    const char *sql;
    size_t len;

    while (!(roles[from] & ROLE_WAITS)) from++;
    sql = sqltext_token(t->statements[from], &len);
    len = strcspn(sql, "\r\n");
    return why_set(why, ERR_INVALID,
                   "%s ties a write to the rows before it, which may get lost (%.*s): %s",
                   tie, (int)utf8_prefix(sql, len < SHOWN ? len : SHOWN), sql, advice);
}

/* Does each statement mean the same without the parts before its own? */
static enum err exports_check_parts(unsigned char *roles, const struct transaction *t,
                                    struct past *over, struct why *why)
{
    struct transaction part = {.statements = t->statements}; /* borrows them */
    size_t from = 0;
    bool outside = true; /* the transactions of the script */

    for (size_t i = 0; i < t->n; i++) {
        const char *sql = t->statements[i];
        enum transaction_ties ties = TRANSACTION_FREE;

        if (outside && past_drops(over, sql))
            roles[i] |= ROLE_NEEDLESS;
        else if (from > 0)
            ties = past_ties(over, &part, sql);
        if (ties == TRANSACTION_TEMPORARY)
            return exports_refuse(roles, t, from, "what is temporary",
                                  "take a table that lasts", why);
        if (ties != TRANSACTION_FREE)
            return exports_refuse(roles, t, from,
                                  ties == TRANSACTION_COUNTS ? "changes()"
                                                             : "last_insert_rowid()",
                                  "ask for the rows before or behind all writes", why);
        outside = *transaction_mark(t, i) || (outside && !transaction_begins(sql));
        part.n++;
        if (!(roles[i] & ROLE_ENDS_PART)) continue;
        from = i + 1;
        past_add(over, part.statements, part.n);
        part = (struct transaction){.statements = t->statements + from};
    }
    return ERR_OK;
}

enum err exports_plan(struct exports *x, struct transaction *t, const struct past *known,
                      enum exports_to first, enum exports_to others, bool shares_settings,
                      struct why *why)
{
    struct past over;
    const char *set;
    bool *undone, several = false;
    enum err e = ERR_OK;

    *x = (struct exports){0};
    if (!t->implied || t->doomed || (!first && !others)) return ERR_OK;
    x->roles = calloc(t->n + 1, 1);
    undone = calloc(t->n + 1, sizeof *undone);
    x->set = calloc(t->n + 1, sizeof *x->set);
    if (x->roles && x->set && undone &&
        transaction_find_undone(undone, t->statements, t->n))
        several = exports_find_parts(x->roles, t, undone, first, others);
    else
        e = why_set(why, ERR_NOMEM, "out of memory");
    free(undone);
    if (!several) return e;
    if (shares_settings && (set = transaction_left_set(t)))
        return why_set(why, ERR_INVALID, EXPORTS_LEFT_SET, set, set);
    past_init(&over);
    past_share(&over, known);
    e = exports_check_parts(x->roles, t, &over, why);
    past_fini(&over);
    if (e) return e;
    x->whole = *t;
    transaction_init(t);
    return ERR_OK;
}

const char *exports_next(const struct exports *x)
{
    for (size_t i = x->next; i < x->whole.n; i++)
        if (sqltext_kind(x->whole.statements[i]) != SQLTEXT_TRANSACTS)
            return x->whole.statements[i];
    return NULL;
}

/* Follow what the statement sets. */
static void exports_note_setting(struct exports *x, const char *sql)
{
    const struct pragma p = pragma_read(sql);
    size_t i = 0;

    if (p.role != PRAGMA_OF_MEANING) return;
    while (i < x->n_set && x->set[i] != p.name) i++;
    if (p.on && i == x->n_set) x->set[x->n_set++] = p.name;
    if (!p.on && i < x->n_set) x->set[i] = x->set[--x->n_set];
}

/* What is set holds for each part, and for nobody between them. */
static enum err exports_say_settings(const struct exports *x, struct transaction *t,
                                     const char *value, struct why *why)
{
    enum transaction_turn turn;
    enum err e = ERR_OK;
    char sql[80];

    for (size_t i = 0; i < x->n_set && !e; i++) {
        snprintf(sql, sizeof sql, "PRAGMA %s=%s", x->set[i], value);
        e = transaction_take(t, sql, &turn, why);
    }
    return e;
}

enum err exports_take(struct exports *x, struct transaction *t, struct past *over,
                      struct why *why)
{
    enum err e = ERR_OK;

    if (x->next == x->whole.n) return ERR_OK;
    transaction_imply(t);
    t->encoding = x->whole.encoding;
    x->whole.encoding = NULL;
    e = exports_say_settings(x, t, "ON", why);
    for (bool ends = false; !e && !ends && x->next < x->whole.n; x->next++) {
        ends = x->roles[x->next] & ROLE_ENDS_PART;
        exports_note_setting(x, x->whole.statements[x->next]);
        if (x->roles[x->next] & ROLE_NEEDLESS)
            (void)past_drops(over, x->whole.statements[x->next]);
        else
            e = transaction_copy(t, &x->whole, x->next, why);
    }
    return e ? e : exports_say_settings(x, t, "OFF", why);
}

void exports_fini(struct exports *x)
{
    transaction_clear(&x->whole);
    free(x->roles);
    free(x->set);
}
