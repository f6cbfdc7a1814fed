/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/limited.h"

#include <string.h>

#include "core/cluster/router/kinds.h"

/* Of several values of a field, the last one counts. */
static bool limited_append(struct request_execute *c)
{
    Rqlite__ExecuteRequest field = RQLITE__EXECUTE_REQUEST__INIT;
    const size_t len = c->request->len;

    field.grants = (char *)c->base.grants;
    struct blob *b =
        blob_new(len + rqlite__execute_request__get_packed_size(&field) + REQUEST_SPARE);

    if (!b) return false;
    memcpy(b->data, c->request->data, len);
    b->len = (uint32_t)(len + rqlite__execute_request__pack(&field, b->data + len));
    c->without_grants = c->request;
    c->request = b;
    return true;
}

bool limited_has_sql(const struct request *q)
{
    if (!request_kinds[q->kind].reads) return q->kind == REQUEST_EXECUTE;
    return LIST_ITEM(q, const struct request_query, base)->request->n_statements > 0;
}

bool limited_begin(struct request *q)
{
    if (request_kinds[q->kind].reads)
        LIST_ITEM(q, struct request_query, base)->request->grants = (char *)q->grants;
    if (q->kind != REQUEST_EXECUTE) return true;
    struct request_execute *c = LIST_ITEM(q, struct request_execute, base);

    if (c->has_grants || limited_append(c)) return true;
    (void)why_set(&q->why, ERR_NOMEM, "out of memory");
    return false;
}

void limited_end(struct request *q)
{
    if (q->kind != REQUEST_EXECUTE) return;
    struct request_execute *c = LIST_ITEM(q, struct request_execute, base);

    if (!c->without_grants) return;
    blob_unref(c->request);
    c->request = c->without_grants;
    c->without_grants = NULL;
}
