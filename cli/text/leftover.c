/* SPDX-License-Identifier: MIT */
#include "cli/text/leftover.h"

#include <stdlib.h>
#include <string.h>

#include "cli/text/past.h"
#include "cli/text/sqltext.h"
#include "core/base/buf.h"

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
    struct past p;
    size_t n = 0;
    bool left;

    for (size_t i = 0; i < kept->len; i++) n += text[i] == '\0';
    statements = calloc(n + 1, sizeof *statements);
    if (!statements) return true;
    for (size_t i = 0; i < n; text += strlen(text) + 1) statements[i++] = text;
    past_init(&p);
    past_add(&p, statements, n);
    left = past_has_temporary(&p);
    past_fini(&p);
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
        possible = transaction_may_ask(line);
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
