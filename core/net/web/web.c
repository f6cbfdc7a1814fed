/* SPDX-License-Identifier: MIT */
#include "core/net/web/web.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "core/base/clock.h"
#include "core/base/hostport.h"
#include "core/base/percent.h"
#include "core/net/tls/trust.h"
#include "core/net/web/libcurl.h"
#include "version.h"

enum { HEADERS_MAX = 128 << 10, LOOK_MS = 50, UNSENT_MAX = 128 << 10 };

struct web {
    CURLM *multi; /* owned; has the connections */
};

struct web_exchange {
    const struct web_request *q;
    struct web_answer *a;
    CURL *c;                               /* owned */
    struct curl_slist *heads, *connect_to; /* owned */
    uint64_t given;                        /* by read() */
    uint64_t moved, moved_ms;              /* bytes either way, and when the last did */
    struct why failed;                     /* what a callback has ended the call for */
    char error[CURL_ERROR_SIZE];
};

enum err web_new(struct web **out, struct why *why)
{
    enum err e = libcurl_load(why);
    struct web *w;

    if (e) return e;
    w = malloc(sizeof *w);
    if (w) w->multi = libcurl.multi_init();
    if (w == NULL || w->multi == NULL) {
        free(w);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    *out = w;
    return ERR_OK;
}

void web_free(struct web *w)
{
    if (w) libcurl.multi_cleanup(w->multi);
    free(w);
}

static bool web_given(const char *text)
{
    return text && *text;
}

/* --- what libcurl calls ----------------------------------------------------------- */

/* Kept as "name\0value\0", those of the last answer alone. */
static size_t web_on_header(char *line, size_t size, size_t n, void *arg)
{
    struct web_exchange *x = arg;
    struct buf *b = &x->a->headers;
    const char *colon = memchr(line, ':', n), *end = line + n, *value;

    (void)size; /* always 1 */
    x->moved_ms = clock_real_ms();
    if (n >= 5 && memcmp(line, "HTTP/", 5) == 0) {
        buf_clear(b);
        return n;
    }
    if (colon == NULL || memchr(line, '\0', n)) return n;
    for (value = colon + 1; value < end && strchr(" \t", *value);) value++;
    while (end > value && strchr(" \t\r\n", end[-1])) end--;
    buf_append(b, line, (size_t)(colon - line));
    buf_append_u8(b, 0);
    buf_append(b, value, (size_t)(end - value));
    buf_append_u8(b, 0);
    if (!b->error) return n;
    why_set(&x->failed, b->error, "cannot store the response's headers");
    return 0;
}

static size_t web_on_data(char *data, size_t size, size_t n, void *arg)
{
    struct web_exchange *x = arg;
    const struct web_request *q = x->q;
    size_t max = q->answer_max ? q->answer_max : WEB_ANSWER_MAX;
    size_t room = max - x->a->body.len;
    long status = 0;

    (void)size;
    libcurl.easy_getinfo(x->c, CURLINFO_RESPONSE_CODE, &status);
    if (status / 100 == 2 && q->write) {
        x->failed.code = q->write(q->arg, data, n, &x->failed);
    } else if (status / 100 == 2 && n > room) {
        why_set(&x->failed, ERR_TOO_BIG, "the response has more than %zu bytes", max);
    } else {
        buf_append(&x->a->body, data, n < room ? n : room);
        if (x->a->body.error) why_set(&x->failed, ERR_NOMEM, "out of memory");
        if (n > room) { /* the status says enough, and the rest may have no end */
            x->a->status = (int)status;
            return 0;
        }
    }
    return x->failed.code ? 0 : n;
}

static size_t web_on_room(char *out, size_t size, size_t cap, void *arg)
{
    struct web_exchange *x = arg;
    uint64_t left = x->q->body_bytes - x->given;
    size_t n = 0;

    (void)size;
    if (left == 0) return 0;
    x->failed.code =
        x->q->read(x->q->arg, out, left < cap ? (size_t)left : cap, &n, &x->failed);
    if (!x->failed.code && n == 0)
        why_set(&x->failed, ERR_IO, "the body ends %" PRIu64 " bytes too early", left);
    x->given += n;
    return x->failed.code ? CURL_READFUNC_ABORT : n;
}

static int web_on_progress(void *arg, curl_off_t to_get, curl_off_t got,
                           curl_off_t to_send, curl_off_t sent)
{
    struct web_exchange *x = arg;
    uint64_t moved = (uint64_t)got + (uint64_t)sent;

    (void)to_get;
    (void)to_send;
    if (moved != x->moved) x->moved_ms = clock_real_ms();
    x->moved = moved;
    return 0;
}

/* Bytes count as progress when the kernel takes them. It would take megabytes, and a slow link
 * would look silent while they drain. */
static int web_on_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
    const int bytes = UNSENT_MAX;

