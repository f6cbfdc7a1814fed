/* SPDX-License-Identifier: MIT */
#include "gateway/common/slow.h"

#include "core/base/clock.h"
#include "gateway/common/sql_call.h"

_Static_assert((int)AUDIT_CLIENT_MAX == (int)OBSERVE_CLIENT_MAX, "one fills the other");

static const char *slow_find_client(const void *x, char out[AUDIT_CLIENT_MAX])
{
    return observe_client(x, out);
}

static struct audit_call slow_call(const struct http_exchange *x, uint64_t started_ns)
{
    return (struct audit_call){.request_id = x->request_id,
                               .find_client = slow_find_client,
                               .arg = x,
                               .duration_ns = clock_mono_ns(clock_real()) - started_ns};
}

void slow_log_outcome(const struct http_exchange *x, const struct request *q,
                      Rqlite__Statement *const *list, size_t n, uint64_t rows,
                      const struct summary *summary)
{
    const struct sql_call *s = q ? sql_call_of(q) : NULL;
    /* One exchange may make many calls. */
    struct audit_call c = slow_call(x, s ? s->started_ns : x->request.received_ns);
    const char *password;

    c.statements = list;
    c.n_statements = n;
    c.rows = rows;
    if (summary) c.summary = *summary;
    if (s) {
        audit_describe_connection(&c, &s->call);
    } else if (q) {
        audit_describe(&c, q);
    } else {
        auth_credentials((struct http_exchange *)x, &c.user, &password);
        c.may_have_written = true;
        c.outcome = AUDIT_QUEUED;
    }
    audit_sql(&backend_of(x)->audit, &c);
}

void slow_log(const struct http_exchange *x, const struct request *q,
              Rqlite__Statement *const *list, size_t n, uint64_t rows)
{
    slow_log_outcome(x, q, list, n, rows, NULL);
}

void slow_log_load(const struct http_exchange *x, const struct request *q)
{
    struct audit_call c = slow_call(x, x->request.received_ns);

    audit_describe(&c, q);
    audit_load(&backend_of(x)->audit, &c, q);
}

void slow_log_users(const struct http_exchange *x, const struct request *q,
                    const char *change)
{
    struct audit_call c = slow_call(x, x->request.received_ns);

    audit_describe(&c, q);
    audit_log(&backend_of(x)->audit, AUDIT_USERS, &c, change);
}
