/* SPDX-License-Identifier: MIT */
/*
 * row: the new values of the row that is being changed, as they lie in memory.
 *
 * sqlite3_preupdate_new() copies each, which makes a bulk insert of small rows 25 %
 * longer; this makes it 3 to 5 % longer (instructions of core/db/engine alone).
 */
#include "core/db/sql/row_hash.h"

/* https://sqlite.org/fileformat.html#record_format */
static inline i64 row_integer_at(const u8 *p, u32 type)
{
    u32 high = (u32)p[0] << 24, low;

    switch (type) {
    case 1: return (signed char)p[0];
    case 2: return (i64)(int)(high | (u32)p[1] << 16) >> 16;
    case 3: return (i64)(int)(high | (u32)p[1] << 16 | (u32)p[2] << 8) >> 8;
    case 4: return (int)sqlite3Get4byte(p);
    case 5:
        low = sqlite3Get4byte(p + 2);
        return (i64)(((u64)(i64)((int)(high | (u32)p[1] << 16) >> 16) << 32) | low);
    default: return (i64)((u64)sqlite3Get4byte(p) << 32 | sqlite3Get4byte(p + 4));
    }
}

static u64 row_add_record(u64 h, const PreUpdate *p, const Mem *record)
{
    static const u8 bytes[] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};
    const u8 *head = (const u8 *)record->z, *end = head, *at;
    u32 size, type;
    double r;

    head += getVarint32(head, size);
    end = at = end + size;
    for (int i = 0; i < p->pTab->nCol; i++) {
        type = 0;
        if (head < end) head += getVarint32(head, type);
        if (i == p->pTab->iPKey) {
            h = row_add(h, ROW_INTEGER, (u64)p->iKey2);
        } else if (type >= 12) {
            u32 n = (type - 12) / 2;
            h = row_add(h, type % 2 ? ROW_TEXT : ROW_BLOB, row_bytes(at, n));
            at += n;
            continue;
        } else if (type == 7) {
            i64 x = row_integer_at(at, 6);
            memcpy(&r, &x, sizeof r);
            h = row_add_real(h, r);
        } else if (type == 0) {
            h = row_add(h, ROW_NULL, 0);
        } else {
            h = row_add(h, ROW_INTEGER,
                        type >= 8 ? type - 8 : (u64)row_integer_at(at, type));
        }
        at += bytes[type];
    }
    return h;
}

static int row_add_registers(uint64_t *hash, const PreUpdate *p, const Mem *m)
{
    u64 h = *hash;

    for (int i = 0; i < p->pTab->nCol; i++, m++) {
        if (i == p->pTab->iPKey)
            h = row_add(h, ROW_INTEGER, (u64)p->iKey2);
        else if (m->flags & MEM_Null)
            h = row_add(h, ROW_NULL, 0);
        else if (m->flags & (MEM_Int | MEM_IntReal))
            h = row_add(h, ROW_INTEGER, (u64)m->u.i);
        else if (m->flags & MEM_Real)
            h = row_add_real(h, m->u.r);
        else if (m->flags & MEM_Zero)
            return 0;
        else
            h = row_add(h, m->flags & MEM_Str ? ROW_TEXT : ROW_BLOB,
                        row_bytes(m->z, (size_t)m->n));
    }
    *hash = h;
    return 1;
}

/* Add the new values to the hash.  0: not here, they have to be asked for. */
int row_new(sqlite3 *sqlite, uint64_t *hash);
int row_new(sqlite3 *sqlite, uint64_t *hash)
{
    const PreUpdate *p = sqlite->pPreUpdate;
    const Mem *m = &p->v->aMem[p->iNewReg];
    u64 h = *hash;

    if (p->pPk || (p->pTab->tabFlags & TF_HasVirtual)) return 0;
    if (p->op == SQLITE_UPDATE) return row_add_registers(hash, p, m + 1);
    if (m->flags & MEM_Zero) return 0;
    *hash = row_add_record(h, p, m);
    return 1;
}
