/* SPDX-License-Identifier: MIT */
#include "cli/terminal/choice.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "cli/terminal/home.h"

enum { SHOWN_MAX = 100 };

void choice_init(struct choice *c)
{
    *c = (struct choice){.typed = ""};
    buf_init(&c->words, 0);
}

void choice_fini(struct choice *c)
{
    buf_fini(&c->words);
}

static bool choice_agree(const struct choice *c, const char *a, const char *b, size_t len)
{
    return (c->minds_case ? strncmp(a, b, len) : strncasecmp(a, b, len)) == 0;
}

/* Control characters of ASCII, and U+0080 to U+009F. */
static bool choice_steers(const char *word, size_t len)
{
    const unsigned char *s = (const unsigned char *)word;

    for (size_t i = 0; i < len; i++)
        if (s[i] < 0x20 || s[i] == 0x7f ||
            (s[i] == 0xc2 && i + 1 < len && s[i + 1] < 0xa0))
            return true;
    return false;
}

/* Among those that are shown: the others count only for what all have in common. */
static bool choice_has(const struct choice *c, const char *word, size_t len)
{
    const char *kept = (const char *)c->words.data;

    for (size_t i = 0; i < c->n && i < SHOWN_MAX; i++, kept += strlen(kept) + 1)
        if (strlen(kept) == len && choice_agree(c, kept, word, len)) return true;
    return false;
}

void choice_offer(struct choice *c, const char *word, size_t len)
{
    size_t typed = strlen(c->typed);

    if (len < typed || !choice_agree(c, word, c->typed, typed) ||
        choice_steers(word, len) || choice_has(c, word, len))
        return;
    buf_append(&c->words, word, len);
    buf_append_u8(&c->words, '\0');
    if (buf_error(&c->words)) return;
    const char *first = (const char *)c->words.data;

    if (c->n++ == 0 || len < c->common) c->common = len;
    while (!choice_agree(c, first, word, c->common)) c->common--;
    while (c->common > 0 && ((unsigned char)first[c->common] & 0xc0) == 0x80) c->common--;
}

static void choice_offer_file(struct choice *c, const char *directory, const char *name)
{
    char path[PATH_MAX + NAME_MAX + 2];
    struct stat st;
    int n = snprintf(path, sizeof path - 1, "%s%s", directory, name);

    if (strncmp(name, c->typed, strlen(c->typed)) != 0 || (*name == '.' && !*c->typed))
        return;
    if (n < 0 || (size_t)n >= sizeof path - 1) return;
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode)) path[n++] = '/';
    choice_offer(c, path + strlen(directory), (size_t)n - strlen(directory));
}

void choice_offer_files(struct choice *c, const char *path)
{
    const char *slash = strrchr(path, '/');
    char *directory = strndup(path, slash ? (size_t)(slash + 1 - path) : 0);
    char whole[PATH_MAX];
    const char *real = directory ? home_path(directory, whole) : NULL;
    struct dirent **all = NULL;
    int n = real ? scandir(slash ? real : ".", &all, NULL, alphasort) : 0;

    c->typed = slash ? slash + 1 : path;
    c->minds_case = true;
    for (int i = 0; i < n; i++) {
        choice_offer_file(c, real, all[i]->d_name);
        free(all[i]);
    }
    free(all);
    free(directory);
}

const char *choice_rest(const struct choice *c, size_t *len)
{
    size_t typed = strlen(c->typed);

    *len = c->common > typed && !buf_error(&c->words) ? c->common - typed : 0;
    return *len > 0 ? (const char *)c->words.data + typed : "";
}

void choice_show(const struct choice *c, FILE *out)
{
    const char *word = (const char *)c->words.data;

    for (size_t i = 0; i < c->n && i < SHOWN_MAX; i++, word += strlen(word) + 1)
        fprintf(out, "%s  ", word);
    fputs(c->n > SHOWN_MAX ? "...\n" : "\n", out);
}
