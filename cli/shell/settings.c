/* SPDX-License-Identifier: MIT */
#include "cli/shell/settings.h"

#include <stdio.h>

#include "cli/shell/session.h"

/* A running script's foreign_keys overrides the session's. */
static void settings_format(const struct session *s, const char *prefix,
                            char out[SETTINGS_PATH_MAX])
{
    char text[CONN_SETTINGS_TEXT_MAX];
    uint64_t settings = s->settings;

    if (s->keys.granted != KEYS_AS_THEY_ARE)
        settings =
            conn_settings_with(settings, CONN_FOREIGN_KEYS, s->keys.granted == KEYS_ON);
    conn_settings_format(text, settings);
    /* No later statement can mistake a real table for a TEMP one. */
    const char *discard = !s->closing ? "" : *text ? ",discard_temp=1" : "discard_temp=1";

    snprintf(out, SETTINGS_PATH_MAX, "%ssettings=%s%s", prefix, text, discard);
}

const char *settings_param(const struct session *s, char out[SETTINGS_PATH_MAX])
{
    if (session_has_connection(s))
        *out = '\0';
    else if (s->settings)
        settings_format(s, "", out);
    else
        snprintf(out, SETTINGS_PATH_MAX, "%s", s->keys.granted == KEYS_OFF ? "nofk" : "");
    return out;
}

const char *settings_load_path(const struct session *s, char out[SETTINGS_PATH_MAX])
{
    if (s->settings)
        settings_format(s, "db/load?", out);
    else
        snprintf(out, SETTINGS_PATH_MAX, "db/load");
    return out;
}

void settings_update(struct session *s, const char *text)
{
    uint64_t settings;

    if (session_has_connection(s)) {
        s->settings = s->connection.settings | CONN_SETTINGS_NEW;
        return;
    }
    if (!s->settings || !text || conn_settings_parse(&settings, text, NULL)) return;
    if (s->keys.granted != KEYS_AS_THEY_ARE)
        settings = conn_settings_with(settings, CONN_FOREIGN_KEYS,
                                      conn_settings_get(s->settings, CONN_FOREIGN_KEYS));
    s->settings = settings;
}

void settings_publish(struct session *s)
{
    uint64_t settings = s->settings;

    connection_close(&s->connection, s->client);
    s->settings = 0;
    for (enum conn_setting i = 0; i < CONN_ANALYSIS_LIMIT; i++) {
        int value = conn_settings_get(settings, i);

        if (value != CONN_UNSET) (void)session_set(s, conn_settings_name(i), value);
    }
    s->settings = settings;
}
