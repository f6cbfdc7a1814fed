/* SPDX-License-Identifier: MIT */
#include "core/db/engine/step_list.h"

#include <string.h>

#include "core/base/bytes.h"
#include "core/base/wire.h"

enum { NUMBER_MAX = 10, WORD = 8 }; /* bytes */

static uint8_t *step_list_put_number(uint8_t *to, uint64_t number)
{
    return wire_put_varint(to, wire_zigzag((int64_t)number));
}

static void step_list_add_value(struct buf *out, const struct db_value *v)
{
    size_t len = v->type == DB_TEXT || v->type == DB_BLOB ? v->u.s.n : 0;
    uint8_t *start = buf_reserve(out, 1 + NUMBER_MAX + len), *to = start;

    if (!to) return;
    *to++ = (uint8_t)v->type;
    if (v->type == DB_REAL) {
        put_le64(to, (uint64_t)v->u.i);
        to += WORD;
    } else if (v->type != DB_NULL) {
        to = step_list_put_number(to, v->type == DB_INTEGER ? (uint64_t)v->u.i : len);
    }
    if (len > 0) to = mempcpy(to, v->u.s.p, len);
    buf_advance(out, (size_t)(to - start));
}

void step_list_add(struct step_list *list, size_t template_index,
                   const struct db_stmt *in, const struct db_step *step)
{
    struct step_previous *previous = &list->previous;
    size_t key_len = memcmp(&step->random_key, &previous->random_key, KEYSTREAM_KEY_BYTES)
                         ? KEYSTREAM_KEY_BYTES
                         : 0;
    unsigned how = step->how | (key_len ? HOW_NEW_KEY : 0);
    const uint64_t fields[STEP_FIELDS] = {
        template_index, how,          step->time_ns, step->seed - previous->seed,
        step->used,     step->tables, step->guarded, step->n_ids};
    uint8_t *mask = buf_reserve(
        &list->bytes, 1 + (STEP_FIELDS + step->n_ids) * NUMBER_MAX + WORD + key_len);

    if (!mask) return;
    uint8_t *to = mask + 1;

    *mask = 0;
    for (unsigned i = 0; i < STEP_FIELDS; i++) {
        if (fields[i] == previous->fields[i]) continue;
        *mask |= (uint8_t)(1U << i);
        to = step_list_put_number(to, fields[i] - previous->fields[i]);
        previous->fields[i] = fields[i];
    }
    previous->seed = step->seed;
    put_le64(to, step->digest);
    to += WORD;
    if (key_len) to = mempcpy(to, &step->random_key, KEYSTREAM_KEY_BYTES);
    previous->random_key = step->random_key;
    for (size_t i = 0; i < step->n_ids; i++) {
        to = step_list_put_number(to, (uint64_t)step->ids[i] - previous->rowid);
        previous->rowid = (uint64_t)step->ids[i];
    }
    buf_advance(&list->bytes, (size_t)(to - mask));
    for (size_t i = 0; i < in->n_params; i++)
        step_list_add_value(&list->bytes, &in->params[i].value);
    list->n++;
}

/* Adds the next number to *sum. */
static inline bool step_list_get_number(const uint8_t **at, const uint8_t *end,
                                        uint64_t *sum)
{
    uint64_t number;

    if (!wire_get_varint(at, end, &number)) return false;
    *sum += (uint64_t)wire_unzigzag(number);
    return true;
}

static bool step_list_get_value(const uint8_t **at, const uint8_t *end,
                                struct db_value *v)
{
    uint64_t number = 0;

    if (*at == end || **at > DB_BLOB) return false;
    *v = (struct db_value){.type = *(*at)++};
    if (v->type == DB_NULL) return true;
    if (v->type == DB_REAL) {
        if (end - *at < WORD) return false;
        v->u.i = (int64_t)get_le64(*at);
        *at += WORD;
        return true;
    }
    if (!step_list_get_number(at, end, &number)) return false;
    v->u.i = (int64_t)number;
    if (v->type == DB_INTEGER) return true;
    if (number > (size_t)(end - *at)) return false;
    v->u.s.p = *at;
    v->u.s.n = number;
    *at += number;
    return true;
}

static enum err step_list_unpack(struct step_cursor *c)
{
    const uint8_t *at = c->told->packed + c->offset;
    const uint8_t *end = c->told->packed + c->told->packed_len;
    uint64_t *fields = c->previous.fields;

    if (at == end) return ERR_CORRUPT;
    for (unsigned mask = *at++; mask; mask &= mask - 1)
        if (!step_list_get_number(&at, end, &fields[__builtin_ctz(mask)]))
            return ERR_CORRUPT;
    if (fields[STEP_TEMPLATE] >= c->told->n || end - at < WORD ||
        fields[STEP_ROWIDS] > (size_t)(end - at))
        return ERR_CORRUPT;
    c->stmt = c->stmts[fields[STEP_TEMPLATE]];

    size_t n_params = c->stmt.n_params, n_ids = fields[STEP_ROWIDS];
    struct db_param *params = (void *)buf_reserve(
        &c->scratch, n_params * sizeof *params + n_ids * sizeof(int64_t));
    if (!params) return ERR_NOMEM;
    int64_t *ids = (void *)(params + n_params);

    c->previous.seed += fields[STEP_SEED_STRIDE];
    c->step = (struct db_step){.how = (unsigned)fields[STEP_HOW] & ~(unsigned)HOW_NEW_KEY,
                               .time_ns = fields[STEP_TIME],
                               .seed = c->previous.seed,
                               .digest = get_le64(at),
                               .used = fields[STEP_USED],
                               .tables = fields[STEP_TABLES],
                               .guarded = fields[STEP_GUARDED],
                               .ids = ids,
                               .n_ids = n_ids};
    at += WORD;
    if (fields[STEP_HOW] & HOW_NEW_KEY) {
        if (end - at < KEYSTREAM_KEY_BYTES) return ERR_CORRUPT;
        memcpy(&c->previous.random_key, at, KEYSTREAM_KEY_BYTES);
        at += KEYSTREAM_KEY_BYTES;
    }
    c->step.random_key = c->previous.random_key;
    for (size_t i = 0; i < n_ids; i++) {
        if (!step_list_get_number(&at, end, &c->previous.rowid)) return ERR_CORRUPT;
        ids[i] = (int64_t)c->previous.rowid;
    }
    for (size_t i = 0; i < n_params; i++) {
        params[i].name = c->stmt.params[i].name;
        if (!step_list_get_value(&at, end, &params[i].value)) return ERR_CORRUPT;
    }
    c->stmt.params = params;
    c->offset = (size_t)(at - c->told->packed);
    return ERR_OK;
}

bool step_list_next(struct step_cursor *c)
{
    if (c->n_read == c->told->n + c->told->n_repeats) {
        if (c->offset != c->told->packed_len) c->error = ERR_CORRUPT;
        return false;
    }
    c->error = step_list_unpack(c);
    c->n_read++;
    return !c->error;
}

void step_list_close(struct step_cursor *c)
{
    buf_fini(&c->scratch);
}
