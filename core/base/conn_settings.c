/* SPDX-License-Identifier: MIT */
#include "core/base/conn_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Each field is one bit that says it is set, followed by the value. */
static const struct {
    const char *name;
    unsigned shift;
    uint64_t max;
} FIELDS[CONN_SETTINGS_COUNT] = {
    [CONN_FOREIGN_KEYS] = {"foreign_keys", 1, 1},
    [CONN_DEFER_FOREIGN_KEYS] = {"defer_foreign_keys", 3, 1},
    [CONN_RECURSIVE_TRIGGERS] = {"recursive_triggers", 5, 1},
    [CONN_IGNORE_CHECK_CONSTRAINTS] = {"ignore_check_constraints", 7, 1},
    [CONN_CASE_SENSITIVE_LIKE] = {"case_sensitive_like", 9, 1},
    [CONN_REVERSE_UNORDERED_SELECTS] = {"reverse_unordered_selects", 11, 1},
    [CONN_LEGACY_ALTER_TABLE] = {"legacy_alter_table", 13, 1},
    [CONN_AUTOMATIC_INDEX] = {"automatic_index", 15, 1},
    [CONN_ANALYSIS_LIMIT] = {"analysis_limit", 32, INT32_MAX},
    [CONN_QUERY_ONLY] = {"query_only", 17, 1},
};

const char *conn_settings_name(enum conn_setting which)
{
    return FIELDS[which].name;
}

enum conn_setting conn_settings_find(const char *name)
{
    enum conn_setting i = 0;

    while (i < CONN_SETTINGS_COUNT && strcmp(FIELDS[i].name, name) != 0) i++;
    return i;
}

int conn_settings_get(uint64_t settings, enum conn_setting which)
{
    uint64_t field = settings >> FIELDS[which].shift;

    return field & 1 ? (int)(field >> 1 & FIELDS[which].max) : CONN_UNSET;
}

uint64_t conn_settings_with(uint64_t settings, enum conn_setting which, int value)
{
    uint64_t mask = FIELDS[which].max << 1 | 1;
    uint64_t field = value < 0 ? 0 : ((uint64_t)value << 1 | 1) & mask;

    return (settings & ~(mask << FIELDS[which].shift)) | field << FIELDS[which].shift;
}

enum err conn_settings_parse(uint64_t *out, const char *text, struct why *why)
{
    *out = CONN_SETTINGS_NEW;
    while (*text) {
        char name[32] = "", digits[12] = "";
        int len = 0;

        (void)sscanf(text, "%31[a-z_]=%11[0-9]%n", name, digits, &len);
        enum conn_setting which = conn_settings_find(name);
        uint64_t value = strtoull(digits, NULL, 10);
        bool discard = value == 1 && strcmp(name, "discard_temp") == 0;
        bool known = which != CONN_SETTINGS_COUNT && value <= FIELDS[which].max;

        if (len == 0 || (text[len] && text[len] != ',') || !(known || discard))
            return why_set(why, ERR_INVALID,
                           "invalid settings at \"%.40s\": expected a list such as "
                           "foreign_keys=0,legacy_alter_table=1",
                           text);
        *out = known ? conn_settings_with(*out, which, (int)value)
                     : *out | CONN_DISCARD_TEMP;
        text += len + (text[len] == ',');
    }
    return ERR_OK;
}

void conn_settings_format(char out[CONN_SETTINGS_TEXT_MAX], uint64_t settings)
{
    size_t len = 0;

    out[0] = '\0';
    for (enum conn_setting i = 0; i < CONN_SETTINGS_COUNT; i++) {
        int value = conn_settings_get(settings, i);

        if (value == CONN_UNSET) continue;
        len += (size_t)snprintf(out + len, CONN_SETTINGS_TEXT_MAX - len, "%s%s=%d",
                                len ? "," : "", FIELDS[i].name, value);
    }
}
