/* SPDX-License-Identifier: MIT */
#include "cli/text/leftover.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"

struct object {
    struct sqltext_word type, name;
    bool in_temp; /* its name says so */
};

/* TABLE IF EXISTS temp.t. The name is empty in any other schema. */
static struct object leftover_read_object(const char **at)
{
    struct object o = {.type = sqltext_next(at)};

    if (sqltext_skip(at, "IF")) {
        (void)sqltext_skip(at, "NOT");
        (void)sqltext_skip(at, "EXISTS");
    }
    o.name = sqltext_next(at);
    if (!sqltext_skip(at, ".")) return o;
    o.in_temp = sqltext_is_called(o.name, "temp");
    o.name = sqltext_next(at);
    if (!o.in_temp) o.name.len = 0;
    return o;
}

static bool leftover_is_dropped(struct sqltext_list rest, struct object o)
{
    bool dropped = false;

    for (const char *at; (at = sqltext_pop(&rest));) {
        bool drops = sqltext_skip(&at, "DROP");

        if (sqltext_skip(&at, "ROLLBACK")) return false;
        if (!drops && !sqltext_skip(&at, "ALTER")) continue;
        struct object other = leftover_read_object(&at);

        if (!sqltext_same(other.type, o.type) || !sqltext_same(other.name, o.name))
            continue;
        dropped |= drops;
        if (sqltext_skip(&at, "RENAME") && sqltext_skip(&at, "TO"))
            o.name = sqltext_next(&at);
    }
    return dropped;
}

bool leftover_temp(struct sqltext_list list)
{
    for (const char *at; (at = sqltext_pop(&list));) {
        if (!sqltext_skip(&at, "CREATE")) continue;
        bool is_temp = sqltext_skip(&at, "TEMP") || sqltext_skip(&at, "TEMPORARY");

        if (sqltext_skip(&at, "UNIQUE") || sqltext_skip(&at, "INDEX")) continue;
        (void)sqltext_skip(&at, "VIRTUAL");
        const struct object o = leftover_read_object(&at);

        if ((is_temp || o.in_temp) && !leftover_is_dropped(list, o)) return true;
    }
    return false;
}

static bool leftover_attached(struct sqltext_list list)
{
    size_t attached = 0, detached = 0;

    for (const char *at; (at = sqltext_pop(&list));) {
        attached += sqltext_skip(&at, "ATTACH");
        detached += sqltext_skip(&at, "DETACH");
    }
    return attached > detached;
}

/* Whole statements.  Those that write rows are left out; each other ends with a NUL in *kept. */
static void leftover_keep(struct buf *kept, const char *at, const char *end)
{
    for (const char *next; at < end; at = next) {
        struct sqltext state;

        sqltext_init(&state);
        next = at + sqltext_take(&state, at, (size_t)(end - at));
        if (state.kind == SQLTEXT_WRITES) continue;
        buf_append(kept, at, (size_t)(next - at));
        buf_append_u8(kept, '\0');
    }
}

/* All together, as a ROLLBACK takes back those before it. */
static bool leftover_after(const struct buf *kept)
{
    struct sqltext_list all = {.first = (const char *)kept->data};

    for (size_t i = 0; i < kept->len; i++) all.n += kept->data[i] == '\0';
    return leftover_temp(all) || leftover_attached(all);
}

/* Most files are dumps, which may be large, and need no closer look. */
static bool leftover_is_possible(FILE *f)
{
    char *line = NULL;
    size_t cap = 0;
    bool possible = false;

    while (!possible && getline(&line, &cap, f) >= 0)
        possible = strcasestr(line, "temp") || strcasestr(line, "attach");
    free(line);
    rewind(f);
    return possible;
}

bool leftover_in(FILE *f)
{
    struct sqltext state;
    struct buf text, kept;
    char *line = NULL;
    size_t cap = 0;
    bool left;

    if (!leftover_is_possible(f)) return false;
    sqltext_init(&state);
    buf_init(&text, 0);
    buf_init(&kept, 0);
    for (ssize_t len = 0; len >= 0;) {
        len = getline(&line, &cap, f);
        if (len > 0 && strncmp(sqltext_unmarked(line), ".dbconfig ", 10) == 0)
            continue; /* which the server passes over */
        if (len > 0) {
            sqltext_line(&state, line, (size_t)len);
            buf_append(&text, line, (size_t)len);
            if (sqltext_state(&state) != SQLTEXT_DONE) continue;
        }
        buf_append_u8(&text, '\0');
        if (buf_error(&text)) break;
        leftover_keep(&kept, (char *)text.data, (char *)text.data + text.len - 1);
        buf_clear(&text);
        sqltext_init(&state);
    }
    left = buf_error(&text) || buf_error(&kept) || leftover_after(&kept);
    buf_fini(&kept);
    buf_fini(&text);
    free(line);
    rewind(f);
    return left;
}
