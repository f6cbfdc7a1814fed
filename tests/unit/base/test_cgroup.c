/* SPDX-License-Identifier: MIT */
#include "core/base/cgroup.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#define GROUPS "proc/self/cgroup"
#define MOUNT  "sys/fs/cgroup/"

static char root[64];

static int make_root(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/test_cgroup.XXXXXX");
    return mkdtemp(root) ? 0 : -1;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

static int remove_root(void **state)
{
    (void)state;
    return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

static void put(const char *name, const char *text)
{
    char path[512];

    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void v2_takes_the_lowest_quota_of_all_ancestors_rounded_up(void **state)
{
    (void)state;
    put(GROUPS, "0::/pods/a:b/container\n");
    put(MOUNT "pods/a:b/container/cpu.max", "max 100000\n");
    assert_int_equal(cgroup_cpus(root), UINT64_MAX);
    put(MOUNT "pods/a:b/container/cpu.max", "800000 100000\n");
    assert_int_equal(cgroup_cpus(root), 8);
    put(MOUNT "pods/cpu.max", "125000 50000\n");
    assert_int_equal(cgroup_cpus(root), 3);
    put(MOUNT "cpu.max", "25000 100000\n");
    assert_int_equal(cgroup_cpus(root), 1);
}

static void v1_finds_the_cpu_controller_among_similar_names(void **state)
{
    (void)state;
    put(GROUPS, "0::/wrong\n5:cpuset:/wrong\n4:cpuacct,cpu:/a/b\n3:memory:/wrong\n");
    put(MOUNT "wrong/cpu.max", "100000 100000\n");
    put(MOUNT "cpu/a/b/cpu.cfs_quota_us", "-1\n");
    put(MOUNT "cpu/a/b/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cgroup_cpus(root), UINT64_MAX);
    put(MOUNT "cpu/a/cpu.cfs_quota_us", "200000\n");
    put(MOUNT "cpu/a/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cgroup_cpus(root), 2);
}

static void a_container_that_sees_the_hosts_path_uses_the_mounted_group(void **state)
{
    (void)state;
    put(GROUPS, "4:cpu,cpuacct:/docker/1f\n3:memory:/docker/1f\n");
    put(MOUNT "cpu/cpu.cfs_quota_us", "150000\n");
    put(MOUNT "cpu/cpu.cfs_period_us", "100000\n");
    put(MOUNT "memory/memory.limit_in_bytes", "4096\n");
    assert_int_equal(cgroup_cpus(root), 2);
    assert_int_equal(cgroup_memory_bytes(root), 4096);
}

static void v1_reports_the_limit_of_a_parent_that_is_not_mounted(void **state)
{
    (void)state;
    put(GROUPS, "3:memory:/ecs/task/1f\n");
    put(MOUNT "memory/memory.limit_in_bytes", "9223372036854771712\n");
    put(MOUNT "memory/memory.stat", "cache 1\nhierarchical_memory_limit 8192\n"
                                    "hierarchical_memsw_limit 4096\n");
    assert_int_equal(cgroup_memory_bytes(root), 8192);
}

static void a_hidden_limit_counts_also_if_the_group_can_swap(void **state)
{
    (void)state;
    put(GROUPS, "3:memory:/ecs/task/1f\n");
    put(MOUNT "memory/memory.limit_in_bytes", "65536\n");
    put(MOUNT "memory/memory.stat", "hierarchical_memory_limit 8192\n");
    put("proc/meminfo", "SwapTotal:    1024 kB\n");
    assert_int_equal(cgroup_memory_bytes(root), 8192);
}

static void a_service_in_a_container_is_found_below_the_mounts_root(void **state)
{
    (void)state;
    put(GROUPS, "4:cpu:/lxc/a\\x2db/db.service\n3:memory:/lxc/a\\x2db/db.service\n");
    put("proc/self/mountinfo",
        "nonsense\n1 - cgroup\n1 2 - cgroup cgroup memory\n"
        "7 1 0:1 /lxc/a /wrong rw - cgroup cgroup rw,memory\n"
        "8 1 0:2 /lxc/a\\134x2db /groups/c rw - cgroup cgroup rw,cpu,cpuacct\n"
        "9 1 0:3 /lxc/a\\134x2db /sys/fs/cgroup/memory rw master:5 - cgroup x "
        "rw,memory\n");
    put(MOUNT "memory/memory.limit_in_bytes", "8192\n");
    put(MOUNT "memory/db.service/memory.limit_in_bytes", "4096\n");
    put("groups/c/db.service/cpu.cfs_quota_us", "300000\n");
    put("groups/c/db.service/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cgroup_memory_bytes(root), 4096);
    assert_int_equal(cgroup_cpus(root), 3);
    put(MOUNT "memory/memory.limit_in_bytes", "1024\n");
    assert_int_equal(cgroup_memory_bytes(root), 1024);
}

static void memory_high_is_not_a_hard_limit(void **state)
{
    (void)state;
    put(GROUPS, "0::/system.slice/db.service\n");
    put(MOUNT "system.slice/db.service/memory.high", "max\n");
    assert_int_equal(cgroup_memory_high_bytes(root), UINT64_MAX);
    put(MOUNT "system.slice/memory.high", "4096\n");
    assert_int_equal(cgroup_memory_high_bytes(root), 4096);
    assert_int_equal(cgroup_memory_bytes(root), UINT64_MAX);
}

static void missing_or_malformed_files_mean_no_limit(void **state)
{
    static const char *const malformed[] = {"", "100000", "100000 0\n", "0 100000\n"};

    (void)state;
    assert_int_equal(cgroup_cpus(root), UINT64_MAX);
    put(GROUPS, "\nnonsense\n1:cpu\n0::/\n");
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++) {
        put(MOUNT "cpu.max", malformed[i]);
        assert_int_equal(cgroup_cpus(root), UINT64_MAX);
    }
    put(MOUNT "memory.max", "max\n");
    assert_int_equal(cgroup_memory_bytes(root), UINT64_MAX);
    put(MOUNT "memory.max", "8192\n");
    assert_int_equal(cgroup_memory_bytes(root), 8192);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_root, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(v2_takes_the_lowest_quota_of_all_ancestors_rounded_up),
        TEST(v1_finds_the_cpu_controller_among_similar_names),
        TEST(a_container_that_sees_the_hosts_path_uses_the_mounted_group),
        TEST(v1_reports_the_limit_of_a_parent_that_is_not_mounted),
        TEST(a_hidden_limit_counts_also_if_the_group_can_swap),
        TEST(a_service_in_a_container_is_found_below_the_mounts_root),
        TEST(memory_high_is_not_a_hard_limit),
        TEST(missing_or_malformed_files_mean_no_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
