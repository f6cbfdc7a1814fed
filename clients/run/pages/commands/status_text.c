/* SPDX-License-Identifier: MIT */
#include <inttypes.h>
#include <stdio.h>

#include "clients/run/common/escape.h"
#include "clients/run/pages/commands/status_view.h"
#include "core/base/text.h"

enum { ESCAPED_BYTES = 4 * PROBLEM_DETAIL_MAX + 1 };

static void status_print_escaped(const char *before, const char *text)
{
    char escaped[ESCAPED_BYTES];

    printf("%s%s", before, escape_text(escaped, sizeof escaped, text));
}

static void status_print_time(const char *before, int64_t seconds)
{
    char text[TEXT_TIME_MAX];

    text_time(text, (uint64_t)seconds * 1000000000);
    printf("%s%s", before, text);
}

static void status_print_file(const struct status *s, const struct store_file *f)
{
    char name[ESCAPED_BYTES];

    printf("  %s: ",
           escape_text(name, sizeof name, store_is_directory(f) ? "directory" : f->name));
    if (!f->version) {
        puts(f->importing ? "import not finished" : "no data");
        return;
    }
    if (store_is_directory(f))
        printf("%" PRIu64 " files, %" PRIu64 " bytes, limit %" PRIu64 " bytes; %" PRIu64
               " databases, %" PRIu64 " bytes; ",
               s->n_files, s->file_bytes, s->max_bytes, s->n_databases,
               s->database_bytes);
    else
        printf("%" PRIu64 " bytes, ", status_bytes(f));
    printf("version %" PRId64 ", checksum %016" PRIx64 "%016" PRIx64 "\n", f->version,
           f->content.checksum.words[0], f->content.checksum.words[1]);
}

static void status_print_standby(const struct roster_standby *standby)
{
    status_print_escaped("  standby on ", standby->host);
    if (standby->lag_ms < 0)
        printf(standby->is_full ? ": its disk is full" : ": downloading");
    else
        printf(": %.1f s behind", (double)standby->lag_ms / 1000);
    if (standby->priority) printf("; priority %" PRId64, standby->priority);
    puts(standby->has_failed ? "; its program failed the health check" : "");
}

static void status_print_problem(const struct bulletin_problem *problem)
{
    status_print_escaped("  ", problem->level);
    status_print_escaped(" ", problem->name);
    if (!problem->is_shared) status_print_escaped(" on ", problem->host);
    if (problem->since) status_print_time(", since ", problem->since);
    status_print_escaped("\n    ", problem->detail);
    status_print_escaped("\n    to do: ", problem->advice);
    puts("");
}

static void status_print_history(const struct succession_history *history)
{
    if (history->n)
        printf("  latest owners, of %" PRId64 " in all:\n", history->n_owners);
    for (size_t i = history->n; i-- > 0;) {
        const struct succession_owner *owner = &history->list[i];

        status_print_time("    ", owner->at);
        status_print_escaped(" ", owner->host);
        status_print_escaped(": ", owner->cause.reason);
        printf(" (%s, %.1f s without an owner)\n",
               owner->cause.is_planned ? "planned" : "unplanned",
               (double)owner->down_ms / 1000);
    }
}

void status_print_text(const struct status *s)
{
    const struct store *store = s->store;
    char name[ESCAPED_BYTES], host[ESCAPED_BYTES];

    escape_text(host, sizeof host, store->app.host);
    printf("%s: ", escape_text(name, sizeof name, store->name));
    if (s->has_owner)
        printf("owned by %s\n", host);
    else if (!store->app.lease_ms || store->source.backup)
        printf("no owner; last on %s\n", host);
    else
        printf("no owner; the lease of %s was last renewed %" PRId64 " s ago\n", host,
               s->now - store->app.renewed_at);
    for (size_t i = 0; i < store->n_files; i++) status_print_file(s, &store->files[i]);
    for (size_t i = 0; i < s->standbys.n; i++) status_print_standby(&s->standbys.list[i]);
    for (size_t i = 0; i < s->problems.n; i++) status_print_problem(&s->problems.list[i]);
    status_print_history(&s->history);
}
