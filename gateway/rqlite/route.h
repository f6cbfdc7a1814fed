/* SPDX-License-Identifier: MIT */
/*
 * route: which handler serves a request, and who may ask it for what [http-api#protocol]:
 * one table.
 */
#ifndef GATEWAY_API_ROUTE_H
#define GATEWAY_API_ROUTE_H

#include <stdbool.h>
#include <stddef.h>

#include "core/base/metrics.h"
#include "gateway/rqlite/api.h"
#include "gateway/http/auth.h"
#include "gateway/http/http.h"

enum route_match { ROUTE_EXACT, ROUTE_PREFIX };

enum {
    ROUTE_GET = 1 << HTTP_GET,
    ROUTE_HEAD = 1 << HTTP_HEAD,
    ROUTE_POST = 1 << HTTP_POST,
    ROUTE_PUT = 1 << HTTP_PUT,
    ROUTE_DELETE = 1 << HTTP_DELETE,
    ROUTE_ANY = ~0
};

struct route {
    const char *path;
    enum route_match match;
    int methods;
    uint32_t permissions; /* enum auth_permission: all are asked for, */
    bool one_suffices;    /* or any of them */
    enum http_body_kind body;
    const char *type; /* Content-Type of an empty 401 or 405; NULL = none */
    int metric;       /* enum metric counted for each request; ROUTE_NO_METRIC = none */
    api_handler *handler;
};

enum { ROUTE_NO_METRIC = -1 };

extern const struct gateway_app_ops route_app; /* the rqlite HTTP API */

/* NULL if nothing is there.  path may hold any bytes. */
const struct route *route_find(const char *path, size_t len);

#endif
