/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commands/status.h"

#include <stdio.h>
#include <stdlib.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commands/status_view.h"
#include "clients/run/pages/copies/directory.h"
#include "clients/run/pages/copies/replica.h"
#include "clients/run/pages/monitor/cluster_checks.h"

enum { EXIT_NO_STANDBY = 1, EXIT_NO_OWNER, EXIT_FAILING, EXIT_WARNING };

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

static bool status_is_alive(const struct status *s, const char *host)
{
    for (size_t i = 0; i < s->standbys.n; i++)
        if (!strcmp(s->standbys.list[i].host, host)) return true;
    return s->has_owner && !strcmp(s->store->app.host, host);
}

static bool status_is_failure(const struct bulletin_problem *problem)
{
    return !strcmp(problem->level, PROBLEM_FAILURE);
}

static int status_compare_problems(const void *left, const void *right)
{
    const struct bulletin_problem *a = left, *b = right;
    int order = status_is_failure(b) - status_is_failure(a);

    if (!order) order = strcmp(a->name, b->name);
    return order ? order : strcmp(a->host, b->host);
}

/* Adds what this process has seen, unless the owner has published it. The owner cannot while the
 * cluster is full, and there may be none, or one of version 1.2. */
static enum err status_add_seen(struct status *s, enum problem problem, struct why *why)
{
    const struct problem_type *type = &problem_types[problem];
    const struct problem_state state = problem_read(problem);
    struct bulletin *all = &s->problems;

    if (!state.is_active || type->scope != SCOPE_SHARED) return ERR_OK;
    for (size_t i = 0; i < all->n; i++)
        if (!strcmp(all->list[i].name, type->name)) return ERR_OK;
    if (!array_reserve(&all->list, &all->capacity, all->n + 1, sizeof *all->list))
        return why_set(why, ERR_NOMEM, "out of memory");
    struct bulletin_problem *p = &all->list[all->n++];

    *p = (struct bulletin_problem){.is_shared = true};
    snprintf(p->name, sizeof p->name, "%s", type->name);
    snprintf(p->level, sizeof p->level, "%s", type->level);
    snprintf(p->detail, sizeof p->detail, "%s", state.detail);
    snprintf(p->advice, sizeof p->advice, "%s", type->advice);
    if (state.is_backdated) p->since = s->now - (int64_t)(state.age_ms / 1000);
    return ERR_OK;
}

static enum err status_read_problems(struct status *s, struct why *why)
{
    struct bulletin *all = &s->problems;
    size_t n = 0;

    if (bulletin_read(&s->store->source, s->store->name, all, why)) return why->code;
    for (size_t i = 0; i < all->n; i++)
        if (status_is_alive(s, all->list[i].host)) all->list[n++] = all->list[i];
    all->n = n;
    for (enum problem p = 0; p < PROBLEMS; p++)
        if (status_add_seen(s, p, why)) return why->code;
    if (all->n) qsort(all->list, all->n, sizeof *all->list, status_compare_problems);
    return ERR_OK;
}

static enum err status_read_launchers(struct status *s, struct why *why)
{
    const struct store *store = s->store;
    const struct store_app *app = &store->app;

    /* Renewals have the voters' time, but a read has the leader's. */
    if (!(s->now = cluster_check_health(&store->source)))
        s->now = app->renewed_at + app->idle_s;
    s->has_owner = store_is_leased(app, s->now);
    if (roster_read(&store->source, store->name, &s->standbys, why)) return why->code;
    roster_expire(&s->standbys, s->now);
    if (succession_read_history(&store->source, store->name, &s->history, why))
        return why->code;
    problem_clear(PROBLEM_FREQUENT_TAKEOVERS); /* of another application */
    cluster_check_history(&s->history, s->now);
    if (app->lease_ms) problem_backdate(PROBLEM_CLUSTER_FULL, s->now - app->renewed_at);
    return status_read_problems(s, why);
}

/* A bit for each exit status that applies. */
static unsigned status_find_trouble(const struct status *s)
{
    unsigned trouble = 1U << EXIT_NO_STANDBY;

    for (size_t i = 0; i < s->standbys.n; i++)
        if (s->standbys.list[i].is_ready) trouble = 0;
    if (!s->has_owner) trouble |= 1U << EXIT_NO_OWNER;
    for (size_t i = 0; i < s->problems.n; i++)
        trouble |=
            1U << (status_is_failure(&s->problems.list[i]) ? EXIT_FAILING : EXIT_WARNING);
    return trouble;
}

/* `json` is NULL for text. */
static enum err status_print_one(struct store *store, struct buf *json, unsigned *trouble,
                                 struct why *why)
{
    struct status s = {.store = store};
    enum err e = store->source.backup ? ERR_OK : status_read_launchers(&s, why);

    for (size_t i = 0; !e && i < store->n_files; i++)
        if (store_is_directory(&store->files[i])) e = status_count_entries(&s, i, why);
    *trouble |= status_find_trouble(&s);
    if (!e && json) status_put_json(&s, json);
    if (!e && !json) status_print_text(&s);
    free(s.standbys.list);
    free(s.problems.list);
    return e;
}

static enum err status_print_all(const struct batch_source *source, struct buf *json,
                                 unsigned *trouble, struct why *why)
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
    if (names.n == 0) *trouble = 1U << EXIT_NO_OWNER;
    free(names.list);
    return e;
}

static int status_choose_exit(const struct pages_options *options, unsigned trouble)
{
    static const int WORST_FIRST[] = {EXIT_NO_OWNER, EXIT_FAILING, EXIT_NO_STANDBY};

    for (size_t i = 0; options->check && i < sizeof WORST_FIRST / sizeof *WORST_FIRST;
         i++)
        if (trouble & 1U << WORST_FIRST[i]) return WORST_FIRST[i];
    return options->strict && trouble ? EXIT_WARNING : 0;
}

enum err status_print(struct store *store, const struct pages_options *options,
                      int *exit_status, struct why *why)
{
    struct buf text = {0}, *json = options->json ? &text : NULL;
    unsigned trouble = 0;

    problem_mute_all();
    enum err e = *store->name ? status_print_one(store, json, &trouble, why)
                              : status_print_all(&store->source, json, &trouble, why);

    if (!e && buf_error(&text)) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e && json)
        printf("{\"applications\": [%.*s]}\n", (int)text.len,
               text.len ? (char *)text.data : "");
    buf_fini(&text);
    *exit_status = status_choose_exit(options, trouble);
    return e;
}
