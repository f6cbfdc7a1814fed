/* SPDX-License-Identifier: MIT */
/* --env-file: the syntax of EnvironmentFile= in systemd.exec(5). */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/launcher/launcher.h"

#define UNIT_PREFIX "rqlite-run@"

/* Decodes a value in place, up to the end of its line. Returns the rest of the text. */
static char *env_file_decode(char *value)
{
    char *in = value + strspn(value, " \t"), *out = value, *end = value, quote = 0;
    bool is_bare =
        false; /* in text without quotes, where a quote is an ordinary character */

    for (char c; (c = *in) && (in++, quote || c != '\n');) {
        bool is_escaped =
            c == '\\' && *in && quote != '\'' && (!quote || strchr("\"\\`$\n", *in));

        if (is_escaped && (c = *in++) == '\n') continue;
        if (!is_escaped && !is_bare && (quote ? c == quote : c == '"' || c == '\'')) {
            quote = quote ? 0 : c;
            continue;
        }
        bool is_space = !quote && !is_escaped && isspace((unsigned char)c);

        if (is_space && !is_bare) continue;
        is_bare = !quote;
        *out++ = c;
        if (!is_space) end = out;
    }
    *end = 0;
    return in;
}

/* What rqlite-run@.service sets before it reads the file. */
static void env_file_add_unit(char *values[CONFIG_KEYS], const char *name)
{
    static char directory[PATH_MAX], state[PATH_MAX], app[PATH_MAX];

    snprintf(values[CONFIG_APP] = app, PATH_MAX, "%s", name);
    snprintf(values[CONFIG_DIR] = directory, PATH_MAX, "/var/lib/%s", name);
    snprintf(values[CONFIG_STATE] = state, PATH_MAX, "/var/lib/rqlite-run/%s", name);
}

/* Returns false if the text sets none of the launcher's variables. */
static bool env_file_parse(char *text, char *values[CONFIG_KEYS])
{
    bool has_setting = false;

    while (*(text += strspn(text, " \t\r\n"))) {
        char *name = text;
        size_t len = strcspn(name, " \t=\n");

        text += strcspn(text, *text == '#' || *text == ';' ? "\n" : "=\n");
        if (*text != '=') continue;
        char *value = text + 1;

        text = env_file_decode(value);
        name[len] = 0;
        misspelling_warn(name);
        for (int key = 0; key < CONFIG_KEYS; key++) {
            if (strcmp(name, config_options[key].variable) != 0) continue;
            values[key] = value;
            has_setting = true;
        }
    }
    return has_setting;
}

enum err env_file_export(const char *path, const bool is_given[CONFIG_KEYS],
                         struct why *why)
{
    FILE *file = fopen(path, "re");
    char *text = NULL, *values[CONFIG_KEYS] = {0};
    size_t size = 0;
    ssize_t len = file ? getdelim(&text, &size, 0, file) : -1;
    enum err e = !file || ferror(file) ? why_errno(why, "--env-file %s", path) : ERR_OK;

    if (!strncmp(basename(path), UNIT_PREFIX, strlen(UNIT_PREFIX)))
        env_file_add_unit(values, basename(path) + strlen(UNIT_PREFIX));
    if (!e && !(len > 0 && env_file_parse(text, values)) && !is_given[CONFIG_NODES] &&
        !getenv(config_options[CONFIG_NODES].variable))
        e = why_set(why, ERR_INVALID,
                    "--env-file %s has no setting of rqlite-run; write lines such as "
                    "%s=HOST:PORT, without \"export\"",
                    path, config_options[CONFIG_NODES].variable);
    if (is_given[CONFIG_USER]) values[CONFIG_USER_FILE] = NULL;
    for (int key = 0; !e && key < CONFIG_KEYS; key++)
        if (values[key] && !is_given[key] &&
            setenv(config_options[key].variable, values[key], 1))
            e = why_errno(why, "--env-file %s", path);
    if (file) fclose(file);
    free(text);
    return e;
}
