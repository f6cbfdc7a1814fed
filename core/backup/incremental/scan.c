/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/scan.h"

#include <string.h>

struct scan_merge {
    struct catalog *catalog;
    size_t known; /* links before the merge, which are sorted */
    size_t listed;
    char directory[STORE_NAME_MAX + 1];
};

static enum err scan_merge_object(void *arg, const struct store_object *o,
                                  struct why *why)
{
    struct scan_merge *m = arg;
    const struct catalog sorted = {.links = m->catalog->links, .n = m->known};
    struct link l, *known;

    m->listed++;
    if (!link_parse(&l, o->name + strlen(m->directory))) return ERR_OK;
    l.size = o->size;
    known = catalog_search(&sorted, &l);
    if (!known) return catalog_add(m->catalog, &l, why);
    known->unlisted = false;
    return ERR_OK;
}

enum err scan_page(struct scan *scan, struct catalog *c, struct store *s,
                   const char *name, struct why *why)
{
    struct scan_merge m = {.catalog = c, .known = c->n};
    bool changed;
    enum err e;

    if (!scan->running) {
        scan->cursor = (struct store_cursor){0};
        for (size_t i = 0; i < c->n; i++) c->links[i].unlisted = true;
    }
    catalog_path(m.directory, name, NULL);
    e = store_list_page(s, m.directory, &scan->cursor,
                        &(struct store_lister){scan_merge_object, &m}, why);
    scan->running = !e && !scan->cursor.done;
    scan->listed = m.listed;
    changed = c->n > m.known;
    for (size_t i = 0; !e && scan->cursor.done && i < m.known; i++)
        if (c->links[i].unlisted) changed = c->links[i].removed = true;
    if (changed) catalog_forget_removed(c);
    return e;
}

enum err scan_look_up(struct catalog *c, struct store *s, const char *name,
                      const struct link *l, struct why *why)
{
    struct scan_merge m = {.catalog = c, .known = c->n};
    char path[STORE_NAME_MAX + 1];
    enum err e;

    catalog_path(m.directory, name, NULL);
    catalog_path(path, name, l);
    e = store_list(s, path, "", &(struct store_lister){scan_merge_object, &m}, why);
    if (c->n > m.known) catalog_judge(c);
    return e;
}
