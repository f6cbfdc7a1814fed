/* SPDX-License-Identifier: MIT */
#include "core/base/fields.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "core/base/text.h"

enum { FILE_MAX = 64 << 10, DEPTH_MAX = 16 };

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
}

enum err fields_parse(const struct doc **out, struct arena *a, const void *text,
                      size_t len, struct why *why)
{
    json_error_t error;
    json_t *v = json_loadb(text ? text : "", len, JSON_DECODE_ANY, &error);
    bool object = json_is_object(v);
    struct doc *root = doc_object(a);

    *out = NULL;
    if (!v)
        return why_set(why, ERR_INVALID, "invalid JSON in line %d, column %d", error.line,
                       error.column);
    if (object) fields_add_all(root, v, 0);
    json_decref(v);
    if (!object) return why_set(why, ERR_INVALID, "it is not a JSON object");
    if (arena_failed(a)) return why_set(why, ERR_NOMEM, "out of memory");
    *out = root;
    return ERR_OK;
}

enum err fields_read_file(char **out, struct arena *a, const char *path, struct why *why)
{
    char *text = arena_alloc(a, FILE_MAX + 1);
    size_t len = 0;
    ssize_t n = 1;
    enum err e = ERR_OK;
    int fd;

    if (!text) return why_set(why, ERR_NOMEM, "out of memory");
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return why_set(why, ERR_NOT_FOUND, "open %s: no such file or directory", path);
    if (fd < 0) return why_errno(why, "open %s", path);
    while (!e && n != 0 && len <= FILE_MAX) { /* it may be a pipe */
        n = read(fd, text + len, FILE_MAX + 1 - len);
        if (n > 0) len += (size_t)n;
        if (n < 0 && errno != EINTR) e = why_errno(why, "read %s", path);
    }
    close(fd);
    if (e) return e;
    if (len > FILE_MAX)
        return why_set(why, ERR_TOO_BIG, "%s has more than %d bytes", path, FILE_MAX);
    text[len] = '\0';
    *out = text;
    return ERR_OK;
}

const struct doc *fields_get(const struct doc *d, const char *key)
{
    const struct doc *found = NULL;

    if (!d || d->type != DOC_OBJECT) return NULL;
    for (const struct doc *k = d->v.kids.first; k; k = k->next)
        if (strcasecmp(k->key, key) == 0) found = k;
    return found;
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
