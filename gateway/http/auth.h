/* SPDX-License-Identifier: MIT */
/*
 * auth: may this request do that?  [authentication#users]  The users are core/net/auth's; here is
 * how a request names one.
 */
#ifndef GATEWAY_HTTP_AUTH_H
#define GATEWAY_HTTP_AUTH_H

#include <stdbool.h>
#include <stdint.h>

#include "core/net/auth/auth.h"
#include "gateway/http/http.h"

/* Find out which of the wanted permissions (enum auth_permission) the request has and
 * call then(x, arg) with the answer in x->granted: before this returns, or later on
 * x->thread, with x held meanwhile.  Not if the client has left by then.
 *
 * A front end calls this at the headers, and again before it executes the request.  The second
 * call reuses the first result, unless the users have changed: then permissions can be lost. */
void auth_then(struct http_exchange *x, uint32_t wanted,
               void (*then)(struct http_exchange *x, void *arg), void *arg);

/* x->gone: nobody waits for the answer any more. */
void auth_gone(struct http_exchange *x);

/* Whether x is serving the delay that follows wrong passwords. */
bool auth_is_delayed(const struct http_exchange *x);

/* The threads are to end: tell those who are kept waiting for an answer. */
void auth_hurry(struct gateway_thread *t);

/* Who asks, for logs, keys and the leader; NULL: nobody who has proved it [T1].  Where there
 * are no users there is no proof, and everybody is believed. */
void auth_credentials(struct http_exchange *x, const char **user, const char **password);

/* Has nobody looked at his password?  Then he is told why, and to come again. */
bool auth_refuse_unseen(struct http_exchange *x);

/* Did somebody name himself without proving it? */
bool auth_is_doubtful(struct http_exchange *x);

#endif
