/* SPDX-License-Identifier: MIT */
#include "gateway/http/basic.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "core/base/arena.h"
#include "core/base/base64.h"

bool basic_parse(const char *value, struct arena *a, const char **user,
                 const char **password)
{
    static const char scheme[] = "Basic ";
    size_t len;
    char *text, *colon;
    ptrdiff_t n;

    *user = *password = NULL;
    if (strncasecmp(value, scheme, strlen(scheme)) != 0) return false;
    value += strlen(scheme);
    len = strlen(value);
    text = arena_alloc(a, len / 4 * 3 + 1);
    n = text && len % 4 == 0 ? base64_decode(text, len / 4 * 3, value, len, 0) : -1;
    if (n < 0 || memchr(text, '\0', (size_t)n)) return false;
    text[n] = '\0';
    colon = strchr(text, ':');
    if (colon == NULL) return false;
    *colon = '\0';
    *user = text;
    *password = colon + 1;
    return true;
}
