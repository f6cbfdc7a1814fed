// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import rqlited.jdbc.client.Command;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Reply;
import rqlited.jdbc.client.Rows;
import rqlited.jdbc.client.Session;
import rqlited.jdbc.client.Sql;

/**
 * The keys of one execution: its RETURNING rows, or else the rowid of each INSERT. Never a stale
 * one.
 */
final class GeneratedKeys {
  private static final String COLUMN = "last_insert_rowid()";

  private final Session session;
  private final List<Command> commands;
  private final Reply reply;
  private final List<Object[]> returned = new ArrayList<>();

  GeneratedKeys(Session session, List<Command> commands, Reply reply) {
    this.session = session;
    this.commands = commands;
    this.reply = reply;
  }

  static Rows none() {
    return Rows.of(COLUMN, List.of());
  }

  /** Consumes the rows of an execution that has no result set. */
  void takeRows() throws SQLException {
    Sql sql = commands.get(0).sql();
    // The rows of different statements may have different columns.
    if (reply.columns().isEmpty() || commands.stream().anyMatch(command -> command.sql() != sql)) {
      return;
    }
    for (Object[] row; (row = reply.next()) != null; ) {
      if (sql.changesRows()) {
        returned.add(row);
      }
    }
  }

  Rows rows() throws SQLException {
    if (!returned.isEmpty()) {
      return Rows.of(reply.columns(), returned);
    }
    List<Object[]> keys = new ArrayList<>();
    Set<String> withoutRowid = new HashSet<>();
    long previous = reply.rowidBefore();
    for (int i = 0; i < reply.counts().size(); i++) {
      Sql sql = commands.get(i).sql();
      Reply.Count count = reply.counts().get(i);
      boolean last = i == commands.size() - 1;
      if (sql.verb() == Sql.Verb.INSERT && count.changes() > 0 && (last || !sql.mayReturnRows())) {
        long rowid = last ? reply.rowidAfter() : count.rowid();
        if (rowid != previous || isFresh(sql, rowid, withoutRowid)) {
          keys.add(new Object[] {rowid});
        }
        previous = rowid;
      }
    }
    return Rows.of(COLUMN, keys);
  }

  /** An unchanged counter is stale, or else the new row has the same rowid as the previous one. */
  private boolean isFresh(Sql sql, long rowid, Set<String> withoutRowid) throws SQLException {
    if (withoutRowid.contains(sql.target()) || (sql.isUpsert() && commands.size() > 1)) {
      return false;
    }
    String rowids = "SELECT _rowid_ FROM " + sql.target();
    try {
      if (sql.isUpsert()) { // it may have updated any other row
        return session.query(rowids + " WHERE _rowid_ != ? LIMIT 1", rowid).isEmpty();
      }
      session.describe(Command.of(rowids));
      return true;
    } catch (SQLException e) {
      if (e.getErrorCode() != Errors.SQLITE_ERROR) {
        throw e;
      }
      withoutRowid.add(sql.target());
      return false;
    }
  }
}
