/* SPDX-License-Identifier: MIT */
/*
 * client: requests to a cluster through any of its nodes.  The only file of the shell
 * that knows libcurl.
 *
 * There is a current host.  A request that fails to be carried there (not one that is
 * refused) goes to the next of the hosts, once round; the one that answers is the current
 * host from then on.  Each host that failed is reported on stderr.  The addresses of one
 * host take turns first, also if one responds that it executed nothing. A node that
 * ignores a ping is left early, if the request may be repeated.  Redirects are
 * followed, keeping method and body. Ctrl-C (cancel.h) ends a request with ERR_CANCELLED;
 * but see client_enable_cancel().
 *
 * What may have changed something is not sent a second time [A10], unless the servers
 * recognise it by its idempotency key; such a write is asked for once more if it only took
 * too long.  If nobody answers, the caller is told that its outcome is unknown.
 */
#ifndef CLI_SHELL_CLIENT_H
#define CLI_SHELL_CLIENT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "core/base/buf.h"
#include "core/base/err.h"

struct client; /* opaque */

struct client_config {
    const char *scheme; /* "http" or "https" */
    const char *host;   /* IPv6 without brackets */
    uint16_t port;
    const char *alternatives; /* "host:port,..."; "" = none */
    const char *prefix;
    const char *ca_cert, *client_cert, *client_key; /* files; "" = none */
    const char *credentials;                        /* "name:password"; "" = none */
    bool insecure;
    uint64_t timeout_ms; /* 0 = none */
};

/* Where bytes come from. */
struct client_body {
    const char *type; /* Content-Type; NULL = no body */
    const void *data; /* len bytes from memory ... */
    size_t len;
    FILE *file; /* ... after this whole file; NULL = none */
};

enum client_effect {                     /* of what is not a GET */
                     CLIENT_WRITES,      /* may do something twice if it is sent twice */
                     CLIENT_WRITES_ONCE, /* has a key, by which a server can tell */
                     CLIENT_NAMED,       /* the name of its transaction does the same */
                     CLIENT_READS
};

struct client_request {
    const char *method;
    enum client_effect effect;
    const char *path;         /* below the prefix, with query string: "db/query?q=..." */
    const char *url;          /* instead of path: asked there and nowhere else */
    const char *retry_suffix; /* appended to path once an attempt may have arrived */
    struct client_body body;
    FILE *
        download; /* takes the body of a 200 answer, as it may be shown if it is a terminal;
                       NULL = memory */
    bool
        streams; /* it can't be emptied: when something has come, no other host is asked */
    bool no_timeout;        /* for a download: none until its first byte */
    bool shows_progress;    /* of its file, on standard error if that is a terminal */
    uint64_t guessed_bytes; /* of a download whose answer does not tell; 0 = no guess */
    bool tells;             /* reply.doubtful counts: libcurl repeats nothing by itself */
    uint64_t timeout_ms;    /* instead of the client's; 0 = that one */
};

struct client_reply {
    int status;
    struct buf body;    /* followed by a NUL that it does not count */
    char version[64];   /* X-Rqlite-Version; "" = absent */
    char features[128]; /* X-Rqlite-Features, the same */
    char failure[24];   /* Rqlite-Error, the same */
    char missing[300];  /* Rqlite-Missing-Permission, the same */
    bool doubtful;      /* no answer came to a write that may have been carried out */
};

/* Strings of the configuration are copied.  ERR_INVALID for a file that can't be opened.
 */
MUST_USE enum err client_open(struct client **out, const struct client_config *config,
                              struct why *why);
void client_close(struct client *c); /* NULL is allowed */

/* "127.0.0.1:4001", the current host, and how it is spoken to, "http". */
const char *client_host(const struct client *c);
const char *client_scheme(const struct client *c);
/* What stands between that and the path of a request: "/", or "/a/". */
const char *client_prefix(const struct client *c);
/* What it waits for an answer, unless a request says otherwise; 0 = for ever. */
uint64_t client_timeout_ms(const struct client *c);

/* Does it log in? */
bool client_has_user(const struct client *c);

/*
 * Send, and wait for the answer, whatever its status.  End *reply with
 * client_reply_fini() in any case.  ERR_UNREACHABLE when no host carried it.
 */
MUST_USE enum err client_send(struct client *c, const struct client_request *request,
                              struct client_reply *reply, struct why *why);
void client_reply_fini(struct client_reply *reply);

/* The servers know idempotency keys, and numbers with them. */
void client_trust_keys(struct client *c);

/* From now on, Ctrl-C cancels a SQL request on the server and waits for its response.
 * ERR_CANCELLED then means that the cancel failed or that Ctrl-C was pressed again. */
void client_enable_cancel(struct client *c);

/* Append text as part of a query string. */
void client_append_escaped(struct buf *out, const char *text);

#endif
