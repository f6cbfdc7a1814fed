/* SPDX-License-Identifier: MIT */
/*
 * skip_entry: an operator has a stopped node skip an entry that none can apply [A1].
 */
#ifndef CORE_START_SKIP_ENTRY_H
#define CORE_START_SKIP_ENTRY_H

#include <stdint.h>

#include "core/base/err.h"

struct buf;
struct node_options;

/*
 * Have the node that lives in o->data_dir skip the entry from now on.  Sentences about it
 * are added to said, for people.  ERR_INVALID: it cannot be skipped any more, or never, or
 * there is no such entry, nor will there be; or this node has applied it, so that somebody
 * may have heard of its success.
 */
MUST_USE enum err skip_entry_at(const struct node_options *o, uint64_t index,
                                struct buf *said, struct why *why);

#endif
