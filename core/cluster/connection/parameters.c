/* SPDX-License-Identifier: MIT */
/* https://sqlite.org/lang_expr.html#varparam */
#include "core/cluster/connection/parameters.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/map.h"
#include "core/base/rand.h"
#include "core/db/sql/text.h"

enum { PARAMETERS_MAX = 250000 }; /* SQLITE_MAX_VARIABLE_NUMBER */

struct numbering {
    struct parameters *out;
    size_t capacity;
    struct map seen; /* initialized at the first name */
    bool has_names;
};

static bool parameters_add(struct numbering *n, const struct db_token *t,
                           struct arena *arena)
{
    struct parameters *p = n->out;
    size_t number = p->n + 1;

    if (*t->at != '?') {
        if (!n->has_names) map_init(&n->seen, rand_entropy());
        n->has_names = true;
        if (map_get(&n->seen, t->at, t->len)) return true;
        if (map_put(&n->seen, t->at, t->len, p, NULL)) arena->failed = true;
    } else if (t->len > 1) {
        number = strtoul(t->at + 1, NULL, 10);
    }
    if (number == 0 || number > PARAMETERS_MAX) return false;
    if (number > n->capacity) {
        const char **names = arena_calloc(arena, 2 * number, sizeof *names);

        if (!names) return false;
        for (size_t i = 0; i < p->n; i++) names[i] = p->names[i];
        p->names = names;
        n->capacity = 2 * number;
    }
    if (number > p->n) p->n = number;
    if (t->len > 1 && !p->names[number - 1])
        p->names[number - 1] = arena_strndup(arena, t->at, t->len);
    return true;
}

bool parameters_find(struct parameters *out, const char *sql, const char *end,
                     struct arena *arena)
{
    struct numbering n = {.out = out};
    bool valid = true;

    *out = (struct parameters){0};
    for (struct db_token t; valid && sql_token(&sql, end, &t);)
        if (*t.at == '?' || (t.len > 1 && (*t.at == ':' || *t.at == '@' || *t.at == '$')))
            valid = parameters_add(&n, &t, arena);
    if (n.has_names) map_fini(&n.seen);
    return valid;
}
