/* SPDX-License-Identifier: MIT */
/*
 * http: one request and its response, whichever of HTTP/1.1 and HTTP/2 carried them.
 *
 * A transport (http1.c, http2.c) fills struct http_request and starts it on its gateway
 * thread by its front end (app.h); handlers answer, now or later but on that same thread, by
 * http_respond() and its like, exactly once.  If the client leaves first, on_gone() is
 * called; the exchange then stays allocated, answers to it are dropped, until
 * http_release() is called by whoever kept it.
 *
 * Memory: everything of a request lives in its arena, which dies with the exchange.
 */
#ifndef GATEWAY_HTTP_HTTP_H
#define GATEWAY_HTTP_HTTP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/caller.h"
#include "core/base/budget.h"
#include "core/base/holds.h"
#include "core/base/readable.h"

struct gateway_thread;
struct http_stream;
struct traffic;

enum http_method {
    HTTP_GET,
    HTTP_HEAD,
    HTTP_POST,
    HTTP_PUT,
    HTTP_DELETE,
    HTTP_OPTIONS,
    HTTP_OTHER
};

struct http_header {
    const char *name; /* as sent (HTTP/2: lower case) */
    const char *value;
};

/* Where a body goes: one that may be too large for memory, of /db/load and /boot, to a
 * file; one that nobody wants is dropped as it comes. */
enum http_body_kind { HTTP_BODY_MEMORY, HTTP_BODY_FILE, HTTP_BODY_NONE };

struct http_request {
    enum http_method method;
    const char *method_text;
    const char *target;    /* as sent: path and query */
    const char *authority; /* of a target that names its host; NULL = it does not */
    const char *path; /* percent-decoded, NUL-terminated; path_len says if it holds a NUL
                         itself */
    size_t path_len;
    const char *query; /* raw, behind '?'; "" if none */
    bool has_query;
    int major, minor; /* 1.0, 1.1, 2.0 */
    struct http_header *headers;
    size_t n_headers;
    enum http_body_kind body_kind;
    struct buf body; /* HTTP_BODY_MEMORY */
    int body_fd; /* HTTP_BODY_FILE: an unlinked scratch file, closed with the exchange; -1
                    if the body is empty */
    uint64_t body_size; /* either way */
    bool has_content_length;
    uint64_t received_ns; /* monotonic, when the headers were complete */
};

/* Value of the first header of that name (any case); NULL if absent. */
const char *http_header(const struct http_request *r, const char *name);

/* By its method (RFC 9110, 9.2.1). */
static inline bool http_may_change(const struct http_request *r)
{
    return r->method != HTTP_GET && r->method != HTTP_HEAD;
}

/* A browser's CORS preflight. */
static inline bool http_is_preflight(const struct http_request *r)
{
    return r->method == HTTP_OPTIONS && http_header(r, "Access-Control-Request-Method");
}

/* "host:port" that the request was sent to; "" if it does not say. */
const char *http_host(const struct http_request *r);

struct http_exchange {
    struct http_request request;
    struct arena arena;
    struct gateway_thread *thread;
    struct gateway_app *app; /* its front end; set once the headers are complete */
    uint64_t from;           /* auth_from() of the client */
    struct http_transport *transport; /* the connection or stream that carried it */
    void *handler_state;              /* the handler's */
    void *app_state;                  /* the front end's */
    const struct http_header
        *trailers; /* HTTP/2: sent after the body; set before its end */
    size_t n_trailers;
    int outcome; /* if not 0, replaces the status in metrics and the access log */
    struct question *question; /* auth.c's, while it is asked who this is */
    void (*on_gone)(
        struct http_exchange *x); /* may be NULL; the client left before the answer */
    const char *request_id; /* in logs, and sent back; NULL = it has none (observe.h) */
    uint8_t endpoint;       /* for observe.c */
    atomic_bool gone;       /* work that is done aside looks at it, too */
    struct caller caller;
    bool answered;
    bool own_page;               /* no page of others asks: known before the body */
    bool has_credentials;        /* the next two are set; auth.c's */
    const char *user, *password; /* NULL = none */
    bool known;                  /* who asks: the next five are set; auth.c's */
    bool busy, slowed; /* that could not be found out now; was not, after wrong guesses */
    uint32_t granted;  /* of the permissions its route asks for */
    const char *grants; /* the tables that limit them (core/base/grants.h), or NULL */
    bool proved;        /* the user's password was right */
    size_t user_place;  /* then: his place in the file of users */
    uint64_t users_generation; /* for which granted holds; auth.c's */
    struct share memory;       /* covers the next, and an answer */
    uint64_t bytes;    /* of its arena, its body and what http_afford() was told */
    bool poor;         /* the budget did not suffice for them */
    bool too_large;    /* and would not, if there were no other requests */
    struct share disk; /* covers a body in a file */
    struct hold file;  /* of that, or of a backup */
    bool counted;      /* in the gateway's requests */
    unsigned holds;    /* http_hold()s not yet released */
};

