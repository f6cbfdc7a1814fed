/* SPDX-License-Identifier: MIT */
#include "core/base/process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "core/base/cgroup.h"

/* The first bytes of a small file as text; false if there are none. */
static int process_slurp(const char *path, char *out, size_t cap)
{
    FILE *f = fopen(path, "re");
    size_t n = f ? fread(out, 1, cap - 1, f) : 0;

    if (f) fclose(f);
    out[n] = '\0';
    return n > 0;
}

static uint64_t process_count_entries(const char *path)
{
    DIR *d = opendir(path);
    uint64_t n = 0;

    if (!d) return 0;
    for (const struct dirent *e; (e = readdir(d));) n += e->d_name[0] != '.';
    closedir(d);
    return n;
}

/* When the machine started, in seconds since 1970. */
static double process_boot_seconds(void)
{
    char text[65536];
    const char *at =
        process_slurp("/proc/stat", text, sizeof text) ? strstr(text, "btime ") : NULL;

    return at ? strtod(at + strlen("btime "), NULL) : 0;
}

/* proc(5): the fields behind the command's name, which may hold anything. */
static void process_read_stat(struct process_figures *f)
{
    enum { THREADS = 20, START = 22, VSIZE, RSS }; /* as numbered there */
    double ticks = (double)sysconf(_SC_CLK_TCK);
    char text[2048], *at;

    if (!process_slurp("/proc/self/stat", text, sizeof text)) return;
    at = strrchr(text, ')');
    for (int field = 3; at && field <= RSS; field++) {
        double v;

        at = strchr(at + 1, ' ');
        if (!at) return;
        v = strtod(at + 1, NULL);
        if (field == THREADS) f->threads = (uint64_t)v;
        if (field == START) f->start_seconds = process_boot_seconds() + v / ticks;
        if (field == VSIZE) f->virtual_bytes = (uint64_t)v;
        if (field == RSS)
            f->resident_bytes = (uint64_t)v * (uint64_t)sysconf(_SC_PAGESIZE);
    }
}

void process_figures(struct process_figures *out)
{
    struct rlimit limit;
    struct timespec cpu;

    memset(out, 0, sizeof *out);
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0)
        out->cpu_seconds = (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9;
    process_read_stat(out);
    out->open_fds = process_count_entries("/proc/self/fd");
    if (out->open_fds > 0) out->open_fds--; /* the one that looked */
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) out->max_fds = limit.rlim_cur;
}

