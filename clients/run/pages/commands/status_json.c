/* SPDX-License-Identifier: MIT */
#include <inttypes.h>

#include "clients/run/pages/commands/status_view.h"
#include "core/base/logger.h"
#include "core/base/text.h"

static void status_put_string(struct buf *out, const char *before, const char *text)
{
    buf_append_str(out, before);
    if (text)
        logger_put_json(out, text, strlen(text));
    else
        buf_append_str(out, "null");
}

static const char *status_boolean(bool value)
{
    return value ? "true" : "false";
}

/* 0 is null. */
static void status_put_time(struct buf *out, const char *before, int64_t seconds)
{
    char text[TEXT_TIME_MAX];

    text_time(text, (uint64_t)seconds * 1000000000);
    status_put_string(out, before, seconds ? text : NULL);
}

static void status_put_standbys(const struct roster *standbys, struct buf *out)
{
    buf_append_str(out, ", \"standbys\": [");
    for (size_t i = 0; i < standbys->n; i++) {
        const struct roster_standby *standby = &standbys->list[i];

        status_put_string(out, i ? ", {\"host\": " : "{\"host\": ", standby->host);
        if (standby->lag_ms < 0)
            buf_append_str(out, ", \"lag_seconds\": null");
        else
            buf_printf(out, ", \"lag_seconds\": %.3f", (double)standby->lag_ms / 1000);
        buf_printf(out,
                   ", \"ready\": %s, \"failed_health_check\": %s, \"priority\": %" PRId64
                   "}",
                   status_boolean(standby->is_ready), status_boolean(standby->has_failed),
                   standby->priority);
    }
    buf_append_str(out, "]");
}

static void status_put_problems(const struct bulletin *problems, struct buf *out)
{
    buf_append_str(out, ", \"problems\": [");
    for (size_t i = 0; i < problems->n; i++) {
        const struct bulletin_problem *p = &problems->list[i];

        status_put_string(out, i ? ", {\"name\": " : "{\"name\": ", p->name);
        status_put_string(out, ", \"level\": ", p->level);
        status_put_string(out, ", \"host\": ", p->is_shared ? NULL : p->host);
        status_put_time(out, ", \"since\": ", p->since);
        status_put_string(out, ", \"detail\": ", p->detail);
        status_put_string(out, ", \"advice\": ", p->advice);
        buf_append_str(out, "}");
    }
    buf_append_str(out, "]");
}

static void status_put_history(const struct succession_history *history, struct buf *out)
{
    buf_printf(out, ", \"owner_count\": %" PRId64 ", \"history\": [", history->n_owners);
    for (size_t i = 0; i < history->n; i++) {
        const struct succession_owner *owner = &history->list[i];

        status_put_string(out, i ? ", {\"host\": " : "{\"host\": ", owner->host);
        status_put_time(out, ", \"at\": ", owner->at);
        status_put_string(out, ", \"reason\": ", owner->cause.reason);
        buf_printf(out, ", \"planned\": %s, \"down_seconds\": %.3f}",
                   status_boolean(owner->cause.is_planned),
                   (double)owner->down_ms / 1000);
    }
    buf_append_str(out, "]");
}

void status_put_json(const struct status *s, struct buf *out)
{
    const struct store *store = s->store;
    const char *separator = "";
    bool has_directory = false;

    status_put_string(out, "{\"name\": ", store->name);
    status_put_string(out, ", \"owner\": ", s->has_owner ? store->app.host : NULL);
    status_put_standbys(&s->standbys, out);
    buf_append_str(out, ", \"files\": [");
    for (const struct store_file *f = store->files; f < store->files + store->n_files;
         f++) {
        has_directory |= store_is_directory(f) && f->version;
        if (store_is_directory(f)) continue;
        buf_append_str(out, separator);
        separator = ", ";
        status_put_string(out, "{\"name\": ", f->name);
        buf_printf(out, ", \"bytes\": %" PRIu64 ", \"version\": %" PRId64 "}",
                   status_bytes(f), f->version);
    }
    if (has_directory)
        buf_printf(out,
                   "], \"directory\": {\"files\": %" PRIu64 ", \"file_bytes\": %" PRIu64
                   ", \"max_bytes\": %" PRIu64 ", \"databases\": %" PRIu64
                   ", \"database_bytes\": %" PRIu64 "}",
                   s->n_files, s->file_bytes, s->max_bytes, s->n_databases,
                   s->database_bytes);
    else
        buf_append_str(out, "], \"directory\": null");
    status_put_problems(&s->problems, out);
    status_put_history(&s->history, out);
    buf_append_str(out, "}");
}
