/* SPDX-License-Identifier: MIT */
#include "cli/shell/complete.h"

#include <ctype.h>
#include <string.h>

#include "cli/client/names.h"
#include "cli/shell/commands.h"
#include "cli/text/sqltext.h"
#include "cli/text/vocabulary.h"

static const char *complete_last_name(const char *line)
{
    const char *at = line + strlen(line);

    while (at > line && (isalnum((unsigned char)at[-1]) || at[-1] == '_' ||
                         (unsigned char)at[-1] >= 0x80))
        at--;
    return at;
}

static void complete_from(struct choice *c, const char *const *words, size_t skip)
{
    for (; *words; words++) choice_offer(c, *words + skip, strlen(*words + skip));
}

/* In the case in which the last letter was typed. */
static void complete_from_list(struct choice *c, const char *list, const char *between)
{
    bool capitals = false;
    char word[32];

    for (const char *at = c->typed; *at; at++)
        if (isalpha((unsigned char)*at)) capitals = isupper((unsigned char)*at);
    for (size_t len; *(list += strspn(list, between)); list += len) {
        len = strcspn(list, between);
        if (len > sizeof word) continue;
        for (size_t i = 0; i < len; i++)
            word[i] = (char)(capitals ? toupper(list[i]) : tolower(list[i]));
        choice_offer(c, word, len);
    }
}

/* Does a name have to stand there, so that the words of SQL would only be in its way? */
static bool complete_wants_name(const char *line, const char *word)
{
    static const char *const BEFORE[] = {"FROM", "JOIN", "INTO", "UPDATE", "TABLE", "."};
    struct sqltext_word last = {line, 0}, next;

    while ((next = sqltext_next(&line)).len > 0 && next.at < word) last = next;
    for (size_t i = 0; i < sizeof BEFORE / sizeof *BEFORE; i++)
        if (sqltext_is(last.at, last.len, BEFORE[i])) return true;
    return false;
}

static void complete_sql(struct choice *c, const char *line, struct names *names)
{
    c->typed = complete_last_name(line);
    if (*c->typed == '\0') return;
    complete_from(c, names_ask(names), 0);
    if (c->n > 0 && complete_wants_name(line, c->typed)) return;
    complete_from_list(c, VOCABULARY_KEYWORDS, " ");
    complete_from_list(c, VOCABULARY_FUNCTIONS, " ");
}

/* The last of the arguments, behind its quote if that is open.  *n: so many come before it,
 * without options and their values, and "main". */
static const char *complete_last_argument(const char *at, size_t *n)
{
    for (bool is_value = false;;) {
        at += strspn(at, " \t");
        bool quoted = *at == '"' || *at == '\'';
        const char *end = quoted ? strchr(at + 1, *at) : strpbrk(at, " \t");

        if (!end) return at + quoted;
        *n += !is_value && *at != '-' && strncmp(at, "main ", 5) != 0;
        is_value = strncmp(at, "--skip ", 7) == 0 || strncmp(at, "--colsep ", 9) == 0;
        at = end + 1;
    }
}

static void complete_argument(struct choice *c, const char *line, struct names *names)
{
    const char *syntax = commands_syntax(line);
    size_t n = 0;
    const char *word = complete_last_argument(line + strcspn(line, " \t"), &n);

    c->typed = word;
    if (n == 0 && strstr(syntax, "FILE")) {
        choice_offer_files(c, word);
    } else if (n == 0 && strchr(syntax, '|')) {
        complete_from_list(c, syntax, "[|]");
    } else if (strstr(syntax, "COMMAND")) {
        complete_from(c, commands_words(), *word != '.');
    } else if (strstr(syntax, "TABLE") || strstr(syntax, "PATTERN") ||
               strstr(syntax, "insert")) {
        c->typed = complete_last_name(word);
        complete_from(c, names_ask(names), 0);
    }
}

void complete_line(struct choice *c, const char *line, void *names)
{
    line += strspn(line, " \t");
    if (*line != '.') {
        complete_sql(c, line, names);
    } else if (strpbrk(line, " \t")) {
        complete_argument(c, line, names);
    } else {
        c->typed = line;
        complete_from(c, commands_words(), 0);
    }
}
