/* SPDX-License-Identifier: MIT */
#include "cli/client/client.h"

/* Version 7.76 must work too, and lacks the successors of some deprecated options. */
#define CURL_DISABLE_DEPRECATION
#include <curl/curl.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/client/addresses.h"
#include "cli/terminal/cancel.h"
#include "cli/text/progress.h"
#include "cli/text/shown.h"
#include "cli/words.h"
#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/base/tcp.h"
#include "core/base/text.h"
#include "version.h"

enum { MOST_REDIRECTS = 21, PROGRESS_EVERY_MS = 250, CANCEL_TIMEOUT_MS = 5000 };
enum { PING_AFTER_MS = 1000, PING_TIMEOUT_MS = 3000 };

struct client {
    char *scheme, *prefix, *ca_cert, *client_cert, *client_key, *credentials; /* owned */
    char **hosts;                                                             /* owned */
    struct addresses_pin *pins; /* owned; one for each host */
    size_t n_hosts, current;    /* current < n_hosts */
    bool insecure;
    bool knows_keys; /* the servers */
    char key[40];    /* of this client's writes, which have numbers */
    uint64_t serial;
    bool can_cancel;
    char tag[24];    /* by which the current request is cancelled; "" = none */
    size_t target;   /* the host that it was last sent to */
    bool cancelling; /* only a second Ctrl-C ends the wait for it */
    bool pings;      /* while it waits, to leave a frozen node */
    bool left_frozen;
    bool probing;           /* credentials are withheld */
    const char *plain_host; /* of hosts, the last that has answered without TLS */
    uint64_t timeout_ms;
    char *no_proxy; /* owned */
    CURLM *multi;   /* owned; keeps the connections */
    CURL *easy;     /* owned */
    struct logger *logger;
    char error[CURL_ERROR_SIZE];
};

/* --- opening ---------------------------------------------------------------------- */

static enum err client_check_file(const char *path, struct why *why)
{
    char words[WORDS_ERRNO_MAX];

    if (*path == '\0' || access(path, R_OK) == 0) return ERR_OK;
    return why_set(why, ERR_INVALID, "open %s: %s", path, words_errno(errno, words));
}

/* Takes host, which may be NULL. */
static bool client_add_host(struct client *c, char *host)
{
    char **hosts = host ? realloc(c->hosts, (c->n_hosts + 1) * sizeof(*hosts)) : NULL;

    if (!hosts) {
        free(host);
        return false;
    }
    c->hosts = hosts;
    c->hosts[c->n_hosts++] = host;
    return true;
}

static bool client_add_hosts(struct client *c, const struct client_config *config)
{
    const bool bare_ipv6 = strchr(config->host, ':') && *config->host != '[';
    char *host;

    if (asprintf(&host, bare_ipv6 ? "[%s]:%u" : "%s:%u", config->host, config->port) <
            0 ||
        !client_add_host(c, host))
        return false;
    for (const char *p = config->alternatives; *p;) {
        size_t len, end = strcspn(p, ",");
        const char *next = p + end + (p[end] == ',');
        while (end > 0 && strchr(" \t", *p)) p++, end--;
        for (len = end; len > 0 && strchr(" \t", p[len - 1]); len--) continue;
        if (len > 0 && !client_add_host(c, strndup(p, len))) return false;
        p = next;
    }
    return (c->pins = calloc(c->n_hosts, sizeof *c->pins)) != NULL;
}

/* A proxy is never asked for what is on this machine. */
static char *client_no_proxy_list(void)
{
    const char *set = getenv("NO_PROXY") ? getenv("NO_PROXY") : getenv("no_proxy");
    char *list = NULL;

    if (asprintf(&list, "localhost,127.0.0.0/8,::1%s%s", set && *set ? "," : "",
                 set ? set : "") < 0)
        return NULL;
    return list;
}

/* "/", "/a/": with a slash on both sides. */
static char *client_whole_prefix(const char *prefix)
{
    size_t len = strlen(prefix);
    char *whole = NULL;

    if (asprintf(&whole, "%s%s%s", *prefix == '/' ? "" : "/", prefix,
                 len > 0 && prefix[len - 1] != '/' ? "/" : "") < 0)
        return NULL;
    return whole;
}

enum err client_open(struct client **out, const struct client_config *config,
                     struct why *why)
{
    struct client *c = calloc(1, sizeof(*c));
    enum err e = client_check_file(config->ca_cert, why);

