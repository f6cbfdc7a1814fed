// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
import java.sql.SQLTransientException;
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

  /** Whether an upsert's table had a row with the connection's previous rowid beforehand. */
  enum PreviousRowid {
    UNCHECKED,
    PRESENT,
    ABSENT,
    ABSENT_IN_TRANSACTION
  }

  private final PreviousRowid before;
  private final Session session;
  private final List<Command> commands;
  private final Reply reply;
  private final List<Object[]> returned = new ArrayList<>();

  GeneratedKeys(Session session, List<Command> commands, Reply reply, PreviousRowid before) {
    this.before = before;
    this.session = session;
    this.commands = commands;
    this.reply = reply;
  }

  /** The counters cannot tell an update from an insert that repeats the previous rowid. */
  static PreviousRowid checkBefore(Session session, List<Command> commands) throws SQLException {
    Sql sql = commands.get(0).sql();
    if (!sql.isUpsert() || sql.mayReturnRows() || isMixed(commands)) {
      return PreviousRowid.UNCHECKED;
    }
    try {
      if (hasRow(session, sql, "=", session.lastInsertRowid())) {
        return PreviousRowid.PRESENT;
      }
      return session.inTransaction() ? PreviousRowid.ABSENT_IN_TRANSACTION : PreviousRowid.ABSENT;
    } catch (SQLException e) {
      // The upsert can still run on a table without rowids, or for a user who may only write.
      if (e instanceof SQLTransientException) {
        throw e;
      }
    }
    return PreviousRowid.UNCHECKED;
  }

  private static boolean isMixed(List<Command> commands) {
    return commands.stream().anyMatch(command -> command.sql() != commands.get(0).sql());
  }

  Sql source() {
    return commands.get(0).sql();
  }

  static Rows none() {
    return Rows.of(COLUMN, List.of());
  }

  /** Consumes the rows of an execution that has no result set. */
  void takeRows() throws SQLException {
    Sql sql = commands.get(0).sql();
    // The rows of different statements may have different columns.
    if (reply.columns().isEmpty() || isMixed(commands)) {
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
    boolean mixed = isMixed(commands);
    boolean repeatIsUpdate = false;
    for (int i = 0; i < reply.counts().size(); i++) {
      Sql sql = commands.get(i).sql();
      Reply.Count count = reply.counts().get(i);
      boolean last = i == commands.size() - 1;
      if (sql.verb() == Sql.Verb.INSERT && count.changes() > 0 && (last || !sql.mayReturnRows())) {
        long rowid = last ? reply.rowidAfter() : count.rowid();
        if (rowid != previous || (!repeatIsUpdate && isFresh(sql, rowid, withoutRowid))) {
          keys.add(new Object[] {rowid});
        }
        previous = rowid;
        // The upsert's table already has this rowid, or the whole batch did not insert it.
        repeatIsUpdate = sql.isUpsert() && !mixed;
      }
    }
    return Rows.of(COLUMN, keys);
  }

  /** An unchanged counter is stale, or else the new row has the same rowid as the previous one. */
  private boolean isFresh(Sql sql, long rowid, Set<String> withoutRowid) throws SQLException {
    if (withoutRowid.contains(sql.target())) {
      return false;
    }
    try {
      if (sql.isUpsert()) {
        return upsertWrote(sql, rowid);
      }
      session.describe(Command.of("SELECT _rowid_ FROM " + sql.target()));
      return true;
    } catch (SQLException e) {
      if (e.getErrorCode() != Errors.SQLITE_ERROR) {
        throw e;
      }
      withoutRowid.add(sql.target());
      return false;
    }
  }

  private boolean upsertWrote(Sql sql, long rowid) throws SQLException {
    boolean alone = commands.size() == 1;
    if (alone && !hasRow(session, sql, "!=", rowid)) {
      return true;
    }
    // Another statement of a mixed batch may have deleted the row.
    if (before == PreviousRowid.PRESENT
        || (!hasRow(session, sql, "=", rowid) && !isMixed(commands))) {
      return false;
    }
    if (alone && before == PreviousRowid.ABSENT_IN_TRANSACTION && session.inTransaction()) {
      return true;
    }
    // That row may be older, or from another client or another command of the batch.
    throw new SQLException(
        "the upsert ran, but its key is unknown; add a RETURNING clause", "58030");
  }

  private static boolean hasRow(Session session, Sql sql, String operator, long rowid)
      throws SQLException {
    String query = "SELECT 1 FROM %s WHERE _rowid_ %s ? LIMIT 1".formatted(sql.target(), operator);
    return !session.query(query, rowid).isEmpty();
  }
}
