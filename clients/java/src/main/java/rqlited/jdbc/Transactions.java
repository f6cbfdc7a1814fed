// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import javax.sql.DataSource;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Session;
import rqlited.jdbc.client.Session.Locking;

/** Runs a transaction, and retries it after a conflict. */
public final class Transactions {
  private static final int ATTEMPTS = 10;
  private static final int MAX_BACKOFF_MS = 500;

  /** The body of a transaction. It may run several times, and must not commit or roll back. */
  @FunctionalInterface
  public interface Work<T> {
    T run(Connection connection) throws SQLException;
  }

  private Transactions() {}

  /** Like {@link #transact(Connection, Work)}, on a connection that it borrows and returns. */
  public static <T> T transact(DataSource source, Work<T> work) throws SQLException {
    try (Connection connection = source.getConnection()) {
      Session session = connection.unwrap(RqlitedConnection.class).session;
      if (Hikari.isPool(source) && !session.isAutoCommit() && session.hasOnlyRead()) {
        connection.rollback(); // the pool's test query or initial SQL has begun it
      }
      return transact(connection, work);
    }
  }

  /**
   * Runs work in an optimistic transaction, commits, and returns its result. After a conflict, it
   * runs work again under the write lease, up to ten times in all. Any other failure is thrown
   * after a rollback, so an unknown outcome is never repeated. With the option locking or at READ
   * COMMITTED, every attempt is of that kind instead.
   */
  public static <T> T transact(Connection connection, Work<T> work) throws SQLException {
    Session session = connection.unwrap(RqlitedConnection.class).session;
    if (session.isInTransact()) {
      throw Errors.misuse(
          "transact() cannot be nested; nothing was run; call the inner work directly");
    }
    if (session.inTransaction() || session.isAborted()) {
      throw Errors.misuse(
          "a transaction is already open; nothing was run; commit or roll back before transact();"
              + " if the pool's own SQL began it, set HikariCP's isolateInternalQueries=true");
    }
    boolean autoCommit = connection.getAutoCommit();
    // After the SQL COMMIT, only a change of mode makes the driver send BEGIN again.
    connection.setAutoCommit(true);
    connection.setAutoCommit(false);
    try {
      for (int attempt = 1; ; attempt++) {
        session.setLocking(attempt == 1 ? Locking.OPTIMISTIC : Locking.LEASE);
        try {
          T result = work.run(connection);
          connection.commit();
          return result;
        } catch (Throwable e) { // other JVM languages throw checked exceptions too
          if (!rollBack(connection, e)
              || attempt == ATTEMPTS
              || !isRetryable(e)
              || !backOff(attempt)) {
            throw e;
          }
        }
      }
    } finally {
      session.setLocking(Locking.CONFIGURED);
      if (!connection.isClosed() && !session.inTransaction()) {
        connection.setAutoCommit(autoCommit);
      }
    }
  }

  /**
   * Whether a failure or one of its causes is a conflict, and none says that a write may have been
   * applied.
   */
  public static boolean isRetryable(Throwable failure) {
    Set<String> states = new HashSet<>();
    Set<Throwable> seen = new HashSet<>();
    for (Throwable cause = failure; cause != null && seen.add(cause); cause = cause.getCause()) {
      if (cause instanceof SQLException e) {
        states.add(e.getSQLState());
      }
    }
    return states.contains("40001") && !states.contains("08007") && !states.contains("58030");
  }

  private static boolean rollBack(Connection connection, Throwable failure) {
    try {
      connection.rollback();
      return true;
    } catch (SQLException e) {
      failure.addSuppressed(e);
      return false;
    }
  }

  /** Returns false if the thread was interrupted. */
  private static boolean backOff(int attempt) {
    long limitNs = TimeUnit.MILLISECONDS.toNanos(Math.min(1 << attempt, MAX_BACKOFF_MS));
    LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(limitNs));
    return !Thread.currentThread().isInterrupted();
  }
}
