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
    if (!s->knows_nofk) return true;
    if (!s->transaction.keyed) (void)keys_flush(s);
    if (s->settings || k->said_off || s->transaction.open) return false;
    k->switched = k->switched || session_ask_for_keys(s) == KEYS_OFF;
    k->granted = KEYS_ON;
    return true;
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

static bool keys_switch_on(struct session *s)
{
    enum keys_wish are = session_ask_for_keys(s);

    if (are == KEYS_ON) return true;
    s->keys.switched = s->keys.switched || are == KEYS_OFF;
    if (s->keys.switched && s->keys.said_off)
        fputs("Foreign keys are on for everybody while the script needs them.\n", stderr);
    return session_set_keys(s, true);
}

static bool keys_switch_back(struct session *s)
{
    if (s->keys.switched && !session_set_keys(s, false)) return false;
    s->keys.switched = false;
    return true;
}

static bool keys_change(struct session *s)
{
    struct keys *k = &s->keys;

    if (s->transaction.keyed) {
        if (k->granted == KEYS_AS_THEY_ARE && session_ask_for_keys(s) == k->wish)
            return true;
        session_fail(s,
                     "not run, as the script is one request, in which foreign keys are "
                     "on or off for all: say PRAGMA foreign_keys before its first "
                     "write, or make two scripts of it");
        return false;
    }
    if (s->settings) return true;
    k->granted = KEYS_AS_THEY_ARE; /* for the request that sets them */
    return k->wish == KEYS_ON ? keys_switch_on(s) : keys_switch_back(s);
}

bool keys_grant(struct session *s, const char *sql)
{
    struct keys *k = &s->keys;

    k->went_on = k->did_more = true;
    k->did_work = k->did_work || !pragma_read(sql).name;
    k->wrote = k->wrote || exports_is_write(sql);
    if (!s->transaction.keyed && !keys_flush(s)) return false;
    if (!s->knows_nofk || !keys_matter_to(sql)) return true;
    if (k->wish != k->granted && !keys_change(s)) {
        session_stop(s);
        return false;
    }
    if (!session_has_connection(s)) k->granted = k->wish;
    s->transaction.keyed = s->transaction.open;
    return true;
}

void keys_doubt(struct session *s)
{
    s->keys.granted = KEYS_AS_THEY_ARE;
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
    bool heard = k.wish == KEYS_ON && k.granted == KEYS_ON;
    bool gave_up = session_gives_up(s);

    if (k.said > 0) session_abandon(s); /* a COMMIT that is typed would be without them */
    s->keys = (struct keys){.did_work = k.did_work};
    if (s->settings) {
        if (gave_up) return;
        if (k.wish != KEYS_AS_THEY_ARE && keys_are_for_all(&k))
            s->settings =
                conn_settings_with(s->settings, CONN_FOREIGN_KEYS, k.wish == KEYS_ON);
        if ((k.said > 0 || k.did_more) && !k.did_work && !s->typed && !s->goes_on)
            settings_publish(s);
        else if (k.said > 0 && !k.said_off && k.wrote && !s->typed && !s->goes_on)
            keys_warn_of_end(s);
        return;
    }
    if (k.said == 0) return;
    if (!s->knows_nofk) {
        if (k.wish != KEYS_OFF || !k.went_on || !s->enforces_keys) return;
        cancel_clear(); /* they must not stay so because of Ctrl-C */
        (void)session_set_keys(s, true);
    } else if (!gave_up && keys_are_for_all(&k)) {
        if (!heard) (void)session_set_keys(s, k.wish == KEYS_ON);
    } else if (k.switched && (k.said_off || gave_up)) {
        cancel_clear();
        (void)session_set_keys(s, false);
    }
}
