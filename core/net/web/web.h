/* SPDX-License-Identifier: MIT */
/*
 * web: HTTP requests that this node makes of others.  The node's one home of libcurl.
 *
 * A call waits for its answer.  Only http:// and https:// are spoken, and nothing but the
 * request asked for is ever made: no redirect and no proxy unless the request says so.
 *
 * Threads: a struct web belongs to one thread at a time, which may wait: never the node's,
 * the log's or the apply thread.
 */
#ifndef CORE_WEB_WEB_H
#define CORE_WEB_WEB_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/buf.h"
#include "core/base/err.h"

enum { WEB_CONNECT_MS = 10000, WEB_STALL_MS = 60000, WEB_ANSWER_MAX = 1 << 20 };

struct web; /* opaque: keeps connections from one call to the next */

struct web_tls { /* NULL or "" = not given; a file wins over PEM text */
    const char *ca_file, *ca_dir, *ca_pem; /* trusted instead of the system's */
    const char *cert_file, *key_file;      /* what this node shows */
    const char *cert_pem, *key_pem;
    const char *server_name; /* that the certificate must have, if not the URL's host */
    bool with_system_cas;    /* ca_file adds to the system's CAs */
    bool insecure;           /* any certificate will do */
};

struct web_request {    /* all is borrowed for the call; what is zero has its default */
    const char *method; /* NULL = GET, or POST if there is a body */
    const char *url;
    const char *const *headers;  /* "Name: value", ended by NULL */
    const char *user, *password; /* basic login */
    struct web_tls tls;
    unsigned redirects; /* so many are followed, with the same method and body */
    bool proxy; /* https_proxy, http_proxy and no_proxy of the environment count */
    const char *source_ip; /* NULL = any */
    bool http2; /* offered by TLS, taken for granted in clear text; else HTTP/1.1 */

    /* The body has body_bytes: at body, or from read(), which puts from 1 to cap of them
     * at out, and their number in *n.  It is asked for each byte once. */
    const void *body;
    uint64_t body_bytes;
    enum err (*read)(void *arg, void *out, size_t cap, size_t *n, struct why *why);
    /* Gets the body of an answer with a status of 2xx, in place of web_answer.body. */
    enum err (*write)(void *arg, const void *data, size_t n, struct why *why);
    void *arg;
    size_t answer_max; /* of web_answer.body; 0 = WEB_ANSWER_MAX */

    uint32_t connect_ms;     /* name, TCP and TLS; 0 = WEB_CONNECT_MS */
    uint32_t stall_ms;       /* without a byte either way; 0 = WEB_STALL_MS */
    uint64_t total_ms;       /* 0 = no limit */
    const atomic_bool *stop; /* true: the call ends within 50 ms */
    const int *stop_fd;      /* readable: it ends at once; -1 is allowed */
};

struct web_answer {
    int status;
    /* A zero byte follows it, so data is never NULL after ERR_OK.  That of a status other than
     * 2xx is cut off at answer_max. */
    struct buf body;
    struct buf headers;      /* for web_header() */
    uint64_t retry_after_ms; /* the pause that Retry-After demands, or 0 */
    /* ERR_UNREACHABLE because of a certificate, scheme or proxy setting. */
    bool misconfigured;
};

/* On ERR_OK the caller owns *out. */
MUST_USE enum err web_new(struct web **out, struct why *why);
void web_free(struct web *w); /* NULL is allowed */

/*
 * One request; w may be NULL, for a connection of its own.  ERR_OK: a whole answer has come,
 * of whatever status.  Else ERR_CANCELLED (stop), ERR_TIMEOUT, ERR_UNREACHABLE (also TLS, and an
 * answer that was cut), ERR_TOO_BIG (answer_max), ERR_INVALID (URL, header, files of TLS),
 * ERR_NOMEM, or what read() or write() returned.  why has neither the URL nor a secret.
 *
 * Whatever it returns, the caller ends *a with web_answer_fini().
 */
MUST_USE enum err web_call(struct web *w, const struct web_request *q,
                           struct web_answer *a, struct why *why);
void web_answer_fini(struct web_answer *a);

/* The value of the first header or trailer of this name, in any case, or NULL; it lives as long as a. */
const char *web_header(const struct web_answer *a, const char *name);

/* Append text as a part of a URL: all but letters, digits, "-._~" and those of keep as %XX. */
void web_escape(struct buf *out, const char *text, const char *keep);
/* The other way, in place.  %00, and a "%" without two hex digits, stay as they are. */
void web_unescape(char *text);

#endif
