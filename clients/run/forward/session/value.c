/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/value.h"

#include "core/base/sip.h"
#include "core/base/utf8.h"

struct value value_from_sqlite(sqlite3_value *v)
{
    int type = sqlite3_value_type(v);

    if (type == SQLITE_NULL) return VALUE_NULL;
    if (type == SQLITE_INTEGER) return VALUE_INTEGER(sqlite3_value_int64(v));
    if (type == SQLITE_FLOAT) return VALUE_REAL(sqlite3_value_double(v));
    const void *data =
        type == SQLITE_TEXT ? sqlite3_value_text(v) : sqlite3_value_blob(v);

    return VALUE_BYTES(type, data, sqlite3_value_bytes(v));
}

struct value value_from_proto(const Pb__Value *v)
{
    switch (v->kind_case) {
    case PB__VALUE__KIND_INTEGER: return VALUE_INTEGER(v->integer);
    case PB__VALUE__KIND_REAL: return VALUE_REAL(v->real);
    case PB__VALUE__KIND_TEXT:
    case PB__VALUE__KIND_RAW_TEXT:
        return VALUE_BYTES(SQLITE_TEXT, v->text.data, v->text.len);
    case PB__VALUE__KIND_BLOB: return VALUE_BYTES(SQLITE_BLOB, v->blob.data, v->blob.len);
    default: return VALUE_NULL;
    }
}

void value_to_proto(Pb__Value *out, struct value v)
{
    pb__value__init(out);
    if (v.type == SQLITE_INTEGER) {
        out->kind_case = PB__VALUE__KIND_INTEGER;
        out->integer = v.integer;
    } else if (v.type == SQLITE_FLOAT) {
        out->kind_case = PB__VALUE__KIND_REAL;
        out->real = v.real;
    } else if (value_has_bytes(v)) {
        out->blob = (ProtobufCBinaryData){v.len, (uint8_t *)(v.len ? v.data : "")};
        out->kind_case = v.type == SQLITE_BLOB                 ? PB__VALUE__KIND_BLOB
                         : utf8_prefix(v.data, v.len) == v.len ? PB__VALUE__KIND_TEXT
                                                               : PB__VALUE__KIND_RAW_TEXT;
    }
}

int value_bind(sqlite3_stmt *statement, int index, struct value v)
{
    const char *data = v.data ? v.data : "";

    switch (v.type) {
    case SQLITE_INTEGER: return REAL(bind_int64)(statement, index, v.integer);
    case SQLITE_FLOAT: return REAL(bind_double)(statement, index, v.real);
    case SQLITE_TEXT:
        return REAL(bind_text64)(statement, index, data, v.len, SQLITE_TRANSIENT,
                                 SQLITE_UTF8);
    case SQLITE_BLOB:
        return REAL(bind_blob64)(statement, index, data, v.len, SQLITE_TRANSIENT);
    default: return REAL(bind_null)(statement, index);
    }
}

uint64_t value_digest(uint64_t digest, struct value v)
{
    digest += (uint64_t)v.type;
    return value_has_bytes(v) ? sip_hash(digest, v.data, v.len)
                              : sip_hash(digest, &v.integer, sizeof v.integer);
}
