/* SPDX-License-Identifier: MIT */
/*
 * borrow: changes that this node lacks, from a voter [cdc#delivery].  A node that was sent a
 * snapshot has none from before it.  Read-only nodes are not believed.
 *
 * Threads: one that may wait, between router_start() and router_free(); never the node's.
 */
#ifndef CORE_REQUEST_BORROW_H
#define CORE_REQUEST_BORROW_H

#include <stdatomic.h>

#include "core/db/feed/feed.h"

struct router;

/*
 * As feed_read(), for the entries up to until: append the next records to out, about a megabyte
 * or one that is larger.  It may be none without at_end.  With at_end, since is until; news is
 * left alone.  Nothing is kept between calls but c, and another voter
 * may go on in the middle of an entry.  Between entries c may pass to feed_read(), and back.
 *
 * After an error out has nothing more, and only the first of these has moved c:
 *
 *   ERR_NOT_FOUND    all have given them up, or keep none.  since is the lowest floor among
 *                    them, at most until; within is 0
 *   ERR_UNREACHABLE  a voter that may have them does not answer, or is not so far: ask again
 *   ERR_ABORTED      feed_read() has left c within an entry: begin it anew, at since
 *   ERR_CANCELLED    *stop is set, or the node stops
 *   ERR_NOMEM, and the error of out
 */
MUST_USE enum err borrow_changes(struct router *r, struct feed_cursor *c, uint64_t until,
                                 const atomic_bool *stop, struct buf *out,
                                 struct why *why);

#endif
