/* SPDX-License-Identifier: MIT */
/*
 * libcurl, loaded on first use. It depends on some 25 libraries, which would slow the
 * startup and increase the memory of nodes that never send an HTTP request.
 */
#ifndef CORE_NET_WEB_LIBCURL_H
#define CORE_NET_WEB_LIBCURL_H

/* Version 7.76 must work too, and lacks the successors of some deprecated options. */
#define CURL_DISABLE_DEPRECATION
#include <curl/curl.h>

#include "core/base/err.h"
#include "core/net/tls/trust.h"

/* clang-format off */
#define LIBCURL_FUNCTIONS(X) \
    X(easy_cleanup) X(easy_getinfo) X(easy_init) X(easy_setopt) \
    X(easy_strerror) X(free) X(global_init) X(multi_add_handle) \
    X(multi_cleanup) X(multi_info_read) X(multi_init) X(multi_perform) \
    X(multi_poll) X(multi_remove_handle) X(multi_strerror) X(slist_append) \
    X(slist_free_all) X(url) X(url_cleanup) X(url_get) \
    X(url_set)
/* clang-format on */

struct libcurl {
#define X(name) __typeof__(curl_##name) *(name);
    LIBCURL_FUNCTIONS(X)
#undef X
    /* The system's copy. A server that is linked statically has another. */
    struct trust_openssl openssl;
    bool has_openssl;
};

/* Valid and read-only once libcurl_load() has succeeded. */
extern struct libcurl libcurl;

/* Load and initialize the library for the life of the process. Any thread may call this,
 * and may retry after a failure. */
MUST_USE enum err libcurl_load(struct why *why);

#endif
