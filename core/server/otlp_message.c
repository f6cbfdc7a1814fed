/* SPDX-License-Identifier: MIT */
#include "core/server/otlp_message.h"

#include <inttypes.h>
#include <string.h>

#include "core/base/metrics.h"
#include "core/base/pb.h"
#include "core/base/process.h"
#include "core/base/text.h"
#include "core/base/utf8.h"
#include "core/net/web/web.h"
#include "proto/otlp.pb-c.h"

enum { PROCESS_METRICS = 2, ANSWER_FIELDS_MAX = 100 };

/* --- kinds and units: the reference's rules --------------------------------------- */

static bool otlp_ends_in(const char *key, const char *end)
{
    size_t n = strlen(key), m = strlen(end);

    return n >= m && strcmp(key + n - m, end) == 0;
}

static bool otlp_is_gauge(enum metric which)
{
    const char *key = metrics_key(which);

    return metrics_is_latest(which) || strstr(key, "duration") ||
           otlp_ends_in(key, "_size") || otlp_ends_in(key, "_ratio") ||
           strncmp(key, "last_", 5) == 0 || which == METRIC_db_wal_compact_frames_input ||
           which == METRIC_db_wal_compact_frames_output ||
           which == METRIC_snapshot_reap_snapshots || which == METRIC_snapshot_reap_wals;
}

static const char *otlp_unit(enum metric which)
{
    const char *key = metrics_key(which);

    if (strstr(key, "duration")) return otlp_ends_in(key, "_us") ? "us" : "ms";
    if (otlp_ends_in(key, "_ratio")) return "1";
    if (otlp_ends_in(key, "_bytes") || which == METRIC_db_precompact_wal_size ||
        which == METRIC_db_compacted_wal_size || which == METRIC_snapshot_persist_size)
        return "By";
    return "";
}

/* --- the resource ----------------------------------------------------------------- */

struct otlp_attribute {
    Otlp__KeyValue pair;
    Otlp__AnyValue value;
};

/* One string that is no UTF-8 would have the whole request refused. */
static char *otlp_copy_as_utf8(struct arena *a, const char *text)
{
    char *copy = arena_strdup(a, text);
    size_t n = strlen(text), at = 0;

    while (copy && (at += utf8_prefix(copy + at, n - at)) < n) copy[at] = '?';
    return copy;
}

/* It takes the place of one with the same key. */
static void otlp_set_attribute(struct arena *a, Otlp__Resource *r, const char *key,
                               const char *value)
{
    struct otlp_attribute *t = arena_alloc(a, sizeof *t);
    size_t i = 0;

    if (!t) return;
    *t = (struct otlp_attribute){OTLP__KEY_VALUE__INIT, OTLP__ANY_VALUE__INIT};
    t->pair.key = otlp_copy_as_utf8(a, key);
    t->pair.value = &t->value;
    t->value.value_case = OTLP__ANY_VALUE__VALUE_STRING_VALUE;
    t->value.string_value = otlp_copy_as_utf8(a, value);
    if (arena_failed(a)) return;
    while (i < r->n_attributes && strcmp(r->attributes[i]->key, t->pair.key) != 0) i++;
    r->attributes[i] = &t->pair;
    if (i == r->n_attributes) r->n_attributes++;
}

static char *otlp_trim(char *text)
{
    size_t n = strlen(text);

    while (n > 0 && strchr(" \t\r\n", text[n - 1])) text[--n] = '\0';
    return text + strspn(text, " \t\r\n");
}

bool otlp_next_pair(char **list, char **key, char **value)
{
    while ((*value = strsep(list, ","))) {
        *key = otlp_trim(strsep(value, "="));
        if (!*value && !**key) continue;
        if (!*value || !**key) {
            *value = NULL;
            return true;
        }
        *value = otlp_trim(*value);
        web_unescape(*value);
        return true;
    }
    return false;
}

static void otlp_describe(struct arena *a, Otlp__Resource *r,
                          const struct otlp_sender *from)
{
    const char *const own[][2] = {
        {"service.name", "rqlite"},
        {"service.version", from->version},
        {"service.instance.id", from->node_id},
        {"telemetry.sdk.name", "rqlited"},
        {"telemetry.sdk.language", "c"},
        {"telemetry.sdk.version", from->version},
    };
    char *list = arena_strdup(a, from->attributes ? from->attributes : "");
    size_t most = sizeof own / sizeof *own;

    for (const char *p = list; p && *p; p++) most += *p == '=';
    r->attributes = arena_calloc(a, most, sizeof *r->attributes);
    if (arena_failed(a)) return;
    for (char *key, *value; otlp_next_pair(&list, &key, &value);)
        if (value) otlp_set_attribute(a, r, key, value);
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        otlp_set_attribute(a, r, own[i][0], own[i][1]);
}

/* --- the metrics ------------------------------------------------------------------ */

enum otlp_kind { GAUGE, SUM_THAT_GROWS, SUM_THAT_MAY_FALL };

struct otlp_row {
    Otlp__Metric metric;
    Otlp__Gauge gauge;
    Otlp__Sum sum;
    Otlp__NumberDataPoint point, *points[1];
};

