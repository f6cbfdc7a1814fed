/* SPDX-License-Identifier: MIT */
/* --env-file: the syntax of EnvironmentFile= in systemd.exec(5). */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/launcher/launcher.h"

#define UNIT_PREFIX "rqlite-run@"
#define UTF8_MARK   "\xef\xbb\xbf"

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

static int env_file_key(const char *name)
{
    int key = 0;

    while (key < CONFIG_KEYS && strcmp(name, config_options[key].variable) != 0) key++;
    return key;
}

/* The first of the launcher's variables that starts within `len` bytes, and is followed by one of
 * the `followers` or by the end of the text. */
static const char *env_file_find_variable(const char *text, size_t len,
                                          const char *followers)
{
    for (const char *at = text; at < text + len; at++) {
        if (at > text && (isalnum((unsigned char)at[-1]) || at[-1] == '_')) continue;
        for (int key = 0; key < CONFIG_KEYS; key++) {
            const char *variable = config_options[key].variable;
            const size_t n = strlen(variable);

            if (!strncmp(at, variable, n) && strchr(followers, at[n])) return variable;
        }
    }
    return NULL;
}

/*
 * For a line that sets nothing. It stays ignored, as in systemd. Its value is not printed,
 * because that may be a password.
 */
static void env_file_warn_of_line(const char *path, const char *text, const char *line,
                                  size_t len)
{
    const bool has_mark = !strncmp(line, UTF8_MARK, strlen(UTF8_MARK));
    const char *start = has_mark ? line + strlen(UTF8_MARK) : line;
    const size_t name_len = strcspn(line, "=\n");
    const char *variable = env_file_find_variable(line, name_len, "=: \t\r\n");
    unsigned number = 1;

    if (*start == '#' || *start == ';' || !strncmp(line, "COMMAND=", strlen("COMMAND=")))
        return;
    if (!variable && !(variable = env_file_find_variable(line, len, "="))) return;
    for (; text < line; text++) number += *text == '\n';
    fprintf(stderr, "rqlite-run: warning: %s:%u is ignored, so it does not set %s; %s\n",
            path, number, variable,
            has_mark ? "remove the byte-order mark before it"
                     : "write NAME=VALUE at the start of a line, without \"export\"");
}

/* Decodes `text` in place. `original` is a copy of it. Returns false if it sets none of the
 * launcher's variables. */
static bool env_file_parse(const char *path, const char *original, char *text,
                           char *values[CONFIG_KEYS])
{
    bool has_setting = false;

    for (char *at = text; *(at += strspn(at, " \t\r\n"));) {
        char *name = at;
        const size_t len = strcspn(name, " \t=\n");
        int key = CONFIG_KEYS;

        at += strcspn(at, *at == '#' || *at == ';' ? "\n" : "=\n");
        if (*at == '=') {
            char *value = at + 1;

            at = env_file_decode(value);
            name[len] = 0;
            misspelling_warn(name);
            if ((key = env_file_key(name)) < CONFIG_KEYS) values[key] = value;
        }
        if (key < CONFIG_KEYS)
            has_setting = true;
        else
            env_file_warn_of_line(path, original, original + (name - text),
                                  (size_t)(at - name));
    }
    return has_setting;
}

/* What keeps lines of the file from being read, or NULL. The text ends at its first NUL byte,
 * which `len` includes. */
static const char *env_file_check_encoding(const char *text, size_t len)
{
    if (!strncmp(text, "\xff\xfe", 2) || !strncmp(text, "\xfe\xff", 2))
        return "is in UTF-16 or UTF-32; save it as UTF-8";
    if (!text[len - 1])
        return "has a NUL byte, as in UTF-16, and the rest is ignored; save it as UTF-8";
    for (const char *at = text; (at = strchr(at, '\r'));) {
        at += strspn(at, " \t\r");
        if (env_file_find_variable(at, 1, "= \t"))
            return "has CR line ends; convert them to LF";
    }
    return NULL;
}

/* Reads the file into `*text`, at which the values point. */
static enum err env_file_read(const char *path, bool needs_setting, char **text,
                              char *values[CONFIG_KEYS], struct why *why)
{
    FILE *file = fopen(path, "re");
    size_t size = 0;
    const ssize_t len = file ? getdelim(text, &size, 0, file) : -1;
    char *original = len > 0 ? strdup(*text) : NULL;
    enum err e = !file || ferror(file) || (len > 0 && !original)
                     ? why_errno(why, "--env-file %s", path)
                     : ERR_OK;
    const char *fault = original ? env_file_check_encoding(*text, (size_t)len) : NULL;

    if (!e && !(original && env_file_parse(path, original, *text, values)) &&
        needs_setting)
        e = why_set(why, ERR_INVALID,
                    "--env-file %s has no setting of rqlite-run; write lines such as "
                    "%s=HOST:PORT, without \"export\"%s%s",
                    path, config_options[CONFIG_NODES].variable,
                    fault ? "; the file " : "", fault ? fault : "");
    if (!e && fault)
        fprintf(stderr, "rqlite-run: warning: --env-file %s %s\n", path, fault);
    if (file) fclose(file);
    free(original);
    return e;
}

enum err env_file_export(const char *path, const bool is_given[CONFIG_KEYS],
                         struct why *why)
{
    const bool has_nodes =
        is_given[CONFIG_NODES] || getenv(config_options[CONFIG_NODES].variable);
    char *text = NULL, *values[CONFIG_KEYS] = {0};

    if (!strncmp(basename(path), UNIT_PREFIX, strlen(UNIT_PREFIX)))
        env_file_add_unit(values, basename(path) + strlen(UNIT_PREFIX));
    enum err e = env_file_read(path, !has_nodes, &text, values, why);

    if (is_given[CONFIG_USER]) values[CONFIG_USER_FILE] = NULL;
    for (int key = 0; !e && key < CONFIG_KEYS; key++)
        if (values[key] && !is_given[key] &&
            setenv(config_options[key].variable, values[key], 1))
            e = why_errno(why, "--env-file %s", path);
    free(text);
    return e;
}