/* Extra response headers, besides those every response has [http-api#protocol]. */
struct http_response {
    int status;
    const char *content_type; /* NULL = none */
    bool bare; /* HTTP/2: omit Content-Length and the headers that every response has */
    struct http_header headers[10];
    size_t n_headers;
};

/* Answer with a body in memory; the bytes move out of body (which is empty afterwards).
 * body may be NULL. */
void http_respond(struct http_exchange *x, const struct http_response *r,
                  struct buf *body);
/* Text error of [http-api#protocol]: text + "\n". */
void http_respond_text(struct http_exchange *x, int status, const char *text);
/* With Retry-After, as another time it may work: 503; and 429, if that is the client's
 * own doing. */
void http_respond_busy(struct http_exchange *x, const char *text);
/* The same, and it tells the client that it may send the request to another node. */
void http_respond_unexecuted(struct http_exchange *x, const char *text);
void http_respond_slowed(struct http_exchange *x, const char *text);
void http_respond_empty(struct http_exchange *x, int status, const char *content_type);
/* Answer with size bytes of an open file, streamed as the client takes them; the exchange
 * closes fd.  s: tells how much of it is there (http_stream_grown()), and its reader
 * moves; NULL: all is. */
void http_respond_file(struct http_exchange *x, const struct http_response *r, int fd,
                       uint64_t size, struct http_stream *s);
/* The same for a complete file, which may be virtual. */
void http_respond_readable(struct http_exchange *x, const struct http_response *r,
                           struct readable file, uint64_t size);
/* As above, gzip-compressed on the way (length unknown, so chunked). */
void http_respond_file_gzip(struct http_exchange *x, const struct http_response *r,
                            struct readable file, uint64_t size);

/* Answer with what is written to s (stream.h), whose reader moves. */
void http_respond_stream(struct http_exchange *x, const struct http_response *r,
                         struct http_stream *s);
/* The same with a Content-Length, which is not 0. */
void http_respond_sized_stream(struct http_exchange *x, const struct http_response *r,
                               struct http_stream *s, uint64_t size);

/* So much more is about to be kept for x until it is over.  False: that is too much for
 * the budget.  On x's thread, or by whoever x belongs to meanwhile. */
bool http_afford(struct http_exchange *x, uint64_t bytes);
/* A file is about to be kept open for x until it is over.  ERR_BUSY: one too many. */
MUST_USE enum err http_hold_file(struct http_exchange *x, enum hold_kind kind,
                                 struct why *why);
/* The budget did not suffice for so much more. */
void http_set_poor(struct http_exchange *x, uint64_t bytes);
/* The client is authorized: charge memory to its user or address. Unless anonymous
 * clients have the needed permissions too, its connection is not shed under pressure
 * while the user has under GATEWAY_CALLER_OF_REST times as many as remain for others. */
void http_accept(struct http_exchange *x, uint32_t needed);
/* Count x against -http-max-requests until it is freed. False: x is answered. */
bool http_count(struct http_exchange *x);
/* An allocation has failed: 500; if it was refused for the budget, 503, or 413 when x is
 * too large for that by itself. */
void http_respond_no_memory(struct http_exchange *x);

/* Keep the exchange's memory while a call is under way elsewhere. */
void http_hold(struct http_exchange *x);
void http_release(struct http_exchange *x);

/* Until another client sends something, serve this one as if it were alone: poll for its
 * next request, and run its writes inline [architecture#inline-execution]. */
void http_favor_client(struct http_exchange *x);

/* Whether the body may be too large to arrive together with the headers. */
bool http_may_upload_slowly(const struct http_exchange *x);
/* Of the connection of x, in which its number is received_ns. NULL: the client has left. */
struct traffic *http_traffic(struct http_exchange *x);

/* What is done with the body of a request, once it is known who sends it. */
struct http_body_rule {
    enum http_body_kind kind;
    uint64_t max; /* bytes; over it: 413 */
    /* If set, receives the body as it arrives. Only what it passes to http_body_append()
     * is stored. An error fails the request. */
    enum err (*consume)(struct http_exchange *x, const void *data, size_t len,
                        struct why *why);
    /* HTTP/2: dispatch before the body. consume() continues while the response is sent,
     * and is called with NULL at the end of the body. */
    bool duplex;
};

/* Store more of the body where the rule says. ERR_TOO_BIG, ERR_BUSY, or an I/O error. */
MUST_USE enum err http_body_append(struct http_exchange *x, const void *data, size_t len,
                                   struct why *why);

/* The front end's admit() has its answer, later than at once.  x is not gone. */
void http_admitted(struct http_exchange *x);

#endif
