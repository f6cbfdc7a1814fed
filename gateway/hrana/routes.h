/* SPDX-License-Identifier: MIT */
/* The front end for Hrana, libSQL's HTTP protocol [libsql]. */
#ifndef GATEWAY_HRANA_ROUTES_H
#define GATEWAY_HRANA_ROUTES_H

#include "gateway/http/app.h"

extern const struct gateway_app_ops hrana_app;

#endif
