/* SPDX-License-Identifier: MIT */
/* --dir, and the options that go with it. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "clients/run/common/outside_databases.h"
#include "clients/run/launcher/launcher.h"

static bool dir_append(char ***list, size_t *n, char *item)
{
    char **longer = item ? reallocarray(*list, *n + 1, sizeof *longer) : NULL;

    if (longer) (*list = longer)[(*n)++] = item;
    if (!longer) free(item);
    return longer;
}

enum err dir_options_exclude(struct directory_options *dir, const char *pattern,
                             struct why *why)
{
    const char *start = pattern + (strncmp(pattern, "./", 2) ? 0 : 2);
    int len = (int)strlen(start += strspn(start, "/"));
    char *stored = NULL;

    while (len > 0 && start[len - 1] == '/') len--;
    if (!len || strpbrk(pattern, "\r\n") || strstr(pattern, "**"))
        return why_set(
            why, ERR_INVALID,
            "--exclude \"%s\" must be a name or a path, with *, ? and [] as "
            "its only wildcards; a directory is excluded with all that it contains",
            pattern);
    /* It may also be a path from the top of the directory. */
    if (*pattern == '/' && outside_databases_exclude(pattern, why)) return why->code;
    dir->has_relative_exclude |= *pattern != '/';
    if (asprintf(&stored, "%s%.*s", strchr(pattern, '/') ? "/" : "", len, start) < 0)
        stored = NULL;
    return dir_append(&dir->excludes, &dir->n_excludes, stored)
               ? ERR_OK
               : why_set(why, ERR_NOMEM, "out of memory");
}

static int dir_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* A backslash keeps the space after it. */
static const char *dir_trim(char *pattern)
{
    size_t len = strlen(pattern);

    while (len > 0 && isspace((unsigned char)pattern[len - 1]) &&
           (len == 1 || pattern[len - 2] != '\\'))
        pattern[--len] = 0;
    return pattern + strspn(pattern, " \t\r\n");
}

static enum err dir_read_excludes(struct directory_options *dir, struct why *why)
{
    char *rest = dir->n_excludes ? NULL : config.text[CONFIG_EXCLUDE];
    size_t len = dir->path ? strlen(dir->path) : 0;

    dir->has_exclude_option = dir->n_excludes > 0;
    for (char *item; (item = strsep(&rest, ":"));) {
        bool is_empty = !*item;
        const char *pattern = dir_trim(item);

        if ((*pattern || is_empty) && dir_options_exclude(dir, pattern, why))
            return why->code;
    }
    for (size_t i = 0; dir->path && i < dir->n_excludes; i++) {
        char *pattern = dir->excludes[i];

        /* It was given as an absolute path. */
        if (!strncmp(pattern, dir->path, len) && pattern[len] == '/')
            memmove(pattern, pattern + len, strlen(pattern + len) + 1);
    }
    dir->n_given_excludes = dir->n_excludes;
    if (dir->n_excludes)
        qsort(dir->excludes, dir->n_excludes, sizeof *dir->excludes, dir_compare);
    return ERR_OK;
}

static enum err dir_read_size(struct directory_options *dir, struct why *why)
{
    static const char UNITS[] = "KMGT";
    const char *text =
        config.text[CONFIG_MAX_SIZE] ? config.text[CONFIG_MAX_SIZE] : "1GiB";
    char *unit;
    double bytes = strtod(text, &unit);

    if (bytes > 0) {
        unit += *unit == ' ';
        const char *prefix = *unit ? strchr(UNITS, toupper((unsigned char)*unit)) : NULL;

        unit += prefix != NULL;
        bool is_decimal = !strcasecmp(unit, "B");

        for (const char *at = UNITS; prefix && at <= prefix; at++)
            bytes *= is_decimal ? 1000 : 1024;
        if (*unit && !is_decimal &&
            !(prefix && (!strcasecmp(unit, "iB") || !strcmp(unit, "i"))))
            bytes = 0;
    }
    if (!(bytes >= 1 && bytes <= 1e18))
        return why_set(why, ERR_INVALID,
                       "--max-size must be a size, such as 500MB or 2GiB");
    dir->max_bytes = (uint64_t)bytes;
    return ERR_OK;
}

static enum err dir_resolve(const char *flag, const char *value, const char **out,
                            struct why *why)
{
    char path[PATH_MAX];
    struct stat info;

    if (!placeholder_resolve(value, path) || !(*out = strdup(path)))
        return why_errno(why, "%s %s", flag, value);
    if (!stat(path, &info))
        return S_ISDIR(info.st_mode)
                   ? ERR_OK
                   : why_set(why, ERR_INVALID, "%s %s is not a directory", flag, value);
    /* A new directory of such a name would replicate nothing. */
    for (const char *at = value; *at; at++)
        if (iscntrl((unsigned char)*at) || strchr("*?$\"'", *at) ||
            (at == value && *at == '~'))
            return why_set(
                why, ERR_INVALID,
                "%s %s has a wildcard, a quote, a control character or something that no "
                "shell has expanded; if that is its name, create it first",
                flag, value);
    return ERR_OK;
}

/* A --db inside the directory only says that the file is a database. */
static enum err dir_take_databases(struct options *options, struct why *why)
{
    struct pages_options *pages = &options->pages;
    struct directory_options *dir = &pages->directory;
    size_t n_outside = 0;

    for (size_t i = 0; i < pages->n_paths; i++) {
        if (!pages_is_inside(pages->paths[i], dir->path)) {
            options->db_values[n_outside] = options->db_values[i];
            pages->paths[n_outside++] = pages->paths[i];
        } else if (!dir_append(&dir->databases, &dir->n_databases, pages->paths[i])) {
            return why_set(why, ERR_NOMEM, "out of memory");
        }
    }
    pages->n_paths = n_outside;
    return ERR_OK;
}

enum err dir_options_read(struct options *options, struct why *why)
{
    struct directory_options *dir = &options->pages.directory;
    const char *state = config.text[CONFIG_STATE];
    char beside[PATH_MAX + 8];
    bool is_exec = options->pages.action == PAGES_EXEC;

    if (!config.text[CONFIG_DIR] && is_exec)
        return state ? dir_resolve("--state", state, &dir->state, why) : ERR_OK;
    if (!config.text[CONFIG_DIR] && dir_read_excludes(dir, why)) return why->code;
    if (!config.text[CONFIG_DIR])
        return state || dir->has_relative_exclude || config.text[CONFIG_MAX_SIZE]
                   ? why_set(why, ERR_INVALID,
                             "--max-size, --state and an --exclude that is not an "
                             "absolute path need --dir")
                   : ERR_OK;
    if (!config.text[CONFIG_APP] && !is_exec)
        return why_set(why, ERR_INVALID,
                       "--dir needs --app NAME, the same on every host");
    if (dir_resolve("--dir", config.text[CONFIG_DIR], &dir->path, why)) return why->code;
    snprintf(beside, sizeof beside, "%s-rqlite", dir->path);
    dir->has_state_option = state;
    dir->trusts_append = config.trust_append;
    if (dir_resolve("--state", state ? state : beside, &dir->state, why))
        return why->code;
    if (!dir->path[1] || pages_is_inside(dir->state, dir->path) ||
        pages_is_inside(dir->path, dir->state))
        return why_set(why, ERR_INVALID,
                       "--dir %s and its state directory %s must not contain each other",
                       dir->path, dir->state);
    return dir_read_excludes(dir, why) || dir_read_size(dir, why) ||
                   (options->pages.action == PAGES_RUN && pages_survey(dir, why))
               ? why->code
               : dir_take_databases(options, why);
}
