/* SPDX-License-Identifier: MIT */
#include "gateway/http/origin.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

struct span {
    const char *s;
    size_t n;
};

struct place { /* "https://example.com:8443", or without the scheme, as in Host */
    struct span scheme, host, port;
};

static bool origin_same(struct span a, struct span b)
{
    return a.n == b.n && strncasecmp(a.s, b.s, a.n) == 0;
}

static bool origin_is(struct span a, const char *text)
{
    return origin_same(a, (struct span){text, strlen(text)});
}

static struct place origin_place_of(struct span s)
{
    struct place p = {.scheme = {s.s, 0}};
    const char *end = s.s + s.n, *colon;

    for (const char *c = s.s; end - c > 3; c++) {
        if (strncmp(c, "://", 3) != 0) continue;
        p.scheme.n = (size_t)(c - s.s);
        s = (struct span){c + 3, (size_t)(end - c) - 3};
        break;
    }
    colon = memrchr(s.s, ':', s.n);
    if (colon && memchr(colon, ']', (size_t)(end - colon))) colon = NULL; /* IPv6 */
    p.host = (struct span){s.s, colon ? (size_t)(colon - s.s) : s.n};
    if (colon) p.port = (struct span){colon + 1, (size_t)(end - colon) - 1};
    return p;
}

static struct span origin_port_of(const struct place *p, struct span scheme)
{
    if (p->port.n > 0) return p->port;
    return origin_is(scheme, "https") ? (struct span){"443", 3} : (struct span){"80", 2};
}

/* Where one of them has no scheme, that of the other is meant. */
static bool origin_same_place(const struct place *a, const struct place *b)
{
    struct span scheme = a->scheme.n > 0 ? a->scheme : b->scheme;

    if (a->scheme.n > 0 && b->scheme.n > 0 && !origin_same(a->scheme, b->scheme))
        return false;
    return origin_same(a->host, b->host) &&
           origin_same(origin_port_of(a, scheme), origin_port_of(b, scheme));
}

/* --- the list ---------------------------------------------------------------------- */

/* The next item of a list, without blanks around it.  False at its end. */
static bool origin_next_item(const char **list, struct span *item)
{
    const char *s = *list;

    if (!s) return false;
    s += strspn(s, ", \t");
    if (!*s) return false;
    *item = (struct span){s, strcspn(s, ", \t")};
    *list = s + item->n;
    return true;
}

static bool origin_allows_page(const char *allowed, struct span origin)
{
    struct span item;
    struct place page = origin_place_of(origin);

    while (origin_next_item(&allowed, &item)) {
        struct place p = origin_place_of(item);

        if (origin_is(item, "*") || origin_same(item, origin))
            return true; /* "null" has no host */
        if (page.scheme.n > 0 && origin_same_place(&p, &page)) return true;
    }
    return false;
}

static bool origin_allows_host(const char *allowed, struct span host)
{
    struct span item;

    while (origin_next_item(&allowed, &item)) {
        struct place p = origin_place_of(item);

        if (origin_is(item, "*") || origin_same(p.host, host)) return true;
    }
    return false;
}

bool origin_is_list(const char *allowed)
{
    struct span item;

    return origin_next_item(&allowed, &item) && origin_next_item(&allowed, &item);
}

const char *origin_allowed(const struct http_request *r, const char *allowed)
{
    const char *origin = http_header(r, "Origin");

    return origin && origin_allows_page(allowed, (struct span){origin, strlen(origin)})
               ? origin
               : NULL;
}

/* --- one request ------------------------------------------------------------------- */

/*
 * A page that reads from its own origin has neither Origin nor, unless by HTTPS or from
 * this very machine, Sec-Fetch-Site with its requests.  It may give itself any User-Agent
 * (Firefox and Safari let it), but cannot leave out which languages its reader speaks, or
 * Connection.  Programs say no languages, but for fetch() of Node.js, which is known by
 * Sec-Fetch-Mode.  PowerShell calls itself Mozilla.
 */
static bool origin_reads_by_browser(const struct http_request *r)
{
    const char *agent = http_header(r, "User-Agent");

    if (agent && strncmp(agent, "Mozilla/", 8) == 0 && !strstr(agent, "PowerShell"))
        return true;
    return http_header(r, "Accept-Language") && http_header(r, "Connection") &&
           !http_header(r, "Sec-Fetch-Mode");
}

/* Of the page that asks.  Older browsers send no Origin with a form, but the address of
 * its page.  Without text: they say neither. */
static struct span origin_of(const struct http_request *r)
{
    const char *origin = http_header(r, "Origin"), *end;

    if (origin) return (struct span){origin, strlen(origin)};
    origin = http_header(r, "Referer");
    if (!origin) return (struct span){"", 0};
    end = strstr(origin, "://");
    return (struct span){origin,
                         end ? (size_t)(end - origin) + 3 + strcspn(end + 3, "/?#")
                             : strlen(origin)};
}

/* Go's client and others send a Referer when they follow a redirect. A page can change its
 * User-Agent, but cannot remove Accept-Language. */
