/* SPDX-License-Identifier: MIT */
/*
 * The date modifiers and format() conversions that SQLite 3.54 added [sql#additions-of-sqlite-354].
 *
 * The pinned version gives NULL or truncated text for them. These functions run only where it
 * would, so no other result changes.
 */
#include "core/db/sql/corrections.h"

static bool additions_are_on(sqlite3 *db)
{
    db->met_addition = 1;
    return corrections_function_version(db) >= DB_RULES_DATE_ADDITIONS;
}

/* --- dates --------------------------------------------------------------------------- */

enum { ADDITIONS_DAY_MS = 86400000 };

/* The last millisecond before the next period starts. */
static int additions_end_of(sqlite3_context *context, const char *period, DateTime *date)
{
    char start[sizeof "start of month"];
    bool is_day = sqlite3_stricmp(period, "day") == 0;
    bool is_year = sqlite3_stricmp(period, "year") == 0;

    if ((!is_day && !is_year && sqlite3_stricmp(period, "month") != 0) ||
        !additions_are_on(sqlite3_context_db_handle(context)))
        return 1;
    sqlite3_snprintf(sizeof start, start, "start of %s", period);
    if (plain_parseModifier(context, start, sqlite3Strlen30(start), date, 0) ||
        date->isError)
        return 1;
    if (is_day) {
        date->h = 23;
        date->m = 59;
        date->s = 59.999;
        date->normalizes = 1;
        return 0;
    }
    date->M += is_year ? 12 : 1; /* computeJD() takes month 13 for the next January */
    date->nFloor = 0;
    computeJD(date);
    date->iJD--;
    clearYMD_HMS_TZ(date);
    return 0;
}

/* The latest such weekday that is not after the date. */
static int additions_last_weekday(sqlite3_context *context, const char *number,
                                  DateTime *date)
{
    char next[] = "weekday N";
    DateTime before = *date;
    double day;

    if (sqlite3AtoF(number, &day) <= 0 || day > -1 || day < -6 || day != (int)day ||
        !additions_are_on(sqlite3_context_db_handle(context)))
        return 1;
    next[sizeof next - 2] = (char)('0' - (int)day);
    if (plain_parseModifier(context, next, sizeof next - 1, date, 0) || date->isError)
        return 1;
    computeJD(&before);
    date->nFloor = 0;
    if (date->iJD - before.iJD > ADDITIONS_DAY_MS / 2) date->iJD -= 7 * ADDITIONS_DAY_MS;
    return 0;
}

/* For a modifier that SQLite has rejected. Returns 0 if it was applied. */
static int additions_modify_date(sqlite3_context *context, const char *text,
                                 DateTime *date)
{
    if (sqlite3_strnicmp(text, "end of ", 7) == 0)
        return additions_end_of(context, text + 7, date);
    if (sqlite3_strnicmp(text, "weekday ", 8) == 0)
        return additions_last_weekday(context, text + 8, date);
    return 1;
}

/* --- format() ------------------------------------------------------------------------ */

static void additions_escape(sqlite3_str *to, const u8 *text, const u8 *end)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";

    for (; text < end; text++) {
        const char *found = strchr(special, *text);

        if (found)
            sqlite3_str_appendf(to, "\\%c", letters[found - special]);
        else if (*text < ' ')
            sqlite3_str_appendf(to, "\\u%04x", *text);
        else
            sqlite3_str_appendchar(to, 1, (char)*text);
    }
}

/* The precision counts the input's bytes, or with the flag "!" its characters. */
static const u8 *additions_find_end(const u8 *text, int precision, bool by_characters)
{
    for (; *text && precision != 0; precision -= precision > 0) {
        text++;
        while (by_characters && precision > 0 && (*text & 0xc0) == 0x80) text++;
    }
    return text;
}

/* Converts the next argument for %j, or with quotes for %J. The caller pads the text and frees it.
 * NULL for other conversions, and after an error, which is then in out. */
static char *additions_format_json(sqlite3_str *out, PrintfArguments *arguments,
                                   int conversion, int precision, int by_characters)
{
    if (!arguments || (conversion != 'j' && conversion != 'J') ||
        !additions_are_on(out->db))
        return NULL;
    const u8 *text = (const u8 *)getTextArg(arguments);
    int quotes = conversion == 'J' && text;
    sqlite3_str json;

    sqlite3StrAccumInit(&json, out->db, NULL, 0, (int)out->mxAlloc + 1);
    sqlite3_str_appendchar(&json, quotes, '"');
    if (text)
        additions_escape(&json, text, additions_find_end(text, precision, by_characters));
    else if (conversion == 'J')
        sqlite3_str_appendall(&json, "null");
    sqlite3_str_appendchar(&json, quotes, '"');
    sqlite3_str_appendchar(&json, 1, '\0'); /* so that an empty text is not NULL */
    if (json.accError) sqlite3StrAccumSetError(out, json.accError);
    return sqlite3StrAccumFinish(&json);
}
