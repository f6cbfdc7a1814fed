/* SPDX-License-Identifier: MIT */
/*
 * Declares the server's vector SQL on the mirror, so that schemas and statements with it can be
 * prepared. Only the server evaluates it. An application's function or module of the same name
 * replaces the declaration.
 *
 * Thread: the session's.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_VECTORS_H
#define CLIENTS_RUN_FORWARD_SESSION_VECTORS_H

#include "clients/run/forward/session/session.h"

int vectors_declare(sqlite3 *mirror);

#endif
