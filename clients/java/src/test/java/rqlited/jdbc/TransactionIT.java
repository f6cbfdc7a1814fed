// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.await;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Savepoint;
import java.util.List;
import org.junit.jupiter.api.Test;

class TransactionIT extends SingleNode {

  @Test
  void conflictFailsEveryCommitUntilRollback() throws Exception {
    db.setAutoCommit(false);
    scalar(db, "SELECT count(*) FROM t");
    insert(other, 1);
    insert(db, 2);
    assertInstanceOf(SQLTransactionRollbackException.class, assertState("40001", db::commit));
    assertState("40001", db::commit);
    db.rollback();
    insert(db, 3);
    db.commit();
    assertEquals("1,3", stored());
  }

  @Test
  void nothingAutocommitsAfterInsertOrRollback() throws Exception {
    insert(db, 1);
    db.setAutoCommit(false);
    for (String before : List.of("", "INSERT INTO t (v) VALUES (2);")) {
      assertState("23505", () -> exec(db, before + "INSERT OR ROLLBACK INTO t (v) VALUES (1)"));
      assertState("25000", () -> insert(db, 3));
      assertState("25000", db::commit);
      db.rollback();
    }
    assertEquals("1", stored());
  }

  @Test
  void failedFirstStatementLeavesTheTransactionUsable() throws Exception {
    db.setAutoCommit(false);
    assertState("42000", () -> exec(db, "INSERT nonsense"));
    insert(db, 1);
    assertNull(stored());
    db.setAutoCommit(true);
    assertEquals("1", stored());
  }

  @Test
  void deferredViolationCanBeRepairedBeforeASecondCommit() throws Exception {
    exec(db, "CREATE TABLE c (p REFERENCES t (v) DEFERRABLE INITIALLY DEFERRED)");
    db.setAutoCommit(false);
    exec(db, "INSERT INTO c VALUES (1)");
    assertState("23503", db::commit);
    insert(db, 1);
    db.commit();
    assertEquals(1, scalar(other, "SELECT p FROM c"));
  }

  @Test
  void releasingTheFirstSavepointDoesNotCommit() throws Exception {
    db.setAutoCommit(false);
    Savepoint first = db.setSavepoint("a \"name\"");
    insert(db, 1);
    db.releaseSavepoint(first);
    db.rollback();
    assertNull(stored());
  }

  @Test
  void pausedTransactionKeepsItsLeaseUntilItCloses() throws Exception {
    try (Connection waiter = node.connect("immediate=true&busy_timeout=2s")) {
      db.setAutoCommit(false);
      insert(db, 1);
      waiter.setAutoCommit(false);
      assertEquals(5, assertState("40001", () -> insert(waiter, 2)).getErrorCode());
      db.close();
      insert(waiter, 3);
      waiter.commit();
      assertEquals("3", stored());
    }
  }

  @Test
  void validationMetadataAndReadOnlyTransactionsTakeNoLease() throws Exception {
    try (Connection reader = node.connect("immediate=true&busy_timeout=0")) {
      exec(db, "BEGIN IMMEDIATE");
      reader.setAutoCommit(false);
      assertTrue(reader.isValid(0));
      assertTrue(reader.getMetaData().getColumns(null, null, "t", null).next());
      reader.setReadOnly(true);
      assertEquals(0, scalar(reader, "SELECT count(*) FROM t"));
      assertState("25006", () -> insert(reader, 1));
      reader.commit();
      exec(db, "COMMIT");
    }
    await("no open transaction", () -> node.get("/db/activity").contains("[]"));
  }

  @Test
  void lostResponsesApplyNothingTwice() throws Exception {
    try (LossyRelay relay = new LossyRelay(node);
        Connection lossy = DriverManager.getConnection(relay.url())) {
      insert(db, 0);
      for (int i = 0; i < 3; i++) {
        relay.loseAfter = "UPDATE";
        exec(lossy, "UPDATE t SET v = v + 1");
        lossy.setAutoCommit(false);
      }
      relay.loseAfter = "COMMIT";
      lossy.commit();
      assertEquals(4, relay.lost.get());
      assertEquals("3", stored());
    }
  }

  @Test
  void unknownOutcomeDoesNotLookRetryable() throws Exception {
    try (LossyRelay relay = new LossyRelay(node);
        Connection lossy = DriverManager.getConnection(relay.url() + "?retry_timeout=0")) {
      relay.loseAfter = "INSERT";
      assertInstanceOf(
          SQLNonTransientException.class, assertState("08007", () -> insert(lossy, 1)));
      relay.loseAfter = "SELECT";
      assertState("08006", () -> scalar(lossy, "SELECT 1"));
      lossy.setAutoCommit(false);
      insert(lossy, 2);
      relay.loseAfter = "COMMIT";
      assertState("08007", lossy::commit);
      assertState("08007", lossy::commit);
      lossy.rollback();
      insert(lossy, 3);
      relay.loseAfter = "INSERT";
      assertState("08006", () -> insert(lossy, 4));
      assertState("40001", lossy::commit);
      relay.loseAfter = "INSERT";
      assertState("08006", () -> insert(lossy, 5));
      lossy.rollback();
      insert(lossy, 6);
      lossy.commit();
      assertEquals("1,2,6", stored());
    }
  }

