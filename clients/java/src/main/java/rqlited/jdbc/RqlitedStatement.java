// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import rqlited.jdbc.client.Cancellation;
import rqlited.jdbc.client.Command;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Reply;
import rqlited.jdbc.client.Session;

/** Executes SQL, and holds its result. Only cancel() may be called from another thread. */
public class RqlitedStatement extends SelfWrapper implements Statement {
  final RqlitedConnection connection;
  final List<Command> batch = new ArrayList<>();
  RqlitedResultSet result;
  private long updateCount = -1;
  private GeneratedKeys keys;
  private boolean keysRequested;
  private long maxRows;
  private int timeoutSeconds;
  private int fetchSize;
  private boolean poolable;
  private boolean closeOnCompletion;
  private boolean closed;
  private volatile Cancellation running;

  RqlitedStatement(RqlitedConnection connection) {
    this.connection = connection;
  }

  final void requestKeys(boolean on) {
    keysRequested = on;
  }

  static Command parse(String sql) throws SQLException {
    if (sql == null) {
      throw Errors.misuse("the SQL is null");
    }
    return Command.of(sql);
  }

  /** Accepts the argument of the methods that take SQL. */
  Command commandOf(String sql) throws SQLException {
    return parse(sql);
  }

  final boolean execute(Command command) throws SQLException {
    Reply reply = Session.checked(run(List.of(command), maxRows == 0 ? Long.MAX_VALUE : maxRows));
    if (reply.columns().isEmpty()) {
      updateCount = count(command, reply, 0);
      return false;
    }
    result = new RqlitedResultSet(connection, this, command.sql(), reply);
    reply.setOwner(result);
    connection.reading.add(this);
    return true;
  }

  final ResultSet query(Command command) throws SQLException {
    if (!command.sql().mayReturnRows()) {
      connection.session.describe(command); // a syntax error explains more
      throw Errors.misuse("the statement returns no rows, and was not run; use executeUpdate()");
    }
    GeneratedKeys earlier = keys;
    if (!execute(command)) {
      throw Errors.misuse("the statement ran, but returns no rows; use execute()");
    }
    if (!command.sql().changesRows()) {
      keys = earlier;
    }
    return result;
  }

  /**
   * In sqlite-jdbc, only Statement.executeUpdate() counts the changes of triggers and whole
   * scripts.
   */
  final long update(Command command, boolean total) throws SQLException {
    try (Reply reply = Session.checked(run(List.of(command), Long.MAX_VALUE))) {
      keys.takeRows();
      updateCount = total ? reply.totalChanges() : count(command, reply, 0);
      return updateCount;
    }
  }

  private Reply run(List<Command> commands, long rowLimit) throws SQLException {
    checkOpen();
    discardResult();
    keys = null;
    running = connection.session.newCancellation(timeoutSeconds * 1000L);
    var before =
        keysRequested
            ? GeneratedKeys.checkBefore(connection.session, commands)
            : GeneratedKeys.PreviousRowid.UNCHECKED;
    Reply reply = connection.session.run(commands, running, rowLimit);
    keys = new GeneratedKeys(connection.session, commands, reply, before);
    return reply;
  }

  /** SQLite's counter is stale after other kinds of statement. */
  private static long count(Command command, Reply reply, int index) {
    return command.sql().changesRows() ? reply.counts().get(index).changes() : 0;
  }

  static int narrow(long count) {
    return (int) Math.min(count, Integer.MAX_VALUE);
  }

  private void discardResult() {
    RqlitedResultSet previous = result;
    result = null;
    updateCount = -1;
    if (previous != null) {
      previous.close();
      connection.reading.remove(this);
    }
  }

  final void onClosed(ResultSet closedResult) {
    if (closeOnCompletion && closedResult == result) {
      close();
    }
  }

  final void checkOpen() throws SQLException {
    connection.session.checkOpen();
    if (closed) {
      throw Errors.misuse("the statement is closed");
    }
  }

  @Override
  public boolean execute(String sql) throws SQLException {
    return execute(commandOf(sql));
  }

  @Override
  public ResultSet executeQuery(String sql) throws SQLException {
    return query(commandOf(sql));
  }

  @Override
  public int executeUpdate(String sql) throws SQLException {
    return narrow(executeLargeUpdate(sql));
  }

  @Override
  public long executeLargeUpdate(String sql) throws SQLException {
    return update(commandOf(sql), true);
  }

  @Override
  public boolean execute(String sql, int keys) throws SQLException {
    requestKeys(keys == RETURN_GENERATED_KEYS);
    return execute(sql);
  }

  @Override
  public boolean execute(String sql, int[] keys) throws SQLException {
    requestKeys(true);
    return execute(sql);
  }

  @Override
  public boolean execute(String sql, String[] keys) throws SQLException {
    requestKeys(true);
    return execute(sql);
  }

  @Override
  public int executeUpdate(String sql, int keys) throws SQLException {
    requestKeys(keys == RETURN_GENERATED_KEYS);
    return executeUpdate(sql);
  }

  @Override
  public int executeUpdate(String sql, int[] keys) throws SQLException {
    requestKeys(true);
    return executeUpdate(sql);
  }

  @Override
  public int executeUpdate(String sql, String[] keys) throws SQLException {
    requestKeys(true);
    return executeUpdate(sql);
  }

  @Override
  public long executeLargeUpdate(String sql, int keys) throws SQLException {
    requestKeys(keys == RETURN_GENERATED_KEYS);
    return executeLargeUpdate(sql);
  }

  @Override
  public long executeLargeUpdate(String sql, int[] keys) throws SQLException {
    requestKeys(true);
    return executeLargeUpdate(sql);
  }

