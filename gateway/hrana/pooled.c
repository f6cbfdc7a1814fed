/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/pooled.h"

#include "core/base/conn_settings.h"

enum { KEYS_OFF = 1, KEYS_OFF_IGNORED = 2, SETTING = KEYS_OFF | KEYS_OFF_IGNORED };

/* What follows the driver's name in its header, or NULL for another client. */
static const char *pooled_driver_commit(const struct hrana_call *c)
{
    static const char go[] = "libsql-remote-go";
    const char *client = http_header(&c->x->request, "x-libsql-client-version");

    return client && strncmp(client, go, strlen(go)) == 0 ? client + strlen(go) : NULL;
}

void pooled_restore(struct hrana_call *c)
{
    struct hrana_stream *stream = &c->pipeline.stream;
    uint64_t index = c->pipeline.replication_index;

    if (!index || stream->keys_chosen || !pooled_driver_commit(c)) return;
    stream->state.settings = conn_settings_with(stream->state.settings, CONN_FOREIGN_KEYS,
                                                !(index & KEYS_OFF));
    stream->keys_off_ignored = index & KEYS_OFF_IGNORED;
}

uint64_t pooled_save(const struct hrana_call *c)
{
    const struct hrana_stream *stream = &c->pipeline.stream;
    uint64_t index = c->pipeline.replication_index,
             setting = stream->keys_off_ignored ? KEYS_OFF_IGNORED : 0;

    if (conn_settings_get(stream->state.settings, CONN_FOREIGN_KEYS) == 0)
        setting |= KEYS_OFF;
    if (setting == (index & SETTING) || !pooled_driver_commit(c)) return 0;
    return (index | SETTING) + 1 + setting;
}

bool pooled_loses_setting(const struct hrana_call *c)
{
    const char *commit = pooled_driver_commit(c);

    /* The versions of 2023-10-26 and 2023-12-16. */
    return commit && (strcmp(commit, "-36786e") == 0 || strcmp(commit, "-8383a5") == 0);
}
