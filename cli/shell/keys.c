/* SPDX-License-Identifier: MIT */
#include "cli/shell/keys.h"

#include "cli/shell/session.h"
#include "cli/terminal/cancel.h"
#include "cli/text/exports.h"
#include "cli/text/pragma.h"
#include "cli/text/sqltext.h"

bool keys_flush(struct session *s)
{
    enum keys_wish wish = s->keys.wish;

    if (!session_has_connection(s) || wish == KEYS_AS_THEY_ARE) return true;
    s->keys.wish = KEYS_AS_THEY_ARE;
    if (session_set_keys(s, wish == KEYS_ON)) return true;
    session_stop(s);
    return false;
}

bool keys_take(struct session *s, bool on)
{
    struct keys *k = &s->keys;

    k->wish = on ? KEYS_ON : KEYS_OFF;
    k->said++;
    k->said_off = k->said_off || !on;
    k->went_on = false;
    if (!session_has_connection(s)) return true;
    if (!s->transaction.keyed) (void)keys_flush(s);
    return false;
}

/* Unless we know that they do not. */
static bool keys_matter_to(const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_READS || kind == SQLTEXT_ASKS)
        return sqltext_has(sql, "foreign_keys") ||
               sqltext_has(sql, "pragma_foreign_keys");
    return kind != SQLTEXT_TRANSACTS && !sqltext_skip(&sql, "CREATE");
}

bool keys_grant(struct session *s, const char *sql)
{
    struct keys *k = &s->keys;

    k->went_on = k->did_more = true;
    k->did_work = k->did_work || !pragma_read(sql).name;
    k->wrote = k->wrote || exports_is_write(sql);
    if (!s->transaction.keyed && !keys_flush(s)) return false;
    if (!session_has_connection(s) || !keys_matter_to(sql)) return true;
    if (k->wish != KEYS_AS_THEY_ARE && session_ask_for_keys(s) != k->wish) {
        session_fail(s,
                     "not run, as the script is one request, in which foreign keys are "
                     "on or off for all: say PRAGMA foreign_keys before its first "
                     "write, or make two scripts of it");
        session_stop(s);
        return false;
    }
    s->transaction.keyed = s->transaction.open;
    return true;
}

/* Is what it said last meant for everybody? */
static bool keys_are_for_all(const struct keys *k)
{
    if (k->wish == KEYS_ON) return !k->said_off || !k->did_more;
    return !k->went_on && (k->said == 1 || !k->did_more);
}

/* With rqlite, such a script enables foreign keys for all clients. */
static void keys_warn_of_end(struct session *s)
{
    if (session_probe(s, "SELECT NOT foreign_keys AND EXISTS(SELECT 1 FROM sqlite_schema "
                         "WHERE sql LIKE '%REFERENCES%') FROM pragma_foreign_keys") == 1)
        session_warn("PRAGMA foreign_keys=ON ended with this connection; to enforce "
                     "foreign keys for all clients, run rqlite 'PRAGMA foreign_keys=ON'");
}

void keys_end(struct session *s)
{
    if (s->typed || s->goes_on) (void)keys_flush(s);
    const struct keys k = s->keys;
    bool gave_up = session_gives_up(s);

    if (k.said > 0) session_abandon(s); /* a COMMIT that is typed would be without them */
    s->keys = (struct keys){.did_work = k.did_work};
    if (session_has_connection(s)) {
        if (gave_up || s->typed || s->goes_on) return;
        if ((k.said > 0 || k.did_more) && !k.did_work)
            settings_end_lone_run(s, keys_are_for_all(&k) ? k.wish : KEYS_AS_THEY_ARE);
        else if (k.said > 0 && !k.said_off && k.wrote)
            keys_warn_of_end(s);
    } else if (k.wish == KEYS_OFF && k.went_on && s->enforces_keys) {
        cancel_clear(); /* they must not stay so because of Ctrl-C */
        (void)session_set_keys(s, true);
    }
}
