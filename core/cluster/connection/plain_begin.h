/* SPDX-License-Identifier: MIT */
/*
 * Finds a BEGIN that only a connection or an interactive transaction can run [isolation#limits].
 * In a plain request SQLite would reject it, and run the other statements outside a transaction.
 *
 * Thread: any.
 */
#ifndef CORE_CLUSTER_CONNECTION_PLAIN_BEGIN_H
#define CORE_CLUSTER_CONNECTION_PLAIN_BEGIN_H

#include "proto/command.pb-c.h"

/* The error for the client, or NULL if the plain request may run. */
const char *plain_begin_check(Rqlite__Statement *const *statements, size_t n);

#endif
