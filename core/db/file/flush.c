/* SPDX-License-Identifier: MIT */
#include "core/db/file/flush.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "core/base/trickle.h"
#include "core/db/file/internal.h"
#include "core/db/sql/descriptor.h"

/* Through SQLite's VFS, since close() on a descriptor of our own would release its locks. */
static bool dbfile_sync(const struct db *d, uint64_t pace_until_ms, bool is_durable)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    sqlite3_filename name = sqlite3_create_filename(d->path, "", "", 0, NULL);
    sqlite3_file *file = calloc(1, (size_t)vfs->szOsFile);
    bool ok = false;

    if (name && file &&
        vfs->xOpen(vfs, name, file, SQLITE_OPEN_READONLY | SQLITE_OPEN_MAIN_DB, NULL) ==
            SQLITE_OK) {
        ok = !(descriptor_of && trickle_file(descriptor_of(file), 0, pace_until_ms)) &&
             (!is_durable ||
              file->pMethods->xSync(file, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY) ==
                  SQLITE_OK);
        if (!ok) page_list_disable(d->page_list);
        (void)file->pMethods->xClose(file);
    }
    free(file);
    sqlite3_free_filename(name);
    return ok;
}

void dbfile_trickle(const struct db *d, uint64_t until_ms)
{
    if (d->path) (void)dbfile_sync(d, until_ms, false);
}

void dbfile_flush(const struct db *d, uint64_t epoch, uint64_t index,
                  uint64_t pace_until_ms)
{
    struct stat st;

    if (d->path && dbfile_sync(d, pace_until_ms, true) && index &&
        stat(d->path, &st) == 0)
        page_list_reset(d->page_list, epoch, (struct page_list_base){st.st_ino, index},
                        (uint32_t)(st.st_size / DB_PAGE));
}
