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
#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/base/utf8.h"

enum { EXPANDED_MAX = 4 * FIELDS_FILE_MAX, DEPTH_MAX = 16 };

/* JSON that a program wrote: advice on editing it would mislead. */
static const struct fields_format RESPONSE = {.variables = FIELDS_VERBATIM};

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

/* The likely cause of a syntax error in a hand-edited file, or "". Quotes no input. */
static const char *fields_hint(const char *text, size_t len)
{
    bool quoted = false;
    char last = '\0';

    if (utf8_prefix(text, len) < len || memchr(text, '\0', len))
        return ": save the file as UTF-8";
    for (size_t i = 0; i < len; i++) {
        char c = text[i];

        if (c == '"') quoted = !quoted;
        if (quoted && c == '\\' && ++i < len && !strchr("\"\\/bfnrtu", text[i]))
            return ": write a backslash as \\\\";
        if (quoted || isspace((unsigned char)c)) continue;
        if (c == '/' || c == '#') return ": JSON allows no comments or unquoted strings";
        if (c == '\'' || (c & 0x80)) return ": use plain double quotes and plain spaces";
        if (c == '`') return ": remove the Markdown code fence";
        if (last == ',' && (c == '}' || c == ']')) return ": remove the trailing comma";
        last = c;
    }
    return last || quoted ? "" : ": the file is empty";
}

static enum err fields_syntax_error(const json_error_t *error, const char *hint,
                                    const struct fields_format *format, struct why *why)
{
    if (format->strict)
        return why_set(why, ERR_INVALID, "invalid JSON: %s (line %d)%s", error->text,
                       error->line, hint);
    return why_set(why, ERR_INVALID, "%s line %d, column %d%s",
                   format->syntax_error ? format->syntax_error : "invalid JSON in",
                   error->line, error->column, hint);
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
    if (!v)
        return fields_syntax_error(
            &error, format != &RESPONSE ? fields_hint(text ? text : "", len) : "", format,
            why);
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
    return fields_load(out, a, text, len, &RESPONSE, why);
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

/* A NUL-terminated UTF-8 copy of a file's bytes, without the marks that editors add at
 * either end. Malformed input is copied as it is. NULL when out of memory. */
static char *fields_decode(struct arena *a, const char *bytes, size_t *len)
{
    char *text = arena_alloc(a, *len + *len / 2 + 1);
    size_t n = 0;

    if (!text) return NULL;
    if (!text_is_utf16(bytes, *len) || !text_from_utf16(text, &n, bytes, *len)) {
        n = *len;
        memcpy(text, bytes, n);
    }
    for (; n >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0; n -= 3) text += 3;
    while (n > 0 && (text[n - 1] == '\0' || text[n - 1] == '\x1a')) n--;
    text[n] = '\0';
    *len = n;
    return text;
}

enum err fields_parse_config(const struct doc **out, struct arena *a, const char *text,
                             size_t len, const struct fields_format *format,
                             struct why *why)
{
    char *decoded = fields_decode(a, text ? text : "", &len);
    struct buf expanded;
    enum err e;

    if (!decoded) return why_set(why, ERR_NOMEM, "out of memory");
    buf_init(&expanded, EXPANDED_MAX);
    if (format->variables == FIELDS_VERBATIM) {
        e = fields_load(out, a, decoded, len, format, why);
    } else {
        fields_expand(&expanded, decoded, format->variables == FIELDS_SHELL);
        e = buf_error(&expanded)
                ? why_set(why, buf_error(&expanded), "it is too long")
                : fields_load(out, a, (char *)expanded.data, expanded.len, format, why);
    }
    explicit_bzero(decoded, len); /* it may hold passwords */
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
    else if (!(*out = fields_decode(a, bytes, &len)))
        e = why_set(why, ERR_NOMEM, "out of memory");
    else if (strlen(*out) < len)
        e = why_set(why, ERR_INVALID, "%s contains NUL bytes: save the file as UTF-8",
                    path);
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

static bool fields_is_listed(const char *key, const char *list)
{
    for (size_t n; *list; list += n + (list[n] == ' ')) {
        n = strcspn(list, " ");
        if (strlen(key) == n && strncasecmp(key, list, n) == 0) return true;
    }
    return false;
}

const struct doc *fields_next_unknown(const struct doc *d, const struct doc *after,
                                      const char *known)
{
    if (!d || d->type != DOC_OBJECT) return NULL;
    for (const struct doc *m = after ? after->next : d->v.kids.first; m; m = m->next)
        if (m->type != DOC_NULL && !fields_is_listed(m->key, known)) return m;
    return NULL;
}

enum { KEY_MAX = 64 };

static void fields_strip_separators(char out[KEY_MAX], const char *key, size_t len)
{
    size_t n = 0;

    for (size_t i = 0; i < len && n < KEY_MAX - 1; i++)
        if (key[i] != '-' && key[i] != '_') out[n++] = key[i];
    out[n] = '\0';
}

/* The start of the first word in the list that the key resembles, or NULL. */
static const char *fields_find_similar(const char *key, const char *list)
{
    char given[KEY_MAX], word[KEY_MAX];

    fields_strip_separators(given, key, strlen(key));
    for (size_t n; *list; list += n + (list[n] == ' ')) {
        n = strcspn(list, " ");
        fields_strip_separators(word, list, n);
        if (text_is_near(given, word, 1)) return list;
    }
    return NULL;
}

enum err fields_refuse_misspelt(const struct doc *d, const char *known,
                                const char *elsewhere, struct why *why)
{
    for (const struct doc *m = NULL; (m = fields_next_unknown(d, m, known));) {
        if (strspn(m->key, "_#/") > 0) continue; /* JSON's way to comment a key out */
        const char *meant = fields_find_similar(m->key, known);

        if (meant)
            return why_set(why, ERR_INVALID,
                           "unknown key \"%.40s\": write \"%.*s\", or remove it", m->key,
                           (int)strcspn(meant, " "), meant);
        if (fields_find_similar(m->key, elsewhere))
            return why_set(why, ERR_INVALID,
                           "\"%.40s\" is at the wrong level of the file: move it, or "
                           "remove it",
                           m->key);
    }
    return ERR_OK;
}

void fields_warn_unknown(const struct doc *d, const char *known, const char *source,
                         struct logger *logger)
{
    for (const struct doc *m = NULL; (m = fields_next_unknown(d, m, known));)
        logger_warn(logger, "rqlited",
                    "%s: unknown key \"%.40s\" is ignored; the keys are: %s", source,
                    m->key, known);
}

void fields_warn_nanoseconds(const struct doc *d, const char *keys, int64_t least_ns,
                             const char *source, struct logger *logger)
{
    if (!d || d->type != DOC_OBJECT) return;
    for (const struct doc *m = d->v.kids.first; m; m = m->next) {
        double ns = m->type == DOC_INT    ? (double)m->v.i
                    : m->type == DOC_REAL ? m->v.r
                                          : 0;

        if (ns > 0 && ns < (double)least_ns && fields_is_listed(m->key, keys))
            logger_warn(logger, "rqlited",
                        "%s: \"%s\" is a number, so it counts nanoseconds; for seconds, "
                        "write \"%.10gs\"",
                        source, m->key, ns);
    }
}
