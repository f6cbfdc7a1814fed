/* SPDX-License-Identifier: MIT */
/*
 * Keeps a limited user from changing what a trigger writes to a forbidden table.
 *
 * In SQLite, a statement's conflict clause replaces those of its triggers' steps, and both FAIL
 * and RAISE(IGNORE) skip the remaining steps without undoing the earlier ones.
 */

/* The inner statements of virtual tables are shared by all users. */
static bool access_limits_triggers(Parse *parse)
{
    return parse->db->access &&
           (sqlite3ParseToplevel(parse)->prepFlags & ACCESS_PREPARE_CHECKED);
}

static bool access_owns_trigger(const Parse *parse, const Trigger *trigger,
                                const Table *table)
{
    return access_is_temp(parse->db, trigger->pSchema) ||
           access_permits(parse, ACCESS_SCHEMA, table);
}

static bool access_step_is_forbidden(const Parse *parse, const Trigger *trigger,
                                     const TriggerStep *step)
{
    if (step->op == TK_SELECT) return false;
    const Table *target =
        sqlite3HashFind(&trigger->pSchema->tblHash, step->pSrc->a[0].zName);

    return target && !access_permits(parse, ACCESS_EXECUTE, target);
}

/* The clause of a step, given that of the statement that fires its trigger. If the user may write
 * that statement's table, the user may have chosen its clause. A foreign key action has no name. */
static u8 access_step_clause(Parse *parse, const TriggerStep *step, int inherited)
{
    const Trigger *trigger = parse->pTrigCoded;

    if (trigger->zName && access_limits_triggers(parse) &&
        access_step_is_forbidden(parse, trigger, step)) {
        if (!access_owns_trigger(parse, trigger, parse->pTriggerTab))
            sqlite3ParseToplevel(parse)->access_facts |= ACCESS_WRITES_FORBIDDEN;
        if (access_permits(parse, ACCESS_EXECUTE, parse->pTriggerTab))
            return step->orconf;
    }
    return inherited == OE_Default ? step->orconf : (u8)inherited;
}

static void access_abort_instead_of_fail(Parse *parse, Op *ops, int count)
{
    for (Op *op = ops; op < ops + count; op++) {
        if ((op->opcode == OP_Halt || op->opcode == OP_HaltIfNull) && op->p2 == OE_Fail)
            op->p2 = OE_Abort;
        if (op->opcode == OP_VUpdate && op->p5 == OE_Fail) op->p5 = OE_Abort;
    }
    sqlite3MayAbort(parse);
}

/* RAISE(IGNORE) then ends only its own trigger. */
static void access_return_instead_of_ignore(SubProgram *program)
{
    for (Op *op = program->aOp; op < program->aOp + program->nOp; op++)
        if (op->opcode == OP_Halt && op->p2 == OE_Ignore) op->p2 = OE_None;
}

/* When the whole statement has been generated. */
static void access_finish_triggers(Parse *parse)
{
    if (!(parse->access_facts & ACCESS_WRITES_FORBIDDEN)) return;
    for (const TriggerPrg *p = parse->pTriggerPrg; p; p = p->pNext) {
        const Trigger *trigger = p->pTrigger;

        if (!trigger->zName) continue;
        const Table *table = tableOfTrigger(p->pTrigger);
        bool is_own = access_owns_trigger(parse, trigger, table);

        if (is_own ||
            (p->orconf == OE_Fail && access_permits(parse, ACCESS_EXECUTE, table)))
            access_abort_instead_of_fail(parse, p->pProgram->aOp, p->pProgram->nOp);
        /* The user's own row is checked after such a trigger has written. */
        if (!is_own && trigger->tr_tm == TRIGGER_BEFORE && !IsView(table))
            access_abort_instead_of_fail(parse, parse->pVdbe->aOp, parse->pVdbe->nOp);
        /* A TEMP trigger runs before those of main. */
        if (is_own && trigger->tr_tm == TRIGGER_AFTER &&
            !access_permits(parse, ACCESS_SCHEMA, table))
            access_return_instead_of_ignore(p->pProgram);
    }
}