struct otlp_table {
    struct otlp_row rows[METRIC_COUNT + PROCESS_METRICS];
    Otlp__Metric *metrics[METRIC_COUNT + PROCESS_METRICS];
    size_t n;
    uint64_t started_ns, now_ns;
};

/* Its one point, an integer so far.  name and unit are borrowed. */
static Otlp__NumberDataPoint *otlp_add(struct otlp_table *t, const char *name,
                                       const char *unit, enum otlp_kind kind)
{
    struct otlp_row *r = &t->rows[t->n];

    *r = (struct otlp_row){OTLP__METRIC__INIT,
                           OTLP__GAUGE__INIT,
                           OTLP__SUM__INIT,
                           OTLP__NUMBER_DATA_POINT__INIT,
                           {&r->point}};
    t->metrics[t->n++] = &r->metric;
    r->metric.name = (char *)name;
    r->metric.unit = (char *)unit;
    r->point.time_unix_nano = t->now_ns;
    r->point.value_case = OTLP__NUMBER_DATA_POINT__VALUE_AS_INT;
    if (kind == GAUGE) {
        r->metric.data_case = OTLP__METRIC__DATA_GAUGE;
        r->metric.gauge = &r->gauge;
        r->gauge.data_points = r->points;
        r->gauge.n_data_points = 1;
    } else {
        r->metric.data_case = OTLP__METRIC__DATA_SUM;
        r->metric.sum = &r->sum;
        r->sum.data_points = r->points;
        r->sum.n_data_points = 1;
        r->sum.aggregation_temporality = OTLP__TEMPORALITY__CUMULATIVE;
        r->sum.is_monotonic = kind == SUM_THAT_GROWS;
        r->point.start_time_unix_nano = t->started_ns;
    }
    return &r->point;
}

static void otlp_add_all(struct arena *a, struct otlp_table *t, const struct metrics *m,
                         const struct process_figures *p)
{
    Otlp__NumberDataPoint *point;

    for (enum metric i = 0; i < METRIC_COUNT; i++) {
        const char *name =
            arena_printf(a, "rqlite.%s.%s", metrics_map_name(i), metrics_key(i));

        point =
            otlp_add(t, name, otlp_unit(i), otlp_is_gauge(i) ? GAUGE : SUM_THAT_GROWS);
        point->as_int = metrics_get(m, i);
    }
    /* Kinds and units are those of OpenTelemetry's semantic conventions. */
    point = otlp_add(t, "process.cpu.time", "s", SUM_THAT_GROWS);
    point->value_case = OTLP__NUMBER_DATA_POINT__VALUE_AS_DOUBLE;
    point->as_double = p->cpu_seconds;
    point = otlp_add(t, "process.memory.usage", "By", SUM_THAT_MAY_FALL);
    point->as_int = (int64_t)p->resident_bytes;
}

struct blob *otlp_message_pack(struct arena *a, const struct otlp_sender *from,
                               const struct metrics *m, const struct process_figures *p,
                               uint64_t now_ns)
{
    Otlp__ExportMetricsServiceRequest request =
        OTLP__EXPORT_METRICS_SERVICE_REQUEST__INIT;
    Otlp__ResourceMetrics of_resource = OTLP__RESOURCE_METRICS__INIT;
    Otlp__ScopeMetrics of_scope = OTLP__SCOPE_METRICS__INIT;
    Otlp__Resource resource = OTLP__RESOURCE__INIT;
    Otlp__InstrumentationScope scope = OTLP__INSTRUMENTATION_SCOPE__INIT;
    struct otlp_table *t = arena_calloc(a, 1, sizeof *t);

    if (!t) return NULL;
    t->started_ns = from->started_ns;
    t->now_ns = now_ns;
    otlp_add_all(a, t, m, p);
    otlp_describe(a, &resource, from);
    if (arena_failed(a)) return NULL;
    scope.name = (char *)"rqlited";
    scope.version = (char *)from->version;
    of_scope.scope = &scope;
    of_scope.metrics = t->metrics;
    of_scope.n_metrics = t->n;
    of_resource.resource = &resource;
    of_resource.scope_metrics = (Otlp__ScopeMetrics *[]){&of_scope};
    of_resource.n_scope_metrics = 1;
    request.resource_metrics = (Otlp__ResourceMetrics *[]){&of_resource};
    request.n_resource_metrics = 1;
    return pb_pack(&request.base, 0);
}

enum err otlp_message_read(struct arena *a, const void *data, size_t len, struct why *why)
{
    Otlp__ExportMetricsServiceResponse *answer;
    const Otlp__ExportMetricsPartialSuccess *part;
    char brief[TEXT_BRIEF_MAX];
    enum err e =
        pb_unpack_bounded(&answer, &otlp__export_metrics_service_response__descriptor, a,
                          data, len, ANSWER_FIELDS_MAX, why);

    if (e) return err_wrap(why, e, "its response cannot be read");
    part = answer->partial_success;
    if (!part || (part->rejected_data_points == 0 && !*part->error_message))
        return ERR_OK;
    text_brief(brief, part->error_message);
    return why_set(why, ERR_IO, "%" PRId64 " data points rejected: %s",
                   part->rejected_data_points, brief);
}