  @Override
  public long executeLargeUpdate(String sql, String[] keys) throws SQLException {
    requestKeys(true);
    return executeLargeUpdate(sql);
  }

  @Override
  public void addBatch(String sql) throws SQLException {
    checkOpen();
    batch.add(commandOf(sql));
  }

  @Override
  public void clearBatch() {
    batch.clear();
  }

  @Override
  public int[] executeBatch() throws SQLException {
    return Arrays.stream(executeLargeBatch()).mapToInt(RqlitedStatement::narrow).toArray();
  }

  @Override
  public long[] executeLargeBatch() throws SQLException {
    checkOpen();
    List<Command> commands = List.copyOf(batch);
    if (commands.isEmpty()) {
      return new long[0];
    }
    clearBatch();
    if (commands.stream().anyMatch(command -> command.sql().isQuery())) {
      throw new BatchUpdateException(
          "a batch cannot hold a query; nothing was run", "HY010", new int[0]);
    }
    MergedInserts merged =
        connection.config.mergeInserts && !keysRequested ? MergedInserts.of(commands) : null;
    try (Reply reply = run(merged == null ? commands : merged.commands(), Long.MAX_VALUE)) {
      long[] counts = merged == null ? counts(commands, reply) : merged.counts(reply);
      if (merged != null) {
        keys = null; // only the last row of each statement has a known key
      }
      SQLException error = reply.error();
      if (error != null) {
        var failure =
            new BatchUpdateException(
                error.getMessage(), error.getSQLState(), error.getErrorCode(), counts, error);
        failure.setNextException(error);
        throw failure;
      }
      if (keys != null) {
        keys.takeRows();
      }
      return counts;
    }
  }

  private static long[] counts(List<Command> commands, Reply reply) {
    long[] counts = new long[reply.counts().size()];
    Arrays.setAll(counts, i -> count(commands.get(i), reply, i));
    return counts;
  }

  @Override
  public ResultSet getGeneratedKeys() throws SQLException {
    checkOpen();
    return keys == null
        ? new RqlitedResultSet(connection, this, null, GeneratedKeys.none())
        : new RqlitedResultSet(connection, this, keys.source(), keys.rows());
  }

  @Override
  public ResultSet getResultSet() throws SQLException {
    checkOpen();
    return result;
  }

  @Override
  public int getUpdateCount() throws SQLException {
    return narrow(getLargeUpdateCount());
  }

  @Override
  public long getLargeUpdateCount() throws SQLException {
    checkOpen();
    return updateCount;
  }

  @Override
  public boolean getMoreResults() throws SQLException {
    checkOpen();
    discardResult();
    return false;
  }

  @Override
  public boolean getMoreResults(int current) throws SQLException {
    if (current == KEEP_CURRENT_RESULT) {
      throw Errors.unsupported("several open results of one statement");
    }
    return getMoreResults();
  }

  @Override
  public void cancel() {
    Cancellation current = running;
    if (current != null) {
      current.cancel();
    }
  }

  @Override
  public void close() {
    closed = true;
    keys = null;
    discardResult();
  }

  @Override
  public boolean isClosed() {
    return closed || connection.isClosed();
  }

  @Override
  public void closeOnCompletion() throws SQLException {
    checkOpen();
    closeOnCompletion = true;
  }

  @Override
  public boolean isCloseOnCompletion() {
    return closeOnCompletion;
  }

  @Override
  public Connection getConnection() {
    return connection;
  }

  @Override
  public int getMaxRows() {
    return narrow(maxRows);
  }

  @Override
  public long getLargeMaxRows() {
    return maxRows;
  }

  @Override
  public void setMaxRows(int max) throws SQLException {
    setLargeMaxRows(max);
  }

  @Override
  public void setLargeMaxRows(long max) throws SQLException {
    Errors.checkNotNegative("the row limit", max);
    maxRows = max;
  }

  @Override
  public int getQueryTimeout() {
    return timeoutSeconds;
  }

  @Override
  public void setQueryTimeout(int seconds) throws SQLException {
    Errors.checkNotNegative("the timeout", seconds);
    timeoutSeconds = seconds;
  }

  @Override
  public int getMaxFieldSize() {
    return 0;
  }

  @Override
  public void setMaxFieldSize(int max) throws SQLException {
    if (max != 0) {
      throw Errors.unsupported("truncating values");
    }
  }

  /** SQL is always sent as written, so JDBC's escape syntax is a syntax error. */
  @Override
  public void setEscapeProcessing(boolean on) throws SQLException {
    checkOpen();
  }

  @Override
  public void setCursorName(String name) throws SQLException {
    throw Errors.unsupported("named cursors");
  }

  @Override
  public SQLWarning getWarnings() {
    return null;
  }

  @Override
  public void clearWarnings() {}

  @Override
  public int getFetchSize() {
    return fetchSize;
  }

  /** Only a hint: the server chooses the size of a batch of rows. */
  @Override
  public void setFetchSize(int rows) throws SQLException {
    Errors.checkNotNegative("the fetch size", rows);
    fetchSize = rows;
  }

  @Override
  public int getFetchDirection() {
    return ResultSet.FETCH_FORWARD;
  }

  @Override
  public void setFetchDirection(int direction) throws SQLException {
    AbstractResultSet.checkDirection(direction);
  }

  @Override
  public int getResultSetType() {
    return ResultSet.TYPE_FORWARD_ONLY;
  }

  @Override
  public int getResultSetConcurrency() {
    return ResultSet.CONCUR_READ_ONLY;
  }

  @Override
  public int getResultSetHoldability() {
    return connection.getHoldability();
  }

  @Override
  public boolean isPoolable() {
    return poolable;
  }

  @Override
  public void setPoolable(boolean on) {
    poolable = on;
  }
}