void process_allow_files(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

/* A new descriptor is the lowest that was free, so it tells how many are left. */
bool process_has_files(void)
{
    enum { KEPT = 64, PARTS = 4 };
    int fd = open("/", O_PATH | O_CLOEXEC);
    struct rlimit limit;
    rlim_t kept;

    if (fd < 0) return false;
    close(fd);
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return true;
    kept = limit.rlim_cur / PARTS < KEPT ? limit.rlim_cur / PARTS : KEPT;
    errno = EMFILE;
    return (rlim_t)fd < limit.rlim_cur - kept;
}

uint64_t process_address_space(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_AS, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

/* Each malloc arena after the first reserves 64 MiB of address space, used or not. */
static void process_limit_arenas(void)
{
    enum { SPACE_PER_ARENA = 1 << 30, DEFAULT_PER_CORE = 8 };
    uint64_t arenas = process_address_space() / SPACE_PER_ARENA;

    if (arenas / DEFAULT_PER_CORE < process_visible_cores() &&
        !getenv("MALLOC_ARENA_MAX"))
        mallopt(M_ARENA_MAX, arenas > 0 ? (int)arenas : 1);
}

void process_return_memory(void)
{
    enum { LARGE = 1 << 20, KEPT = 4 << 20 };

    mallopt(M_MMAP_THRESHOLD, LARGE);
    mallopt(M_TRIM_THRESHOLD, KEPT);
    /* No fast bins: malloc_trim() merges them, with all free space around them, into the top
     * of a thread's arena, which only free() returns. */
    mallopt(M_MXFAST, 0);
    process_limit_arenas();
}

void process_trim_memory(void)
{
    /* If another allocator such as ASan's replaces malloc(), the first trim initializes
     * glibc's, and that is not thread-safe. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

    pthread_mutex_lock(&lock);
    (void)malloc_trim(0);
    pthread_mutex_unlock(&lock);
}

uint64_t process_heap_unused(void)
{
    return mallinfo2().fordblks;
}

unsigned process_visible_cores(void)
{
    cpu_set_t sets[8]; /* one holds 1,024 CPUs, and the call fails on a host with more */
    int n =
        sched_getaffinity(0, sizeof sets, sets) == 0 ? CPU_COUNT_S(sizeof sets, sets) : 1;

    return n < 1 ? 1 : (unsigned)n;
}

/* Each core costs seven descriptors. This leaves three quarters of them for other uses. */
static uint64_t process_cores_by_files(void)
{
    enum { FILES_PER_CORE = 32 };
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return UINT64_MAX;
    return limit.rlim_cur < FILES_PER_CORE ? 1 : limit.rlim_cur / FILES_PER_CORE;
}

static struct process_size process_measure(unsigned override)
{
    struct process_size size = {override, "-cpus"};
    const uint64_t quota = cgroup_cpus(""), by_files = process_cores_by_files();

    if (!override) size = (struct process_size){process_visible_cores(), "CPU affinity"};
    if (!override && quota < size.cores)
        size = (struct process_size){(unsigned)quota, "the cgroup's CPU quota"};
    if (by_files < size.cores)
        size = (struct process_size){(unsigned)by_files, "ulimit -n"};
    return size;
}

static atomic_uint fixed_cores; /* 0 before process_fix_cores() */

struct process_size process_fix_cores(unsigned override)
{
    const struct process_size size = process_measure(override);

    atomic_store(&fixed_cores, size.cores);
    return size;
}

unsigned process_cores(void)
{
    const unsigned cores = atomic_load(&fixed_cores);

    return cores ? cores : process_measure(0).cores;
}

static uint64_t process_machine_memory(void)
{
    return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t process_memory(void)
{
    uint64_t machine = process_machine_memory(), space = process_address_space(),
             group = cgroup_memory_bytes(""), least = space < machine ? space : machine;

    return group < least ? group : least;
}

/* In bytes; 0 if there is no such line. */
static uint64_t process_meminfo(const char *text, const char *name)
{
    const char *at = strstr(text, name);

    return at ? strtoull(at + strlen(name), NULL, 10) * 1024 : 0;
}

static uint64_t process_rest(uint64_t most, uint64_t used)
{
    return most > used ? most - used : 0;
}

uint64_t process_memory_left(uint64_t *all)
{
    const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    uint64_t size = 0, resident = 0, least = UINT64_MAX;
    char text[4096], *end = text;
    struct {
        uint64_t most, left;
    } of[] = {{process_address_space(), 0},
              {cgroup_memory_bytes(""), 0},
              {process_machine_memory(), UINT64_MAX}};

    if (process_slurp("/proc/self/statm", text, sizeof text)) { /* proc(5): in pages */
        size = strtoull(text, &end, 10) * page;
        resident = strtoull(end, NULL, 10) * page;
    }
    of[0].left = process_rest(of[0].most, size);
    of[1].left = process_rest(of[1].most, resident);
    if (process_slurp("/proc/meminfo", text, sizeof text) &&
        strstr(text, "MemAvailable:"))
        of[2].left =
            process_meminfo(text, "MemAvailable:") + process_meminfo(text, "SwapFree:");
    *all = of[2].most;
    for (size_t i = 0; i < sizeof of / sizeof *of; i++)
        if (of[i].left < least) {
            least = of[i].left;
            *all = of[i].most;
        }
    return least;
}
