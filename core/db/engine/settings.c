/* SPDX-License-Identifier: MIT */
/*
 * settings: what PRAGMAs of writes have set for everybody's statements.
 *
 * Every node has the same, also when it starts from a snapshot.  They hold for readers,
 * too: so who asks, by PRAGMA or by LIKE, hears what writes go by.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/fnv.h"
#include "core/base/logger.h"
#include "core/db/engine/internal.h"

static const char SECURE_DELETE[] = "secure_delete";

void db_settings_put(struct db *d, const struct db_pragma *pragma, const char *value)
{
    struct db_settings *s = &d->settings;
    size_t i = 0;

    while (i < s->n && s->set[i].pragma != pragma) i++;
    if (i == DB_SETTINGS_MAX) return;
    if (i < s->n && strcmp(s->set[i].value, value) == 0) return;
    pthread_mutex_lock(&s->lock);
    if (i == s->n) s->n++;
    s->set[i].pragma = pragma;
    snprintf(s->set[i].value, sizeof s->set[i].value, "%s", value);
    pthread_mutex_unlock(&s->lock);
    atomic_fetch_add(&d->replaced, 1);
}

void db_settings_clear(struct db *d)
{
    struct db_settings *s = &d->settings;

    if (s->n == 0) return;
    pthread_mutex_lock(&s->lock);
    s->n = 0;
    pthread_mutex_unlock(&s->lock);
    atomic_fetch_add(&d->replaced, 1);
}

static bool settings_is_on(const char *value)
{
    return atoi(value) != 0 || !sqlite3_stricmp(value, "on") ||
           !sqlite3_stricmp(value, "yes") || !sqlite3_stricmp(value, "true");
}

static bool settings_protects_data(const struct db_setting *s)
{
    if (strcmp(s->pragma->name, SECURE_DELETE) == 0) return strcmp(s->value, "0") != 0;
    return strcmp(s->pragma->name, "foreign_keys") == 0 && settings_is_on(s->value);
}

void db_settings_after_load(struct db *d)
{
    struct db_settings *s = &d->settings;
    size_t kept = 0;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->n; i++)
        if (settings_protects_data(&s->set[i])) s->set[kept++] = s->set[i];
    s->n = kept;
    pthread_mutex_unlock(&s->lock);
    atomic_fetch_add(&d->replaced, 1);
}

bool db_setting_is_on(struct db *d, const char *name, bool if_unset)
{
    struct db_settings *s = &d->settings;
    bool on = if_unset;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->n; i++)
        if (strcmp(s->set[i].pragma->name, name) == 0)
            on = settings_is_on(s->set[i].value);
    pthread_mutex_unlock(&s->lock);
    return on;
}

bool db_heeds_case(struct db *d)
{
    return db_setting_is_on(d, "case_sensitive_like", false);
}

size_t db_settings_copy(const struct db *d, struct db_setting *out)
{
    memcpy(out, d->settings.set, d->settings.n * sizeof *out);
    return d->settings.n;
}

uint64_t db_settings_print(const struct db *d)
{
    const struct db_settings *s = &d->settings;
    uint64_t print = dbconn_enforces_keys(d->w);

    for (size_t i = 0; i < s->n; i++) {
        const char *name = s->set[i].pragma->name, *value = s->set[i].value;

        if (strcmp(name, "foreign_keys") != 0 && strcmp(name, "auto_vacuum") != 0 &&
            strcmp(name, SECURE_DELETE) != 0)
            print += fnv_text(fnv_text(FNV_BEGIN, name), value);
    }
    return print << 1 | 1;
}

bool db_settings_back(struct db *d, const struct db_setting *were, size_t n)
{
    struct db_settings *s = &d->settings;
    size_t kept = 0;
    bool changed = false;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->n; i++) { /* new ones are behind the others */
        bool of_file = strcmp(s->set[i].pragma->name, "auto_vacuum") == 0;
        bool same = i < n && strcmp(s->set[i].value, were[i].value) == 0;

        changed |= !of_file && !same;
        if (i < n || of_file) s->set[kept++] = i < n && !of_file ? were[i] : s->set[i];
    }
    s->n = kept;
    pthread_mutex_unlock(&s->lock);
    if (changed) atomic_fetch_add(&d->replaced, 1);
    return changed;
}

/* Only for main, because whether TEMP is open yet can differ between nodes. */
static void settings_use_secure_delete(struct db_conn *c, const char *value)
{
    char sql[160];

    sqlite3_snprintf(sizeof sql, sql,
                     "PRAGMA secure_delete=0; PRAGMA main.secure_delete='%q'", value);
    dbconn_exec(c, sql);
    c->secure_delete = settings_is_on(value);
}

/* It protects the data of all clients, so a connection can only make it stricter. */
static void settings_see_secure_delete(struct db_conn *c, const struct db_pragma *p)
{
    int64_t mode = dbconn_int(c, "PRAGMA main.secure_delete");
    const char *value = mode == 0 ? "0" : mode == 2 ? "fast" : "1";
    const struct db_settings *s = &c->db->settings;

    for (size_t i = 0; c->overlay && i < s->n; i++)
        if (s->set[i].pragma == p && (mode == 0 || settings_is_on(s->set[i].value)))
            value = s->set[i].value;
    db_settings_put(c->db, p, value);
    settings_use_secure_delete(c, value);
}

/* Settings are made while SQLite reads the text: also by EXPLAIN, and before an error
 * behind them. */
bool db_settings_see(struct db_conn *c)
{
    const struct db_pragma *p = c->seen.session_pragma;
    char ask[64], value[32];

    if (!p) return false;
    /* What the connection has may be what a string that failed has set.  In a transaction
     * this PRAGMA does nothing. */
    if (strcmp(p->name, "foreign_keys") == 0 && !sqlite3_get_autocommit(c->sqlite))
        return false;
    if (strcmp(p->name, SECURE_DELETE) == 0) {
        settings_see_secure_delete(c, p);
        return false;
    }
    if (p->rule == PRAGMA_REPLICATED) {
        db_settings_put(c->db, p, c->seen.pragma_value);
        return true;
    }
    snprintf(ask, sizeof ask, "PRAGMA %s", p->name);
    snprintf(value, sizeof value, "%lld", (long long)dbconn_int(c, ask));
    db_settings_put(c->db, p, value);
    return false;
}

void db_settings_apply(struct db_conn *c)
{
    struct db_settings *s = &c->db->settings;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->n; i++) {
        char sql[160];

        if (strcmp(s->set[i].pragma->name, SECURE_DELETE) == 0) {
            settings_use_secure_delete(c, s->set[i].value);
            continue;
        }
        sqlite3_snprintf(sizeof sql, sql, "PRAGMA %s='%q'", s->set[i].pragma->name,
                         s->set[i].value);
        dbconn_exec(c, sql);
    }
    pthread_mutex_unlock(&s->lock);
}
