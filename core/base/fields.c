/* SPDX-License-Identifier: MIT */
#include "core/base/fields.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/base/buf.h"
#include "core/base/text.h"

enum { EXPANDED_MAX = 4 * FIELDS_FILE_MAX, DEPTH_MAX = 16 };

static void fields_add(struct doc *parent, const char *key, json_t *v, unsigned depth);

static void fields_add_all(struct doc *into, json_t *v, unsigned depth)
{
    if (depth > DEPTH_MAX) return;
    for (void *at = json_object_iter(v); at; at = json_object_iter_next(v, at))
        fields_add(into, json_object_iter_key(at), json_object_iter_value(at), depth + 1);
    for (size_t i = 0; i < json_array_size(v); i++)
        fields_add(into, NULL, json_array_get(v, i), depth + 1);
}

static void fields_add(struct doc *parent, const char *key, json_t *v, unsigned depth)
{
    if (json_is_object(v))
        fields_add_all(doc_add_object(parent, key), v, depth);
    else if (json_is_array(v))
        fields_add_all(doc_add_array(parent, key), v, depth);
    else if (json_is_string(v))
        doc_add_text(parent, key, json_string_value(v));
    else if (json_is_integer(v))
        doc_add_int(parent, key, json_integer_value(v));
    else if (json_is_real(v))
        doc_add_real(parent, key, json_real_value(v));
    else if (json_is_boolean(v))
        doc_add_bool(parent, key, json_is_true(v));
    else
        doc_add_null(parent, key);
}

static enum err fields_syntax_error(const json_error_t *error,
                                    const struct fields_format *format, struct why *why)
{
    if (format->strict)
        return why_set(why, ERR_INVALID, "invalid JSON: %s (line %d)", error->text,
                       error->line);
    return why_set(why, ERR_INVALID, "%s line %d, column %d",
                   format->syntax_error ? format->syntax_error : "invalid JSON in",
                   error->line, error->column);
}

static enum err fields_load(const struct doc **out, struct arena *a, const char *text,
                            size_t len, const struct fields_format *format,
                            struct why *why)
{
    size_t flags = JSON_DECODE_ANY | (format->strict ? JSON_REJECT_DUPLICATES : 0);
    json_error_t error;
    json_t *v = json_loadb(text ? text : "", len, flags, &error);
    struct doc *holder = doc_object(a);

    *out = NULL;
    if (!v) return fields_syntax_error(&error, format, why);
    fields_add(holder, "", v, 0);
    json_decref(v);
    if (arena_failed(a)) return why_set(why, ERR_NOMEM, "out of memory");
    if (!format->any_type && holder->v.kids.first->type != DOC_OBJECT)
        return why_set(why, ERR_INVALID, "it is not a JSON object");
    *out = holder->v.kids.first;
    return ERR_OK;
}

enum err fields_parse(const struct doc **out, struct arena *a, const void *text,
                      size_t len, struct why *why)
{
    return fields_load(out, a, text, len, &(struct fields_format){0}, why);
}

/* The length of the variable reference that follows a "$", with its braces; 0 if none. */
static size_t fields_variable(const char *p, bool shell)
{
    bool braces = *p == '{';
    size_t n = braces;

    if (shell && *p && strchr("*#$@!?-0123456789", *p)) return 1;
    while (isalnum((unsigned char)p[n]) || p[n] == '_') n++;
    if (!braces) return n;
    if (shell) n = strcspn(p, "}");
    return p[n] == '}' && (shell || n > 1) ? n + 1 : 0;
}

static void fields_expand(struct buf *out, const char *text, bool shell)
{
    while (*text) {
        size_t n = *text == '$' ? fields_variable(text + 1, shell) : 0;
        bool braces = text[1] == '{';
        const char *value;
        char name[256];

        if (n == 0) {
            buf_append_u8(out, (uint8_t)*text++);
            continue;
        }
        snprintf(name, sizeof name, "%.*s", (int)n - 2 * braces, text + 1 + braces);
        value = getenv(name);
        if (value) buf_append_str(out, value);
        text += 1 + n;
    }
}

enum err fields_parse_config(const struct doc **out, struct arena *a, const char *text,
                             size_t len, const struct fields_format *format,
                             struct why *why)
{
    struct buf expanded;
    enum err e;

