/* SPDX-License-Identifier: MIT */
#include "cli/text/shown.h"

#include <stdint.h>
#include <unistd.h>

bool shown_is_direction(uint32_t c)
{
    return c == 0x61c || c == 0x200e || c == 0x200f || (c >= 0x202a && c <= 0x202e) ||
           (c >= 0x2066 && c <= 0x2069);
}

/* The bytes of a direction mark at s; 0 if there is none. */
static size_t shown_direction_at(const uint8_t *s, size_t len)
{
    if (len >= 2 && s[0] == 0xd8 && s[1] == 0x9c) return 2;
    if (len < 3 || s[0] != 0xe2 || (s[1] & 0xc0) != 0x80 || (s[2] & 0xc0) != 0x80)
        return 0;
    return shown_is_direction(0x2000u | (s[1] & 0x3fu) << 6 | (s[2] & 0x3fu)) ? 3 : 0;
}

size_t shown_unfinished(const char *text, size_t len)
{
    const uint8_t *end = (const uint8_t *)text + len;

    if (len >= 1 && (end[-1] == 0xc2 || end[-1] == 0xd8 || end[-1] == 0xe2)) return 1;
    return len >= 2 && end[-2] == 0xe2 && (end[-1] == 0x80 || end[-1] == 0x81) ? 2 : 0;
}

void shown_append(struct buf *out, const char *text, size_t len)
{
    const uint8_t *s = (const uint8_t *)text;

    for (size_t i = 0; i < len; i++) {
        size_t mark = shown_direction_at(s + i, len - i);

        if (mark) {
            buf_append_str(out, "\xef\xbf\xbd");
            i += mark - 1;
        } else if (s[i] == 0xc2 && i + 1 < len && s[i + 1] >= 0x80 && s[i + 1] < 0xa0) {
            buf_append_str(out, "\xef\xbf\xbd"); /* U+0080 to U+009F: U+FFFD */
            i++;
        } else if (s[i] == 0x7f) {
            buf_append_str(out, "\xe2\x90\xa1"); /* U+2421 */
        } else if (s[i] >= ' ' || s[i] == '\n' || s[i] == '\t') {
            buf_append_u8(out, s[i]);
        } else {
            buf_append_str(out, "\xe2\x90"); /* U+2400 and on */
            buf_append_u8(out, (uint8_t)(0x80 + s[i]));
        }
    }
}

void shown_put(FILE *out, const char *text, size_t len)
{
    struct buf clean;

    if (len == 0) return;
    if (!isatty(fileno(out))) {
        fwrite(text, 1, len, out);
        return;
    }
    buf_init(&clean, 0);
    shown_append(&clean, text, len);
    if (!buf_error(&clean)) fwrite(clean.data, 1, clean.len, out);
    buf_fini(&clean);
}
