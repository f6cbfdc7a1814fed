/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/time_zone.h"

#include <ctype.h>
#include <time.h>

#include "clients/run/forward/session/mirror.h"

enum { HALF_YEAR_S = 182 * 86400 };

static bool time_zone_is_utc(void)
{
    time_t now = time(NULL), other_season = now + HALF_YEAR_S;
    struct tm parts;

    return localtime_r(&now, &parts) && !parts.tm_gmtoff &&
           localtime_r(&other_season, &parts) && !parts.tm_gmtoff;
}

void time_zone_offset(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    time_t start = sqlite3_value_int64(arguments[0]);
    struct tm first, last;

    (void)n;
    if (localtime_r(&start, &first) &&
        localtime_r(&(time_t){start + sqlite3_value_int(arguments[1]) - 1}, &last) &&
        first.tm_gmtoff == last.tm_gmtoff)
        sqlite3_result_int64(context, first.tm_gmtoff);
}

/* The position of a date function's first modifier, or 0 for any other name. */
static int time_zone_first_modifier(const char *name, size_t len)
{
    static const char *const FUNCTIONS[] = {"strftime",  "date",      "time", "datetime",
                                            "julianday", "unixepoch", NULL};

    if (len > 2 && strchr("\"`[", *name)) {
        name++;
        len -= 2;
    }
    for (int i = 0; FUNCTIONS[i]; i++)
        if (strlen(FUNCTIONS[i]) == len &&
            !sqlite3_strnicmp(name, FUNCTIONS[i], (int)len))
            return i ? 1 : 2;
    return 0;
}

static size_t time_zone_token_length(const char *at)
{
    const char *end = at + 1;

    if (!*at) return 0;
    if (strchr("'\"`[", *at)) {
        end = strchrnul(end, *at == '[' ? ']' : *at);
        if (*end) end++;
    } else if (!ispunct((uint8_t)*at) || strchr("_?:@$", *at)) {
        while (isalnum((uint8_t)*end) || *end == '_' || (uint8_t)*end >= 0x80) end++;
    }
    return (size_t)(end - at);
}

static const char *time_zone_next_token(const char *at)
{
    return plan_skip_blanks(at + time_zone_token_length(at));
}

static bool time_zone_is_bound(const struct statement *t)
{
    for (int i = 0; t && i < t->n_parameters; i++) {
        struct value v = t->parameters[i];

        if (value_has_bytes(v) &&
            ((v.len == 9 && !sqlite3_strnicmp(v.data, "localtime", 9)) ||
             (v.len == 3 && !sqlite3_strnicmp(v.data, "utc", 3))))
            return true;
    }
    return false;
}

/* Advances to the end of an argument. Returns false if it cannot be 'localtime' or 'utc',
 * like '+1 day' or n || ' days'. */
static bool time_zone_scan_argument(const char **cursor, const struct statement *t)
{
    const char *first = *cursor, *at = first;
    bool has_other_text = false, concatenates = true;

    for (int depth = 0; *at && (depth || !strchr(",)", *at));
         at = time_zone_next_token(at)) {
        depth += (*at == '(') - (*at == ')');
        if (depth) continue;
        if (*at == '>' || !sqlite3_strnicmp(at, "case", 4)) concatenates = false;
        if (*at == '\'')
            has_other_text |= at[1 + strspn(at + 1, "localtimeuLOCALTIMEU")] != '\'';
    }
    *cursor = at;
    if (strchr("?:@$", *first) && time_zone_next_token(first) == at)
        return time_zone_is_bound(t);
    return !(has_other_text && concatenates);
}

/* t has the parameters, and may be NULL. */
static bool time_zone_may_apply(const char *sql, const struct statement *t)
{
    for (sql = plan_skip_blanks(sql); *sql; sql = time_zone_next_token(sql)) {
        int first = time_zone_first_modifier(sql, time_zone_token_length(sql));
        const char *at = time_zone_next_token(sql);

        for (int i = 0; first && *at == (i ? ',' : '('); i++) {
            at = time_zone_next_token(at);
            if (time_zone_scan_argument(&at, t) && i >= first) return true;
        }
    }
    return false;
}

void time_zone_note(struct plan *plan, int action, const char *name, const char *trigger)
{
    if (action == SQLITE_INSERT) buf_printf(&plan->date_sources, ",%s,", name);
    if (action != SQLITE_FUNCTION || !time_zone_first_modifier(name, strlen(name)))
        return;
    plan->uses_dates = true;
    if (trigger) buf_printf(&plan->date_sources, ",%s,", trigger);
}

int time_zone_check_schema(struct session *s, struct plan *plan)
{
    if (!plan->date_sources.len || time_zone_is_utc()) return SQLITE_OK;
    buf_append_u8(&plan->date_sources, 0);
    if (plan->date_sources.error) return session_status(s, SQLITE_NOMEM);
    struct spool rows = {0};
    int code = mirror_query(
        s, &rows,
        "SELECT sql FROM " MIRROR_CATALOG
        " WHERE sql NOT NULL AND instr(lower(%Q), ',' || lower(name) || ',')",
        plan->date_sources.data);

    while (spool_next_row(&rows))
        plan->schema_uses_zone |= time_zone_may_apply(spool_take(&rows).data, NULL);
    spool_clear(&rows);
    return code;
}

bool time_zone_is_needed(const struct statement *t)
{
    if (t->plan.schema_uses_zone) return true;
    return t->plan.uses_dates && !time_zone_is_utc() &&
           time_zone_may_apply(sqlite3_sql(t->handle), t);
}