  @Test
  void releasingASavepointOfAutoCommitModeCommits() throws Exception {
    Savepoint mark = db.setSavepoint();
    insert(db, 1);
    db.releaseSavepoint(db.setSavepoint());
    assertNull(stored());
    db.releaseSavepoint(mark);
    assertEquals("1", stored());
    db.commit();
    insert(db, 2);
    db.rollback();
    db.setAutoCommit(true);

    mark = db.setSavepoint();
    insert(db, 3);
    db.rollback(mark);
    db.releaseSavepoint(mark);
    db.rollback();
    db.setAutoCommit(true);

    db.releaseSavepoint(db.setSavepoint());
    db.setAutoCommit(false);
    insert(db, 4);
    db.rollback();
    db.setAutoCommit(true);

    db.releaseSavepoint(db.setSavepoint());
    insert(db, 5);
    assertState("42000", db::rollback);
    assertEquals("1,5", stored());
  }

  @Test
  void rollbackSucceedsIfAnInnerSavepointHasUndoneTheWrites() throws Exception {
    Savepoint outer = db.setSavepoint();
    Savepoint inner = db.setSavepoint();
    insert(db, 1);
    db.rollback(inner);
    db.releaseSavepoint(inner);
    db.releaseSavepoint(outer);
    db.rollback();
    assertNull(stored());
  }

  @Test
  void savepointDoesNotTurnAutoCommitOffForTheNextBorrower() throws Exception {
    try (HikariDataSource pool = new HikariDataSource()) {
      pool.setJdbcUrl(Node.url(node));
      pool.setMaximumPoolSize(1);
      int value = 0;
      for (String end : List.of("commit", "rollback", "nothing")) {
        try (Connection first = pool.getConnection()) {
          first.setSavepoint();
          insert(first, ++value);
          if (end.equals("commit")) {
            first.commit();
          } else if (end.equals("rollback")) {
            first.rollback();
          }
        }
        try (Connection next = pool.getConnection()) {
          insert(next, ++value);
        }
      }
    }
    assertEquals("1,2,4,6", stored());
  }

  @Test
  void onlyAPoolRestoresAutoCommitAndOnlyAfterASavepoint() throws Exception {
    db.releaseSavepoint(db.setSavepoint());
    db.commit();
    db.clearWarnings();
    insert(db, 1);
    db.rollback();
    db.endRequest();
    insert(db, 2);
    db.setAutoCommit(false);
    db.endRequest();
    insert(db, 3);
    assertEquals("2", stored());
  }

  @Test
  void savepointOfAutoCommitModeHonoursImmediate() throws Exception {
    try (Connection holder = node.connect("immediate=true");
        Connection waiter = node.connect("busy_timeout=0")) {
      Savepoint mark = holder.setSavepoint();
      scalar(holder, "SELECT count(*) FROM t");
      assertState("40001", () -> exec(waiter, "BEGIN IMMEDIATE"));
      insert(holder, 1);
      holder.releaseSavepoint(mark);
      assertEquals("1", stored());
    }
  }

  @Test
  void commitFailsOnlyIfSqlHasDiscardedTheWrites() throws Exception {
    db.setAutoCommit(false);
    insert(db, 1);
    exec(db, "ROLLBACK");
    assertState("42000", db::commit);
    insert(db, 2);
    exec(db, "COMMIT");
    db.commit();
    exec(db, "ROLLBACK");
    db.commit();
    insert(db, 3);
    exec(db, "ROLLBACK");
    db.setAutoCommit(true);
    assertEquals("2", stored());
  }

  @Test
  void oversizedTransactionDoesNotLookRetryable() throws Exception {
    try (Node small = new Node("-tx-max-memory=16777216");
        Connection loader = small.connect("")) {
      exec(loader, "CREATE TABLE t (v)");
      loader.setAutoCommit(false);
      PreparedStatement insert = loader.prepareStatement("INSERT INTO t VALUES (length(?))");
      insert.setBytes(1, new byte[1 << 20]);
      assertState(
          "HY000",
          () -> {
            for (int i = 0; i < 100; i++) {
              insert.executeUpdate();
            }
          });
      assertTrue(assertState("25000", loader::commit).getMessage().contains("too large"));
      loader.rollback();
      assertEquals(0, scalar(loader, "SELECT count(*) FROM t"));
    }
  }

  /** Without the network timeout, it would wait for connect_timeout, which outlasts the test. */
  @Test
  void networkTimeoutLimitsRollbackAlsoDuringAHeartbeat() throws Exception {
    for (boolean duringHeartbeat : List.of(false, true)) {
      try (LossyRelay relay = new LossyRelay(node);
          Connection cut =
              DriverManager.getConnection(relay.url() + "?connect_timeout=1h&concurrent=true")) {
        cut.setAutoCommit(false);
        insert(cut, 1);
        relay.silent = true;
        int before = relay.requests.get();
        await("a heartbeat", () -> !duringHeartbeat || relay.requests.get() > before);
        cut.setNetworkTimeout(Runnable::run, 100);
        cut.rollback();
      }
    }
    assertNull(stored());
  }

  /** The node responds again, so a commit with time of its own would succeed. */
  @Test
  void waitForAHeartbeatCountsTowardsTheNetworkTimeoutOfCommit() throws Exception {
    for (boolean byMode : List.of(false, true)) {
      try (LossyRelay relay = new LossyRelay(node);
          Connection cut =
              DriverManager.getConnection(relay.url() + "?connect_timeout=1h&concurrent=true")) {
        cut.setAutoCommit(false);
        insert(cut, byMode ? 1 : 2);
        relay.silent = true;
        await("a lost heartbeat", () -> relay.lost.get() > 0);
        relay.silent = false;
        cut.setNetworkTimeout(Runnable::run, 300);
        assertThrows(SQLException.class, byMode ? () -> cut.setAutoCommit(true) : cut::commit);
      }
    }
  }
}
