/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commands/status.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "clients/run/common/escape.h"
#include "clients/run/pages/copies/directory.h"
#include "clients/run/pages/copies/replica.h"
#include "clients/run/pages/cluster/roster.h"
#include "clients/run/pages/cluster/tally.h"
#include "core/base/logger.h"

enum { EXIT_NO_STANDBY = 1, EXIT_NO_OWNER, ESCAPED_BYTES = 4 * STORE_NAME_MAX + 1 };

struct status {
    struct store *store;
    struct roster standbys;
    struct tally set_aside;
    /* Of the directory. */
    uint64_t n_files, file_bytes, max_bytes, n_databases, database_bytes;
};

static enum err status_count_entries(struct status *s, size_t row, struct why *why)
{
    struct pages_options options = {.n_paths = 0};
    struct directory d;
    enum err e = directory_open(&d, &options, row, why);

    if (!e) e = directory_restart(&d, why);
    while (!e && d.state == DIRECTORY_BEHIND && s->store->files[row].version)
        e = replica_fetch(s->store, NULL, 0, &d, why);
    for (const struct entry *entry = NULL; (entry = entry_next(&d.entries, entry));) {
        s->n_files += entry->data.type == ENTRY_FILE || entry->data.type == ENTRY_LINK;
        s->n_databases += entry->data.type == ENTRY_DATABASE;
        if (entry->data.type == ENTRY_DATABASE) s->database_bytes += entry->data.size;
    }
    s->file_bytes = d.entries.file_bytes;
    s->max_bytes = directory_stored_limit(&d);
    directory_close(&d);
    return e;
}

static bool status_has_owner(const struct store *store)
{
    const struct store_app *app = &store->app;

    return app->lease_ms && !store->source.backup &&
           app->idle_s * 1000 <= app->lease_ms + 1000;
}

