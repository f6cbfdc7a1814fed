/* SPDX-License-Identifier: MIT */
#include "gateway/cdc/config.h"

#include <strings.h>
#include <unistd.h>

#include "core/base/fields.h"
#include "core/base/logger.h"
#include "core/base/mask.h"
#include "core/net/tls/tls.h"
#include "gateway/cdc/filter.h"

#define MS INT64_C(1000000)

static bool config_is_url(const char *text)
{
    return strncasecmp(text, "http://", 7) == 0 || strncasecmp(text, "https://", 8) == 0;
}

static enum err config_take_endpoint(struct cdc_config *c, const char *endpoint,
                                     struct why *why)
{
    if (strcasecmp(endpoint, "stdout") == 0) {
        c->shown = "stdout";
        return ERR_OK;
    }
    if (*endpoint == '\0') return why_set(why, ERR_INVALID, "endpoint must be specified");
    char shown[MASK_MAX];
    mask_address(shown, endpoint);
    if (!config_is_url(endpoint))
        return why_set(why, ERR_INVALID, "cdc: unsupported scheme \"%.*s\"",
                       strstr(shown, "://") ? (int)strcspn(shown, ":") : 0, shown);
    const char *login = strstr(endpoint, "://") + 3, *end = login + strcspn(login, "/?#");
    const char *at = memrchr(login, '@', (size_t)(end - login)),
               *host = at ? at + 1 : login;

    if (host == end) return why_set(why, ERR_INVALID, "the endpoint names no host");
    const char *port = host + (*host == '[' ? strcspn(host, "]/?#") : 0);
    port += strcspn(port, ":/?#");
    /* It may be a user and half of his password, then. */
    if (port < end &&
        (port + 1 + strspn(port + 1, "0123456789") != end || (!at && strchr(end, '@'))))
        return why_set(why, ERR_INVALID,
                       "the endpoint's port is no number, or an @ follows it: in a "
                       "password, write / ? # as %%2F %%3F %%23; elsewhere @ as %%40");
    c->url = endpoint;
    c->shown = arena_strdup(&c->texts, shown);
    return c->shown ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

/* A number that is not above 0 leaves the default. */
static enum err config_take_count(uint64_t *out, const struct doc *d, const char *key,
                                  struct why *why)
{
    const struct doc *v = fields_get(d, key);

    return v && v->type == DOC_INT && v->v.i <= 0 ? ERR_OK
                                                  : fields_count(out, d, key, why);
}

static enum err config_take_duration(int64_t *out, const struct doc *d, const char *key,
                                     struct why *why)
{
    const int64_t year = MS * 1000 * 3600 * 24 * 365; /* so that none overflows */
    int64_t ns = 0;
    enum err e = fields_duration(&ns, d, key, why);

    if (ns > 0) *out = ns < year ? ns : year;
    return e;
}

static enum err config_take_policy(struct cdc_config *c, const struct doc *d,
                                   struct why *why)
{
    const struct doc *v = fields_get(d, "transmit_retry_policy");
    const char *name = fields_text_of(d, "transmit_retry_policy");
    const int64_t number = !v ? 0 : v->type == DOC_INT ? v->v.i : -1;

    c->exponential = number == 1 || strcasecmp(name, "exponential") == 0 ||
                     strcasecmp(name, "ExponentialRetryPolicy") == 0;
    if (c->exponential || number == 0 || strcasecmp(name, "linear") == 0 ||
        strcasecmp(name, "LinearRetryPolicy") == 0)
        return ERR_OK;
    return why_set(
        why, ERR_INVALID,
        "transmit_retry_policy has to be \"linear\" (0) or \"exponential\" (1)");
}

#define TLS_KEYS "ca_cert_file cert_file key_file insecure_skip_verify server_name"
#define TOP_KEYS                                                                         \
    "endpoint service_id row_ids_only table_filter tls max_batch_size max_batch_delay "  \
    "high_watermark_interval transmit_timeout transmit_max_retries "                     \
    "transmit_retry_policy transmit_min_backoff transmit_max_backoff max_queue_size "    \
    "schema_changes exact_values"

static enum err config_check_others(const struct doc *d, const char *known,
                                    const char *elsewhere, struct logger *logger,
                                    struct why *why)
{
    enum err e = fields_refuse_misspelt(d, known, elsewhere, why);

    for (const struct doc *k = NULL; !e && (k = fields_next_unknown(d, k, known));) {
        logger_warn(logger, "cdc-service",
                    "the key \"%.100s\" is not known, and does nothing", k->key);
    }
    return e;
}

static enum err config_take_tls(struct web_tls *t, const struct doc *d,
                                struct logger *logger, struct why *why)
{
    struct tls *tried;
    enum err e;

