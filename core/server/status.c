/* SPDX-License-Identifier: MIT */
#include "core/server/status.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/process.h"
#include "core/server/otlp.h"
#include "core/backup/jobs/restorer.h"
#include "core/backup/jobs/uploader.h"
#include "core/cluster/discovery/discover.h"
#include "core/server/extensions.h"
#include "core/server/options.h"
#include "core/server/about.h"
#include "gateway/cdc/cdc.h"

void status_init(struct status_source *s)
{
    s->started_wall_ns = clock_wall_ns(clock_real());
    s->started_mono_ns = clock_mono_ns(clock_real());
    atomic_init(&s->open, false);
}

static void status_add_build(struct doc *root)
{
    struct doc *d = doc_add_object(root, "build");

    doc_add_text(d, "build_time",
                 "unknown"); /* so that equal sources give equal binaries */
    doc_add_text(d, "commit", about_commit());
    doc_add_text(d, "compiler_command", ABOUT_COMPILER);
    doc_add_text(d, "compiler_toolchain", ABOUT_COMPILER);
    doc_add_text(d, "version", about_version());
}

static void status_add_node(const struct status_source *s, struct doc *root)
{
    struct doc *d = doc_add_object(root, "node");

    doc_add_time(d, "current_time", clock_wall_ns(clock_real()));
    doc_add_time(d, "start_time", s->started_wall_ns);
    doc_add_duration(d, "uptime",
                     (int64_t)(clock_mono_ns(clock_real()) - s->started_mono_ns));
}

static void status_add_os(struct doc *root)
{
    struct doc *d = doc_add_object(root, "os");
    char text[4096];
    ssize_t n = readlink("/proc/self/exe", text, sizeof text);

    doc_add_textn(d, "executable", text, n < 0 ? 0 : (size_t)n);
    if (gethostname(text, sizeof text) != 0) *text = '\0';
    doc_add_text(d, "hostname", text);
    doc_add_int(d, "page_size", sysconf(_SC_PAGESIZE));
    doc_add_int(d, "pid", getpid());
    doc_add_int(d, "ppid", getppid());
}

static int status_count_threads(void)
{
    DIR *dir = opendir("/proc/self/task");
    int n = 0;

    if (!dir) return 0;
    for (struct dirent *e; (e = readdir(dir));)
        if (*e->d_name != '.') n++;
    closedir(dir);
    return n;
}

static void status_add_runtime(struct doc *root)
{
    struct doc *d = doc_add_object(root, "runtime");

    doc_add_text(d, "GOARCH", about_architecture());
    doc_add_int(d, "GOMAXPROCS", process_cores());
    doc_add_text(d, "GOOS", "linux");
    doc_add_bool(d, "kubernetes_hint", getenv("KUBERNETES_SERVICE_HOST") != NULL);
    doc_add_int(d, "num_cpu", process_visible_cores());
    doc_add_int(d, "num_goroutine", status_count_threads());
    doc_add_text(d, "version", about_toolchain());
}

static void status_add_extensions(const struct extensions *x, struct doc *root)
{
    struct doc *d = doc_add_object(root, "extensions"), *names;

    doc_add_text(d, "dir", x->dir ? x->dir : "");
    names = doc_add_array(d, "names");
    for (size_t i = 0; i < x->n; i++) {
        const char *slash = strrchr(x->paths[i], '/');

        doc_add_text(names, NULL, slash ? slash + 1 : x->paths[i]);
    }
}

/* --- network interfaces ----------------------------------------------------------- */

static unsigned status_prefix_bits(const void *mask, size_t len)
{
    const unsigned char *p = mask;
    unsigned n = 0;

    for (size_t i = 0; i < len; i++) n += (unsigned)__builtin_popcount(p[i]);
    return n;
}

