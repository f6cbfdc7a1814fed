/* SPDX-License-Identifier: MIT */
/*
 * store: a place for backups: a bucket of S3 or of GCS, or a directory [backup-config#stores].
 *
 * It holds objects by name.  A name is the whole key in the bucket, or a path below the
 * directory: "backups/db.gz".  An object is there as a whole or not at all.
 *
 * Owner: one thread at a time, which may wait: every call blocks, for as long as the other
 * side gets on.  Transient failures of a bucket are retried (bucket_again()).  Memory does not
 * depend on the size of an object.
 *
 * Errors of all calls: ERR_CANCELLED soon after the stop flag is set; ERR_TIMEOUT;
 * ERR_UNAUTHORIZED; ERR_UNREACHABLE (no answer, or "not now"); ERR_INVALID (no such bucket,
 * a bad name); ERR_IO.  ERR_NOT_FOUND and ERR_EXISTS speak of the object, of nothing else.
 * No text has a secret in it.
 */
#ifndef CORE_ARCHIVE_STORE_H
#define CORE_ARCHIVE_STORE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct age_keys;
struct buf;
struct store; /* opaque */

enum { STORE_NAME_MAX = 1024, STORE_ID_MAX = 64, STORE_WHERE_MAX = 400 };
enum { STORE_VERSION_MAX = 200, STORE_TOKEN_MAX = 8192 };

enum store_type { STORE_S3, STORE_GCS, STORE_FILE };

struct store_options { /* "sub" of a configuration file; no text is NULL */
    enum store_type type;
    const char *bucket, *endpoint;                          /* S3, GCS */
    const char *region, *access_key_id, *secret_access_key; /* S3 */
    bool force_path_style;
    const char *ca_file;          /* S3, GCS: whom to trust instead of the system's */
    uint64_t part_bytes;          /* S3: larger objects go in parts; 0 = 16 MiB */
    const char *sse;              /* S3: server-side encryption; "" = the bucket's */
    const char *sse_key_id;       /* S3, GCS: its KMS key; "" = the default */
    const char *credentials_path; /* GCS */
    const char *dir;              /* a directory */
    bool no_read_back;            /* its keys may only write */
    bool writes;                  /* it is made, and tried */
    const struct age_keys *keys;  /* NULL: no encryption */
    bool allow_plaintext;         /* read unencrypted objects despite keys */
    /* Optional, and called on the store's thread. on_retry reports a request that keeps failing
     * but is still retried, and NULL when that is over. may_retry can forbid an attempt. */
    void (*on_retry)(void *arg, const struct why *failure);
    bool (*may_retry)(void *arg);
    void *retry_arg;
};

/* Asks nobody over the network.  o and stop (may be NULL) are borrowed until store_close(). */
MUST_USE enum err store_open(struct store **out, const struct store_options *o,
                             const atomic_bool *stop, struct why *why);
void store_close(struct store *s); /* NULL is allowed */

/* All calls end with ERR_TIMEOUT so long from now; 0 = never.  Each further page of a
 * listing restarts the timeout. */
void store_set_timeout(struct store *s, uint64_t ns);

/* A request to a bucket, with its retries, ends once it has made no progress for so long.
 * The default is a minute. */
void store_set_silence(struct store *s, uint32_t ms);

/* For people: "s3://bucket/name", "gs://bucket/name", "dir:/var/backups, file:name". */
void store_where(const struct store *s, const char *name, char out[STORE_WHERE_MAX]);

struct store_put {
    const char *name;
    const void *data; /* size bytes; NULL: they are in fd, from offset */
    int fd;           /* read by pread(), more than once */
    uint64_t offset, size;
    bool if_absent;         /* else it replaces what has that name */
    const char *if_version; /* store_replace()'s */
    const char *id; /* kept with it for store_id(); letters and digits.  NULL: none */
};

/* On ERR_OK it is durable, and has been read back and compared (else ERR_CORRUPT) unless no_read_back.
 * ERR_EXISTS: if_absent, and an object with other bytes has that name.  One with the same
 * bytes is ERR_OK, so a put whose outcome is unknown can be repeated. */
MUST_USE enum err store_put(struct store *s, const struct store_put *p, struct why *why);

/* What tells this object from others that had or will have its name; "" if the store does not
 * say, or on an error.  ERR_NOT_FOUND. */
MUST_USE enum err store_version(struct store *s, const char *name,
                                char version[STORE_VERSION_MAX], struct why *why);

/* As store_put(), if what has the name is still of that version ("": nothing; NULL: anything),
 * else ERR_EXISTS.  A store that knows no conditions is trusted to have it.  made: the version
 * of what was put; "" with no_read_back. */
MUST_USE enum err store_replace(struct store *s, const struct store_put *p,
                                const char *version, char made[STORE_VERSION_MAX],
                                struct why *why);

/* Gets the bytes of an object in order, each once.  Its error ends the call. */
struct store_sink {
    enum err (*take)(void *arg, const void *data, size_t len, struct why *why);
    void *arg;
};

/* ERR_OK only if all of it has come, and of one version.  ERR_NOT_FOUND. */
MUST_USE enum err store_get(struct store *s, const char *name,
                            const struct store_sink *sink, struct why *why);
/* As encryption_get(), into fd from its beginning; size may be NULL. */
MUST_USE enum err store_get_file(struct store *s, const char *name, int fd,
                                 uint64_t *size, struct why *why);

/* The id that was put with it, "" if none; a directory keeps that of the last put which had
 * one.  ERR_NOT_FOUND. */
MUST_USE enum err store_id(struct store *s, const char *name, char id[STORE_ID_MAX + 1],
                           struct why *why);

struct store_object {
    const char *name;
    uint64_t size;
    uint64_t time_ns; /* when it was put, by the store's clock; 0 = not told */
};

struct store_lister { /* its error ends the call; it must not call the store */
    enum err (*each)(void *arg, const struct store_object *o, struct why *why);
    void *arg;
};

struct store_cursor {               /* position in a listing; all zero is its start */
    char after[STORE_NAME_MAX + 1]; /* the caller's: only greater names are listed */
    bool done;
    char token[STORE_TOKEN_MAX]; /* of the next page */
    bool by_marker;              /* S3: the token is the last name listed */
};

/* Every object whose name begins with prefix and is greater than after, once, in any order.
 * None is ERR_OK.  ERR_INVALID if the endpoint offers no listing. */
MUST_USE enum err store_list(struct store *s, const char *prefix, const char *after,
                             const struct store_lister *lister, struct why *why);
/* The same, one page at a time until cursor->done.  A directory has a single page. */
MUST_USE enum err store_list_page(struct store *s, const char *prefix,
                                  struct store_cursor *cursor,
                                  const struct store_lister *lister, struct why *why);

/* One that is not there is ERR_OK. */
MUST_USE enum err store_delete(struct store *s, const char *name, struct why *why);

#endif
