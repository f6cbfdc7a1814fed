/* SPDX-License-Identifier: MIT */
#include "cli/bench/reply.h"

#include <jansson.h>
#include <llhttp.h>
#include <string.h>
#include <strings.h>

#include "cli/words.h"

/* --- framing (RFC 9112) ----------------------------------------------------------- */

struct reply_parser {
    llhttp_t http; /* first */
    struct bench_reply *reply;
    bool in_tx, complete;
    bool scattered; /* the body has several chunks */
    bool join;      /* move them together */
};

static int reply_on_field(llhttp_t *http, const char *at, size_t len)
{
    ((struct reply_parser *)http)->in_tx =
        len == strlen("rqlite-tx") && strncasecmp(at, "rqlite-tx", len) == 0;
    return 0;
}

static int reply_on_value(llhttp_t *http, const char *at, size_t len)
{
    struct reply_parser *p = (struct reply_parser *)http;

    if (!p->in_tx) return 0;
    p->reply->tx = at;
    p->reply->tx_len = len;
    return 0;
}

static int reply_on_body(llhttp_t *http, const char *at, size_t len)
{
    struct reply_parser *p = (struct reply_parser *)http;
    struct bench_reply *r = p->reply;

    p->scattered = r->body_len > 0;
    if (!p->scattered) r->body = at;
    if (p->join) memmove((char *)r->body + r->body_len, at, len);
    r->body_len += len;
    return 0;
}

static int reply_on_complete(llhttp_t *http)
{
    struct reply_parser *p = (struct reply_parser *)http;

    p->reply->status = http->status_code;
    p->reply->close = !llhttp_should_keep_alive(http);
    p->complete = true;
    return HPE_PAUSED;
}

static enum err reply_parse(struct reply_parser *p, char *data, size_t len, bool at_end,
                            struct why *why)
{
    static const llhttp_settings_t settings = {.on_header_field = reply_on_field,
                                               .on_header_value = reply_on_value,
                                               .on_body = reply_on_body,
                                               .on_message_complete = reply_on_complete};

    *p->reply = (struct bench_reply){.body = data, .used = len};
    llhttp_init(&p->http, HTTP_RESPONSE, &settings);
    switch (len > 0 ? llhttp_execute(&p->http, data, len) : HPE_OK) {
    case HPE_OK:
        if (at_end) (void)llhttp_finish(&p->http);
        return p->complete ? ERR_OK : ERR_NOTHING;
    case HPE_PAUSED:
        p->reply->used = (size_t)(llhttp_get_error_pos(&p->http) - data);
        return ERR_OK;
    case HPE_INVALID_CONTENT_LENGTH:
        return why_set(why, ERR_CORRUPT, "malformed HTTP response: Content-Length");
    case HPE_INVALID_HEADER_TOKEN:
        return why_set(why, ERR_CORRUPT, "malformed HTTP response header");
    default:
        return why_set(why, ERR_CORRUPT,
                       p->http.flags & F_CHUNKED ? "malformed chunked encoding"
                                                 : "malformed HTTP response");
    }
}

enum err bench_reply_read(struct bench_reply *r, char *data, size_t len, bool at_end,
                          struct why *why)
{
    struct reply_parser p = {.reply = r};
    enum err e = reply_parse(&p, data, len, at_end, why);

    if (e || !p.scattered) return e;
    /* A second pass, because an incomplete response must stay unchanged. */
    p.join = true;
    return reply_parse(&p, data, len, at_end, why);
}

/* --- meaning ---------------------------------------------------------------------- */

static enum err reply_check_json(const char *body, size_t len, struct why *why)
{
    json_error_t at;
    json_t *root = json_loadb(body, len, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &at);
    json_t *results = json_object_get(root, "results");
    const char *text = json_string_value(json_object_get(root, "error"));
    enum err e = ERR_OK;
    json_t *result;
    size_t i;

    if (!root)
        e = why_set(why, ERR_SQL, "invalid JSON in reply: %s", at.text);
    else if (text)
        e = why_set(why, ERR_SQL, "received error: %s", text);
    else if (json_array_size(results) == 0)
        e = why_set(why, ERR_SQL, "expected at least 1 result, got 0");
    json_array_foreach(results, i, result)
    {
        if (e) break;
        text = json_string_value(json_object_get(result, "error"));
        if (text) e = why_set(why, ERR_SQL, "received error: %s", text);
    }
    json_decref(root);
    return e;
}

enum err bench_reply_check(int status, const char *body, size_t len, bool parse,
                           struct why *why)
{
    static const char START[] = "{\"results\":[{";
    char words[WORDS_STATUS_MAX];

    if (status != 200)
        return why_set(why, ERR_SQL, "received %s", words_status(status, words));
    if (!parse) return ERR_OK;
    /* Inside a JSON string the quotes would carry backslashes, so a reply without this
     * text has no error anywhere, and need not be taken apart. */
    if (len >= sizeof(START) - 1 && memcmp(body, START, sizeof(START) - 1) == 0 &&
        body[len - 1] == '}' && !memmem(body, len, "\"error\"", 7))
        return ERR_OK;
    return reply_check_json(body, len, why);
}
