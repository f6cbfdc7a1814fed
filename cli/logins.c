/* SPDX-License-Identifier: MIT */
#include "cli/logins.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static char **logins_copy_words(size_t n, char **argv)
{
    size_t size = (n + 1) * sizeof *argv;

    for (size_t i = 0; i < n; i++) size += strlen(argv[i]) + 1;
    char **copy = malloc(size);

    if (!copy) return NULL;
    char *text = (char *)(copy + n + 1);

    for (size_t i = 0; i < n; i++) {
        copy[i] = text;
        text = stpcpy(text, argv[i]) + 1;
    }
    copy[n] = NULL;
    return copy;
}

/* -u, --u, -user or --user, with or without a value in the same word. */
static bool logins_is_user_option(const char *word)
{
    return strncmp(word, "-u", 2) == 0 || strncmp(word, "--u", 3) == 0;
}

/* Everything between the first colon after a URL's scheme and its last "@". A statement has
 * white space before any colon, and stays readable. */
static void logins_hide_in_address(char *word)
{
    char *colon = word + strcspn(word, ": \t\r\n");
    const char *at = strrchr(word, '@');

    if (strncmp(colon, "://", 3) == 0) colon = strchrnul(colon + 1, ':');
    if (*colon == ':' && at && at > colon)
        memset(colon + 1, '*', (size_t)(at - colon - 1));
}

/* Hiding too much changes only what ps shows, so this does not need the parsers' rules. */
char **logins_hide(int argc, char **argv)
{
    char **copy = logins_copy_words((size_t)argc, argv);

    for (int i = 1; copy && i < argc; i++) {
        char *colon = strchr(argv[i], ':');
        const bool is_value =
            logins_is_user_option(copy[i - 1]) && !strpbrk(copy[i - 1], ":=");

        if (colon && (is_value || logins_is_user_option(copy[i])))
            memset(colon + 1, '*', strlen(colon + 1));
        else
            logins_hide_in_address(argv[i]);
    }
    return copy;
}
