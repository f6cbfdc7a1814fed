/* SPDX-License-Identifier: MIT */
/*
 * fault: whose fault is an SQLite error on the write connection, the statement's or this
 * node's?
 *
 * The statement's is a result like any other: every node comes to it.  It only costs the
 * request.  The node's is something that other nodes need not have met, so that the entry
 * may have been applied there: this node must not go on as if it had been refused.
 *
 * What is not listed is the statement's.  Its code is in the effect hash, so a node that
 * failed alone is found all the same.
 */
#include "core/db/engine/internal.h"

enum err db_whose_fault(const struct db *d, int rc)
{
    if (d->room.damaged) return ERR_CORRUPT; /* whatever became of that on the way */
    switch (rc & 0xff) {
    /* Also said of what is too much for every node: by weight.c, and by SQLite itself of
     * more than 2 GiB. */
    case SQLITE_NOMEM: return weight_lacked() ? ERR_NOMEM : ERR_OK;
    case SQLITE_IOERR:
        if (rc != SQLITE_IOERR_NOMEM) return ERR_IO;
        return weight_lacked() ? ERR_NOMEM : ERR_OK;
    /* Also said of a table whose rowids are used up. */
    case SQLITE_FULL: return d->room.full ? ERR_NO_SPACE : ERR_OK;
    /* What a disk has changed was noticed (sums.c).  The rest is the same on all nodes:
     * an index, or a table behind a virtual one, that does not fit what it belongs to. It
     * came with a file, or ALTER TABLE has given its text another meaning. */
    case SQLITE_CORRUPT: return ERR_OK;
    case SQLITE_NOTADB: return ERR_CORRUPT;
    /* Plain, it is a setting; else it is about the files. */
    case SQLITE_READONLY: return rc == SQLITE_READONLY ? ERR_OK : ERR_BUSY;
    case SQLITE_INTERRUPT: return d->steps.given_up ? ERR_CLOSED : ERR_OK;
    case SQLITE_BUSY: /* another program holds a lock */
    case SQLITE_PROTOCOL:
    case SQLITE_CANTOPEN: return ERR_BUSY; /* too many are open, or it may not be made */
    default: return ERR_OK;
    }
}
