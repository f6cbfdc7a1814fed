/* SPDX-License-Identifier: MIT */
#include "core/db/sql/descriptor.h"

int descriptor_of(sqlite3_file *file)
{
    return file->pMethods == &posixIoMethods ? ((unixFile *)file)->h : -1;
}
