/* SPDX-License-Identifier: MIT */
#include "core/base/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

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

/* A container may see the host's path while its own group is mounted as the root. The
 * directories of that path then do not exist, and the root has the limit. */
static uint64_t cgroup_lowest(const char *root, const char *controller,
                              cgroup_reader *read_v1, cgroup_reader *read_v2)
{
    char group[PATH_MAX], dir[PATH_MAX];
    const bool is_v1 = cgroup_find(root, controller, group);
    uint64_t lowest = UINT64_MAX;

    if (!*group) return lowest;
    for (char *slash = group; slash;) {
        snprintf(dir, sizeof dir, "%.200s/sys/fs/cgroup/%.20s%.3800s", root,
                 is_v1 ? controller : "", group);
        const uint64_t limit = is_v1 ? read_v1(dir) : read_v2(dir);

        lowest = MIN(lowest, limit);
        if ((slash = strrchr(group, '/'))) *slash = '\0';
    }
    return lowest;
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
    return cgroup_lowest(root, "memory", cgroup_memory_v1, cgroup_memory_v2);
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
    return cgroup_lowest(root, "cpu", cgroup_cpus_v1, cgroup_cpus_v2);
}