    (void)arg;
    (void)purpose;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
    return CURL_SOCKOPT_OK;
}

/* Connected: from now on silence counts. */
static int web_on_connected(void *arg, char *peer, char *own, int peer_port, int own_port)
{
    struct web_exchange *x = arg;

    (void)peer;
    (void)own;
    (void)peer_port;
    (void)own_port;
    x->moved_ms = clock_real_ms();
    return CURL_PREREQFUNC_OK;
}

/* --- a request in libcurl's words ------------------------------------------------- */

static bool web_add(struct curl_slist **list, const char *line)
{
    struct curl_slist *more = libcurl.slist_append(*list, line);

    if (more) *list = more;
    return more != NULL;
}

static bool web_set_pem(CURL *c, CURLoption of_file, const char *file, CURLoption of_text,
                        const char *text)
{
    struct curl_blob blob = {.data = (void *)text, .flags = CURL_BLOB_COPY};

    if (web_given(file)) return libcurl.easy_setopt(c, of_file, file) == CURLE_OK;
    if (!web_given(text)) return true;
    blob.len = strlen(text);
    return libcurl.easy_setopt(c, of_text, &blob) == CURLE_OK;
}

static CURLcode web_on_tls_context(CURL *c, void *ssl_ctx, void *arg)
{
    (void)c;
    (void)arg;
    trust_add_system_with(&libcurl.openssl, ssl_ctx);
    return CURLE_OK;
}

