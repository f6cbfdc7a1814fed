/* SPDX-License-Identifier: MIT */
/* GET /metrics/samples and /metrics/metadata [samples]. */
#include <string.h>
#include <time.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/text.h"
#include "core/base/timestamp.h"
#include "core/db/stats/timeline.h"
#include "gateway/common/sampler.h"
#include "gateway/rqlite/api.h"

static const struct api_endpoint endpoint = {API_OTHER, "samples", API_JSON};

/* RFC 3339. Times that 64 bits cannot hold become the first or the last that they can. */
static bool samples_parse_time(const char *text, uint64_t *ns)
{
    struct timespec at;

    if (!timestamp_parse(text, false, &at)) return false;
    *ns = at.tv_sec < 0            ? 0
          : at.tv_sec > UINT32_MAX ? UINT64_MAX
                                   : (uint64_t)(at.tv_sec * 1000000000 + at.tv_nsec);
    return true;
}

static void samples_put_text(struct json *j, const char *key, const char *text)
{
    json_key(j, key);
    json_put_cstring(j->out, text);
}

static void samples_put_time(struct json *j, const char *key, uint64_t ns)
{
    char text[TEXT_TIME_MAX];

    json_key(j, key);
    json_put_string(j->out, text, text_time(text, ns));
}

/* The entries after from_ns; with at, the last one up to it. Returns how many. */
static size_t samples_put_lines(struct json *j, const char *key, char *const *lines,
                                size_t n, uint64_t from_ns, bool at)
{
    struct timeline_entry e, next;
    size_t count = 0;

    json_key(j, key);
    json_open(j, '[');
    for (size_t i = 0; i < n; i++) {
        if (!timeline_parse(&e, lines[i]) || (e.time_ns > from_ns) == at ||
            (at && i + 1 < n && timeline_parse(&next, lines[i + 1]) &&
             next.time_ns <= from_ns))
            continue;
        json_item(j);
        buf_append_str(j->out, e.json);
        count++;
    }
    json_close(j, ']');
    return count;
}

/* False if ?at selects no sample. */
static bool samples_put_node(struct json *j, const struct params *p,
                             const Rqlite__NodeReport *r)
{
    const bool at = params_has(p, PARAM_at);
    uint64_t ns = 0;

    (void)samples_parse_time(params_text(p, at ? PARAM_at : PARAM_since).s, &ns);
    samples_put_text(j, "id", r->node);
    (void)samples_put_lines(j, "events", r->events, at ? 0 : r->n_events, ns, false);
    return samples_put_lines(j, "values", r->samples, r->n_samples, ns, at) > 0 || !at;
}

static void samples_respond(struct api_call *a)
{
    const Rqlite__ActivityReply *reply = &a->c.activity.out;
    const bool cluster = params_has(a->params, PARAM_cluster);
    struct buf body = {};
    struct json j;
    bool found = false;

    if (a->c.base.why.code) {
        errors_respond_failed(a->x, a->params, &endpoint, &a->c.base);
        return;
    }
    json_init(&j, &body, params_has(a->params, PARAM_pretty));
    json_open(&j, '{');
    samples_put_time(&j, "start_time", a->x->thread->gateway->started_ns);
    samples_put_time(&j, "time", clock_wall_ns(clock_real()));
    samples_put_text(&j, "collection_interval",
                     params_has(a->params, PARAM_day) ? "1m40s" : "10s");
    json_key(&j, "cdc_enabled");
    json_put_bool(&body, backend_of(a->x)->has_cdc);
    if (cluster) {
        json_key(&j, "nodes");
        json_open(&j, '[');
        for (size_t i = 0; i < reply->n_reports; i++) {
            json_item(&j);
            json_open(&j, '{');
            found |= samples_put_node(&j, a->params, reply->reports[i]);
            json_close(&j, '}');
        }
        json_close(&j, ']');
        api_put_warnings(&j, reply);
    } else {
        found = samples_put_node(&j, a->params, reply->reports[0]);
    }
    json_close(&j, '}');
    if (found)
        api_respond_json(a->x, API_JSON, &body);
    else
        http_respond_text(a->x, 404,
                          "no retained sample at or before the requested time");
    buf_fini(&body);
}

void api_samples(struct http_exchange *x, const struct params *p)
{
    const bool at = params_has(p, PARAM_at), since = params_has(p, PARAM_since);
    uint64_t ns;

    if (at && since)
        http_respond_text(x, 400, "at and since are mutually exclusive");
    else if ((at || since) &&
             !samples_parse_time(params_text(p, at ? PARAM_at : PARAM_since).s, &ns))
        http_respond_text(x, 400,
                          at ? "at must be an RFC3339 timestamp"
                             : "since must be an RFC3339 timestamp");
    else
        api_ask_reports(x, p, &endpoint,
                        params_has(p, PARAM_day)       ? RQLITE__TOPIC__DAY_SAMPLES
                        : params_has(p, PARAM_cluster) ? RQLITE__TOPIC__SAMPLES
                                                       : RQLITE__TOPIC__SAMPLES_WITH_VARS,
                        samples_respond);
}

void api_samples_metadata(struct http_exchange *x, const struct params *p)
{
    struct doc *root = doc_object(&x->arena);

    sampler_describe(root);
    api_respond_doc(x, p, root);
}
