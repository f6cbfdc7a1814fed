/* SPDX-License-Identifier: MIT */
#include "core/node/startup/role.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/smallfile.h"

#define ROLE_FILE   "role"
#define ROLE_FORMAT "version 1\nvoter %d\noverrides %d\nassignment %"

enum { TEXT_BYTES = 128 };

enum err role_load(struct role *out, struct io *io, const char *dir, struct why *why)
{
    char text[TEXT_BYTES];
    struct smallfile f = {.text = text, .size = sizeof text};
    const enum err e = smallfile_load(&f, io, dir, ROLE_FILE, why);
    int is_voter, overrides;
    uint64_t assignment;

    *out = (struct role){0};
    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e;
    if (f.bare ||
        sscanf(text, ROLE_FORMAT SCNu64, &is_voter, &overrides, &assignment) != 3)
        return why_set(why, ERR_UNSUPPORTED, "unknown format of %s/" ROLE_FILE, dir);
    *out = (struct role){is_voter, overrides, assignment};
    return ERR_OK;
}

enum err role_save(struct role role, struct io *io, const char *dir, struct why *why)
{
    char text[TEXT_BYTES];

    snprintf(text, sizeof text, ROLE_FORMAT PRIu64, role.is_voter, role.overrides_flag,
             role.assignment);
    return smallfile_save(io, dir, ROLE_FILE, text, why);
}

enum err role_end_override(bool is_voter, struct io *io, const char *dir, struct why *why)
{
    struct role role;

    if (role_load(&role, io, dir, NULL) || !role.overrides_flag ||
        role.is_voter != is_voter)
        return ERR_OK;
    role.overrides_flag = false;
    return role_save(role, io, dir, why);
}