    if (!e) e = client_check_file(config->client_cert, why);
    if (!e) e = client_check_file(config->client_key, why);
    if (e) {
        free(c);
        return e;
    }
    if (!c || curl_global_init(CURL_GLOBAL_DEFAULT)) {
        free(c);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    c->insecure = config->insecure;
    snprintf(c->key, sizeof(c->key), "%016" PRIx64 "%016" PRIx64, rand_entropy(),
             rand_entropy());
    c->timeout_ms = config->timeout_ms;
    c->scheme = strdup(config->scheme);
    c->prefix = client_whole_prefix(config->prefix);
    c->ca_cert = strdup(config->ca_cert);
    c->client_cert = strdup(config->client_cert);
    c->client_key = strdup(config->client_key);
    c->credentials = strdup(config->credentials);
    c->no_proxy = client_no_proxy_list();
    c->multi = curl_multi_init();
    c->easy = curl_easy_init();
    if (!c->scheme || !c->prefix || !c->ca_cert || !c->client_cert || !c->client_key ||
        !c->credentials || !c->no_proxy || !c->multi || !c->easy ||
        !client_add_hosts(c, config) ||
        logger_new(&c->logger, STDERR_FILENO, LOGGER_INFO)) {
        client_close(c);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    *out = c;
    return ERR_OK;
}

void client_close(struct client *c)
{
    if (!c) return;
    if (c->easy) curl_easy_cleanup(c->easy);
    if (c->multi) curl_multi_cleanup(c->multi);
    for (size_t i = 0; i < c->n_hosts; i++) free(c->hosts[i]);
    free(c->hosts);
    free(c->pins);
    free(c->scheme);
    free(c->prefix);
    free(c->ca_cert);
    free(c->client_cert);
    free(c->client_key);
    free(c->credentials);
    free(c->no_proxy);
    logger_free(c->logger);
    free(c);
    curl_global_cleanup();
}

uint64_t client_timeout_ms(const struct client *c)
{
    return c->timeout_ms;
}

const char *client_host(const struct client *c)
{
    return c->hosts[c->current];
}

const char *client_scheme(const struct client *c)
{
    return c->scheme;
}

const char *client_prefix(const struct client *c)
{
    return c->prefix;
}

bool client_has_user(const struct client *c)
{
    return *c->credentials != '\0';
}

void client_trust_keys(struct client *c)
{
    c->knows_keys = true;
}

void client_enable_cancel(struct client *c)
{
    c->can_cancel = true;
}

/* --- one exchange ----------------------------------------------------------------- */

struct exchange {
    struct client *client;
    const struct client_request *request;
    struct client_reply *reply;
    size_t sent;      /* bytes of the body's memory part */
    bool local_error; /* the fault is on this side: no other host would help */
    struct why why;   /* of that fault */
    char cut[2];      /* the beginning of a character that may steer a terminal */
    size_t n_cut;
    struct buf headers; /* lines of the last response, each ended by a zero byte */
};

static size_t client_on_header(char *line, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;

    if (n >= 5 && memcmp(line, "HTTP/", 5) == 0) buf_clear(&x->headers);
    buf_append(&x->headers, line, size * n);
    buf_append_u8(&x->headers, 0);
    return buf_error(&x->headers) ? 0 : size * n;
}

static size_t client_on_read(char *out, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;
    const struct client_body *body = &x->request->body;
    size_t room = size * n, got = 0;

    if (body->file) {
        got = fread(out, 1, room, body->file);
        if (got == 0 && ferror(body->file)) {
            x->local_error = true;
            why_errno(&x->why, "read");
            return CURL_READFUNC_ABORT;
        }
    }
    if (got > 0) return got;
    got = body->len - x->sent < room ? body->len - x->sent : room;
    if (got > 0) memcpy(out, (const char *)body->data + x->sent, got);
    x->sent += got;
    return got;
}

static bool client_rewind_body(struct exchange *x)
{
    x->sent = 0;
    return !x->request->body.file || fseeko(x->request->body.file, 0, SEEK_SET) == 0;
}

/* libcurl sends the body anew after a redirect: always from the start. */
static int client_on_seek(void *arg, curl_off_t offset, int origin)
{
    const struct exchange *x = arg;

    /* Not for a redirect: libcurl would repeat the request without our knowing. After
     * a refusal, libcurl 8 also rewinds before the next request's first byte. */
    if (x->request->tells && x->sent > 0 && x->headers.len == 0)
        return CURL_SEEKFUNC_FAIL;
    return offset == 0 && origin == SEEK_SET && client_rewind_body(arg)
               ? CURL_SEEKFUNC_OK
               : CURL_SEEKFUNC_FAIL;
}

/* A file gets every byte, and a terminal none that steers it. */
static bool client_put_download(struct exchange *x, const char *data, size_t len)
{
    FILE *out = x->request->download;
    struct buf text;
    bool good;

    if (!isatty(fileno(out))) return fwrite(data, 1, len, out) == len;
    buf_init(&text, 0);
    buf_append(&text, x->cut, x->n_cut);
    buf_append(&text, data, len);
    good = !buf_error(&text);
    if (good && text.len > 0) {
        x->n_cut = shown_unfinished((const char *)text.data, text.len);
        memcpy(x->cut, text.data + text.len - x->n_cut, x->n_cut);
        shown_put(out, (const char *)text.data, text.len - x->n_cut);
    }
    buf_fini(&text);
    return good && !ferror(out);
}

static size_t client_on_body(char *data, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;
    long status = 0;

    curl_easy_getinfo(x->client->easy, CURLINFO_RESPONSE_CODE, &status);
    if (x->request->download && status == 200) {
        if (client_put_download(x, data, size * n)) return size * n;
        x->local_error = true;
        why_errno(&x->why, "write");
        return 0;
    }
    buf_append(&x->reply->body, data, size * n);
    if (!buf_error(&x->reply->body)) return size * n;
    x->local_error = true;
    why_set(&x->why, ERR_NOMEM, "out of memory");
    return 0;
}

static enum err client_body_size(const struct client_body *body, curl_off_t *out,
                                 struct why *why)
{
    off_t file = 0;

    if (body->file) {
        if (fseeko(body->file, 0, SEEK_END) < 0 || (file = ftello(body->file)) < 0)
            return why_errno(why, "seek");
    }
    *out = (curl_off_t)file + (curl_off_t)body->len;
    return ERR_OK;
}

static void client_set_tls(const struct client *c)
{
    const char *ca = *c->ca_cert ? c->ca_cert : getenv("SSL_CERT_FILE");

    if (ca && *ca) curl_easy_setopt(c->easy, CURLOPT_CAINFO, ca);
    if (*c->client_cert) curl_easy_setopt(c->easy, CURLOPT_SSLCERT, c->client_cert);
    if (*c->client_key) curl_easy_setopt(c->easy, CURLOPT_SSLKEY, c->client_key);
    curl_easy_setopt(c->easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(c->easy, CURLOPT_SSL_VERIFYPEER, c->insecure ? 0L : 1L);
    curl_easy_setopt(c->easy, CURLOPT_SSL_VERIFYHOST, c->insecure ? 0L : 2L);
}

static void client_set_proxy(const struct client *c)
{
    const char *proxy =
        getenv("HTTP_PROXY"); /* libcurl itself reads the other spellings only */

    curl_easy_setopt(c->easy, CURLOPT_NOPROXY, c->no_proxy);
    if (proxy && *proxy && !getenv("http_proxy") && strcmp(c->scheme, "http") == 0)
        curl_easy_setopt(c->easy, CURLOPT_PROXY, proxy);
}

/* Is it all the same whether it arrives once or twice? */
static bool client_may_repeat(const struct client *c,
                              const struct client_request *request)
{
    return strcmp(request->method, "GET") == 0 || request->effect == CLIENT_READS ||
           request->effect == CLIENT_NAMED ||
           (request->effect == CLIENT_WRITES_ONCE && c->knows_keys);
}

/* Takes list, which may be NULL; NULL when out of memory. */
static struct curl_slist *client_add_header(struct curl_slist *list, const char *header)
{
    struct curl_slist *more = curl_slist_append(list, header);

    if (!more) curl_slist_free_all(list);
    return more;
}

static struct curl_slist *client_headers_of(const struct client *c,
                                            const struct client_request *request)
{
    char text[128];
    struct curl_slist *list;

    snprintf(text, sizeof(text), "Content-Type: %s", request->body.type);
    list = client_add_header(NULL, text);
    if (!list || request->effect != CLIENT_WRITES_ONCE) return list;
    snprintf(text, sizeof(text), "Idempotency-Key: %s", c->key);
    list = client_add_header(list, text);
    if (!list) return NULL;
    snprintf(text, sizeof(text), "Idempotency-Serial: %" PRIu64, c->serial);
    return client_add_header(list, text);
}

static enum err client_set_request(struct exchange *x, const char *url,
                                   struct curl_slist **headers, struct why *why)
{
    const struct client_request *request = x->request;
    CURL *easy = x->client->easy;
    curl_off_t size = 0;
    enum err e = client_body_size(&request->body, &size, why);

    if (e || !client_rewind_body(x)) return e ? e : why_errno(why, "seek");
    curl_easy_setopt(easy, CURLOPT_URL, url);
    /* What finds an old connection dead is sent again by libcurl itself. */
    if (!client_may_repeat(x->client, request))
        curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 1L);
    /* client_on_seek() prevents that. A recently used connection is rarely dead. */
    if (request->tells) curl_easy_setopt(easy, CURLOPT_MAXAGE_CONN, 1L);
    if (request->body.type) {
        *headers = client_headers_of(x->client, request);
        if (!*headers) return why_set(why, ERR_NOMEM, "out of memory");
        curl_easy_setopt(easy, CURLOPT_HTTPHEADER, *headers);
    }
    if (request->body.type || strcmp(request->method, "GET") != 0) {
        curl_easy_setopt(easy, CURLOPT_POST, 1L);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, size);
        curl_easy_setopt(easy, CURLOPT_READFUNCTION, client_on_read);
        curl_easy_setopt(easy, CURLOPT_READDATA, x);
        curl_easy_setopt(easy, CURLOPT_SEEKFUNCTION, client_on_seek);
        curl_easy_setopt(easy, CURLOPT_SEEKDATA, x);
        if (strcmp(request->method, "POST") != 0)
            curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    }
    return ERR_OK;
}

static uint64_t client_timeout_of(const struct client *c,
                                  const struct client_request *request)
{
    return request->timeout_ms > 0 ? request->timeout_ms : c->timeout_ms;
}

/* A download may take any time, as long as bytes arrive. */
static void client_limit_silence(const struct client *c,
                                 const struct client_request *request)
{
    curl_easy_setopt(c->easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(c->easy, CURLOPT_LOW_SPEED_TIME,
                     (long)(client_timeout_of(c, request) + 999) / 1000);
}

/* After a plain close a node goes on for some seconds, as it may have been only our sending
 * side (gateway/http/conn.h).  A reset tells it at once that nobody waits. */
static int client_on_close(void *arg, curl_socket_t fd)
{
    const struct linger reset = {.l_onoff = 1, .l_linger = 0};

    (void)arg;
    if (cancel_wished())
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    return close(fd);
}

static void client_set_common(struct exchange *x)
{
    const struct client *c = x->client;
    uint64_t timeout_ms = client_timeout_of(c, x->request);

    curl_easy_setopt(c->easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(c->easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(c->easy, CURLOPT_TCP_KEEPIDLE, (long)TCP_KEEPALIVE_S);
    curl_easy_setopt(c->easy, CURLOPT_TCP_KEEPINTVL, (long)TCP_KEEPALIVE_S);
    curl_easy_setopt(c->easy, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    curl_easy_setopt(c->easy, CURLOPT_ERRORBUFFER, c->error);
    curl_easy_setopt(c->easy, CURLOPT_USERAGENT, "rqlite/" RQ_VERSION);
    curl_easy_setopt(c->easy, CURLOPT_WRITEFUNCTION, client_on_body);
    curl_easy_setopt(c->easy, CURLOPT_WRITEDATA, x);
    curl_easy_setopt(c->easy, CURLOPT_CLOSESOCKETFUNCTION, client_on_close);
    curl_easy_setopt(c->easy, CURLOPT_HEADERFUNCTION, client_on_header);
    curl_easy_setopt(c->easy, CURLOPT_HEADERDATA, x);
    curl_easy_setopt(c->easy, CURLOPT_PROTOCOLS,
                     (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    curl_easy_setopt(c->easy, CURLOPT_REDIR_PROTOCOLS,
                     (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    curl_easy_setopt(c->easy, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(c->easy, CURLOPT_MAXREDIRS, (long)MOST_REDIRECTS);
    curl_easy_setopt(c->easy, CURLOPT_POSTREDIR, (long)CURL_REDIR_POST_ALL);
    if (timeout_ms > 0) {
        curl_easy_setopt(c->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)timeout_ms);
        if (x->request->download && !x->request->no_timeout)
            client_limit_silence(c, x->request);
        else if (!x->request->no_timeout)
            curl_easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    }
    if (*c->credentials && !c->probing) {
        curl_easy_setopt(c->easy, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(c->easy, CURLOPT_USERPWD, c->credentials);
        /* The leader that we are redirected to wants to know as well who asks. */
        curl_easy_setopt(c->easy, CURLOPT_UNRESTRICTED_AUTH, 1L);
    }
    client_set_tls(c);
    client_set_proxy(c);
}

static void client_show_progress(const struct client *c,
                                 const struct client_request *request,
                                 uint64_t elapsed_ms)
{
    struct progress p = {.elapsed_ms = elapsed_ms, .sends = !request->download};
    curl_off_t done = 0, total = 0;
    char words[PROGRESS_MAX];

    curl_easy_getinfo(c->easy,
                      p.sends ? CURLINFO_SIZE_UPLOAD_T : CURLINFO_SIZE_DOWNLOAD_T, &done);
    curl_easy_getinfo(c->easy,
                      p.sends ? CURLINFO_CONTENT_LENGTH_UPLOAD_T
                              : CURLINFO_CONTENT_LENGTH_DOWNLOAD_T,
                      &total);
    p.done_bytes = (uint64_t)done;
    p.guessed = total <= 0;
    p.total_bytes = p.guessed ? request->guessed_bytes : (uint64_t)total;
    progress_words(words, &p);
    fprintf(stderr, "\r%s\033[K", words);
}

/* Not amid what is downloaded to the terminal. */
static bool client_shows_progress(const struct client_request *request)
{
    return request->shows_progress && isatty(STDERR_FILENO) &&
           !(request->download && isatty(fileno(request->download)));
}

static bool client_has_sent_body(const struct client *c)
{
    curl_off_t sent = 0, size = -1;
    long head = 0;

    curl_easy_getinfo(c->easy, CURLINFO_REQUEST_SIZE, &head);
    curl_easy_getinfo(c->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    curl_easy_getinfo(c->easy, CURLINFO_CONTENT_LENGTH_UPLOAD_T, &size);
    return head > 0 && sent == size;
}

/* Send a request over a second connection, while the current one waits. side is a copy of the
 * client, and borrows its configuration. Returns the status; 0 if there was no response. */
static int client_send_aside(struct client *side, const struct client_request *request)
{
    struct client_reply reply = {0};

    side->multi = curl_multi_init();
    side->easy = curl_easy_init();
    int status = side->multi && side->easy && !client_send(side, request, &reply, NULL)
                     ? reply.status
                     : 0;

    client_reply_fini(&reply);
    curl_easy_cleanup(side->easy);
    curl_multi_cleanup(side->multi);
    return status;
}

/* The IP address that the request is connected to; "" if there is none. */
static const char *client_peer(const struct client *c)
{
    char *peer = NULL;
    long port = 0; /* only an established connection has a local one */

    curl_easy_getinfo(c->easy, CURLINFO_PRIMARY_IP, &peer);
    curl_easy_getinfo(c->easy, CURLINFO_LOCAL_PORT, &port);
    return peer && port > 0 ? peer : "";
}

/* Whether another node could take the request, and this one ignores a ping. A slow statement
 * does not delay pings. If so, the host is pinned to the frozen address. */
static bool client_detect_frozen(struct client *c)
{
    struct addresses_pin pin = c->pins[c->target];
    char url[1024];
    const struct client_request ping = {
        .method = "GET", .url = url, .timeout_ms = PING_TIMEOUT_MS};
    struct client side = *c;
    long redirects = 0;

    curl_easy_getinfo(c->easy, CURLINFO_REDIRECT_COUNT, &redirects);
    bool several = addresses_pin_current(&pin, c->hosts[c->target], client_peer(c));
    uint64_t began_ms = clock_coarse_ms();

    if (redirects > 0 || (!several && c->n_hosts == 1)) return false;
    snprintf(url, sizeof url, "%s://%s%sreadyz?noleader", c->scheme, c->hosts[c->target],
             c->prefix);
    side.pins = &pin;
    side.hosts += c->target;
    side.target = 0;
    /* A node that is shutting down refuses the ping at once, but still responds to requests. */
    if (client_send_aside(&side, &ping) ||
        clock_coarse_ms() - began_ms < PING_TIMEOUT_MS / 2)
        return false;
    c->pins[c->target] = pin;
    return true;
}

/* Cancel the current request. True if the server accepted that. */
static bool client_send_cancel(const struct client *c)
{
    char path[64];
    const struct client_request request = {.method = "DELETE",
                                           .effect = CLIENT_NAMED,
                                           .path = path,
                                           .timeout_ms = CANCEL_TIMEOUT_MS};
    struct client side = *c;

    snprintf(path, sizeof path, "db/activity?tag=%s", c->tag);
    side.current = c->target;
    side.cancelling = true;
    return client_send_aside(&side, &request) == 202;
}

static bool client_keeps_waiting(struct client *c)
{
    if (!cancel_wished()) return true;
    if (!c->cancelling && !c->probing && *c->tag && client_has_sent_body(c)) {
        if (isatty(STDERR_FILENO))
            fputs("\r\033[KCancelling; press Ctrl-C again to stop waiting\n", stderr);
        c->cancelling = client_send_cancel(c);
    }
    return c->cancelling && !cancel_repeated();
}

static bool client_has_downloaded(const struct client *c)
{
    curl_off_t bytes = 0;

    curl_easy_getinfo(c->easy, CURLINFO_SIZE_DOWNLOAD_T, &bytes);
    return bytes > 0;
}

/* Run what is set up until it is done or Ctrl-C is pressed. */
static enum err client_perform(struct client *c, const struct client_request *request,
                               CURLcode *result, struct why *why)
{
    struct curl_waitfd cancel = {.fd = cancel_fd(), .events = CURL_WAIT_POLLIN};
    CURLMcode code = curl_multi_add_handle(c->multi, c->easy);
    int running = 1, queued;
    bool shows = client_shows_progress(request);
    uint64_t began_ms = clock_coarse_ms(), shown_ms = began_ms, pinged_ms = began_ms;
    bool frozen = false;

    while (!code && client_keeps_waiting(c)) {
        unsigned n_cancel = cancel.fd >= 0 && !c->cancelling; /* it stays readable */

        code = curl_multi_perform(c->multi, &running);
        if (code || running == 0 || frozen) break;
        if (request->download && request->no_timeout && client_has_downloaded(c))
            client_limit_silence(c, request);
        if (c->pings && !c->cancelling &&
            clock_coarse_ms() - pinged_ms >= PING_AFTER_MS) {
            frozen = client_detect_frozen(c);
            pinged_ms = clock_coarse_ms();
            continue; /* the response may have arrived meanwhile */
        }
        code = curl_multi_poll(c->multi, n_cancel ? &cancel : NULL, n_cancel,
                               PROGRESS_EVERY_MS, NULL);
        if (!shows || clock_coarse_ms() - shown_ms < PROGRESS_EVERY_MS) continue;
        shown_ms = clock_coarse_ms();
        client_show_progress(c, request, shown_ms - began_ms);
    }
    if (shown_ms != began_ms) fputs("\r\033[K", stderr);
    if (!code && running == 0) {
        CURLMsg *message = curl_multi_info_read(c->multi, &queued);
        *result = message ? message->data.result : CURLE_OK;
    }
    curl_multi_remove_handle(c->multi, c->easy);
    if (code) return why_set(why, ERR_IO, "%s", curl_multi_strerror(code));
    if (running && frozen && !cancel_wished()) {
        c->left_frozen = true;
        *result = CURLE_OPERATION_TIMEDOUT;
        return ERR_OK;
    }
    return running ? why_set(why, ERR_CANCELLED, "request canceled") : ERR_OK;
}

/* Why a host is unavailable, or what is wrong whichever host is asked. */
static enum err client_explain(struct exchange *x, CURLcode code, struct why *why)
{
    char words[WORDS_ERRNO_MAX];
    long os_error = 0;

    if (x->local_error) return why_set(why, x->why.code, "%s", x->why.text);
    curl_easy_getinfo(x->client->easy, CURLINFO_OS_ERRNO, &os_error);
    switch (code) {
    case CURLE_TOO_MANY_REDIRECTS: return why_set(why, ERR_INVALID, "too many redirects");
    case CURLE_OUT_OF_MEMORY: return why_set(why, ERR_NOMEM, "out of memory");
    case CURLE_OPERATION_TIMEDOUT:
        return why_set(why, ERR_UNREACHABLE, "request timed out");
    case CURLE_COULDNT_RESOLVE_HOST: return why_set(why, ERR_UNREACHABLE, "no such host");
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_FAIL_REWIND: /* see client_on_seek() */
        return why_set(why, ERR_UNREACHABLE, "connection closed without a response");
    case CURLE_UNSUPPORTED_PROTOCOL: /* "HTTP/0.9": an answer without a head */
        return why_set(why, ERR_UNREACHABLE,
                       "it does not speak HTTP; the Raft port, perhaps? The HTTP port is "
                       "usually 4001");
    case CURLE_PEER_FAILED_VERIFICATION:
        if (!strstr(x->client->error, "match")) break;
        return why_set(why, ERR_UNREACHABLE,
                       "%s: connect by a name that is in the certificate, such as -H "
                       "localhost",
                       x->client->error);
    default: break;
    }
    if (os_error != 0)
        return why_set(why, ERR_UNREACHABLE, "%s", words_errno((int)os_error, words));
    return why_set(why, ERR_UNREACHABLE, "%s",
                   *x->client->error ? words_transfer(x->client->error)
                                     : curl_easy_strerror(code));
}

static enum err client_reset_download(FILE *download, struct why *why)
{
    if (!download) return ERR_OK;
    rewind(download);
    return ftruncate(fileno(download), 0) < 0 && errno != EINVAL
               ? why_errno(why, "truncate")
               : ERR_OK;
}

/* What may have become of a request without an answer. */
enum fate {
    FATE_NONE,    /* it was not sent */
    FATE_UNKNOWN, /* it may have been carried out */
    FATE_RUNS     /* it may be still running: it only took too long */
};

/* Of the last answer, behind all redirects; out stays as it is if there is none. */
static void client_copy_header(const struct exchange *x, const char *name, char *out,
                               size_t size)
{
    const char *lines = (const char *)x->headers.data;
    size_t len = strlen(name);

    for (size_t at = 0; at < x->headers.len; at += strlen(lines + at) + 1) {
        if (strncasecmp(lines + at, name, len) != 0 || lines[at + len] != ':') continue;
        const char *value = lines + at + len + 1;

        value += strspn(value, " \t");
        snprintf(out, size, "%.*s", (int)strcspn(value, "\r\n"), value);
        return;
    }
}

/* The URL keeps the host's name, which TLS verifies. The caller frees *route. */
static enum err client_set_route(const struct client *c, struct curl_slist **route,
                                 struct why *why)
{
    const char *ip = c->pins[c->target].ip;
    char rule[512];

    if (!*ip) return ERR_OK;
    snprintf(rule, sizeof rule,
             strchr(ip, ':') ? "%s:[%s]:" : "%s:%s:", c->hosts[c->target], ip);
    *route = curl_slist_append(NULL, rule);
    curl_easy_setopt(c->easy, CURLOPT_CONNECT_TO, *route);
    return *route ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

/* *fate is set with every error. */
static enum err client_send_to(struct client *c, const char *url,
                               const struct client_request *request,
                               struct client_reply *reply, enum fate *fate,
                               struct why *why)
{
    struct exchange x = {.client = c, .request = request, .reply = reply};
    struct curl_slist *headers = NULL, *route = NULL;
    CURLcode code = CURLE_OK;
    long status = 0, sent = 0;
    curl_off_t come = 0;
    enum err e =
        request->streams ? ERR_OK : client_reset_download(request->download, why);

    if (e) return e;
    buf_clear(&reply->body);
    reply->failure[0] = '\0';
    c->error[0] = '\0';
    curl_easy_reset(c->easy);
    buf_init(&x.headers, 1 << 20);
    client_set_common(&x);
    e = client_set_request(&x, url, &headers, why);
    if (!e) e = client_set_route(c, &route, why);
    if (!e) e = client_perform(c, request, &code, why);
    if (!e && code) e = client_explain(&x, code, why);
    if (e) {
        curl_easy_getinfo(c->easy, CURLINFO_REQUEST_SIZE, &sent);
        if (sent > 0) *fate = code == CURLE_OPERATION_TIMEDOUT ? FATE_RUNS : FATE_UNKNOWN;
        curl_easy_getinfo(c->easy, CURLINFO_SIZE_DOWNLOAD_T, &come);
        if (request->streams && come > 0 && e == ERR_UNREACHABLE)
            e = why_set(why, ERR_IO, "only a part has come, and the end is missing");
        if (code == CURLE_OPERATION_TIMEDOUT && come > 0 && !request->download) {
            const struct why cause = *why;

            (void)why_set(
                why, e, "%.400s; %lld bytes had arrived, but -t limits the whole request",
                cause.text, (long long)come);
        }
    }
    if (!e) {
        curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
        reply->status = (int)status;
        client_copy_header(&x, "X-Rqlite-Version", reply->version,
                           sizeof(reply->version));
        client_copy_header(&x, "X-Rqlite-Features", reply->features,
                           sizeof(reply->features));
        client_copy_header(&x, "Rqlite-Error", reply->failure, sizeof(reply->failure));
        client_copy_header(&x, "Rqlite-Missing-Permission", reply->missing,
                           sizeof(reply->missing));
        buf_append(&reply->body, "", 1);
        if (buf_error(&reply->body))
            e = why_set(why, ERR_NOMEM, "out of memory");
        else
            buf_truncate(&reply->body, reply->body.len - 1);
    }
    curl_slist_free_all(headers);
    curl_slist_free_all(route);
    buf_fini(&x.headers);
    return e;
}

/* --- all hosts -------------------------------------------------------------------- */

static enum err client_unknown_outcome(const struct client *c,
                                       const struct client_request *request,
                                       enum fate fate, const char *cause, struct why *why)
{
    char limit[TEXT_DURATION_MAX];
    size_t len = text_duration(limit, (int64_t)client_timeout_of(c, request) * 1000000);

    if (fate == FATE_RUNS)
        return why_set(why, ERR_UNREACHABLE,
                       "no response within %.*s (-t); it may still be running", (int)len,
                       limit);
    return why_set(why, ERR_UNREACHABLE, "%.400s: it may or may not have been executed",
                   cause);
}

/* Without TLS, credentials go only to a host that has answered in plain HTTP. rqlite, nginx
 * and Apache all name HTTPS in their refusal on a TLS port. */
static enum err client_probe_target(struct client *c, struct why *why)
{
    const char *host = c->hosts[c->target];
    const struct client_request request = {.method = "GET"};
    struct client_reply reply = {0};
    enum fate fate = FATE_NONE;
    char *url = NULL;

    if (!*c->credentials || strcmp(c->scheme, "http") != 0 || c->plain_host == host)
        return ERR_OK;
    if (asprintf(&url, "http://%s%sreadyz?noleader", host, c->prefix) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    buf_init(&reply.body, 0);
    c->probing = true;
    enum err e = client_send_to(c, url, &request, &reply, &fate, why);

    c->probing = false;
    if (!e && reply.status == 400 && strstr((const char *)reply.body.data, "HTTPS"))
        e = why_set(why, ERR_INVALID, "%s expects HTTPS: add -s https", host);
    if (!e) c->plain_host = host;
    client_reply_fini(&reply);
    free(url);
    return e;
}

/* Send to the target host's current address. */
static enum err client_send_to_target(struct client *c,
                                      const struct client_request *request,
                                      struct client_reply *reply, enum fate *worst,
                                      struct why *why)
{
    const char *tag_key = strchr(request->path, '?') ? "&tag=" : "?tag=";
    enum fate fate = FATE_NONE;
    char *url = NULL;
    enum err e = client_probe_target(c, why);

    if (e) return e;
    if (asprintf(&url, "%s://%s%s%s%s%s%s", c->scheme, c->hosts[c->target], c->prefix,
                 request->path,
                 *worst && request->retry_suffix ? request->retry_suffix : "",
                 *c->tag ? tag_key : "", c->tag) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    e = client_send_to(c, url, request, reply, &fate, why);
    free(url);
    /* A cancelled request must not start again on another host. */
    if (e && *c->tag) c->cancelling = false;
    if (fate > *worst) *worst = fate;
    return e;
}

/* Has the node executed nothing, for a reason that another node may not have? A connection's
 * response says so in its body, and the one that rqlite has too only in its text. */
static bool client_is_declined(const struct client_reply *reply)
{
    const char *body = (const char *)reply->body.data, *text = err_name(ERR_NO_LEADER);

    return reply->status == 503 && (strcmp(reply->failure, "NOT_EXECUTED") == 0 ||
                                    strstr(body, "\"failure\":\"NOT_EXECUTED\"") ||
                                    strncmp(body, text, strlen(text)) == 0);
}

/* Returns how many other addresses the target host has. */
static size_t client_leave_address(struct client *c)
{
    return addresses_advance(&c->pins[c->target], c->hosts[c->target], client_peer(c));
}

/* Send to one address of the target host after the other. The first failure is reported. */
static enum err client_send_to_each_address(struct client *c,
                                            const struct client_request *request,
                                            struct client_reply *reply, enum fate *worst,
                                            struct why *why)
{
    bool responded = false;

    for (size_t attempts = 1;; attempts++) {
        struct why cause = {0};
        enum err e = client_send_to_target(c, request, reply, worst, &cause);
        bool declined = !e && !c->cancelling && client_is_declined(reply);

        if (e && (!why->code || e != ERR_UNREACHABLE)) *why = cause;
        if (e != ERR_UNREACHABLE && !declined) return e;
        responded |= declined;
        /* A node's own error is worth one more attempt than "connection refused". */
        if (attempts > client_leave_address(c) + (e && responded) ||
            (*worst && !client_may_repeat(c, request)))
            return e;
    }
}

/* The first response of a host that executed nothing, kept while the others are tried. */
struct declined {
    struct client_reply reply; /* status 0: none */
    size_t host;
    enum fate worst; /* until then */
};

static void client_set_aside(struct client *c, struct client_reply *reply,
                             enum fate worst, struct declined *first)
{
    const char *body = (const char *)reply->body.data;

    logger_warn(c->logger, "client",
                "host '%s' is unavailable, retrying with the next available host: %.*s",
                c->hosts[c->target], (int)strcspn(body, "\n"), body);
    if (first->reply.status) return;
    *first = (struct declined){*reply, c->target, worst};
    buf_init(&reply->body, 0);
}

/* Ask one host after the other.  *worst: what may have become of it at any of them. */
static enum err client_send_to_each_host(struct client *c,
                                         const struct client_request *request,
                                         struct client_reply *reply, enum fate *worst,
                                         struct declined *first, struct why *why)
{
    for (size_t i = 0; i < c->n_hosts; i++) {
        size_t host = c->target = (c->current + i) % c->n_hosts;
        struct why cause = {0};
        enum err e = client_send_to_each_address(c, request, reply, worst, &cause);

        if (!e && i + 1 < c->n_hosts && !c->cancelling && client_is_declined(reply) &&
            (!*worst || client_may_repeat(c, request))) {
            client_set_aside(c, reply, *worst, first);
            continue;
        }
        if (!e) c->current = host;
        if (e != ERR_UNREACHABLE) return e ? why_set(why, e, "%s", cause.text) : ERR_OK;
        if (*worst && !client_may_repeat(c, request))
            return client_unknown_outcome(c, request, *worst, cause.text, why);
        if (c->n_hosts == 1)
            return why_set(why, e, "no response from %s: %s", c->hosts[0], cause.text);
        logger_warn(c->logger, "client",
                    "host '%s' is unavailable, retrying with the next available host: %s",
                    c->hosts[host], cause.text);
    }
    logger_warn(c->logger, "client", "none of the available hosts are responsive");
    return why_set(why, ERR_UNREACHABLE, "no host available to perform the request");
}

/* A node's own error says more than "no host available", unless a later attempt may have
 * executed the request. */
static enum err client_send_to_any(struct client *c, const struct client_request *request,
                                   struct client_reply *reply, enum fate *worst,
                                   struct why *why)
{
    struct declined first = {0};
    const enum err e = client_send_to_each_host(c, request, reply, worst, &first, why);

    if (e != ERR_UNREACHABLE || !first.reply.status || *worst != first.worst) {
        client_reply_fini(&first.reply);
        return e;
    }
    client_reply_fini(reply);
    *reply = first.reply;
    c->current = c->target = first.host;
    return ERR_OK;
}

static bool client_runs_sql(const struct client_request *request)
{
    static const char *const paths[] = {"db/query", "db/execute", "db/request"};

    if (!request->path || !request->body.type) return false;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (strncmp(request->path, paths[i], strlen(paths[i])) == 0) return true;
    return strncmp(request->path, "db/load", 7) == 0 &&
           strcmp(request->body.type, "text/plain") == 0;
}

enum err client_send(struct client *c, const struct client_request *request,
                     struct client_reply *reply, struct why *why)
{
    enum fate fate = FATE_NONE;
    enum err e;

    memset(reply, 0, sizeof(*reply));
    buf_init(&reply->body, 0);
    if (request->effect == CLIENT_WRITES_ONCE) c->serial++;
    c->tag[0] = '\0';
    if (c->can_cancel && client_runs_sql(request))
        snprintf(c->tag, sizeof c->tag, "%016" PRIx64, rand_entropy());
    c->left_frozen = false;
    c->pings = !request->url && !request->streams && !c->cancelling &&
               client_may_repeat(c, request);
    if (request->url) return client_send_to(c, request->url, request, reply, &fate, why);
    e = client_send_to_any(c, request, reply, &fate, why);
    c->pings = false;
    /* No other node responds either, so one that is only paused gets the whole timeout. */
    if (e == ERR_UNREACHABLE && c->left_frozen)
        e = client_send_to_any(c, request, reply, &fate, why);
    /* A write ends when its time is up: then this gets the answer that was just missed. */
    if (e == ERR_UNREACHABLE && fate == FATE_RUNS &&
        request->effect == CLIENT_WRITES_ONCE && client_may_repeat(c, request))
        e = client_send_to_any(c, request, reply, &fate, why);
    if (c->cancelling && !e && reply->status == 200 &&
        !strstr((const char *)reply->body.data, "\"error\":"))
        fputs("Warning: too late to cancel; the request has completed\n", stderr);
    c->cancelling = false;
    /* A later try may have been answered, by a node that knows nothing of the first. */
    reply->doubtful =
        fate && request->effect != CLIENT_READS && strcmp(request->method, "GET") != 0;
    if (e == ERR_CANCELLED && reply->doubtful && request->effect != CLIENT_NAMED)
        return why_set(why, e,
                       "request canceled, but it may still have been executed; if it "
                       "still runs, the next write waits for it");
    if (e == ERR_UNREACHABLE && fate && request->effect == CLIENT_WRITES_ONCE)
        return client_unknown_outcome(c, request, fate,
                                      c->n_hosts == 1
                                          ? "the node cannot be reached"
                                          : "no host available to perform the request",
                                      why);
    return e;
}

void client_reply_fini(struct client_reply *reply)
{
    buf_fini(&reply->body);
}

void client_append_escaped(struct buf *out, const char *text)
{
    for (; *text; text++) {
        unsigned char c = (unsigned char)*text;
        bool plain = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') ||
                     (c >= 'a' && c <= 'z') || (c && strchr("-_.~", c));
        if (plain)
            buf_append_u8(out, c);
        else
            buf_printf(out, "%%%02X", c);
    }
}
