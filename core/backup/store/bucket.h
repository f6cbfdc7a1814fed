/* SPDX-License-Identifier: MIT */
/*
 * bucket: what the stores behind HTTP have in common: calls that end in time, failures that are
 * tried again, bodies that are streamed, downloads that go on where they were cut.
 *
 * Owner: that of the store.
 */
#ifndef CORE_ARCHIVE_BUCKET_H
#define CORE_ARCHIVE_BUCKET_H

#include "core/backup/store/store_kind.h"
#include "core/base/arena.h"
#include "core/net/web/web.h"

enum {
    BUCKET_PART_BYTES = 16 << 20, /* larger objects go in parts, each tried on its own */
    BUCKET_LIST_BYTES = 16 << 20, /* of one page of a listing */
    BUCKET_HEADERS = 12
};

struct bucket_call { /* one request, and room for its texts */
    struct web_request q;
    const char *headers[BUCKET_HEADERS + 1];
    size_t n_headers;
    struct arena arena;
    struct web_answer a;

    struct { /* bucket_send() */
        const char *before, *after;
        const struct store_put *of;
        uint64_t at, end;
    } body;
};

struct bucket {
    struct store *store;
    struct web *web;      /* owned */
    struct arena arena;   /* of texts that last */
    const char *endpoint; /* with its scheme, without a final "/"; "" = none is given */
    const char *ca_file;  /* "" = the system's CAs */
    uint64_t progress_ms; /* from which the limit on silence counts */
    uint64_t gave_up_ms;  /* when that limit or a deadline last ended a request */
    /* Of the latest attempt: */
    uint64_t retry_after_ms; /* the pause that its response demands */
    bool misconfigured;      /* it failed in a way that waiting is unlikely to cure */
    /* One try: log in, bucket_exchange(), and turn a refusal into an error.  That is
     * ERR_UNREACHABLE or ERR_TIMEOUT if it may pass. */
    enum err (*ask)(struct bucket *b, struct bucket_call *c, struct why *why);
};

/* b->ask is the caller's to set. */
MUST_USE enum err bucket_open(struct bucket *b, struct store *s, struct why *why);
/* Validate and use this endpoint and CA file (borrowed) instead of the store's. */
MUST_USE enum err bucket_configure(struct bucket *b, const char *given, const char *ca,
                                   struct why *why);
void bucket_close(struct bucket *b);

void bucket_call_init(struct bucket_call *c, const char *method);
void bucket_call_fini(struct bucket_call *c);
/* Texts that live as long as c; "" without memory, which fails the exchange. */
const char *bucket_text(struct bucket_call *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
const char *bucket_escaped(struct bucket_call *c, const char *text, const char *keep);
const char *bucket_keep(struct bucket_call *c, struct buf *text); /* ends text */
void bucket_header(struct bucket_call *c, const char *line);

/* The body is before, len bytes of p from at, and after. */
void bucket_send(struct bucket_call *c, const char *before, const struct store_put *p,
                 uint64_t at, uint64_t len, const char *after);

/* c as it is, once; ERR_OK for an answer of any status.  direct: never through a proxy. */
MUST_USE enum err bucket_exchange(struct bucket *b, struct bucket_call *c, bool direct,
                                  struct why *why);
/* The error for c's status; said: the other side's words. */
MUST_USE enum err bucket_refused(const struct bucket_call *c, const char *said,
                                 struct why *why);

/* The result of an upload whose successful response does not describe the object: a transient
 * failure, unless reading it back will tell. */
MUST_USE enum err bucket_unconfirmed(const struct bucket *b, struct why *why);
/* Add the usual cause to why, for a response that shows that the listing's URL is wrong.
 * Returns ERR_INVALID. */
MUST_USE enum err bucket_cannot_list(const struct bucket *b, struct why *why);

/* The retry policy of all requests [backup-config#retries].  After an attempt that ended with
 * *e, pause and return true if another is due.  A stop or a deadline ends the pause, and may
 * replace *e.  *tries is 0 at first. */
bool bucket_again(struct bucket *b, enum err *e, unsigned *tries, struct why *why);
/* After progress: reset *tries, and withdraw the report of its failures. */
void bucket_end_retries(struct bucket *b, unsigned *tries);
/* b->ask() until it succeeds or is given up. */
MUST_USE enum err bucket_ask(struct bucket *b, struct bucket_call *c, struct why *why);
/* The same for a GET whose body goes to sink. */
MUST_USE enum err bucket_get(struct bucket *b, struct bucket_call *c,
                             const struct store_sink *sink, struct why *why);

/* A part of what is put, piece by piece: for sign_sum(). */
struct bucket_pieces {
    struct store *store;
    const struct store_put *of;
    uint64_t at, end;
    uint8_t piece[64 << 10];
};
MUST_USE enum err bucket_next_piece(void *pieces, const void **data, size_t *len,
                                    struct why *why);

#endif
