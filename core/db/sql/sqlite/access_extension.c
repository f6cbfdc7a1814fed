/* SPDX-License-Identifier: MIT */
/*
 * Keeps an extension's function from using the database for a limited user.
 *
 * An extension may have prepared its statements earlier, for any user, so they cannot be checked.
 * But each use of a table, also through a BLOB handle, first opens a transaction on its B-tree.
 * That fails while such a function runs, and so does the call. SQL without tables still works.
 */

struct access_call {
    struct access_call *outer;
    bool refused;
};

static void access_enter_call(sqlite3_context *context, struct access_call *call)
{
    sqlite3 *db = context->pOut->db;

    *call = (struct access_call){.outer = db->limited_call};
    if (db->access) db->limited_call = call;
}

/* The function may have ignored the error. */
static void access_leave_call(sqlite3_context *context, const struct access_call *call)
{
    sqlite3 *db = context->pOut->db;

    db->limited_call = call->outer;
    if (!call->refused) return;
    if (call->outer) call->outer->refused = true;
    const char *refusal =
        db->access->refuse(db->access, ACCESS_FUNCTION_SQL, context->pFunc->zName, NULL);

    sqlite3_result_error(context, refusal, -1);
    sqlite3_result_error_code(context, SQLITE_AUTH);
}

static void access_call_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct access_call call;

    access_enter_call(context, &call);
    context->pFunc->extension.call(context, argc, argv);
    access_leave_call(context, &call);
}

static void access_call_inverse(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct access_call call;

    access_enter_call(context, &call);
    context->pFunc->extension.inverse(context, argc, argv);
    access_leave_call(context, &call);
}

static void access_call_value(sqlite3_context *context)
{
    struct access_call call;

    access_enter_call(context, &call);
    context->pFunc->extension.value(context);
    access_leave_call(context, &call);
}

static void access_call_final(sqlite3_context *context)
{
    struct access_call call;

    access_enter_call(context, &call);
    context->pFunc->extension.final(context);
    access_leave_call(context, &call);
}

/* An extension registers a function while it loads, or from within a statement. Only these are
 * wrapped, so that other calls cost nothing. */
static void access_new_function(const sqlite3 *db, FuncDef *f)
{
    f->extension = (struct access_function){0};
    if (!f->xSFunc || f->xSFunc == likeFunc ||
        (!(db->flags & SQLITE_LoadExtension) && db->nVdbeExec == 0))
        return;
    f->extension =
        (struct access_function){.call = f->xSFunc,
                                 .inverse = f->xInverse,
                                 .value = f->xValue,
                                 .final = f->xFinalize,
                                 .is_harmless = !(f->funcFlags & SQLITE_FUNC_UNSAFE) ||
                                                (f->funcFlags & SQLITE_FUNC_CONSTANT)};
    f->xSFunc = access_call_function;
    if (f->xInverse) f->xInverse = access_call_inverse;
    if (f->xValue) f->xValue = access_call_value;
    if (f->xFinalize) f->xFinalize = access_call_final;
}

static int access_refuse_call(sqlite3 *db)
{
    db->limited_call->refused = true;
    return SQLITE_AUTH;
}

/* Some statements take effect without a transaction, such as a PRAGMA. */
static bool access_action_in_call(Parse *parse, int action, const char *function)
{
    if (parse->db->init.busy || action == SQLITE_SELECT || action == SQLITE_RECURSIVE ||
        (action == SQLITE_FUNCTION && access_ask(parse, ACCESS_FUNCTION, function, NULL)))
        return true;
    (void)access_refuse_call(parse->db);
    return access_fail(parse, "not authorized");
}