static bool origin_is_program(const struct http_request *r)
{
    return http_header(r, "User-Agent") && !http_header(r, "Accept-Language") &&
           !origin_reads_by_browser(r);
}

bool origin_matters(const struct http_request *r)
{
    return http_header(r, "Origin") ||
           (http_header(r, "Referer") && !origin_is_program(r)) ||
           http_header(r, "Sec-Fetch-Site") ||
           (!http_may_change(r) && origin_reads_by_browser(r));
}

/* Below names that nobody can register (RFC 6761, 6762, 8375; ICANN for internal), or
 * below that of Kubernetes services, which is not a top-level domain. */
static bool origin_is_private(struct span host)
{
    static const char *const ends[] = {".local", ".localhost", ".internal", ".home.arpa",
                                       ".svc"};

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t n = strlen(ends[i]);

        if (host.n > n && origin_is((struct span){host.s + host.n - n, n}, ends[i]))
            return true;
    }
    return false;
}

/* Not a name that a stranger can have made for this node? */
static bool origin_is_ours(struct span host, const struct origin_rules *rules)
{
    char text[INET_ADDRSTRLEN];
    struct in_addr four;

    if (host.n == 0) return false;
    if (host.s[0] == '[' || !memchr(host.s, '.', host.n) || origin_is_private(host))
        return true;
    if (host.n < sizeof text) {
        memcpy(text, host.s, host.n);
        text[host.n] = '\0';
        if (inet_pton(AF_INET, text, &four) == 1) return true;
    }
    if (rules->advertised) {
        struct span all = {rules->advertised, strlen(rules->advertised)};

        if (origin_same(origin_place_of(all).host, host)) return true;
    }
    return origin_allows_host(rules->allowed, host);
}

/* Is the page one of the host that it asks? */
static bool origin_is_same_origin(const char *site, struct span origin,
                                  const struct place *host)
{
    struct place page = origin_place_of(origin);

    if (site) return strcmp(site, "same-origin") == 0 || strcmp(site, "none") == 0;
    return page.scheme.n > 0 && origin_same_place(&page, host);
}

/*
 * Is the page same-origin with a reverse proxy that has rewritten Host? Over plain HTTP
 * there is no Sec-Fetch-Site to say so. The evidence is X-Forwarded-Host, or the console's
 * X-Requested-With. A cross-origin page can send neither, because no preflight response
 * allows them. A page that uses DNS rebinding can, so its name is checked as Host is.
 */
static bool origin_is_proxied(const struct http_request *r, struct span origin,
                              const struct place *to, const struct origin_rules *rules,
                              bool open)
{
    const char *hosts = http_header(r, "X-Forwarded-Host");
    const char *ports = http_header(r, "X-Forwarded-Port");
    const char *script = http_header(r, "X-Requested-With");
    struct place page = origin_place_of(origin), proxy = *to;
    bool ours = origin_is_ours(page.host, rules);
    struct span first;

    if (page.scheme.n == 0 || (open && !ours)) return false;
    if (origin_next_item(&hosts, &first)) proxy = origin_place_of(first);
    if (proxy.port.n == 0) (void)origin_next_item(&ports, &proxy.port);
    /* nginx's $host drops the port, which must not admit a page on port 80. */
    if (proxy.port.n == 0 && origin_same(proxy.host, to->host)) proxy.port = to->port;
    if (origin_same_place(&page, &proxy)) return true;
    /* The value matters: Android's WebView adds this header to every request. */
    return script && strcmp(script, "console") == 0 &&
           (ours || origin_same(page.host, proxy.host));
}

static int origin_brief(struct span s)
{
    return s.n < 200 ? (int)s.n : 200;
}

enum err origin_check(const struct http_request *r, const struct origin_rules *rules,
                      bool open, struct why *why)
{
    const char *site = http_header(r, "Sec-Fetch-Site"), *host = http_host(r);
    struct span origin = origin_of(r), name = {host, strlen(host)};
    struct place to = origin_place_of(name);

    bool matters = http_may_change(r) || (rules->tells && (site || origin.n > 0));

    if (matters && !origin_is_same_origin(site, origin, &to) &&
        (site || !origin_is_proxied(r, origin, &to, rules, open)) &&
        !origin_allows_page(rules->allowed, origin)) {
        /* Any page can say "null", from a frame of its own. */
        if (origin.n == 0 || (origin.n == 4 && memcmp(origin.s, "null", 4) == 0))
            origin = (struct span){"ORIGIN", 6};
        return why_set(why, ERR_UNAUTHORIZED,
                       "refused, since a page of another origin sent the request: start "
                       "the node with -http-allow-origin %.*s if that page may",
                       origin_brief(origin), origin.s);
    }
    if (open && !origin_is_ours(to.host, rules)) {
        if (origin.n == 0) origin = name;
        return why_set(why, ERR_UNAUTHORIZED,
                       "refused, since %.200s is not known to be a name of this node: "
                       "start it with -http-allow-origin %.*s if it is",
                       *host ? host : "no name", origin_brief(origin), origin.s);
    }
    return ERR_OK;
}
