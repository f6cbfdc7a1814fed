/* SPDX-License-Identifier: MIT */
#include "core/base/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* Reads one limit of the group in dir. */
typedef uint64_t cgroup_reader(const char *dir);

/* The number in the given column of dir/name. UINT64_MAX for "max", -1 or a missing file. */
static uint64_t cgroup_number(const char *dir, const char *name, unsigned column)
{
    char path[PATH_MAX + 64], text[64];
    const char *at = NULL;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *file = fopen(path, "re");
    if (file) {
        at = fgets(text, sizeof text, file);
        fclose(file);
    }
    for (; at && column > 0; column--)
        if ((at = strchr(at, ' '))) at++;
    return at && *at >= '0' && *at <= '9' ? strtoull(at, NULL, 10) : UINT64_MAX;
}

/* The number after the key that starts a line of dir/name. UINT64_MAX if there is none. */
static uint64_t cgroup_field(const char *dir, const char *name, const char *key)
{
    char line[PATH_MAX + 64];
    uint64_t value = UINT64_MAX;

    snprintf(line, sizeof line, "%s/%s", dir, name);
    FILE *file = fopen(line, "re");
    if (!file) return value;
    while (fgets(line, sizeof line, file))
        if (strncmp(line, key, strlen(key)) == 0)
            value = strtoull(line + strlen(key), NULL, 10);
    fclose(file);
    return value;
}

static bool cgroup_lists(char *controllers, const char *wanted)
{
    while (controllers)
        if (strcmp(strsep(&controllers, ","), wanted) == 0) return true;
    return false;
}

/* Find this process's group in /proc/self/cgroup, whose lines are "ID:controllers:path".
 * Returns true if the controller is in a v1 hierarchy. Otherwise group is that of v2. */
static bool cgroup_find(const char *root, const char *controller, char group[PATH_MAX])
{
    char line[PATH_MAX];
    bool is_v1 = false;

    *group = '\0';
    snprintf(line, sizeof line, "%s/proc/self/cgroup", root);
    FILE *file = fopen(line, "re");
    if (!file) return false;
    while (!is_v1 && fgets(line, sizeof line, file)) {
        char *path = line;

        (void)strsep(&path, ":");
        char *controllers = strsep(&path, ":");
        if (!path || *path != '/') continue;
        is_v1 = cgroup_lists(controllers, controller);
        if (is_v1 || !*controllers)
            snprintf(group, PATH_MAX, "%.*s", (int)strcspn(path, "\n"), path);
    }
    fclose(file);
    return is_v1;
}

