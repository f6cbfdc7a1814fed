/* SPDX-License-Identifier: MIT */
/*
 * Skips failures in a voided run. Writing a row despite its conflict could corrupt an index, so
 * the program continues where OR IGNORE would.
 */
#include "core/db/sql/collect.h"

static _Thread_local const bool *collect_voided;

void collect_watch(const bool *voided)
{
    collect_voided = voided;
}

/* The statements that a virtual table runs for itself still fail. */
static bool collect_is_on(const sqlite3 *db)
{
    return collect_voided && *collect_voided && db->nVdbeExec == 1;
}

/* Ends the checks with an unreachable jump to ignore_label. Its P3 is their first address, negated. */
void sqlite3GenerateConstraintChecks(Parse *parse, Table *table, int *index_registers,
                                     int data_cursor, int index_cursor, int new_row,
                                     int old_row, u8 changes_key, u8 on_error,
                                     int ignore_label, int *may_replace, int *changed,
                                     Upsert *upsert)
{
    Vdbe *v = parse->pVdbe;
    const int start = sqlite3VdbeCurrentAddr(v);

    plain_sqlite3GenerateConstraintChecks(
        parse, table, index_registers, data_cursor, index_cursor, new_row, old_row,
        changes_key, on_error, ignore_label, may_replace, changed, upsert);
    if (!collect_voided) return;
    sqlite3VdbeGoto(v, sqlite3VdbeCurrentAddr(v) + 2);
    sqlite3VdbeAddOp3(v, OP_Goto, 0, ignore_label, -start);
}

/* The instruction before the one that follows a violation at op; NULL if the violation stands. */
static VdbeOp *collect_skip_row(const Vdbe *v, VdbeOp *op)
{
    VdbeOp *const last = &v->aOp[v->nOp - 1];

    if (!collect_is_on(v->db)) return NULL;
    if (v->pFrame) return last - 1; /* a trigger's program ends with its return */
    for (VdbeOp *jump = op; jump < last; jump++)
        if (jump->opcode == OP_Goto && jump->p3 < 0 && -jump->p3 <= op - v->aOp)
            return jump - 1;
    /* A type check that precedes the row's checks is repeated among them. */
    return op->opcode == OP_TypeCheck ? op : NULL;
}

/* The result code with which the statement goes on after a function has returned rc. */
static int collect_function_status(Vdbe *v, Mem *result, int rc)
{
    if (rc != SQLITE_ERROR || !collect_is_on(v->db)) return rc;
    sqlite3VdbeMemSetNull(result);
    sqlite3DbFree(v->db, v->zErrMsg);
    v->zErrMsg = NULL;
    return SQLITE_OK;
}
