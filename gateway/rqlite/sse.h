/* SPDX-License-Identifier: MIT */
/* sse: server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html). */
#ifndef GATEWAY_RQLITE_SSE_H
#define GATEWAY_RQLITE_SSE_H

#include "gateway/common/events.h"

#define EVENTS_TYPE "text/event-stream"

extern const struct events_format sse_format;

#endif
