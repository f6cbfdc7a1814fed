/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/record.h"

#include <stdlib.h>
#include <string.h>

#include "core/fsm/apply/statements.h"
#include "core/fsm/request/key.h"

enum { USER_MAX = 255 }; /* bytes */
/* Only one entry is decoded at a time. With the default limit, this lets it take as much as the
 * largest plain write. */
enum { DECODED_PARTS = 5 };

size_t record_append(struct buf *record, const ProtobufCMessage *m)
{
    size_t len = protobuf_c_message_get_packed_size(m);
    uint8_t *to = buf_reserve(record, len);

    if (to) buf_advance(record, protobuf_c_message_pack(m, to));
    return len;
}

void record_begin(struct record *record, const Rqlite__QueryRequest *q)
{
    enum { USUAL_BYTES = 1000 };
    Rqlite__TransactionEntry m = RQLITE__TRANSACTION_ENTRY__INIT;

    (void)buf_reserve(&record->fields, USUAL_BYTES);
    (void)buf_reserve(&record->steps.bytes, USUAL_BYTES);
    record->recent = malloc(RECORD_TEMPLATES * sizeof *record->recent);
    if (!record->recent) record->fields.error = ERR_NOMEM;
    m.conn_settings = q->conn_settings;
    m.counters = q->counters;
    if (q->conn_settings) (void)record_append(&record->fields, &m.base);
}

void record_clear(struct record *record)
{
    buf_fini(&record->fields);
    buf_fini(&record->steps.bytes);
    buf_fini(&record->commit_ids);
    free(record->recent);
    *record = (struct record){0};
}

struct record_mark record_mark(const struct record *record)
{
    return (struct record_mark){record->fields.len, record->steps.bytes.len,
                                record->steps.n, record->n_templates,
                                record->steps.previous};
}

void record_truncate(struct record *record, const struct record_mark *mark)
{
    /* The dropped templates may have replaced older ones in the ring. */
    for (size_t i = mark->n_templates; i < record->n_templates; i++)
        record->recent[i % RECORD_TEMPLATES].len = 0;
    buf_truncate(&record->fields, mark->fields_len);
    buf_truncate(&record->steps.bytes, mark->steps_len);
    record->steps.n = mark->n_steps;
    record->steps.previous = mark->previous;
    record->n_templates = mark->n_templates;
}

bool record_lacks_memory(const struct record *record)
{
    return buf_error(&record->fields) || buf_error(&record->steps.bytes) ||
           buf_error(&record->commit_ids);
}

size_t record_temp(struct record *record, struct blob *image)
{
    Rqlite__TransactionEntry m = RQLITE__TRANSACTION_ENTRY__INIT;

    m.temp = (ProtobufCBinaryData){image->len, image->data};
    return record_append(&record->fields, &m.base);
}

/* The index of the template of s, which is added unless a recent one equals it. */
static size_t record_find_template(struct record *record, const struct db_stmt *s)
{
    struct buf *fields = &record->fields;
    size_t offset = fields->len, n = record->n_templates;

    statements_write(fields, s);
    if (record_lacks_memory(record)) return 0;
    size_t len = fields->len - offset;

    for (size_t age = 1; age <= n && age <= RECORD_TEMPLATES; age++) {
        const struct record_template *t = &record->recent[(n - age) % RECORD_TEMPLATES];

        if (t->len == len &&
            !memcmp(fields->data + t->offset, fields->data + offset, len)) {
            buf_truncate(fields, offset);
            return n - age;
        }
    }
    record->recent[n % RECORD_TEMPLATES] = (struct record_template){offset, len};
    return record->n_templates++;
}

uint64_t record_add(struct record *record, const struct db_stmt *s,
                    const struct db_step *step)
{
    size_t before = record->fields.len + record->steps.bytes.len;
    size_t known = record->n_templates, index = record_find_template(record, s);
    size_t decoded = index < known ? 0 : sizeof *s + s->n_params * sizeof *s->params;

    step_list_add(&record->steps, index, s, step);
    return record->fields.len + record->steps.bytes.len - before +
           decoded / DECODED_PARTS;
}

static size_t record_key(uint8_t *key, const char *user, const char *id)
{
    size_t len = user ? strnlen(user, USER_MAX) : 0;

    key[0] = KEY_TRANSACTION;
    if (len > 0) memcpy(key + 1, user, len);
    key[1 + len] = 0;
    memcpy(key + 2 + len, id, REQUEST_TX_ID);
    key[2 + len + REQUEST_TX_ID] = KEY_TRANSACTION;
    return 3 + len + REQUEST_TX_ID;
}

uint64_t record_key_hash(const char *user, const char *token)
{
    uint8_t key[3 + USER_MAX + REQUEST_TX_ID];

    if (strlen(token) < REQUEST_TX_ID) return 0;
    return key_hash(key, record_key(key, user, token), 0);
}

struct blob *record_entry(const struct record *record, uint64_t settings,
                          const struct order *o, const Rqlite__QueryRequest *q,
                          const char *user)
{
    Rqlite__TransactionEntry m = RQLITE__TRANSACTION_ENTRY__INIT;
    uint8_t key[3 + USER_MAX + REQUEST_TX_ID];
    const size_t n = record ? o->n : 0;

    if (record && record_lacks_memory(record)) return NULL;
    m.once_key = (ProtobufCBinaryData){record_key(key, user, o->id), key};
    m.base_index = o->base;
    m.asks = record == NULL;
    m.begins = o->begins;
    if (record) m.grants = q->grants;
    m.print = o->n > 0 ? o->print | 1 : 0;
    m.settings = o->opens ? 0 : settings;
    if (record) {
        m.packed_steps =
            (ProtobufCBinaryData){record->steps.bytes.len, record->steps.bytes.data};
        m.templates = record->n_templates;
        m.repeats = record->steps.n - record->n_templates;
    }
    if (n > 0) {
        m.how = o->how;
        m.commit_ids =
            (ProtobufCBinaryData){record->commit_ids.len, record->commit_ids.data};
        m.max_steps = request_max_steps(q->db_timeout_ns);
    }
    return statements_pack(record ? &record->fields : NULL,
                           n > 0 ? q->statements + o->first : NULL, n, &m.base);
}
