/* SPDX-License-Identifier: MIT */
#include "cli/bench/series.h"

#include <string.h>
#include <strings.h>

void bench_series_append_statement(struct buf *out, const char *statement, unsigned conn)
{
    static const char CONN[] = "{conn}";
    bool quote = *statement != '[';

    if (quote) buf_append_u8(out, '"');
    for (const char *p = statement; *p; p++) {
        if (conn && *p == '{' && strncmp(p, CONN, sizeof CONN - 1) == 0) {
            buf_printf(out, "%u", conn);
            p += sizeof CONN - 2;
        } else if (quote && (*p == '"' || *p == '\\')) {
            buf_printf(out, "\\%c", *p);
        } else if (quote && (unsigned char)*p < 0x20) {
            buf_printf(out, "\\u%04x", (unsigned)*p);
        } else {
            buf_append_u8(out, (uint8_t)*p);
        }
    }
    if (quote) buf_append_u8(out, '"');
}

void bench_series_append_body(struct buf *out, const struct bench_series *s,
                              unsigned step, unsigned conn)
{
    buf_append_u8(out, '[');
    bench_series_append_statement(out, s->statements[step], conn);
    if (step + 1 == s->n && strcasecmp(s->statements[step], "COMMIT") != 0)
        buf_append_str(out, ",\"COMMIT\"");
    buf_append_u8(out, ']');
}

enum err bench_series_check(const struct bench_series *s, unsigned step,
                            const struct bench_reply *r, struct why *why)
{
    static const char CONFLICT[] = "transaction conflict";
    size_t len = r->body_len < 200 ? r->body_len : 200;
    enum err e;

    if (r->status == 409) {
        bool conflict = len >= sizeof CONFLICT - 1 &&
                        memcmp(r->body, CONFLICT, sizeof CONFLICT - 1) == 0;

        if (len > 0 && r->body[len - 1] == '\n') len--;
        return why_set(why, conflict ? ERR_ABORTED : ERR_SQL, "received 409: %.*s",
                       (int)len, r->body);
    }
    e = bench_reply_check(r->status, r->body, r->body_len, true, why);
    if (!e && step + 1 < s->n && r->tx_len == 0)
        e = why_set(why, ERR_SQL, "received no name: the transaction is not open");
    return e;
}
