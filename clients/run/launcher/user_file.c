/* SPDX-License-Identifier: MIT */
/* --user-file, in the encodings that editors and shells write. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "clients/run/launcher/launcher.h"
#include "clients/run/pages/report.h"
#include "core/base/text.h"

enum { FILE_BYTES = 4096 };
_Static_assert(CREDENTIALS_BYTES > FILE_BYTES / 2 * 3, "UTF-16 grows by half");

static char file_path[PATH_MAX]; /* empty without --user-file */

static enum err user_file_read(const char *path, char text[CREDENTIALS_BYTES],
                               struct why *why)
{
    char bytes[FILE_BYTES];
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
    memmove(text, line, strlen(line) + 1);
    return ERR_OK;
}

static bool user_file_read_again(char user[CREDENTIALS_BYTES])
{
    struct why why;
    enum err e = user_file_read(file_path, user, &why);

    if (!e && !strchr(user, ':'))
        e = why_set(&why, ERR_INVALID, "--user-file %s must hold NAME:PASSWORD",
                    file_path);
    if (e) report_warning("%s; keeping the previous credentials", why.text);
    return !e;
}

credentials_source *user_file_source(void)
{
    return *file_path ? user_file_read_again : NULL;
}

bool user_file_can_change(void)
{
    return *file_path && !credentials_file_is_fixed(file_path);
}

enum err user_file_export(const char *path, struct why *why)
{
    char line[CREDENTIALS_BYTES];
    struct stat info;

    if (user_file_read(path, line, why)) return why->code;
    /* A pipe can be read only once. */
    if (stat(path, &info) || !S_ISREG(info.st_mode) ||
        !options_make_absolute(path, file_path))
        *file_path = 0;
    credentials_set_source(user_file_source());
    unsetenv(config_options[CONFIG_USER_FILE].variable);
    return setenv(config_options[CONFIG_USER].variable, line, 1)
               ? why_errno(why, "--user-file")
               : ERR_OK;
}
