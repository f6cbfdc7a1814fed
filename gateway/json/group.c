/* SPDX-License-Identifier: MIT */
#include "gateway/json/group.h"

#include <inttypes.h>
#include <stdlib.h>

#include "gateway/json/json_write.h"

void group_open(struct buf *out, uint64_t index, uint64_t time_ms)
{
    buf_append_str(out, "{\"index\":");
    json_put_uint(out, index);
    buf_append_str(out, ",\"commit_timestamp\":");
    json_put_uint(out, time_ms);
    buf_append_str(out, ",\"events\":[");
}

void group_close(struct buf *out, uint64_t position)
{
    buf_append_u8(out, ']');
    if (position > 0) {
        buf_append_str(out, ",\"position\":");
        json_put_uint(out, position);
    }
    buf_append_u8(out, '}');
}

static void group_put_value(struct json *j, const Rqlite__Value *v,
                            const struct group_form *form)
{
    switch (v->kind_case) {
    case RQLITE__VALUE__KIND_INTEGER: json_put_int(j->out, v->integer); break;
    case RQLITE__VALUE__KIND_REAL:
        if (form->names_infinity && !form->exact)
            json_put_real_or_name(j->out, v->real);
        else if (form->exact || !json_put_real(j->out, v->real))
            json_put_exact_real(j->out, v->real);
        break;
    case RQLITE__VALUE__KIND_TEXT:
        json_put_string(j->out, v->text.len ? v->text.data : (const uint8_t *)"",
                        v->text.len);
        break;
    case RQLITE__VALUE__KIND_BLOB:
        if (form->blob_array)
            json_put_blob_array(j, v->blob.data, v->blob.len);
        else
            json_put_base64(j->out, v->blob.data, v->blob.len);
        break;
    default: buf_append_str(j->out, "null"); break;
    }
}

static int group_by_name(const void *a, const void *b)
{
    return strcmp(**(char *const *const *)a, **(char *const *const *)b);
}

/* sorted: where the names are among the columns. */
static void group_put_row(struct json *j, const char *key, const Rqlite__Change *c,
                          char **const *sorted, Rqlite__Value *const *values,
                          const struct group_form *form)
{
    json_key(j, key);
    json_open(j, '{');
    for (size_t i = 0; i < c->n_columns; i++) {
        json_keyn(j, *sorted[i], strlen(*sorted[i]));
        group_put_value(j, values[sorted[i] - c->columns], form);
    }
    json_close(j, '}');
}

static void group_put_rows(struct json *j, const Rqlite__Change *c,
                           const struct group_form *form, struct arena *a)
{
    char ***sorted = arena_alloc(a, c->n_columns * sizeof *sorted);

    if (!sorted) {
        j->out->error = ERR_NOMEM;
        return;
    }
    for (size_t i = 0; i < c->n_columns; i++) sorted[i] = &c->columns[i];
    qsort(sorted, c->n_columns, sizeof *sorted, group_by_name);
    if (c->n_before) group_put_row(j, "before", c, sorted, c->before, form);
    if (c->n_after) group_put_row(j, "after", c, sorted, c->after, form);
}

void group_put(struct buf *out, const Rqlite__Change *c, bool first,
               const struct group_form *form, struct arena *a)
{
    static const char *const ops[] = {"", "INSERT", "UPDATE", "DELETE", "DDL", "LOAD"};
    struct json j;

    if (!first) buf_append_u8(out, ',');
    json_init(&j, out, false);
    json_open(&j, '{');
    json_key(&j, "op");
    json_put_cstring(out, ops[c->op]);
    if (c->op != RQLITE__CHANGE__OP__LOAD) {
        json_key(&j, c->op == RQLITE__CHANGE__OP__DDL ? "sql" : "table");
        json_put_cstring(out, c->op == RQLITE__CHANGE__OP__DDL ? c->sql : c->table);
    }
    if (c->legacy_alter_table) {
        json_key(&j, "legacy_alter_table");
        json_put_bool(out, true);
    }
    if (c->foreign_keys) {
        json_key(&j, "foreign_keys");
        json_put_bool(out, true);
    }
    if (c->new_row_id) {
        json_key(&j, "new_row_id");
        json_put_int(out, c->new_row_id);
    }
    if (c->old_row_id) {
        json_key(&j, "old_row_id");
        json_put_int(out, c->old_row_id);
    }
    if (!form->ids_only && c->n_columns > 0) group_put_rows(&j, c, form, a);
    json_close(&j, '}');
}
