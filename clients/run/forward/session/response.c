/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/response.h"

#include "clients/run/forward/session/call_table.h"
#include "core/base/sip.h"

void response_restart(struct response *response)
{
    struct query *q = response->query;

    if (q->rows) spool_clear(q->rows);
    for (size_t i = 0; i < q->n_digests; i++) q->digests[i] = 0;
    q->conflict = q->locked = response->cancel_sent = false;
    q->digest = q->names_digest = q->read_index = q->write_index = 0;
    q->tables = PB__DESCRIPTION__TABLES__UNCHECKED;
    session_status(response->session, SQLITE_OK);
}

static void response_digest(struct response *response, struct value v)
{
    struct query *q = response->query;
    uint64_t *digest = response->statement < q->n_digests
                           ? &q->digests[response->statement]
                           : &q->digest;

    if (!tx_is_open(&response->session->tx) && !response->session->snapshot.readers)
        return;
    *digest = value_digest(*digest, v);
}

static bool response_add_rows(struct response *response, const Pb__PackedRows *p)
{
    const size_t counts[] = {SIZE_MAX,   p->n_integers, p->n_reals,
                             p->n_texts, p->n_blobs,    p->n_raw_texts};
    const ProtobufCBinaryData *lists[] = {NULL,     NULL,     NULL,
                                          p->texts, p->blobs, p->raw_texts};
    size_t used[PB__VALUE__KIND_RAW_TEXT + 1] = {0};
    struct spool *rows = response->query->rows;

    for (size_t i = 0; i < p->kinds.len; i++) {
        uint8_t kind = p->kinds.data[i];
        struct value v = VALUE_NULL;

        if (kind > PB__VALUE__KIND_RAW_TEXT || used[kind] == counts[kind] ||
            (rows && !rows->width))
            return false;
        size_t at = used[kind]++;

        if (kind == PB__VALUE__KIND_INTEGER) v = VALUE_INTEGER(p->integers[at]);
        if (kind == PB__VALUE__KIND_REAL) v = VALUE_REAL(p->reals[at]);
        if (lists[kind])
            v = VALUE_BYTES(kind == PB__VALUE__KIND_BLOB ? SQLITE_BLOB : SQLITE_TEXT,
                            lists[kind][at].data, lists[kind][at].len);
        response_digest(response, v);
        if (rows) spool_append(rows, v);
    }
    return !rows || !rows->error;
}

static bool response_add_result(struct response *response, const Pb__Result *result)
{
    struct query *q = response->query;
    const Pb__Error *error = result->error;

    response->statement = result->statement;
    if (q->rows && !q->rows->width) q->rows->width = (int)result->n_columns;
    for (size_t i = 0; i < result->n_columns; i++)
        q->names_digest = sip_hash(q->names_digest, result->columns[i]->name,
                                   strlen(result->columns[i]->name));
    if (error)
        session_fail(response->session,
                     error->sqlite_code ? error->sqlite_code : SQLITE_ERROR, "%s",
                     error->message);
    return !result->packed_rows || response_add_rows(response, result->packed_rows);
}

bool response_receive(void *context, const void *message)
{
    struct response *response = context;
    const Pb__Response *m = message;

    for (size_t i = 0; i < m->n_results; i++)
        if (!response_add_result(response, m->results[i])) return false;
    for (size_t i = 0; response->query->calls && i < m->n_misses; i++)
        call_table_add_miss(response->query->calls, m->misses[i]);
    if (m->description) response->query->tables = m->description->tables;
    if (!m->connection) return true;
    response->connection = *m->connection;
    buf_clear(&response->state);
    buf_append(&response->state, m->connection->state.data, m->connection->state.len);
    if (response->session->code)
        response_digest(response, VALUE_INTEGER(response->session->code));
    if (response->query->writes) {
        response_digest(response, VALUE_INTEGER(m->connection->last_insert_rowid));
        response_digest(response, VALUE_INTEGER(m->connection->changes));
    }
    return !response->state.error;
}

/* A read is abandoned. A write or a wait for the lease is cancelled on the server and awaited,
 * so that its outcome is known. */
bool response_is_cancelled(void *context)
{
    struct response *response = context;
    struct session *s = response->session;
    const struct query *q = response->query;

    if (q->rows && !q->writes && !q->is_control) return session_is_cancelled(s);
    if (q->may_commit || !(q->writes || q->digests) || response->cancel_sent)
        return false;
    if (!response->interrupted)
        response->interrupted =
            q->rows && !q->is_control ? session_is_cancelled(s) : s->interrupted;
    if (response->interrupted) response->cancel_sent = remote_cancel(&s->remote);
    return false;
}
