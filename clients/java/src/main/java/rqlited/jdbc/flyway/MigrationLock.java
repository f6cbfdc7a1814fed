// SPDX-License-Identifier: MIT
package rqlited.jdbc.flyway;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Future;
import org.flywaydb.core.api.FlywayException;
import rqlited.jdbc.client.Background;

/**
 * A cluster-wide lock that outlasts transactions: a table with one row, which exists while it is
 * held.
 *
 * <p>The holder increments a counter on a connection of its own. A waiter takes over if the counter
 * stands still, so no clocks are compared.
 */
final class MigrationLock implements AutoCloseable {
  static final String TABLE = "rqlited_flyway_lock";
  private static final int POLL_MS = 100;
  private static final int RENEWALS_PER_EXPIRY = 12;
  private static final String EXISTS =
      "SELECT name FROM sqlite_schema WHERE name = '" + TABLE + "'";
  private static final String STAMP = "SELECT owner || beat FROM " + TABLE;

  private final String owner = "'" + UUID.randomUUID() + "'";
  private final long expiryMs =
      1000L * Math.max(1, Integer.getInteger("rqlited.flyway.lockExpirySeconds", 60));
  private final Connection connection;
  private final Future<?> renewal;
  private String seenStamp;
  private long unchangedPolls;

  private interface Step {
    boolean run(Statement statement) throws SQLException;
  }

  /** Waits for the lock. It closes the connection when it is done. */
  MigrationLock(Connection connection) throws SQLException {
    this.connection = connection;
    try {
      acquire();
    } catch (SQLException | RuntimeException e) {
      connection.close();
      throw e;
    }
    renewal = Background.every(expiryMs / RENEWALS_PER_EXPIRY, this::renew);
  }

  /**
   * Makes the open transaction of a connection take the write lease, and commit only under this
   * lock.
   */
  void fence(Connection migrating) throws SQLException {
    try (Statement statement = migrating.createStatement()) {
      if (!beat(statement)) {
        throw new SQLException("another instance has taken over the migration lock; migrate again");
      }
    }
  }

  @Override
  public void close() throws SQLException {
    renewal.cancel(false);
    try (connection) {
      boolean released = false;
      while (!released) {
        released =
            attempt(statement -> {
              if (value(statement, EXISTS) != null && beat(statement)) {
                statement.execute("DROP TABLE " + TABLE);
              }
              return true;
            });
      }
    }
  }

  private void acquire() throws SQLException {
    while (!attempt(this::take)) {
      try {
        Thread.sleep(POLL_MS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new FlywayException("interrupted while waiting for the migration lock", e);
      }
    }
  }

  private boolean take(Statement statement) throws SQLException {
    if (value(statement, EXISTS) != null) {
      String stamp = value(statement, STAMP);
      if (!Objects.equals(stamp, seenStamp)) {
        seenStamp = stamp;
        unchangedPolls = 0;
      }
      // Only successful polls count, so an outage of the cluster does not expire the lock.
      if (++unchangedPolls * POLL_MS < expiryMs) {
        return false;
      }
      statement.execute("DROP TABLE " + TABLE);
    }
    statement.execute("CREATE TABLE " + TABLE + " AS SELECT " + owner + " AS owner, 0 AS beat");
    return true;
  }

  private void renew() {
    try {
      attempt(this::beat);
    } catch (SQLException e) {
      // The next renewal may succeed, and fence() detects a lost lock.
    }
  }

  private boolean beat(Statement statement) throws SQLException {
    return statement.executeUpdate(
            "UPDATE " + TABLE + " SET beat = beat + 1 WHERE owner = " + owner)
        == 1;
  }

  /**
   * Runs a step under the write lease. Returns false after a conflict, or if the lease was busy.
   */
  private synchronized boolean attempt(Step step) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.execute("BEGIN IMMEDIATE");
      connection.setAutoCommit(false);
      try {
        boolean done = step.run(statement);
        connection.commit();
        return done;
      } finally {
        connection.rollback();
        connection.setAutoCommit(true);
      }
    } catch (SQLException e) {
      if (!"40001".equals(e.getSQLState())) {
        throw e;
      }
      return false;
    }
  }

  private static String value(Statement statement, String query) throws SQLException {
    try (ResultSet rows = statement.executeQuery(query)) {
      return rows.next() ? rows.getString(1) : null;
    }
  }
}
