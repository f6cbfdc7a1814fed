/* SPDX-License-Identifier: MIT */
#include "core/backup/store/sigv4.h"

#include <ctype.h>
#include <stdlib.h>

#include "core/base/text.h"
#include "core/net/tls/sign.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

struct sigv4_header {
    const char *name, *value;
};

/* Lowercase the name, trim the value and collapse its runs of spaces. */
static struct sigv4_header sigv4_canonical_header(struct bucket_call *c, const char *line)
{
    struct buf name, value;

    buf_init(&name, 0);
    buf_init(&value, 0);
    for (; *line && *line != ':'; line++)
        buf_append_u8(&name, (uint8_t)tolower((unsigned char)*line));
    for (line += *line == ':'; *line; line++)
        if (*line != ' ' || (value.len > 0 && line[1] && line[1] != ' '))
            buf_append_u8(&value, (uint8_t)*line);
    return (struct sigv4_header){bucket_keep(c, &name), bucket_keep(c, &value)};
}

static int sigv4_compare(const void *a, const void *b)
{
    const struct sigv4_header *x = a, *y = b;

    return strcmp(x->name, y->name);
}

/* target is the path and query. *names receives the list of signed headers. */
static const char *sigv4_canonical_request(struct bucket_call *c, const char *target,
                                           const char **names)
{
    struct sigv4_header headers[BUCKET_HEADERS];
    const char *lines = "", *payload = "";
    int path_len = (int)strcspn(target, "?");

    for (size_t i = 0; i < c->n_headers; i++)
        headers[i] = sigv4_canonical_header(c, c->headers[i]);
    qsort(headers, c->n_headers, sizeof *headers, sigv4_compare);
    *names = "";
    for (size_t i = 0; i < c->n_headers; i++) {
        lines = bucket_text(c, "%s%s:%s\n", lines, headers[i].name, headers[i].value);
        *names = bucket_text(c, "%s%s%s", *names, i ? ";" : "", headers[i].name);
        if (strcmp(headers[i].name, "x-amz-content-sha256") == 0)
            payload = headers[i].value;
    }
    return bucket_text(c, "%s\n%.*s\n%s\n%s\n%s\n%s", c->q.method, path_len, target,
                       target[path_len] ? target + path_len + 1 : "", lines, *names,
                       payload);
}

/* Add the Host header, and return the rest of the URL. A default port is omitted, since a
 * proxy that removed it would invalidate the signature. */
static const char *sigv4_add_host(struct bucket_call *c)
{
    bool https = strncmp(c->q.url, "https", 5) == 0;
    const char *host = c->q.url + strlen(https ? "https://" : "http://");
    const char *port = https ? ":443/" : ":80/", *target = host + strcspn(host, "/");
    const char *end = strstr(host, port);

    if (!end || end > target) end = target;
    bucket_header(c, bucket_text(c, "Host: %.*s", (int)(end - host), host));
    return target;
}

enum err sigv4_sign(struct bucket_call *c, const struct aws_keys *keys,
                    const char *region, time_t now, struct why *why)
{
    const char *secret = bucket_text(c, "AWS4%s", keys->secret), *scope, *names, *text;
    uint8_t hash[32] = {0};
    char stamp[32], hex[2 * sizeof hash + 1];
    struct tm tm;
    bool ok;

    if (arena_failed(&c->arena)) return why_set(why, ERR_NOMEM, "out of memory");
    strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
    scope = bucket_text(c, "%.8s/%s/s3/aws4_request", stamp, region);
    bucket_header(c, bucket_text(c, "x-amz-date: %s", stamp));
    ok = sign_sha256(hash, sigv4_canonical_request(c, sigv4_add_host(c), &names));
    text_hex(hex, hash, sizeof hash);
    text = bucket_text(c, ALGORITHM "\n%s\n%s\n%s", stamp, scope, hex);
    ok = ok &&
         sign_hmac_sha256(hash, secret, strlen(secret), bucket_text(c, "%.8s", stamp)) &&
         sign_hmac_sha256(hash, hash, sizeof hash, region) &&
         sign_hmac_sha256(hash, hash, sizeof hash, "s3") &&
         sign_hmac_sha256(hash, hash, sizeof hash, "aws4_request") &&
         sign_hmac_sha256(hash, hash, sizeof hash, text);
    if (!ok) return why_set(why, ERR_IO, "OpenSSL failed to sign the request");
    text_hex(hex, hash, sizeof hash);
    bucket_header(c, bucket_text(c,
                                 "Authorization: " ALGORITHM
                                 " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                                 keys->id, scope, names, hex));
    return ERR_OK;
}
