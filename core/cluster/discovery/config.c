/* SPDX-License-Identifier: MIT */
/* config: -disco-config.  What is said of a wrong one never shows a value that may be
 * secret. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "core/cluster/discovery/internal.h"

enum { FILE_MAX = 1 << 20 };

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

void config_refuse(struct config *c, const char *fmt, ...)
{
    va_list args;

    if (c->wrong.code) return;
    c->wrong.code = ERR_INVALID;
    va_start(args, fmt);
    vsnprintf(c->wrong.text, sizeof c->wrong.text, fmt, args);
    va_end(args);
}

static const char *config_keep(struct config *c, const char *text)
{
    const char *kept = arena_strdup(c->arena, text);

    return kept ? kept : "";
}

const char *config_file(struct config *c, const char *path)
{
    char *text = malloc(FILE_MAX + 1);
    FILE *f = text ? fopen(path, "re") : NULL;
    size_t n = f ? fread(text, 1, FILE_MAX + 1, f) : 0;
    const char *kept = "";

    if (f == NULL || ferror(f)) {
        config_refuse(c, "read %s: %s", path, strerror(errno));
    } else if (n > FILE_MAX || memchr(text, '\0', n)) {
        config_refuse(c, "%s is no text of at most %d bytes", path, FILE_MAX);
    } else {
        text[n] = '\0';
        kept = config_keep(c, text);
    }
    if (f) fclose(f);
    free(text);
    return kept;
}

/* $NAME and ${NAME} become what the environment has, or nothing. */
static void config_expand(struct buf *out, const char *text)
{
    while (*text) {
        bool braces = text[0] == '$' && text[1] == '{';
        const char *name = text + 1 + braces, *value;
        size_t n = *text == '$' ? strspn(name, LETTERS DIGITS "_") : 0;
        char copy[256];

        if (n == 0 || n >= sizeof copy || (braces && name[n] != '}')) {
            buf_append_u8(out, (uint8_t)*text++);
            continue;
        }
        snprintf(copy, sizeof copy, "%.*s", (int)n, name);
        value = getenv(copy);
        if (value) buf_append_str(out, value);
        text = name + n + braces;
    }
    buf_append_u8(out, '\0');
}

void config_init(struct config *c, const char *flag, struct arena *arena)
{
    bool file = *flag && access(flag, F_OK) == 0;
    json_error_t error;
    struct buf text;

    *c = (struct config){.arena = arena};
    if (*flag == '\0') return;
    buf_init(&text, 4 * FILE_MAX);
    config_expand(&text, file ? config_file(c, flag) : flag);
    if (buf_error(&text))
        config_refuse(c, "-disco-config is too large");
    else if ((c->root = json_loads((char *)text.data, 0, &error)) == NULL &&
             (file || strchr(flag, '{')))
        config_refuse(c, "%s is not valid JSON: see line %d, column %d",
                      file ? flag : "-disco-config", error.line, error.column);
    else if (!json_is_object(c->root))
        config_refuse(c, "-disco-config is neither a JSON object nor the path of a file "
                         "that holds one");
    buf_fini(&text);
}

enum err config_fini(struct config *c, struct why *why)
{
    json_decref(c->root);
    if (arena_failed(c->arena)) return why_set(why, ERR_NOMEM, "out of memory");
    return c->wrong.code ? why_set(why, c->wrong.code, "%s", c->wrong.text) : ERR_OK;
}

json_t *config_get(json_t *in, const char *key)
{
    for (void *i = json_object_iter(in); i; i = json_object_iter_next(in, i)) {
        json_t *v = json_object_iter_value(i);

        if (strcasecmp(json_object_iter_key(i), key) == 0 && !json_is_null(v)) return v;
    }
    return NULL;
}

json_t *config_object(struct config *c, json_t *in, const char *key)
{
    json_t *v = config_get(in, key);

    if (v && !json_is_object(v)) config_refuse(c, "\"%s\" must be an object", key);
    return json_is_object(v) ? v : NULL;
}

const char *config_text(struct config *c, json_t *in, const char *key, const char *env)
{
    json_t *v = config_get(in, key);
    const char *text = json_string_value(v);

    if (v && !text) config_refuse(c, "\"%s\" must be a string", key);
    if ((!text || !*text) && env) text = getenv(env);
    return text ? config_keep(c, text) : "";
}

const char *config_path(struct config *c, json_t *in, const char *key, const char *env)
{
    const char *path = config_text(c, in, key, env);

    if (*path && access(path, R_OK) != 0)
        config_refuse(c, "\"%s\": %s: %s", key, path, strerror(errno));
    return path;
}

bool config_bool(struct config *c, json_t *in, const char *key)
{
    json_t *v = config_get(in, key);

    if (v && !json_is_boolean(v)) config_refuse(c, "\"%s\" must be true or false", key);
    return json_is_true(v);
}

/* What follows the host at the beginning of text; NULL if there is none. */
static const char *config_skip_host(const char *text)
{
    size_t n;

    if (*text != '[') {
        n = strspn(text, LETTERS DIGITS "-._");
        return n > 0 ? text + n : NULL;
    }
    n = strspn(text + 1, LETTERS DIGITS "-._:%");
    return n > 0 && text[n + 1] == ']' ? text + n + 2 : NULL;
}

bool config_is_address(const char *text)
{
    const char *rest = config_skip_host(text);
    size_t n = rest && *rest == ':' ? strspn(rest + 1, DIGITS) : 0;

    return n > 0 && n <= 5 && rest[n + 1] == '\0' && atoi(rest + 1) > 0 &&
           atoi(rest + 1) <= UINT16_MAX && strlen(text) <= DISCOVER_ADDR_MAX;
}

const char *config_url(struct config *c, const char *text, bool https, const char *what)
{
    const char *rest, *url;
    char at[DISCOVER_ADDR_MAX + 2];
    size_t n;

    if (strncasecmp(text, "https://", 8) == 0 || strncasecmp(text, "http://", 7) == 0) {
        https = text[4] != ':';
        text += 7 + https;
    }
    n = strlen(text);
    if (n > 0 && text[n - 1] == '/') n--;
    snprintf(at, sizeof at, "%.*s", (int)n, text);
    rest = config_skip_host(at);
    if (n > DISCOVER_ADDR_MAX || rest == NULL || (*rest && !config_is_address(at)))
        config_refuse(c, "%s must be host:port, without a login or a path", what);
    url = arena_printf(c->arena, "%s://%s", https ? "https" : "http", at);
    return url ? url : "";
}
