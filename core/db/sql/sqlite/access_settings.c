/* SPDX-License-Identifier: MIT */
/*
 * Keeps a limited user's settings from changing what runs with the rights of the schema.
 *
 * A statement borrows rights if a view or a trigger reads a table that the user may not read, or
 * if it involves the triggers of a table that the user may not alter. It then reports the settings
 * on which it may depend. SQLite prepares a statement again when one of its PRAGMAs changes.
 */

enum { /* what a statement has shown so far */
       ACCESS_BORROWS = 1,
       ACCESS_MATCHES_PATTERN = 2, /* these two in a view or a trigger */
       ACCESS_USES_ZONE = 4,
       ACCESS_WRITES_FORBIDDEN = 8 /* in a trigger that the user cannot drop */
};

static bool access_setting(Parse *parse, const char *name, bool is_on)
{
    return access_ask(parse, ACCESS_SETTING, name, is_on ? "1" : "0");
}

static bool access_flag(Parse *parse, const char *name, u64 flag)
{
    return access_setting(parse, name, parse->db->flags & flag);
}

/* The order of rows decides what a LIMIT or a bare column of an aggregate shows. */
static bool access_settings_of_queries(Parse *parse)
{
    const FuncDef *like = sqlite3HashFind(&parse->db->aFunc, "like");

    return access_setting(parse, "case_sensitive_like",
                          like && (like->funcFlags & SQLITE_FUNC_CASE)) &&
           access_flag(parse, "reverse_unordered_selects", SQLITE_ReverseOrder) &&
           access_flag(parse, "automatic_index", SQLITE_AutoIndex);
}

/* Without an authorizer, SQLite only determines a view's columns or renames something. */
static bool access_note(Parse *parse, u8 fact)
{
    Parse *top = sqlite3ParseToplevel(parse);

    if (!parse->db->xAuth) return true;
    top->access_facts |= fact;
    if (!(top->access_facts & ACCESS_BORROWS)) return true;
    return access_settings_of_queries(parse) &&
           (!(top->access_facts & ACCESS_MATCHES_PATTERN) ||
            access_ask(parse, ACCESS_BLOB_MATCHING, "like_skips_blobs", NULL)) &&
           (!(top->access_facts & ACCESS_USES_ZONE) ||
            access_ask(parse, ACCESS_TIME_ZONE, "ignores_time_zone", NULL));
}

static bool access_settings_for_read(Parse *parse, const Table *table)
{
    return (table->tabFlags & TF_Eponymous) ||
           access_permits(parse, ACCESS_QUERY, table) ||
           access_note(parse, ACCESS_BORROWS);
}

/* The trigger of a foreign key action has no name. */
static bool access_settings_for_write(Parse *parse, const Table *table)
{
    bool in_trigger = (parse->prepFlags & ACCESS_PREPARE_TRUSTED) && parse->zAuthContext;

    if (!(parse->prepFlags & ACCESS_PREPARE_CHECKED) ||
        access_permits(parse, ACCESS_SCHEMA, table))
        return true;
    if (table->pCheck &&
        !access_flag(parse, "ignore_check_constraints", SQLITE_IgnoreChecks))
        return false;
    return !(in_trigger || table->pTrigger) ||
           (access_flag(parse, "recursive_triggers", SQLITE_RecTriggers) &&
            access_note(parse, ACCESS_BORROWS));
}

static bool access_is_named(const char *text, const char *name)
{
    return plain_sqlite3StrICmp(text, name) == 0;
}

/* A computed modifier may be 'localtime' too. */
static bool access_may_use_zone(const Expr *call)
{
    static const struct {
        const char *name;
        int first_modifier;
    } functions[] = {{"date", 1},     {"datetime", 1}, {"julianday", 1},
                     {"strftime", 2}, {"time", 1},     {"unixepoch", 1}};
    const ExprList *arguments = call->x.pList;

    for (size_t f = 0; arguments && f < ArraySize(functions); f++) {
        if (!access_is_named(call->u.zToken, functions[f].name)) continue;
        for (int i = functions[f].first_modifier; i < arguments->nExpr; i++) {
            const Expr *modifier = arguments->a[i].pExpr;

            if (modifier->op != TK_STRING || access_is_named(modifier->u.zToken, "utc") ||
                access_is_named(modifier->u.zToken, "localtime"))
                return true;
        }
    }
    return false;
}

static void access_resolve_call(Parse *parse, const Expr *call, const FuncDef *function)
{
    if (!parse->db->access || !ExprHasProperty(call, EP_FromDDL)) return;
    if (function->funcFlags & SQLITE_FUNC_LIKE)
        (void)access_note(parse, ACCESS_MATCHES_PATTERN);
    else if (access_may_use_zone(call))
        (void)access_note(parse, ACCESS_USES_ZONE);
}