static uint64_t status_bytes(const struct store_file *file)
{
    return (uint64_t)file->content.pages * file->content.page_size;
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

static void status_print_text(const struct status *s)
{
    const struct store *store = s->store;
    char name[ESCAPED_BYTES], host[ESCAPED_BYTES];

    escape_text(host, sizeof host, store->app.host);
    printf("%s: ", escape_text(name, sizeof name, store->name));
    if (status_has_owner(store))
        printf("owned by %s\n", host);
    else if (!store->app.lease_ms || store->source.backup)
        printf("no owner; last on %s\n", host);
    else
        printf("no owner; the lease of %s was last renewed %" PRId64 " s ago\n", host,
               store->app.idle_s);
    for (size_t i = 0; i < store->n_files; i++) status_print_file(s, &store->files[i]);
    for (size_t i = 0; i < s->standbys.n; i++) {
        const struct roster_standby *standby = &s->standbys.list[i];

        printf("  standby on %s: ", escape_text(host, sizeof host, standby->host));
        if (standby->lag_ms < 0)
            printf("downloading");
        else
            printf("%.1f s behind", (double)standby->lag_ms / 1000);
        puts(standby->has_failed ? "; its program failed the health check" : "");
    }
    for (size_t i = 0; i < s->set_aside.n; i++) {
        const struct tally_host *each = &s->set_aside.list[i];

        printf("  set aside on %s: %" PRId64 " files, %" PRId64 " bytes, from %s\n",
               escape_text(host, sizeof host, each->host), each->files, each->bytes,
               escape_text(name, sizeof name, each->path));
    }
}

static void status_put_string(struct buf *out, const char *before, const char *text)
{
    buf_append_str(out, before);
    if (text)
        logger_put_json(out, text, strlen(text));
    else
        buf_append_str(out, "null");
}

static const char *status_boolean(bool value)
{
    return value ? "true" : "false";
}

static void status_put_set_aside(const struct tally *tally, struct buf *out)
{
    for (size_t i = 0; i < tally->n; i++) {
        status_put_string(out, i ? ", {\"host\": " : ", \"set_aside\": [{\"host\": ",
                          tally->list[i].host);
        status_put_string(out, ", \"path\": ", tally->list[i].path);
        buf_printf(out, ", \"files\": %" PRId64 ", \"bytes\": %" PRId64 "}%s",
                   tally->list[i].files, tally->list[i].bytes,
                   i + 1 < tally->n ? "" : "]");
    }
}

static void status_put_json(const struct status *s, struct buf *out)
{
    const struct store *store = s->store;
    const char *separator = "";
    bool has_directory = false;

    status_put_string(out, "{\"name\": ", store->name);
    status_put_string(out,
                      ", \"owner\": ", status_has_owner(store) ? store->app.host : NULL);
    status_put_set_aside(&s->set_aside, out);
    buf_append_str(out, ", \"standbys\": [");
    for (size_t i = 0; i < s->standbys.n; i++) {
        const struct roster_standby *standby = &s->standbys.list[i];

        status_put_string(out, i ? ", {\"host\": " : "{\"host\": ", standby->host);
        if (standby->lag_ms < 0)
            buf_append_str(out, ", \"lag_seconds\": null");
        else
            buf_printf(out, ", \"lag_seconds\": %.3f", (double)standby->lag_ms / 1000);
        buf_printf(out, ", \"ready\": %s, \"failed_health_check\": %s}",
                   status_boolean(standby->is_ready),
                   status_boolean(standby->has_failed));
    }
    buf_append_str(out, "], \"files\": [");
    for (const struct store_file *f = store->files; f < store->files + store->n_files;
         f++) {
        has_directory |= store_is_directory(f) && f->version;
        if (store_is_directory(f)) continue;
        buf_append_str(out, separator);
        separator = ", ";
        status_put_string(out, "{\"name\": ", f->name);
        buf_printf(out, ", \"bytes\": %" PRIu64 ", \"version\": %" PRId64 "}",
                   status_bytes(f), f->version);
    }
    if (has_directory)
        buf_printf(out,
                   "], \"directory\": {\"files\": %" PRIu64 ", \"file_bytes\": %" PRIu64
                   ", \"max_bytes\": %" PRIu64 ", \"databases\": %" PRIu64
                   ", \"database_bytes\": %" PRIu64 "}}",
                   s->n_files, s->file_bytes, s->max_bytes, s->n_databases,
                   s->database_bytes);
    else
        buf_append_str(out, "], \"directory\": null}");
}

/* `json` is NULL for text. Raises *trouble. */
static enum err status_print_one(struct store *store, struct buf *json, int *trouble,
                                 struct why *why)
{
    struct status s = {.store = store};
    enum err e = store->source.backup
                     ? ERR_OK
                     : roster_read(&store->source, store->name, &s.standbys, why);
    int found = status_has_owner(store) ? EXIT_NO_STANDBY : EXIT_NO_OWNER;

    if (!e && !store->source.backup)
        e = tally_read(&store->source, store->name, &s.set_aside, why);
    for (size_t i = 0; !e && i < store->n_files; i++)
        if (store_is_directory(&store->files[i])) e = status_count_entries(&s, i, why);
    for (size_t i = 0; found == EXIT_NO_STANDBY && i < s.standbys.n; i++)
        if (s.standbys.list[i].is_ready) found = 0;
    if (found > *trouble) *trouble = found;
    if (!e && json) status_put_json(&s, json);
    if (!e && !json) status_print_text(&s);
    free(s.standbys.list);
    free(s.set_aside.list);
    return e;
}

static enum err status_print_all(const struct batch_source *source, struct buf *json,
                                 int *trouble, struct why *why)
{
    struct catalog catalog = {0};
    struct catalog_names names = {0};
    enum err e = catalog_read(source, &catalog, why);

    if (!e && catalog.has_pages) e = catalog_list_apps(source, NULL, &names, why);
    for (size_t i = 0; !e && i < names.n; i++) {
        struct store store = {.source = *source};

        memcpy(store.name, names.list[i], sizeof store.name);
        if (json && i > 0) buf_append_str(json, ", ");
        if (!(e = store_read(&store, why)))
            e = status_print_one(&store, json, trouble, why);
        free(store.files);
    }
    if (!e && names.n == 0 && !json) puts("no applications");
    if (names.n == 0) *trouble = EXIT_NO_OWNER;
    free(names.list);
    return e;
}

enum err status_print(struct store *store, const struct pages_options *options,
                      int *exit_status, struct why *why)
{
    struct buf text = {0}, *json = options->json ? &text : NULL;
    int trouble = 0;
    enum err e = *store->name ? status_print_one(store, json, &trouble, why)
                              : status_print_all(&store->source, json, &trouble, why);

    if (!e && buf_error(&text)) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e && json)
        printf("{\"applications\": [%.*s]}\n", (int)text.len,
               text.len ? (char *)text.data : "");
    buf_fini(&text);
    *exit_status = options->check ? trouble : 0;
    return e;
}