    if (d->type != DOC_OBJECT)
        return why_set(why, ERR_INVALID, "tls has to be an object");
    e = config_check_others(d, TLS_KEYS, TOP_KEYS, logger, why);
    if (!e) e = fields_text(&t->ca_file, d, "ca_cert_file", why);
    if (!e) e = fields_text(&t->cert_file, d, "cert_file", why);
    if (!e) e = fields_text(&t->key_file, d, "key_file", why);
    if (!e) e = fields_text(&t->server_name, d, "server_name", why);
    if (!e) e = fields_bool(&t->insecure, d, "insecure_skip_verify", why);
    if (!e)
        e = tls_new(&tried,
                    &(struct tls_options){
                        .cert = t->cert_file, .key = t->key_file, .ca = t->ca_file},
                    why);
    if (!e)
        tls_free(tried); /* a file that is wrong is better found now than in the log */
    return e;
}

static enum err config_take_file(struct cdc_config *c, const char *path,
                                 struct logger *logger, struct why *why)
{
    const char *endpoint = "", *pattern = "";
    const struct doc *d;
    char *text;
    enum err e = fields_read_file(&text, &c->texts, path, why);

    if (!e)
        e = fields_parse_config(&d, &c->texts, text, strlen(text),
                                &(struct fields_format){0}, why);
    if (e) return e;
    fields_warn_nanoseconds(d,
                            "max_batch_delay high_watermark_interval transmit_timeout "
                            "transmit_min_backoff transmit_max_backoff",
                            MS, path, logger);
    e = config_check_others(d, TOP_KEYS, TLS_KEYS, logger, why);
    if (!e) e = fields_text(&endpoint, d, "endpoint", why);
    if (!e) e = fields_text(&pattern, d, "table_filter", why);
    if (!e && *pattern) e = filter_new(&c->tables, pattern, why);
    if (!e) e = config_take_endpoint(c, endpoint, why);
    if (!e) e = fields_text(&c->service_id, d, "service_id", why);
    if (!e) e = fields_bool(&c->form.ids_only, d, "row_ids_only", why);
    if (!e) e = fields_bool(&c->form.exact, d, "exact_values", why);
    if (!e) e = fields_bool(&c->schema_changes, d, "schema_changes", why);
    if (!e && fields_get(d, "tls"))
        e = config_take_tls(&c->tls, fields_get(d, "tls"), logger, why);
    if (!e) e = config_take_count(&c->batch_size, d, "max_batch_size", why);
    if (!e) e = config_take_count(&c->queue_bytes, d, "max_queue_size", why);
    if (!e) e = config_take_count(&c->attempts, d, "transmit_max_retries", why);
    if (!e) e = config_take_duration(&c->batch_delay_ns, d, "max_batch_delay", why);
    if (!e)
        e = config_take_duration(&c->mark_interval_ns, d, "high_watermark_interval", why);
    if (!e) e = config_take_duration(&c->timeout_ns, d, "transmit_timeout", why);
    if (!e) e = config_take_duration(&c->pause_ns, d, "transmit_min_backoff", why);
    if (!e) e = config_take_duration(&c->pause_max_ns, d, "transmit_max_backoff", why);
    c->form.blob_array = c->form.exact;
    return e ? e : config_take_policy(c, d, why);
}

enum err cdc_config_read(struct cdc_config *c, const char *value, struct logger *logger,
                         struct why *why)
{
    *c = (struct cdc_config){.service_id = "",
                             .form.names_infinity = true,
                             .batch_size = 10,
                             .queue_bytes = 1 << 30,
                             .batch_delay_ns = 200 * MS,
                             .mark_interval_ns = 1000 * MS,
                             .timeout_ns = 5000 * MS,
                             .pause_ns = 1000 * MS,
                             .pause_max_ns = 30000 * MS};
    arena_init(&c->texts, 0);
    if (strstr(value, "://") || strcasecmp(value, "stdout") == 0)
        return config_take_endpoint(c, value, why);
    char shown[MASK_MAX];
    if (strcmp(mask_address(shown, value), value) != 0 && access(value, F_OK) != 0)
        return why_set(why, ERR_INVALID,
                       "%.200s is no file, nor does it begin with http:// or https://",
                       shown);
    return config_take_file(c, value, logger, why);
}

void cdc_config_fini(struct cdc_config *c)
{
    filter_free(c->tables);
    arena_fini(&c->texts);
}