    if (format->variables == FIELDS_VERBATIM)
        return fields_load(out, a, text, len, format, why);
    buf_init(&expanded, EXPANDED_MAX);
    fields_expand(&expanded, text, format->variables == FIELDS_SHELL);
    e = buf_error(&expanded)
            ? why_set(why, buf_error(&expanded), "it is too long")
            : fields_load(out, a, (char *)expanded.data, expanded.len, format, why);
    buf_fini(&expanded);
    return e;
}

enum err fields_read_file(char **out, struct arena *a, const char *path, struct why *why)
{
    char *bytes = malloc(FIELDS_FILE_MAX + 1);
    FILE *f = bytes ? fopen(path, "re") : NULL;
    size_t len = f ? fread(bytes, 1, FIELDS_FILE_MAX + 1, f) : 0;
    int saved = errno;
    enum err e = ERR_OK;

    if (!f && saved == ENOENT)
        e = why_set(why, ERR_NOT_FOUND, "open %s: no such file or directory", path);
    else if (!f || ferror(f))
        e = why_errno(why, "%s %s", f ? "read" : "open", path);
    else if (len > FIELDS_FILE_MAX)
        e = why_set(why, ERR_TOO_BIG, "%s has more than %d bytes", path, FIELDS_FILE_MAX);
    else if (memchr(bytes, '\0', len))
        e = why_set(why, ERR_INVALID, "%s is not a text file", path);
    else if (!(*out = arena_strndup(a, bytes, len)))
        e = why_set(why, ERR_NOMEM, "out of memory");
    if (f) fclose(f);
    free(bytes);
    errno = saved;
    return e;
}

const struct doc *fields_get(const struct doc *d, const char *key)
{
    const struct doc *found = NULL;

    if (!d || d->type != DOC_OBJECT) return NULL;
    for (const struct doc *k = d->v.kids.first; k; k = k->next)
        if (strcasecmp(k->key, key) == 0) found = k;
    return found && found->type != DOC_NULL ? found : NULL;
}

const char *fields_text_of(const struct doc *d, const char *key)
{
    const struct doc *v = fields_get(d, key);

    return v && v->type == DOC_TEXT ? v->v.text.s : "";
}

enum err fields_text(const char **out, const struct doc *d, const char *key,
                     struct why *why)
{
    const struct doc *v = fields_get(d, key);

    if (!v) return ERR_OK;
    if (v->type != DOC_TEXT)
        return why_set(why, ERR_INVALID, "\"%s\" must be a string", key);
    if (!text_is_plain(v->v.text.s))
        return why_set(why, ERR_INVALID,
                       "\"%s\" has a line break or another control character in it", key);
    *out = v->v.text.s;
    return ERR_OK;
}

enum err fields_bool(bool *out, const struct doc *d, const char *key, struct why *why)
{
    const struct doc *v = fields_get(d, key);

    if (!v) return ERR_OK;
    if (v->type != DOC_BOOL)
        return why_set(why, ERR_INVALID, "\"%s\" must be true or false", key);
    *out = v->v.b;
    return ERR_OK;
}

enum err fields_count(uint64_t *out, const struct doc *d, const char *key,
                      struct why *why)
{
    const struct doc *v = fields_get(d, key);

    if (!v) return ERR_OK;
    if (v->type != DOC_INT || v->v.i < 0)
        return why_set(why, ERR_INVALID, "\"%s\" must be a whole number, not below 0",
                       key);
    *out = (uint64_t)v->v.i;
    return ERR_OK;
}

enum err fields_duration(int64_t *ns, const struct doc *d, const char *key,
                         struct why *why)
{
    const struct doc *v = fields_get(d, key);

    if (!v) return ERR_OK;
    if (v->type == DOC_INT)
        *ns = v->v.i;
    else if (v->type == DOC_REAL && v->v.r > -9e18 && v->v.r < 9e18)
        *ns = (int64_t)v->v.r;
    else if (v->type != DOC_TEXT || !text_parse_duration(v->v.text.s, v->v.text.n, ns))
        return why_set(why, ERR_INVALID, "\"%s\" must be a duration, such as \"5m\"",
                       key);
    return ERR_OK;
}
