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
    char *text;
    enum err e = fields_read_file(&text, c->arena, path, NULL);

    if (e == ERR_TOO_BIG || e == ERR_INVALID)
        config_refuse(c, "%s is no text of at most %d bytes in UTF-8", path,
                      FIELDS_FILE_MAX);
    else if (e)
        config_refuse(c, "read %s: %s", path, strerror(errno));
    return e ? "" : text;
}

void config_init(struct config *c, const char *flag, struct arena *arena)
{
    const struct fields_format format = {
        .variables = FIELDS_NAMES, .any_type = true, .syntax_error = "see"};
    bool file = *flag && access(flag, F_OK) == 0;
    const char *text;
    struct why why;
    enum err e;

    *c = (struct config){.arena = arena};
    if (*flag == '\0') return;
    text = file ? config_file(c, flag) : flag;
    e = fields_parse_config(&c->root, arena, text, strlen(text), &format, &why);
    if (e == ERR_TOO_BIG)
        config_refuse(c, "-disco-config is too large");
    else if (e && (file || strchr(flag, '{')))
        config_refuse(c, "%s is not valid JSON: %s", file ? flag : "-disco-config",
                      why.text);
    else if (e || c->root->type != DOC_OBJECT)
        config_refuse(c, "-disco-config is neither a JSON object nor the path of a file "
                         "that holds one");
}

enum err config_fini(struct config *c, struct why *why)
{
    if (arena_failed(c->arena)) return why_set(why, ERR_NOMEM, "out of memory");
    return c->wrong.code ? why_set(why, c->wrong.code, "%s", c->wrong.text) : ERR_OK;
}

const struct doc *config_object(struct config *c, const struct doc *in, const char *key)
{
    const struct doc *v = fields_get(in, key);

    if (v && v->type != DOC_OBJECT) config_refuse(c, "\"%s\" must be an object", key);
    return v && v->type == DOC_OBJECT ? v : NULL;
}

const char *config_text(struct config *c, const struct doc *in, const char *key,
                        const char *env)
{
    const struct doc *v = fields_get(in, key);
    const char *text = v && v->type == DOC_TEXT ? v->v.text.s : NULL;

    if (v && !text) config_refuse(c, "\"%s\" must be a string", key);
    if ((!text || !*text) && env) text = getenv(env);
    return text ? config_keep(c, text) : "";
}

const char *config_path(struct config *c, const struct doc *in, const char *key,
                        const char *env)
{
    const char *path = config_text(c, in, key, env);

    if (*path && access(path, R_OK) != 0)
        config_refuse(c, "\"%s\": %s: %s", key, path, strerror(errno));
    return path;
}

bool config_bool(struct config *c, const struct doc *in, const char *key)
{
    const struct doc *v = fields_get(in, key);

    if (v && v->type != DOC_BOOL) config_refuse(c, "\"%s\" must be true or false", key);
    return v && v->type == DOC_BOOL && v->v.b;
}

void config_known(struct config *c, const struct doc *in, const char *keys)
{
    struct why why;

    if (fields_refuse_misspelt(in, keys, "", &why))
        config_refuse(c, "%s", why.text);
    else
        fields_warn_unknown(in, keys, "-disco-config", c->logger);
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
