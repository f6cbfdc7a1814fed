/* SPDX-License-Identifier: MIT */
#include "cli/text/leftover.h"

#include <stdlib.h>

#include "cli/text/past.h"
#include "cli/text/sqltext.h"
#include "core/base/buf.h"

/* Whole statements, which are written to. */
static void leftover_follow(struct past *p, char *at, char *end)
{
    for (char *next; at < end; at = next) {
        struct sqltext state;
        char behind;

        sqltext_init(&state);
        next = at + sqltext_take(&state, at, (size_t)(end - at));
        behind = *next;
        *next = '\0';
        if (state.kind != SQLTEXT_WRITES) past_add(p, &at, 1);
        *next = behind;
    }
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
    struct buf text;
    struct past p;
    char *line = NULL;
    size_t cap = 0;
    bool left;

    if (!leftover_is_possible(f)) return false;
    sqltext_init(&state);
    buf_init(&text, 0);
    past_init(&p);
    for (ssize_t len = 0; len >= 0;) {
        len = getline(&line, &cap, f);
        if (len > 0) {
            sqltext_line(&state, line, (size_t)len);
            buf_append(&text, line, (size_t)len);
            if (sqltext_state(&state) != SQLTEXT_DONE) continue;
        }
        buf_append_u8(&text, '\0');
        if (buf_error(&text)) break;
        leftover_follow(&p, (char *)text.data, (char *)text.data + text.len - 1);
        buf_clear(&text);
        sqltext_init(&state);
    }
    left = buf_error(&text) || past_has_temporary(&p);
    past_fini(&p);
    buf_fini(&text);
    free(line);
    rewind(f);
    return left;
}
