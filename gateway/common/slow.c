/* SPDX-License-Identifier: MIT */
/* The slow-query log (-slow-query-ms): which statements took long, and who asked.  Values
 * of parameters are never in it. */
#include <string.h>

#include "core/base/logger.h"
#include "core/base/clock.h"
#include "gateway/common/slow.h"

enum { SQL_MAX = 1024 };

/* The statements in a row, cut between characters. */
static size_t slow_gather(char out[SQL_MAX], Rqlite__Statement *const *list, size_t count)
{
    size_t at = 0;

    for (size_t i = 0; i < count && at < SQL_MAX; i++) {
        const char *sql = list[i]->sql;
        size_t n = strlen(sql);

        if (i > 0) out[at++] = ';';
        if (i > 0 && at < SQL_MAX) out[at++] = ' ';
        if (n > SQL_MAX - at) {
            n = SQL_MAX - at;
            while (n > 0 && ((unsigned char)sql[n] & 0xc0) == 0x80) n--;
            memcpy(out + at, sql, n);
            return at + n;
        }
        memcpy(out + at, sql, n);
        at += n;
    }
    return at;
}

static struct logger_field slow_text(const char *key, const char *s)
{
    return (struct logger_field){
        .key = key, .type = LOGGER_STRING, .text = s, .len = s ? strlen(s) : 0};
}

static struct logger_field slow_number(const char *key, uint64_t v)
{
    return (struct logger_field){.key = key, .type = LOGGER_NUMBER, .number = v};
}

static const char *slow_level_name(const struct request *q)
{
    if (q->kind == REQUEST_EXECUTE) return "write";
    switch (((const struct request_query *)q)->request->level) {
    case RQLITE__LEVEL__NONE: return "none";
    case RQLITE__LEVEL__LINEARIZABLE: return "linearizable";
    case RQLITE__LEVEL__STRONG: return "strong";
    case RQLITE__LEVEL__AUTO: return "auto";
    default: return "weak";
    }
}

void slow_log(const struct http_exchange *x, const struct request *q,
              Rqlite__Statement *const *list, size_t n, uint64_t rows)
{
    const struct gateway *g = x->thread->gateway;
    uint64_t limit_ns = g->options.slow_query_ns, took_ns;
    const char *error = q->why.code ? q->why.text : NULL;
    char sql[SQL_MAX], client[OBSERVE_CLIENT_MAX];

    if (limit_ns == 0) return;
    took_ns = clock_mono_ns(clock_real()) - x->request.received_ns;
    if (took_ns < limit_ns) return;
    const struct logger_field fields[] = {
        {.key = "duration", .type = LOGGER_DURATION, .number = took_ns},
        slow_number("rows", rows),
        slow_number("statements", n),
        slow_text("consistency", slow_level_name(q)),
        slow_text("client", observe_client(x, client)),
        slow_text("user", q->user),
        slow_text("request_id", x->request_id),
        slow_text("error", error),
        {.key = "sql",
         .type = LOGGER_STRING,
         .text = sql,
         .len = slow_gather(sql, list, n)},
    };
    logger_event(g->logger, LOGGER_WARN, "http", "slow query", fields,
                 sizeof fields / sizeof *fields);
}
