/* SPDX-License-Identifier: MIT */
#include "gateway/cdc/filter.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/utf8.h"

struct filter {
    pcre2_code *code; /* owned, as the next two */
    pcre2_match_data *match;
    char *latest; /* name that was asked for, or NULL */
    bool matched;
};

static bool filter_is_letter_or_digit(char c)
{
    return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

/* At "(?": is it a group as RE2 has them, with a name or with flags? */
static bool filter_is_plain_group(const char *p)
{
    if (p[2] == 'P' || p[2] == '<')
        return p[2] == 'P' ? p[3] == '<' : p[3] != '=' && p[3] != '!';
    p += 2 + strspn(p + 2, "imsU-");
    return *p == ':' || *p == ')';
}

/* The first thing that RE2 refuses, or reads otherwise than PCRE2; NULL if there is none. */
static const char *filter_find_foreign(const char *p)
{
    const char *class = NULL; /* behind the bracket that is open */

    for (; *p; p++) {
        if (p[0] == '\\' && p[1] == 'Q') {
            if (!(p = strstr(p, "\\E"))) break;
            p++;
        } else if (*p == '\\') {
            if (filter_is_letter_or_digit(p[1]) &&
                !strchr(class ? "0afnrtxdDsSwWpP" : "0afnrtxdDsSwWpPAbBz", p[1]))
                return p;
            p += p[1] != '\0';
        } else if (class && p[0] == '[' && p[1] == ':' && strstr(p, ":]")) {
            p = strstr(p, ":]") + 1;
        } else if (class) {
            if (*p == ']' && p > class) class = NULL;
        } else if (*p == '[') {
            class = p + 1 + (p[1] == '^');
        } else if ((*p == '(' &&
                    (p[1] == '*' || (p[1] == '?' && !filter_is_plain_group(p)))) ||
                   (strchr("*+?", *p) && p[1] == '+') || (*p == '{' && p[1] == ',')) {
            return p;
        }
    }
    return NULL;
}

/* The length of the escape at p, with the name of a Unicode class, or all of \Q...\E. */
static size_t filter_escape_len(const char *p)
{
    const bool is_class = p[1] == 'p' || p[1] == 'P';
    const char *end = p[1] == 'Q'               ? strstr(p, "\\E")
                      : is_class && p[2] == '{' ? strchr(p, '}')
                                                : NULL;

    if (end) return (size_t)(end - p) + (p[1] == 'Q' ? 2 : 1);
    return p[1] == 'Q' ? strlen(p) : strnlen(p, is_class ? 3 : 2);
}

/* After "(?": whether case is ignored once its flags apply. */
static bool filter_ignores_case(const char *flags, bool before)
{
    const size_t all = strspn(flags, "imsU-"), set = strspn(flags, "imsU");

    if (memchr(flags + set, 'i', all - set)) return false;
    return before || memchr(flags, 'i', set);
}

/* RE2 folds the case of \p{Lu}, \p{Ll} and \p{Lt}; PCRE2 calls the result \p{L&}. */
static void filter_put_escape(struct buf *out, const char *p, size_t len, bool folds)
{
    if (folds && len >= 6 && (p[1] | 0x20) == 'p' && p[len - 3] == 'L' &&
        strchr("{^", p[len - 4]) && strchr("ult", p[len - 2])) {
        buf_append(out, p, len - 2);
        buf_append_str(out, "&}");
    } else {
        buf_append(out, p, len);
    }
}

/* Rewrites what PCRE2 would read differently. For example, RE2 takes a hyphen after a class,
 * as in [\w-.], literally, and PCRE2 wants it escaped. */
static void filter_translate(struct buf *out, const char *p)
{
    const char *class = NULL; /* after the bracket that is open */
    uint64_t folds = 0;       /* a bit for each open group, the innermost lowest */

    for (size_t len; *p; p += len) {
        const bool is_named = class && p[0] == '[' && p[1] == ':' && strstr(p, ":]");

        len = *p == '\\' ? filter_escape_len(p)
              : is_named ? (size_t)(strstr(p, ":]") + 2 - p)
                         : 1;
        filter_put_escape(out, p, len, folds & 1);
        if (len > 1) {
            if ((is_named || strchr("dDsSwWpP", p[1])) && p[len] == '-')
                buf_append_u8(out, '\\');
        } else if (class) {
            if (*p == ']' && p > class) class = NULL;
        } else if (*p == '[') {
            class = p + 1 + (p[1] == '^');
        } else if (*p == ')') {
            folds >>= 1;
        } else if (*p == '(') {
            const bool has_flags = p[1] == '?';
            const bool inner =
                has_flags ? filter_ignores_case(p + 2, folds & 1) : folds & 1;

            /* (?i) applies to the rest of the enclosing group. */
            if (has_flags && p[2 + strspn(p + 2, "imsU-")] == ')')
                folds = (folds & ~UINT64_C(1)) | inner;
            folds = folds << 1 | inner;
        }
    }
    buf_append_u8(out, 0);
}

enum err filter_new(struct filter **out, const char *pattern, struct why *why)
{
    const char *foreign = filter_find_foreign(pattern);
    PCRE2_UCHAR words[128];
    PCRE2_SIZE at;
    int error;

    if (foreign)
        return why_set(why, ERR_INVALID,
                       "invalid regexp \"%.200s\": \"%.3s\" is not supported", pattern,
                       foreign);
    struct buf escaped = {0};
    filter_translate(&escaped, pattern);
    if (buf_error(&escaped)) {
        buf_fini(&escaped);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    pcre2_code *code = pcre2_compile(escaped.data, PCRE2_ZERO_TERMINATED,
                                     PCRE2_UTF | PCRE2_DOLLAR_ENDONLY, &error, &at, NULL);
    buf_fini(&escaped);
    if (!code) {
        pcre2_get_error_message(error, words, sizeof words);
        return why_set(why, ERR_INVALID, "invalid regexp \"%.200s\": %s", pattern,
                       (const char *)words);
    }
    *out = malloc(sizeof **out);
    if (*out)
        **out = (struct filter){.code = code, .match = pcre2_match_data_create(1, NULL)};
    if (*out && (*out)->match) return ERR_OK;
    pcre2_code_free(code);
    free(*out);
    *out = NULL;
    return why_set(why, ERR_NOMEM, "out of memory");
}

void filter_free(struct filter *f)
{
    if (!f) return;
    free(f->latest);
    pcre2_match_data_free(f->match);
    pcre2_code_free(f->code);
    free(f);
}

/* As RE2 reads it: a byte that is no UTF-8 is U+FFFD. */
static void filter_put_subject(struct buf *out, const char *name, size_t len)
{
    for (size_t at = 0; at < len; at++) {
        size_t good = utf8_prefix(name + at, len - at);

        buf_append(out, name + at, good);
        if ((at += good) < len) buf_append_str(out, "\xef\xbf\xbd");
    }
    buf_append_u8(out, 0);
}

/* Without backtracking, which may take for ever with a pattern that is harmless for RE2. */
static int filter_run(struct filter *f, const struct buf *subject)
{
    int rc = PCRE2_ERROR_DFA_WSSIZE;

    for (size_t n = 1024; rc == PCRE2_ERROR_DFA_WSSIZE; n *= 4) {
        int *room = malloc(n * sizeof *room);

        rc = room ? pcre2_dfa_match(f->code, subject->data, subject->len - 1, 0,
                                    PCRE2_DFA_SHORTEST, f->match, NULL, room, n)
                  : PCRE2_ERROR_NOMEMORY;
        free(room);
    }
    return rc;
}

enum err filter_matches(bool *out, struct filter *f, const char *name, struct why *why)
{
    struct buf subject;

    *out = !f || f->matched;
    if (!f || (f->latest && strcmp(f->latest, name) == 0)) return ERR_OK;
    buf_init(&subject, 0);
    filter_put_subject(&subject, name, strlen(name));
    int rc = buf_error(&subject) ? PCRE2_ERROR_NOMEMORY : filter_run(f, &subject);
    buf_fini(&subject);
    if (rc < PCRE2_ERROR_NOMATCH)
        return why_set(why, ERR_NOMEM, "match table_filter: error %d of PCRE2", rc);
    free(f->latest);
    f->latest = strdup(name);
    *out = f->matched = rc >= 0;
    return ERR_OK;
}
