/* SPDX-License-Identifier: MIT */
#include "cli/text/newlines.h"

#include <stdlib.h>
#include <string.h>

#include "cli/text/sqltext.h"

/* Scan a line, unless it is a shell command. Returns true if it ends inside quotes. */
static bool newlines_scan(struct sqltext *state, const char *line, size_t len)
{
    const char *first = sqltext_unmarked(line);

    first += strspn(first, " \t");
    if (sqltext_state(state) == SQLTEXT_OPEN || (*first != '.' && *first != '#'))
        sqltext_line(state, line, len);
    return state->inside && state->inside != '*';
}

bool newlines_cr_is_data(FILE *script)
{
    struct sqltext state;
    bool is_data = false, first = true;
    char *line = NULL;
    size_t capacity = 0;

    sqltext_init(&state);
    while (!is_data) {
        ssize_t len = getline(&line, &capacity, script);

        if (len <= 0 || line[len - 1] != '\n') break;
        bool quoted = newlines_scan(&state, line, (size_t)len);
        bool ended = sqltext_state(&state) == SQLTEXT_DONE;

        is_data = (len == 1 || line[len - 2] != '\r') && (quoted || (first && ended));
        first = first && !ended;
    }
    free(line);
    return is_data;
}

void newlines_convert_cr(char *script)
{
    struct sqltext state;

    sqltext_init(&state);
    for (char *end = strchr(script, '\r'); end; end = strchr(script, '\r')) {
        if (!newlines_scan(&state, script, (size_t)(end - script))) *end = '\n';
        script = end + 1;
    }
}

bool newlines_comment_hides_text(const char *line)
{
    const char *tail = line; /* what follows the last token */

    if (!strchr(line, '\r') || !strstr(line, "--")) return false;
    while (sqltext_next(&line).len > 0) tail = line;
    tail = strstr(tail, "--");
    if (tail) tail = strchr(tail, '\r');
    return tail && tail[strspn(tail, " \t\r\n")];
}