static bool web_set_tls(CURL *c, const struct web_tls *t)
{
    bool own_ca = web_given(t->ca_file) || web_given(t->ca_dir) || web_given(t->ca_pem);

    if (t->insecure) {
        libcurl.easy_setopt(c, CURLOPT_SSL_VERIFYPEER, 0L);
        libcurl.easy_setopt(c, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    if (!own_ca || t->with_system_cas) {
        /* libcurl reads neither variable. Loading the CAs is slow, so only verification does. */
        if (!t->insecure && libcurl.has_openssl &&
            (own_ca || web_given(getenv("SSL_CERT_FILE")) ||
             web_given(getenv("SSL_CERT_DIR"))) &&
            !libcurl.easy_setopt(c, CURLOPT_SSL_CTX_FUNCTION, web_on_tls_context))
            libcurl.easy_setopt(c, CURLOPT_CAINFO, NULL);
    } else {
        libcurl.easy_setopt(c, CURLOPT_CAINFO, NULL);
        if (libcurl.easy_setopt(c, CURLOPT_CAPATH,
                                web_given(t->ca_dir) ? t->ca_dir : NULL))
            return false;
    }
    return web_set_pem(c, CURLOPT_SSLCERT, t->cert_file, CURLOPT_SSLCERT_BLOB,
                       t->cert_pem) &&
           web_set_pem(c, CURLOPT_SSLKEY, t->key_file, CURLOPT_SSLKEY_BLOB, t->key_pem);
}

/* libcurl checks the name in the URL.  So that one is replaced, and led to the real host. */
static enum err web_set_url(struct web_exchange *x, struct why *why)
{
    const struct web_request *q = x->q;
    char *host = NULL, *url = NULL, to[300];
    enum err e = ERR_OK;
    CURLU *u;

    if (strncasecmp(q->url, "https://", 8) != 0 && strncasecmp(q->url, "http://", 7) != 0)
        return why_set(why, ERR_INVALID, "the URL must begin with http:// or https://");
    if (!web_given(q->tls.server_name) || strncasecmp(q->url, "https", 5) != 0)
        return libcurl.easy_setopt(x->c, CURLOPT_URL, q->url)
                   ? why_set(why, ERR_NOMEM, "out of memory")
                   : ERR_OK;
    u = libcurl.url();
    if (u == NULL || libcurl.url_set(u, CURLUPART_URL, q->url, CURLU_PATH_AS_IS) ||
        libcurl.url_get(u, CURLUPART_HOST, &host, 0) ||
        snprintf(to, sizeof to, "::%s:", host) >= (int)sizeof to ||
        libcurl.url_set(u, CURLUPART_HOST, q->tls.server_name, 0) ||
        libcurl.url_get(u, CURLUPART_URL, &url, 0))
        e = why_set(why, ERR_INVALID, "the URL or the name of the server is malformed");
    else if (!web_add(&x->connect_to, to) || libcurl.easy_setopt(x->c, CURLOPT_URL, url))
        e = why_set(why, ERR_NOMEM, "out of memory");
    libcurl.easy_setopt(x->c, CURLOPT_CONNECT_TO, x->connect_to);
    libcurl.free(host);
    libcurl.free(url);
    libcurl.url_cleanup(u);
    return e;
}

static enum err web_set_headers(struct web_exchange *x, struct why *why)
{
    bool ok = true, typed = false;

    for (const char *const *h = x->q->headers; h && *h; h++) {
        if (strpbrk(*h, "\r\n"))
            return why_set(why, ERR_INVALID, "the header %.*s has a line end in it",
                           (int)strcspn(*h, ":\r\n"), *h);
        typed |= strncasecmp(*h, "Content-Type:", 13) == 0;
        ok = ok && web_add(&x->heads, *h);
    }
    /* Else libcurl calls it a form, which some servers then take apart. */
    if (x->q->body && !typed)
        ok = ok && web_add(&x->heads, "Content-Type: application/octet-stream");
    libcurl.easy_setopt(x->c, CURLOPT_HTTPHEADER, x->heads);
    return ok ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

static bool web_set_body(struct web_exchange *x)
{
    const struct web_request *q = x->q;
    const char *method = q->method ? q->method : q->body || q->read ? "POST" : "GET";
    CURL *c = x->c;

    if (q->read) {
        libcurl.easy_setopt(c, CURLOPT_UPLOAD, 1L);
        libcurl.easy_setopt(c, CURLOPT_READFUNCTION, web_on_room);
        libcurl.easy_setopt(c, CURLOPT_READDATA, x);
        libcurl.easy_setopt(c, CURLOPT_INFILESIZE_LARGE, (curl_off_t)q->body_bytes);
        /* An old one may turn out dead, when what was read cannot be read again. */
        libcurl.easy_setopt(c, CURLOPT_FRESH_CONNECT, 1L);
    } else if (q->body || strcmp(method, "POST") == 0 || strcmp(method, "PUT") == 0) {
        libcurl.easy_setopt(c, CURLOPT_POSTFIELDSIZE_LARGE,
                            (curl_off_t)(q->body ? q->body_bytes : 0));
        libcurl.easy_setopt(c, CURLOPT_POSTFIELDS, q->body ? q->body : "");
    } else if (strcmp(method, "HEAD") == 0) {
        libcurl.easy_setopt(c, CURLOPT_NOBODY, 1L);
    }
    return libcurl.easy_setopt(c, CURLOPT_CUSTOMREQUEST, method) == CURLE_OK;
}

static bool web_set_login(CURL *c, const struct web_request *q)
{
    if (q->user == NULL) return true;
    if (libcurl.easy_setopt(c, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC)) return false;
    return !libcurl.easy_setopt(c, CURLOPT_USERNAME, q->user) &&
           !libcurl.easy_setopt(c, CURLOPT_PASSWORD, q->password ? q->password : "");
}

/* Append one NO_PROXY entry in libcurl's syntax, which lacks Go's "*.domain" and
 * "host:port". An entry for another port is dropped. */
static void web_add_no_proxy(struct buf *list, const char *entry, const char *port)
{
    struct hostport hp;

    if (strncmp(entry, "*.", 2) == 0) entry++;
    if (!hostport_split(&hp, entry))
        buf_printf(list, "%s,", entry);
    else if (port && strcmp(hp.port, port) == 0)
        buf_printf(list, "%.*s,", (int)hp.host_len, hp.host);
}

/* Go reads upper-case HTTP_PROXY. libcurl reads every other spelling, and those win. */
static const char *web_upper_case_proxy(const char *url)
{
    const char *proxy = getenv("HTTP_PROXY");

    if (web_given(getenv("http_proxy")) || web_given(getenv("all_proxy")) ||
        web_given(getenv("ALL_PROXY")))
        return NULL;
    return web_given(proxy) && strncasecmp(url, "http://", 7) == 0 ? proxy : NULL;
}

static bool web_set_proxy(CURL *c, const struct web_request *q)
{
    const char *given = getenv(web_given(getenv("no_proxy")) ? "no_proxy" : "NO_PROXY");
    char *port = NULL, entry[300];
    bool all = false, ok;
    struct buf list;
    CURLU *u;

    if (!q->proxy) return libcurl.easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK;
    if (libcurl.easy_setopt(c, CURLOPT_PROXY, web_upper_case_proxy(q->url))) return false;
    if (!web_given(given)) return true;
    u = libcurl.url();
    if (u && !libcurl.url_set(u, CURLUPART_URL, q->url, 0))
        (void)libcurl.url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT);
    buf_init(&list, 0);
    for (size_t n; *(given += strspn(given, ", \t")); given += n) {
        n = strcspn(given, ", \t");
        snprintf(entry, sizeof entry, "%.*s", (int)n, given);
        all |= strcmp(entry, "*") == 0;
        web_add_no_proxy(&list, entry, port);
    }
    buf_append_u8(&list, '\0');
    ok = u && !buf_error(&list) &&
         !libcurl.easy_setopt(c, CURLOPT_NOPROXY, all ? "*" : (char *)list.data);
    buf_fini(&list);
    libcurl.free(port);
    libcurl.url_cleanup(u);
    return ok;
}

static enum err web_set_up(struct web_exchange *x, struct why *why)
{
    const struct web_request *q = x->q;
    CURL *c = x->c;
    enum err e;

    libcurl.easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
    libcurl.easy_setopt(c, CURLOPT_TCP_KEEPALIVE, 1L);
    libcurl.easy_setopt(c, CURLOPT_QUICK_EXIT,
                        1L); /* a lookup that hangs is left behind */
    libcurl.easy_setopt(c, CURLOPT_PATH_AS_IS, 1L);
    libcurl.easy_setopt(c, CURLOPT_HTTP_VERSION,
                        q->http2 ? (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE
                                 : (long)CURL_HTTP_VERSION_1_1);
    libcurl.easy_setopt(c, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    libcurl.easy_setopt(c, CURLOPT_FOLLOWLOCATION, (long)(q->redirects > 0));
    libcurl.easy_setopt(c, CURLOPT_POSTREDIR, (long)CURL_REDIR_POST_ALL);
    libcurl.easy_setopt(c, CURLOPT_MAXREDIRS, (long)q->redirects);
    libcurl.easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS,
                        q->connect_ms ? (long)q->connect_ms : (long)WEB_CONNECT_MS);
    libcurl.easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)q->total_ms);
    libcurl.easy_setopt(c, CURLOPT_ERRORBUFFER, x->error);
    libcurl.easy_setopt(c, CURLOPT_HEADERFUNCTION, web_on_header);
    libcurl.easy_setopt(c, CURLOPT_HEADERDATA, x);
    libcurl.easy_setopt(c, CURLOPT_WRITEFUNCTION, web_on_data);
    libcurl.easy_setopt(c, CURLOPT_WRITEDATA, x);
    libcurl.easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
    libcurl.easy_setopt(c, CURLOPT_XFERINFOFUNCTION, web_on_progress);
    libcurl.easy_setopt(c, CURLOPT_XFERINFODATA, x);
    libcurl.easy_setopt(c, CURLOPT_SOCKOPTFUNCTION, web_on_socket);
    /* Before libcurl 7.80, the time to connect counts as silence. */
    if (libcurl.easy_setopt(c, CURLOPT_PREREQFUNCTION, web_on_connected))
        x->moved_ms = clock_real_ms();
    libcurl.easy_setopt(c, CURLOPT_PREREQDATA, x);
    if (libcurl.easy_setopt(c, CURLOPT_PROTOCOLS,
                            (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS)) ||
        libcurl.easy_setopt(c, CURLOPT_USERAGENT, "rqlited/" RQ_VERSION) ||
        !web_set_proxy(c, q) || libcurl.easy_setopt(c, CURLOPT_INTERFACE, q->source_ip) ||
        !web_set_tls(c, &q->tls) || !web_set_login(c, q) || !web_set_body(x))
        return why_set(why, ERR_NOMEM, "out of memory");
    if (!web_set_pem(c, CURLOPT_CAINFO, q->tls.ca_file, CURLOPT_CAINFO_BLOB,
                     q->tls.ca_pem))
        return web_given(q->tls.ca_file) ? why_set(why, ERR_NOMEM, "out of memory")
                                         : why_set(why, ERR_UNSUPPORTED,
                                                   "a CA given as PEM text needs libcurl "
                                                   "7.77 or later; use a CA file");
    e = web_set_url(x, why);
    return e ? e : web_set_headers(x, why);
}

/* --- the call --------------------------------------------------------------------- */

static enum err web_unreachable(struct web_exchange *x, CURLcode rc, const char *text,
                                struct why *why)
{
    x->a->misconfigured = true;
    /* libcurl quotes the proxy's URL with its password, and may cut it off before the "@". */
    if (strncmp(text, "Unsupported proxy", 17) == 0)
        return why_set(why, ERR_UNREACHABLE,
                       "%.*s'***': check the proxy variable, and percent-encode special "
                       "characters in its login",
                       (int)strcspn(text, "'"), text);
    if (strstr(text, "wrong version number"))        /* OpenSSL's words for clear text */
        text = x->q->http2 ? "it does not speak TLS" /* gRPC has no URLs */
                           : "it does not speak TLS: use http, not https";
    else
        x->a->misconfigured = rc == CURLE_PEER_FAILED_VERIFICATION;
    return why_set(why, ERR_UNREACHABLE, "%s", text);
}

static enum err web_outcome(struct web_exchange *x, CURLcode rc, struct why *why)
{
    const char *text = x->error[0] ? x->error : libcurl.easy_strerror(rc);
    long status = 0;

    if (x->failed.code) return why_set(why, x->failed.code, "%s", x->failed.text);
    if (x->a->status) return ERR_OK; /* cut off by us */
    switch (rc) {
    case CURLE_OK:
        libcurl.easy_getinfo(x->c, CURLINFO_RESPONSE_CODE, &status);
        x->a->status = (int)status;
        return ERR_OK;
    case CURLE_OUT_OF_MEMORY: return why_set(why, ERR_NOMEM, "out of memory");
    case CURLE_OPERATION_TIMEDOUT: return why_set(why, ERR_TIMEOUT, "%s", text);
    case CURLE_URL_MALFORMAT:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE: return why_set(why, ERR_INVALID, "%s", text);
    default: return web_unreachable(x, rc, text, why);
    }
}

static enum err web_perform(CURLM *multi, struct web_exchange *x, struct why *why)
{
    const struct web_request *q = x->q;
    struct curl_waitfd stop = {.fd = q->stop_fd ? *q->stop_fd : -1,
                               .events = CURL_WAIT_POLLIN};
    uint32_t stall_ms = q->stall_ms ? q->stall_ms : WEB_STALL_MS;
    int running = 1;
    CURLMsg *m;

    while (running) {
        CURLMcode rc;

        if (stop.revents || (q->stop && atomic_load(q->stop)))
            return why_set(why, ERR_CANCELLED, "canceled");
        rc = libcurl.multi_perform(multi, &running);
        if (running && x->moved_ms && clock_real_ms() - x->moved_ms > stall_ms)
            return why_set(why, ERR_TIMEOUT, "no byte came or went for %" PRIu32 " ms",
                           stall_ms);
        if (rc == CURLM_OK && running)
            rc = libcurl.multi_poll(multi, &stop, stop.fd >= 0, LOOK_MS, NULL);
        if (rc != CURLM_OK) return why_set(why, ERR_IO, "%s", libcurl.multi_strerror(rc));
    }
    m = libcurl.multi_info_read(multi, &running);
    return web_outcome(x, m ? m->data.result : CURLE_GOT_NOTHING, why);
}

enum err web_call(struct web *w, const struct web_request *q, struct web_answer *a,
                  struct why *why)
{
    struct web_exchange x = {.q = q, .a = a};
    struct web *own = NULL;
    enum err e = w ? ERR_OK : web_new(&own, why);

    a->status = 0;
    a->misconfigured = false;
    a->retry_after_ms = 0;
    buf_init(&a->body, 0);
    buf_init(&a->headers, HEADERS_MAX);
    if (e) return e;
    if (own) w = own;
    x.c = libcurl.easy_init();
    e = x.c ? web_set_up(&x, why) : why_set(why, ERR_NOMEM, "out of memory");
    if (!e && libcurl.multi_add_handle(w->multi, x.c))
        e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) {
        curl_off_t pause_s = 0;

        e = web_perform(w->multi, &x, why);
        libcurl.easy_getinfo(x.c, CURLINFO_RETRY_AFTER, &pause_s);
        if (pause_s > 0) a->retry_after_ms = (uint64_t)MIN(pause_s, INT32_MAX) * 1000;
        libcurl.multi_remove_handle(w->multi, x.c);
    }
    libcurl.easy_cleanup(x.c);
    libcurl.slist_free_all(x.heads);
    libcurl.slist_free_all(x.connect_to);
    web_free(own);
    if (e) return e;
    buf_append_u8(&a->body, 0);
    if (a->body.error) return why_set(why, ERR_NOMEM, "out of memory");
    a->body.len--;
    return ERR_OK;
}

