/* SPDX-License-Identifier: MIT */
#include "core/node/startup/engine_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/smallfile.h"

#define ENGINE_FILE  "engine"
#define FROM_LINE    "\nupgraded-from "
#define BARRIER_LINE "\nbarrier "

enum { TEXT_MAX = 128 }; /* with the checksum; earlier releases read no more */

enum err engine_file_load(struct engine_file *out, struct io *io, const char *dir,
                          struct why *why)
{
    char text[TEXT_MAX];
    struct smallfile f = {.text = text, .size = sizeof text};
    const enum err e = smallfile_load(&f, io, dir, ENGINE_FILE, why);

    *out = (struct engine_file){0};
    if (e) return e == ERR_NOT_FOUND || e == ERR_CORRUPT ? ERR_OK : e;
    char *barrier = strstr(text, BARRIER_LINE);

    out->is_recorded = !f.bare && strstr(text, FROM_LINE);
    if (!out->is_recorded && strcmp(text, VARIANT_PLAIN "\n") != 0) return ERR_OK;
    snprintf(out->sqlite, sizeof out->sqlite, "%.*s", (int)strcspn(text, "\n"), text);
    if (barrier) {
        out->barrier.index = strtoull(barrier + strlen(BARRIER_LINE), &barrier, 10);
        out->barrier.term = strtoull(barrier, NULL, 10);
    }
    return ERR_OK;
}

enum err engine_file_save(const struct engine_file *f, struct io *io, const char *dir,
                          struct why *why)
{
    char text[TEXT_MAX];
    const int len = snprintf(text, sizeof text, "%s" FROM_LINE "0", f->sqlite);

    if (f->barrier.index)
        snprintf(text + len, sizeof text - (size_t)len,
                 BARRIER_LINE "%" PRIu64 " %" PRIu64, f->barrier.index, f->barrier.term);
    return smallfile_save(io, dir, ENGINE_FILE, text, why);
}
