/* SPDX-License-Identifier: MIT */
/*
 * Keeps the mirror's schema equal to the cluster's. Requests carry the schema version that
 * the mirror reflects, and the server rejects a stale one. That version is stored as the
 * mirror's user_version, so a rollback restores it together with the schema.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_SCHEMA_H
#define CLIENTS_RUN_FORWARD_SESSION_SCHEMA_H

#include "clients/run/forward/session/plan.h"

/* Give a new mirror a schema: the one that this process saw last, if it is current. */
int schema_ensure(struct session *s);
/* Fetch the schema and apply the differences. */
int schema_verify(struct session *s);
/* Repeat DDL that the cluster has executed. Never fails: the schema is fetched later. */
void schema_apply(struct session *s, const struct plan *plan, const char *sql);
/* Refuse a CREATE TRIGGER whose body needs the application's code. */
int schema_check_trigger(struct session *s, const char *sql, const char *table);
/* Call after the mirror has rolled back. */
void schema_after_rollback(struct session *s);

#endif