void web_answer_fini(struct web_answer *a)
{
    buf_fini(&a->body);
    buf_fini(&a->headers);
}

const char *web_header(const struct web_answer *a, const char *name)
{
    for (size_t at = 0; !a->headers.error && at < a->headers.len;) {
        const char *has = (const char *)a->headers.data + at;
        const char *value = has + strlen(has) + 1;

        if (strcasecmp(has, name) == 0) return value;
        at += strlen(has) + strlen(value) + 2;
    }
    return NULL;
}

void web_escape(struct buf *out, const char *text, const char *keep)
{
    for (const unsigned char *p = (const unsigned char *)text; *p; p++) {
        if ((*p >= '0' && *p <= '9') || ((*p | 0x20) >= 'a' && (*p | 0x20) <= 'z') ||
            strchr("-._~", *p) || (keep && strchr(keep, *p)))
            buf_append_u8(out, *p);
        else
            buf_printf(out, "%%%02X", *p);
    }
}

void web_unescape(char *text)
{
    char *out = text;

    for (size_t i = 0, len = strlen(text); i < len;) {
        size_t next = i;
        int c = percent_next(text, len, &next);

        *out++ = (char)(c > 0 ? c : text[i]);
        i = c > 0 ? next : i + 1;
    }
    *out = '\0';
}
