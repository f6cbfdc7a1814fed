/* SPDX-License-Identifier: MIT */
#include "cli/text/leftover.h"

#include <stdlib.h>
#include <string.h>

#include "cli/text/sqltext.h"
#include "core/base/buf.h"

struct object {
    struct sqltext_word type, name;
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
    bool temp = sqltext_is_called(o.name, "temp");

    o.name = sqltext_next(at);
    if (!temp) o.name.len = 0;
    return o;
}

static bool leftover_is_dropped(const struct transaction *t, size_t from, struct object o)
{
    bool dropped = false;

    for (size_t i = from; i < t->n; i++) {
        const char *at = t->statements[i];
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

bool leftover_temp(const struct transaction *t)
{
    for (size_t i = 0; i < t->n; i++) {
        const char *at = t->statements[i];

        if (!transaction_makes_temporary(at) || !sqltext_skip(&at, "CREATE")) continue;
        if (sqltext_skip(&at, "UNIQUE") || sqltext_skip(&at, "INDEX")) continue;
        (void)(sqltext_skip(&at, "TEMP") || sqltext_skip(&at, "TEMPORARY") ||
               sqltext_skip(&at, "VIRTUAL"));
        if (!leftover_is_dropped(t, i + 1, leftover_read_object(&at))) return true;
    }
    return false;
}

bool leftover_attached(const struct transaction *t)
{
    size_t attached = 0, detached = t->n_detached;

    for (size_t i = 0; i < t->n; i++) {
        const char *at = t->statements[i];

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
    char *text = (char *)kept->data, **statements;
    size_t n = 0;
    bool left;

    for (size_t i = 0; i < kept->len; i++) n += text[i] == '\0';
    statements = calloc(n + 1, sizeof *statements);
    if (!statements) return true;
    for (size_t i = 0; i < n; text += strlen(text) + 1) statements[i++] = text;
    const struct transaction all = {.statements = statements, .n = n};

    left = leftover_temp(&all) || leftover_attached(&all);
    free(statements);
    return left;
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
