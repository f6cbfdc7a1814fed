/* SPDX-License-Identifier: MIT */
#include "cli/shell/textfile.h"

#include <stdlib.h>
#include <string.h>

#include "cli/terminal/cancel.h"
#include "core/base/text.h"

static bool textfile_starts_with(const struct buf *text, const char *bytes, size_t len)
{
    return text->len >= len && memcmp(text->data, bytes, len) == 0;
}

/* In UTF-16 and UTF-32, a NUL byte accompanies every ASCII character, newlines included. */
static bool textfile_is_wide(const struct buf *text)
{
    enum { SAMPLE_BYTES = 4096 };
    size_t len = text->len < SAMPLE_BYTES ? text->len : SAMPLE_BYTES, nuls = 0;

    for (size_t i = 0; i < len; i++) nuls += text->data[i] == 0;
    return nuls > 1 && nuls * 3 > len;
}

static const char *textfile_foreign_format(const struct buf *text)
{
    if (textfile_starts_with(text, "PK\3\4", 4) ||
        textfile_starts_with(text, "\xd0\xcf\x11\xe0", 4))
        return "a spreadsheet or ZIP archive";
    if (textfile_starts_with(text, "\x1f\x8b", 2)) return "compressed with gzip";
    if (textfile_starts_with(text, "SQLite format 3", 16)) return "a SQLite database";
    return textfile_is_wide(text) ? "UTF-32, or UTF-16 without a byte-order mark" : NULL;
}

static enum err textfile_convert_utf16(struct buf *text, struct why *why)
{
    char *utf8 = malloc(text->len / 2 * 3);
    size_t len = 0;

    if (!utf8) return why_set(why, ERR_NOMEM, "out of memory");
    bool valid = text_from_utf16(utf8, &len, text->data, text->len);
    buf_truncate(text, 0);
    if (valid) buf_append(text, utf8, len);
    free(utf8);
    return valid ? ERR_OK
                 : why_set(why, ERR_INVALID, "the file is truncated or invalid UTF-16");
}

enum err textfile_read(struct buf *text, FILE *file, struct why *why)
{
    char chunk[65536];

    while (!feof(file) && !ferror(file) && !buf_error(text) && !cancel_wished())
        buf_append(text, chunk, fread(chunk, 1, sizeof chunk, file));
    if (cancel_wished()) return why_set(why, ERR_CANCELLED, "canceled");
    if (ferror(file)) return why_errno(why, "the file could not be read");
    if (textfile_starts_with(text, "\xef\xbb\xbf", 3)) {
        buf_consume(text, 3);
    } else if (text_is_utf16(text->data, text->len)) {
        enum err e = textfile_convert_utf16(text, why);
        if (e) return e;
    }
    if (buf_error(text)) return why_set(why, ERR_NOMEM, "out of memory");
    const char *format = textfile_foreign_format(text);
    return format ? why_set(why, ERR_INVALID, "the file is %s; convert it to UTF-8 CSV",
                            format)
                  : ERR_OK;
}
