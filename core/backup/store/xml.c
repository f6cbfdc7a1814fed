/* SPDX-License-Identifier: MIT */
#include "core/backup/store/xml.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *xml_find(const char *p, const char *end, const char *text)
{
    return p < end ? memmem(p, (size_t)(end - p), text, strlen(text)) : NULL;
}

bool xml_next(struct xml *rest, const char *name, struct xml *inside)
{
    const char *p = rest->p, *end = rest->end, *close;
    char tag[64];
    int len = snprintf(tag, sizeof tag, "<%s", name);

    do {
        p = xml_find(p, end, tag);
        if (!p || (p += len) == end) return false;
    } while (!*p || !strchr(">/ \t\r\n", *p));
    p = xml_find(p, end, ">");
    if (!p) return false;
    len = p[-1] == '/' ? 0 : snprintf(tag, sizeof tag, "</%s>", name);
    close = len ? xml_find(p + 1, end, tag) : p + 1;
    if (!close) return false;
    *inside = (struct xml){p + 1, close};
    rest->p = close + len;
    return true;
}

/* The character that the text at *p stands for; it moves on. */
static unsigned long xml_entity(const char **p, const char *end)
{
    static const char *const names[] = {"&&amp", "<&lt", ">&gt", "\"&quot", "'&apos"};
    const char *stop = xml_find(*p, end, ";");
    char name[12] = "";

    if (!stop || stop - *p >= (long)sizeof name) return 0;
    memcpy(name, *p, (size_t)(stop - *p));
    *p = stop + 1;
    if (name[1] == '#')
        return strtoul(name + 2 + (name[2] == 'x'), NULL, name[2] == 'x' ? 16 : 10);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i] + 1) == 0) return (unsigned char)*names[i];
    return 0;
}

/* In UTF-8; returns the number of bytes, 0 for what is no character. */
static size_t xml_encode(char out[4], unsigned long c)
{
    size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    if (c == 0 || c > 0x10ffff) return 0;
    for (size_t i = n - 1; i > 0; i--, c >>= 6) out[i] = (char)(0x80 | (c & 0x3f));
    out[0] = (char)(n == 1 ? c : (0xf00u >> n) | c);
    return n;
}

bool xml_text(struct xml in, const char *name, char *out, size_t size)
{
    struct xml x;
    size_t len = 0;

    *out = '\0';
    if (!xml_next(&in, name, &x)) return false;
    while (x.p < x.end) {
        char c[4] = {*x.p};
        size_t n = *x.p == '&' ? xml_encode(c, xml_entity(&x.p, x.end)) : *x.p++ != '\0';

        if (n == 0 || n >= size - len) {
            *out = '\0';
            return false;
        }
        memcpy(out + len, c, n);
        len += n;
    }
    out[len] = '\0';
    return true;
}
