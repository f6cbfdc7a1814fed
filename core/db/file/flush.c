/* SPDX-License-Identifier: MIT */
#include "core/db/file/flush.h"

#include <stdlib.h>

#include "core/db/file/internal.h"

/* Through SQLite's VFS, since close() on a descriptor of our own would release its locks. */
void dbfile_flush(const struct db *d)
{
    if (!d->path) return;
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    sqlite3_filename name = sqlite3_create_filename(d->path, "", "", 0, NULL);
    sqlite3_file *file = calloc(1, (size_t)vfs->szOsFile);

    if (name && file &&
        vfs->xOpen(vfs, name, file, SQLITE_OPEN_READONLY | SQLITE_OPEN_MAIN_DB, NULL) ==
            SQLITE_OK) {
        (void)file->pMethods->xSync(file, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY);
        (void)file->pMethods->xClose(file);
    }
    free(file);
    sqlite3_free_filename(name);
}
