/* SPDX-License-Identifier: MIT */
/*
 * checks: readers know the CHECK constraints of tables, too.
 *
 * SQLite leaves them out where it cannot write, and integrity_check then says "ok" whatever
 * the rows are.
 *
 * The function stands in the place of SQLite's own, as those of work.c.
 */
void sqlite3AddCheckConstraint(Parse *parse, Expr *check, const char *start,
                               const char *end)
{
    Btree *b = parse->db->aDb[parse->db->init.iDb].pBt;
    u16 was = b ? b->pBt->btsFlags : 0;

    access_stored_expression(parse, check);
    if (b) b->pBt->btsFlags &= (u16)~BTS_READ_ONLY;
    plain_sqlite3AddCheckConstraint(parse, check, start, end);
    if (b) b->pBt->btsFlags = was;
}
