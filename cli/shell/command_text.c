/* SPDX-License-Identifier: MIT */
/*
 * The words of a command, and commands whose arguments are literal text: .print and .separator.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/shell/commands.h"
#include "cli/shell/session.h"
#include "cli/text/shown.h"

char *commands_word(char **arg)
{
    char *word = *arg + strspn(*arg, " \t"), *end;

    if (*word == '"' || *word == '\'') {
        end = strchr(word + 1, *word);
        if (end) word++;
    } else {
        end = NULL;
    }
    if (!end) end = word + strcspn(word, " \t");
    *arg = end + (*end != '\0');
    *end = '\0';
    return word;
}

/* Split off the next word in place, or return NULL at the end. Backslash escapes are
 * resolved except inside single quotes. */
static const char *command_text_word(char **rest)
{
    static const char ESCAPES[] = "tnr\\\"'", BYTES[] = "\t\n\r\\\"'";
    char *in = *rest + strspn(*rest, " \t"), *word = in, *out = in;
    const char *ends = " \t";

    if (!*in) return NULL;
    if (*in == '"' || *in == '\'') ends = *in++ == '"' ? "\"" : "'";
    for (; !strchr(ends, *in); in++, out++) {
        const char *escape =
            *in == '\\' && in[1] && *ends != '\'' ? strchr(ESCAPES, in[1]) : NULL;

        *out = *in;
        if (!escape) continue;
        *out = BYTES[escape - ESCAPES];
        in++;
    }
    *rest = in + (*in != '\0');
    *out = '\0';
    return word;
}

void command_print(struct session *s, const char *arg)
{
    char *copy = strdup(arg), *rest = copy;

    if (!copy) {
        session_fail(s, "out of memory");
        return;
    }
    /* The words are joined in place: none grows, and each had a byte that ended it. */
    size_t len = 0;
    bool first = true;

    for (const char *word; (word = command_text_word(&rest)); first = false) {
        size_t n = strlen(word);

        if (!first) copy[len++] = ' ';
        memmove(copy + len, word, n + 1);
        len += n;
    }
    shown_put(s->output, copy, len);
    putc('\n', s->output);
    free(copy);
}

void command_separator(struct session *s, const char *arg)
{
    struct render_style *style = &s->style;
    char *copy = strdup(arg), *rest = copy;
    const char *column = copy ? command_text_word(&rest) : NULL;
    const char *row = column ? command_text_word(&rest) : NULL;

    if (!column || command_text_word(&rest) || strlen(column) >= RENDER_SEPARATOR_MAX ||
        (row && strlen(row) >= RENDER_SEPARATOR_MAX)) {
        session_fail(s, "usage: .separator COLUMN [ROW], each shorter than %d bytes",
                     RENDER_SEPARATOR_MAX);
    } else {
        style->has_separator = true;
        memcpy(style->separator, column, strlen(column) + 1);
        if (row) memcpy(style->row_separator, row, strlen(row) + 1);
        /* A script that chooses no mode expects sqlite3's default. */
        if (!s->mode_chosen) style->mode = RENDER_LIST;
    }
    free(copy);
}
