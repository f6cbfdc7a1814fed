/* SPDX-License-Identifier: MIT */
#include "core/base/zone_file.h"

#include <endian.h>
#include <errno.h>
#include <regex.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum { FILE_BYTES_MAX = 1 << 16, HEADER_BYTES = 44, COUNTS_AT = 20, TYPE_BYTES = 6 };

#define RULE_NAME "([A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)"
#define RULE_TIME "[+-]?[0-9]{1,3}(:[0-9]{1,2}){0,2}"
#define RULE_DATE ",(J?[0-9]{1,3}|M[0-9]{1,2}\\.[1-5]\\.[0-6])(/" RULE_TIME ")?"

bool zone_file_is_rule(const char *text)
{
    static const char pattern[] =
        "^" RULE_NAME RULE_TIME "(" RULE_NAME "(" RULE_TIME ")?((" RULE_DATE "){2})?)?$";
    regex_t rule;

    if (regcomp(&rule, pattern, REG_EXTENDED | REG_NOSUB) != 0) return false;
    bool matches = regexec(&rule, text, 0, NULL, 0) == 0;

    regfree(&rule);
    return matches;
}

/* The length of a header and its data block, or 0 if they are invalid. */
static size_t zone_file_measure_block(const uint8_t *block, size_t len, size_t time_bytes)
{
    enum { UT_FLAGS, STANDARD_FLAGS, LEAPS, TIMES, TYPES, CHARS, COUNTS };
    uint32_t stored[COUNTS];
    uint64_t n[COUNTS];

    if (len < HEADER_BYTES || memcmp(block, "TZif", 4) != 0) return 0;
    memcpy(stored, block + COUNTS_AT, sizeof stored);
    for (size_t i = 0; i < COUNTS; i++) n[i] = be32toh(stored[i]);
    uint64_t size = HEADER_BYTES + n[TIMES] * (time_bytes + 1) + n[TYPES] * TYPE_BYTES +
                    n[CHARS] + n[LEAPS] * (time_bytes + 4) + n[STANDARD_FLAGS] +
                    n[UT_FLAGS];

    if (size > len || n[TYPES] == 0 || n[STANDARD_FLAGS] > n[TYPES] ||
        n[UT_FLAGS] > n[TYPES])
        return 0;
    const uint8_t *type_of_time = block + HEADER_BYTES + n[TIMES] * time_bytes;
    const uint8_t *type = type_of_time + n[TIMES];

    for (size_t i = 0; i < n[TIMES]; i++)
        if (type_of_time[i] >= n[TYPES]) return 0;
    for (size_t i = 0; i < n[TYPES]; i++, type += TYPE_BYTES)
        if (type[4] > 1 || type[5] >= n[CHARS]) return 0; /* daylight flag, name */
    return (size_t)size;
}

/* From version 2, a second block follows, and then a line with the rule for later times. */
static bool zone_file_is_complete(uint8_t *bytes, size_t len)
{
    size_t first = zone_file_measure_block(bytes, len, 4);

    if (first == 0) return false;
    if (bytes[4] == 0) return first == len;
    size_t second = zone_file_measure_block(bytes + first, len - first, 8);
    size_t line = first + second + 1;

    if (second == 0 || line >= len || bytes[line - 1] != '\n' || bytes[len - 1] != '\n')
        return false;
    bytes[len - 1] = '\0';
    const char *rule = (const char *)bytes + line;

    return strlen(rule) == len - 1 - line && (!*rule || zone_file_is_rule(rule));
}

enum err zone_file_check(const char *path, struct why *why)
{
    uint8_t bytes[FILE_BYTES_MAX];
    struct stat status;

    if (stat(path, &status) == 0 ? !S_ISREG(status.st_mode)
                                 : errno == ENOENT || errno == ENOTDIR)
        return ERR_NOTHING;
    FILE *file = fopen(path, "rbe");
    size_t len = file ? fread(bytes, 1, sizeof bytes, file) : 0;
    int error = !file || ferror(file) ? errno : 0;

    if (file) fclose(file);
    if (!error && zone_file_is_complete(bytes, len)) return ERR_OK;
    return why_set(why, ERR_CORRUPT, "cannot use the time zone file %.300s: %s", path,
                   error ? strerror(error) : "it is truncated or corrupt");
}
