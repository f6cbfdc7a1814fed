/* SPDX-License-Identifier: MIT */
#include "clients/run/session/time_zone.h"

#include <time.h>

#include "clients/run/session/mirror.h"

enum { HALF_YEAR_S = 182 * 86400 };

static bool time_zone_is_utc(void)
{
    time_t now = time(NULL), other_season = now + HALF_YEAR_S;
    struct tm parts;

    return localtime_r(&now, &parts) && !parts.tm_gmtoff &&
           localtime_r(&other_season, &parts) && !parts.tm_gmtoff;
}

void time_zone_note(struct plan *plan, int action, const char *name, const char *trigger)
{
    static const char *const FUNCTIONS[] = {
        "date", "time", "datetime", "julianday", "unixepoch", "strftime", NULL};

    if (action == SQLITE_INSERT) buf_printf(&plan->date_sources, ",%s,", name);
    for (int i = 0; action == SQLITE_FUNCTION && FUNCTIONS[i]; i++) {
        if (sqlite3_stricmp(name, FUNCTIONS[i])) continue;
        plan->uses_dates = true;
        if (trigger) buf_printf(&plan->date_sources, ",%s,", trigger);
    }
}

int time_zone_check_schema(struct session *s, struct plan *plan)
{
    if (!plan->date_sources.len || time_zone_is_utc()) return SQLITE_OK;
    buf_append_u8(&plan->date_sources, 0);
    if (plan->date_sources.error) return session_status(s, SQLITE_NOMEM);
    /* The comma distinguishes a modifier from DEFAULT 'UTC'. */
    return mirror_exists(
        s, &plan->schema_uses_zone,
        "SELECT 1 FROM " MIRROR_CATALOG
        " WHERE instr(lower(%Q), ',' || lower(name) || ',') AND (lower(sql) GLOB "
        "'*[''\"]localtime[''\"]*' OR instr(replace(lower(sql), ' ', ''), ',''utc'''))",
        plan->date_sources.data);
}

bool time_zone_is_needed(const struct statement *t)
{
    if (t->plan.schema_uses_zone) return true;
    if (!t->plan.uses_dates || time_zone_is_utc()) return false;
    for (int i = 0; i < t->n_parameters; i++) {
        const char *text = t->parameters[i].data;

        if (!sqlite3_stricmp(text, "localtime") || !sqlite3_stricmp(text, "utc"))
            return true;
    }
    const char *sql = sqlite3_sql(t->handle);

    return strcasestr(sql, "localtime") || strcasestr(sql, "'utc'");
}
