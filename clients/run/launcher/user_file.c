/* SPDX-License-Identifier: MIT */
/* --user-file, in the encodings that editors and shells write. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/launcher/launcher.h"
#include "core/base/text.h"

enum { FILE_BYTES = 4096 };

enum err user_file_export(const char *path, struct why *why)
{
    char bytes[FILE_BYTES], text[FILE_BYTES / 2 * 3 + 1];
    FILE *file = fopen(path, "re");

    if (!file) return why_errno(why, "--user-file %s", path);
    size_t n = fread(bytes, 1, sizeof bytes, file), len = n;

    fclose(file);
    if (!text_is_utf16(bytes, n))
        memcpy(text, bytes, n);
    else if (!text_from_utf16(text, &len, bytes, n))
        return why_set(why, ERR_INVALID, "--user-file %s is not valid UTF-16", path);
    text[len] = 0;
    char *line = text + (strncmp(text, "\xef\xbb\xbf", 3) ? 0 : 3);

    line += strspn(line, "\r\n");
    char *end = line + strcspn(line, "\r\n");

    if (!*end && end < text + len && !memchr(line, ':', (size_t)(end - line)))
        return why_set(why, ERR_INVALID,
                       "--user-file %s contains NUL bytes; save it as UTF-8", path);
    *end = 0;
    if (!*line) return why_set(why, ERR_INVALID, "--user-file %s is empty", path);
    unsetenv(config_options[CONFIG_USER_FILE].variable);
    return setenv(config_options[CONFIG_USER].variable, line, 1)
               ? why_errno(why, "--user-file")
               : ERR_OK;
}