static void status_add_address(struct doc *list, const struct ifaddrs *a)
{
    char host[INET6_ADDRSTRLEN];
    const void *addr, *mask;
    size_t len;

    if (a->ifa_addr->sa_family == AF_INET) {
        addr = &((const struct sockaddr_in *)(const void *)a->ifa_addr)->sin_addr;
        mask = &((const struct sockaddr_in *)(const void *)a->ifa_netmask)->sin_addr;
        len = 4;
    } else {
        addr = &((const struct sockaddr_in6 *)(const void *)a->ifa_addr)->sin6_addr;
        mask = &((const struct sockaddr_in6 *)(const void *)a->ifa_netmask)->sin6_addr;
        len = 16;
    }
    if (!inet_ntop(a->ifa_addr->sa_family, addr, host, sizeof host)) return;
    doc_addf(doc_add_object(list, NULL), "address", "%s/%u", host,
             status_prefix_bits(mask, len));
}

static bool status_is_ip(const struct ifaddrs *a)
{
    return a->ifa_addr && a->ifa_netmask &&
           (a->ifa_addr->sa_family == AF_INET || a->ifa_addr->sa_family == AF_INET6);
}

/* Each interface has one entry of the link layer. */
static void status_add_interface(struct doc *all, const struct ifaddrs *list,
                                 const struct ifaddrs *link)
{
    const struct sockaddr_ll *ll =
        (const struct sockaddr_ll *)(const void *)link->ifa_addr;
    struct doc *d = doc_add_object(all, link->ifa_name), *addresses = NULL;
    char text[64] = "";
    size_t n = 0;

    for (const struct ifaddrs *a = list; a; a = a->ifa_next) {
        if (!status_is_ip(a) || strcmp(a->ifa_name, link->ifa_name) != 0) continue;
        if (!addresses) addresses = doc_add_array(d, "addresses");
        status_add_address(addresses, a);
    }
    if (!addresses) doc_add_null(d, "addresses");
    snprintf(text, sizeof text, "%s%s%s", link->ifa_flags & IFF_UP ? "|up" : "",
             link->ifa_flags & IFF_BROADCAST ? "|broadcast" : "",
             link->ifa_flags & IFF_RUNNING ? "|running" : "");
    doc_add_text(d, "flags", *text ? text + 1 : text);
    *text = '\0';
    if (!(link->ifa_flags & IFF_LOOPBACK))
        for (size_t i = 0; i < ll->sll_halen && i < sizeof ll->sll_addr; i++)
            n += (size_t)snprintf(text + n, sizeof text - n, "%s%02x", i ? ":" : "",
                                  ll->sll_addr[i]);
    doc_add_text(d, "hardware_address", text);
}

static void status_add_network(struct doc *root)
{
    struct doc *all = doc_add_object(doc_add_object(root, "network"), "interfaces");
    struct ifaddrs *list;

    if (getifaddrs(&list) != 0) return;
    for (const struct ifaddrs *a = list; a; a = a->ifa_next)
        if (a->ifa_addr && a->ifa_addr->sa_family == AF_PACKET)
            status_add_interface(all, list, a);
    freeifaddrs(list);
}

/* ---------------------------------------------------------------------------------- */

void status_add(void *source, struct doc *root)
{
    struct status_source *s = source;
    struct doc *d;

    status_add_build(root);
    status_add_node(s, root);
    status_add_os(root);
    status_add_runtime(root);
    uploader_status(s->uploader, root, doc_get(root, "figures"));
    restorer_status(s->restorer, root, doc_get(root, "figures"));
    discover_status(s->discover, root);
    otlp_status(s->otlp, root);
    cdc_status(s->cdc, root);
    certificates_status(&s->certificates, root);
    if (!atomic_load(&s->open)) return;
    if (*s->upgrade_warning)
        doc_add_text(doc_add_object(root, "upgrade"), "warning", s->upgrade_warning);
    d = doc_add_object(root, "cluster");
    doc_add_text(d, "addr", s->opt->raft_adv_addr);
    doc_add_text(d, "api_addr", s->opt->http_adv_addr);
    doc_add_text(d, "https", *s->opt->http_cert ? "true" : "false");
    status_add_extensions(s->extensions, root);
    d = doc_add_object(root, "mux");
    doc_add_text(d, "addr", s->raft_bound);
    doc_add_text(d, "handlers", "3"); /* Raft, calls, bulk */
    doc_add_duration(d, "timeout", s->opt->cluster_connect_timeout_ns);
    doc_add_text(d, "tls", *s->opt->node_cert ? "enabled" : "disabled");
    status_add_network(root);
}
