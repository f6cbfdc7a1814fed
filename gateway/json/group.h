/* SPDX-License-Identifier: MIT */
/*
 * group: records of the feed as JSON [change-streams#events], the same for who follows and for
 * an endpoint.  Pure.  Failure is remembered by the buf.
 *
 *     group_open   group_put ...   group_close        one group
 */
#ifndef GATEWAY_JSON_GROUP_H
#define GATEWAY_JSON_GROUP_H

#include "core/base/arena.h"
#include "core/db/feed/record.h"
#include "proto/changes.pb-c.h"

struct group_form {
    bool exact, blob_array; /* as in [http-api#values] */
    bool names_infinity;    /* unless exact: "Infinity", as rqlite's CDC has it */
    bool ids_only;          /* no before and after */
};

/* Up to the beginning of its events. */
void group_open(struct buf *out, uint64_t index, uint64_t time_ms);
/* first: of its group.  It takes a little of a. */
void group_put(struct buf *out, const Rqlite__Change *c, bool first,
               const struct group_form *form, struct arena *a);
/* position: left out if it is 0. */
void group_close(struct buf *out, uint64_t position);

#endif
