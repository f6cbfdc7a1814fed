/* SPDX-License-Identifier: MIT */
#include "gateway/cdc/filter.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

struct filter {
    pcre2_code *code; /* owned, as the next */
    pcre2_match_data *match;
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
    pcre2_code *code =
        pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
                      PCRE2_MATCH_INVALID_UTF | PCRE2_DOLLAR_ENDONLY, &error, &at, NULL);
    if (!code) {
        pcre2_get_error_message(error, words, sizeof words);
        return why_set(why, ERR_INVALID, "invalid regexp \"%.200s\": %s", pattern,
                       (const char *)words);
    }
    *out = malloc(sizeof **out);
    if (*out) **out = (struct filter){code, pcre2_match_data_create(1, NULL)};
    if (*out && (*out)->match) return ERR_OK;
    pcre2_code_free(code);
    free(*out);
    *out = NULL;
    return why_set(why, ERR_NOMEM, "out of memory");
}

void filter_free(struct filter *f)
{
    if (!f) return;
    pcre2_match_data_free(f->match);
    pcre2_code_free(f->code);
    free(f);
}

bool filter_matches(struct filter *f, const char *name)
{
    return !f || pcre2_match(f->code, (PCRE2_SPTR)name, PCRE2_ZERO_TERMINATED, 0, 0,
                             f->match, NULL) != PCRE2_ERROR_NOMATCH;
}