/* mountinfo writes a space, a tab, a newline and a backslash as \ooo. */
static char *cgroup_unescape(char *path)
{
    char *to = path;

    for (const char *at = path; *at; at++) {
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
            at += 3;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
    return path;
}

/* Where this process's group is in the file system. */
struct cgroup_place {
    char dir[PATH_MAX];
    size_t mount_len; /* the start of dir that is the mount point */
    bool is_v1;
};

static void cgroup_place_set(struct cgroup_place *place, const char *root,
                             const char *mount, const char *below)
{
    snprintf(place->dir, sizeof place->dir, "%.200s%.800s", root, mount);
    place->mount_len = strlen(place->dir);
    snprintf(place->dir + place->mount_len, sizeof place->dir - place->mount_len,
             "%.3000s", strcmp(below, "/") == 0 ? "" : below);
}

/* A line of mountinfo is "ID PARENT DEVICE ROOT MOUNT ... - TYPE SOURCE OPTIONS". Returns true
 * and sets the place if it mounts the group or an ancestor. */
static bool cgroup_place_by_mount(struct cgroup_place *place, char *line,
                                  const char *root, const char *controller,
                                  const char *group)
{
    char *tail = strstr(line, " - "), *fields[5];

    if (!tail) return false;
    *tail = '\0';
    tail += strlen(" - ");
    const char *type = strsep(&tail, " ");
    (void)strsep(&tail, " ");
    if (strcmp(type, place->is_v1 ? "cgroup" : "cgroup2") != 0 ||
        (place->is_v1 && !cgroup_lists(strsep(&tail, "\n"), controller)))
        return false;
    for (size_t i = 0; i < 5; i++)
        if (!(fields[i] = strsep(&line, " "))) return false;

    const char *top = cgroup_unescape(fields[3]);
    const size_t len = strcmp(top, "/") == 0 ? 0 : strlen(top);

    if (strncmp(group, top, len) != 0 || (group[len] && group[len] != '/')) return false;
    cgroup_place_set(place, root, cgroup_unescape(fields[4]), group + len);
    return true;
}

/* A container may see the host's path while its own group is mounted as the root. The usual
 * directory then does not exist, and mountinfo says which part of the path to leave out. */
static bool cgroup_locate(struct cgroup_place *place, const char *root,
                          const char *controller)
{
    char group[PATH_MAX], line[PATH_MAX], mount[64];

    place->is_v1 = cgroup_find(root, controller, group);
    if (!*group) return false;
    snprintf(mount, sizeof mount, "/sys/fs/cgroup/%.20s", place->is_v1 ? controller : "");
    cgroup_place_set(place, root, mount, group);
    if (access(place->dir, F_OK) == 0) return true;

    snprintf(line, sizeof line, "%s/proc/self/mountinfo", root);
    FILE *file = fopen(line, "re");
    if (!file) return true;
    while (fgets(line, sizeof line, file))
        if (cgroup_place_by_mount(place, line, root, controller, group) &&
            access(place->dir, F_OK) == 0)
            break;
    fclose(file);
    return true;
}

/* Move to the parent. False at the mount point. */
static bool cgroup_ascend(struct cgroup_place *place)
{
    char *slash = strrchr(place->dir + place->mount_len, '/');

    if (slash) *slash = '\0';
    return slash != NULL;
}

static uint64_t cgroup_lowest(struct cgroup_place place, cgroup_reader *read_limit)
{
    uint64_t lowest = UINT64_MAX;

    do {
        const uint64_t limit = read_limit(place.dir);

        lowest = MIN(lowest, limit);
    } while (cgroup_ascend(&place));
    return lowest;
}

/* Includes ancestors that are not mounted. The kernel computes the file for the whole subtree,
 * so only the nearest one is read. */
static uint64_t cgroup_inherited_v1(struct cgroup_place place, const char *key)
{
    uint64_t limit;

    do limit = cgroup_field(place.dir, "memory.stat", key);
    while (limit == UINT64_MAX && cgroup_ascend(&place));
    return limit ? limit : UINT64_MAX;
}

static uint64_t cgroup_memory_v1(const char *dir)
{
    return cgroup_number(dir, "memory.limit_in_bytes", 0);
}

static uint64_t cgroup_memory_v2(const char *dir)
{
    return cgroup_number(dir, "memory.max", 0);
}

uint64_t cgroup_memory_bytes(const char *root)
{
    struct cgroup_place place;

    if (!cgroup_locate(&place, root, "memory")) return UINT64_MAX;
    cgroup_reader *read_limit = place.is_v1 ? cgroup_memory_v1 : cgroup_memory_v2;
    const uint64_t inherited =
        place.is_v1 ? cgroup_inherited_v1(place, "hierarchical_memory_limit ")
                    : UINT64_MAX;
    const uint64_t visible = cgroup_lowest(place, read_limit);

    return MIN(inherited, visible);
}

static uint64_t cgroup_memory_high(const char *dir)
{
    return cgroup_number(dir, "memory.high", 0);
}

uint64_t cgroup_memory_high_bytes(const char *root)
{
    struct cgroup_place place;

    if (!cgroup_locate(&place, root, "memory") || place.is_v1) return UINT64_MAX;
    return cgroup_lowest(place, cgroup_memory_high);
}

static uint64_t cgroup_quota_cpus(uint64_t quota_us, uint64_t period_us)
{
    if (quota_us == UINT64_MAX || quota_us == 0) return UINT64_MAX;
    if (period_us == UINT64_MAX || period_us == 0) return UINT64_MAX;
    return (quota_us - 1) / period_us + 1;
}

static uint64_t cgroup_cpus_v1(const char *dir)
{
    return cgroup_quota_cpus(cgroup_number(dir, "cpu.cfs_quota_us", 0),
                             cgroup_number(dir, "cpu.cfs_period_us", 0));
}

static uint64_t cgroup_cpus_v2(const char *dir)
{
    return cgroup_quota_cpus(cgroup_number(dir, "cpu.max", 0),
                             cgroup_number(dir, "cpu.max", 1));
}

uint64_t cgroup_cpus(const char *root)
{
    struct cgroup_place place;

    if (!cgroup_locate(&place, root, "cpu")) return UINT64_MAX;
    return cgroup_lowest(place, place.is_v1 ? cgroup_cpus_v1 : cgroup_cpus_v2);
}
