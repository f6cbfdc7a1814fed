/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/intercept/target.h"

#include <string.h>

#include "clients/run/pages/commit/outside.h"

static const char *target_path(const struct commit_group *group, size_t file,
                               enum file_kind kind)
{
    return group->files[file].tracker.files[kind].path;
}

static bool target_is_at(const struct stat *info, const char *path, size_t len)
{
    struct stat other;

    return !stat(strndupa(path, len), &other) && outside_is_same_file(info, &other);
}

struct target target_of_name(const struct commit_group *group, const struct place *place)
{
    for (size_t file = 0; file < group->n_files; file++)
        for (enum file_kind kind = FILE_DB; kind < FILE_SHM; kind++) {
            const char *ours = target_path(group, file, kind), *our_name = basename(ours);

            if (!strcmp(place->name, our_name) &&
                target_is_at(&place->directory_info, ours, (size_t)(our_name - ours)))
                return (struct target){TARGET_FILE, file, kind};
        }
    return (struct target){TARGET_UNRELATED};
}

struct target target_of_place(const struct commit_group *group, const struct place *place)
{
    struct target target = target_of_name(group, place);

    if (target.relation || !S_ISREG(place->info.st_mode)) return target;
    for (size_t file = 0; file < group->n_files; file++)
        if (target_is_at(&place->info, target_path(group, file, FILE_DB), PATH_MAX))
            return (struct target){TARGET_ALIAS, file, FILE_DB};
    return target;
}

struct target target_of_tree(const struct commit_group *group, const struct place *place)
{
    struct target target = target_of_name(group, place);

    if (target.relation || !S_ISDIR(place->info.st_mode) || !strcmp(place->name, "."))
        return target;
    for (size_t file = 0; file < group->n_files; file++) {
        const char *ours = target_path(group, file, FILE_DB);

        for (const char *slash = ours; (slash = strchr(slash + 1, '/'));)
            if (target_is_at(&place->info, ours, (size_t)(slash - ours)))
                return (struct target){TARGET_PARENT, file, FILE_DB};
    }
    return target;
}

struct target target_of_link_text(const struct commit_group *group, const char *text)
{
    for (size_t file = 0; file < group->n_files; file++)
        for (enum file_kind kind = FILE_DB; kind < FILE_SHM; kind++) {
            const char *ours = target_path(group, file, kind);
            size_t len = strlen(ours);

            if (strncmp(text, ours, len) != 0) continue;
            if (!text[len]) return (struct target){TARGET_FILE, file, kind};
            if (!strcmp(text + len, " (deleted)"))
                return (struct target){TARGET_DELETED, file, kind};
        }
    return (struct target){TARGET_UNRELATED};
}

struct target target_of_inode(const struct commit_group *group, const struct stat *info)
{
    for (size_t file = 0; file < group->n_files; file++)
        for (enum file_kind kind = FILE_DB; kind < FILE_SHM; kind++)
            if (outside_is_same_file(info,
                                     &group->files[file].tracker.files[kind].info) ||
                target_is_at(info, target_path(group, file, kind), PATH_MAX))
                return (struct target){TARGET_FILE, file, kind};
    return (struct target){TARGET_UNRELATED};
}
