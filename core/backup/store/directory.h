/* SPDX-License-Identifier: MIT */
/* directory: what only a store of files can tell.  Owner and errors as in store.h. */
#ifndef CORE_ARCHIVE_DIRECTORY_H
#define CORE_ARCHIVE_DIRECTORY_H

#include "core/backup/store/store.h"

/* The last object that was put with an id.  ERR_NOT_FOUND. */
MUST_USE enum err directory_newest(struct store *s, char name[STORE_NAME_MAX + 1],
                                   char id[STORE_ID_MAX + 1], struct why *why);

#endif
