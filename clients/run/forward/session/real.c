/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/real.h"

#include <dlfcn.h>

#include "clients/run/forward/loader/files.h"
#include "core/base/err.h"

void *real_find(const char *name, void *_Atomic *cached)
{
    void *library = dlopen(FILE_SQLITE, RTLD_LAZY | RTLD_NOLOAD);
    void *symbol = library ? dlsym(library, name) : NULL;

    CHECK(symbol);
    *cached = symbol;
    return symbol;
}

static const void *real_object_of(const void *address)
{
    struct dl_find_object found;

    return _dl_find_object((void *)address, &found) ? NULL : found.dlfo_link_map;
}

bool real_is_library_code(const void *address)
{
    static const char OURS = 0;
    const void *object = real_object_of(address);

    return object == real_object_of(__extension__(void *) REAL(step)) ||
           object == real_object_of(&OURS);
}
