// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.inParallel;
import static rqlited.jdbc.Fixtures.scalar;

import com.zaxxer.hikari.HikariDataSource;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

class RetryIT extends SingleNode {
  @Test
  void readersFinishBesideWritersOfTheSameRow() throws Exception {
    insert(db, 0);
    AtomicInteger readersLeft = new AtomicInteger(4);
    AtomicInteger committed = new AtomicInteger();
    try (HikariDataSource pool = new HikariDataSource()) {
      pool.setJdbcUrl(Node.url(node));
      pool.setMaximumPoolSize(16);
      inParallel(
          16,
          number -> {
            boolean reads = number < 4;
            for (int i = 0; reads ? i < 10 : readersLeft.get() > 0; i++) {
              Transactions.transact(
                  pool,
                  tx -> {
                    exec(
                        tx,
                        "UPDATE t SET v = 1 + " + (reads ? scalar(tx, "SELECT v FROM t") : "v"));
                    return null;
                  });
              committed.incrementAndGet();
            }
            readersLeft.addAndGet(reads ? -1 : 0);
          });
    }
    assertEquals(committed.toString(), stored());
  }

  @Test
  void onlyTheRetryHoldsTheLease() throws Exception {
    AtomicInteger runs = new AtomicInteger();
    try (HikariDataSource pool = new HikariDataSource();
        Connection rival = node.connect("busy_timeout=0")) {
      pool.setJdbcUrl(Node.url(node) + "?immediate=true");
      pool.setMaximumPoolSize(1);
      pool.setAutoCommit(false);
      pool.setConnectionTestQuery("SELECT 1");
      Object seen =
          Transactions.transact(
              pool,
              tx -> {
                Object count = scalar(tx, "SELECT count(*) FROM t");
                if (runs.incrementAndGet() == 1) {
                  exec(rival, "BEGIN IMMEDIATE; INSERT INTO t (v) VALUES (1); COMMIT");
                } else {
                  assertState("40001", () -> exec(rival, "BEGIN IMMEDIATE"));
                }
                insert(tx, 2);
                return count;
              });
      assertEquals(List.of(1, 2, "1,2"), List.of(seen, runs.get(), stored()));
    }
  }

  @Test
  void unknownOutcomesAndOtherErrorsAreNotRepeated() throws Exception {
    AtomicInteger runs = new AtomicInteger();
    Transactions.Work<Void> work =
        tx -> {
          insert(tx, 10 + runs.incrementAndGet());
          insert(tx, 1);
          return null;
        };
    try (LossyRelay relay = new LossyRelay(node)) {
      relay.loseAfter = "COMMIT";
      assertState(
          "08007",
          () ->
              Transactions.transact(new RqlitedDataSource(relay.url() + "?retry_timeout=0"), work));
    }
    assertState("23505", () -> Transactions.transact(db, work));
    assertTrue(db.getAutoCommit());
    exec(db, "BEGIN");
    assertState("HY010", () -> Transactions.transact(db, work));
    assertEquals(2, runs.get());
    assertEquals("1,11", stored());
  }

  @Test
  void nestedCallIsRefusedBeforeTheFirstStatement() throws Exception {
    Transactions.transact(
        db,
        tx -> {
          assertState("HY010", () -> Transactions.transact(tx, inner -> null));
          assertState("HY010", () -> Transactions.transact(sharing(tx), inner -> null));
          insert(tx, 1);
          return null;
        });
    assertEquals("1", stored());
  }

  @Test
  void sharedConnectionKeepsItsCallersTransaction() throws Exception {
    db.setAutoCommit(false);
    scalar(db, "SELECT count(*) FROM t");
    insert(other, 1);
    assertState("HY010", () -> Transactions.transact(sharing(db), tx -> null));
    insert(db, 2);
    assertState("40001", db::commit);
    db.rollback();
    assertState("23505", () -> exec(db, "INSERT OR ROLLBACK INTO t (v) VALUES (1)"));
    assertState("HY010", () -> Transactions.transact(sharing(db), tx -> null));
    assertState("25000", () -> insert(db, 3));
  }

  @Test
  void poolsOwnPragmasAreNoObstacle() throws Exception {
    for (String options : List.of("", "?immediate=true")) {
      try (HikariDataSource pool = new HikariDataSource()) {
        pool.setJdbcUrl(Node.url(node) + options);
        pool.setMaximumPoolSize(1);
        pool.setAutoCommit(false);
        pool.setConnectionInitSql("PRAGMA foreign_keys=ON");
        pool.setConnectionTestQuery(options.isEmpty() ? null : "PRAGMA user_version");
        Object one = Transactions.transact(pool, tx -> scalar(tx, "SELECT 1"));
        assertEquals(1, one);
      }
    }
  }

  @Test
  void poolsOwnWritesAreNotDiscarded() throws Exception {
    for (String sql : List.of("PRAGMA user_version = 1", "CREATE TEMP TABLE s (v)")) {
      try (HikariDataSource pool = new HikariDataSource()) {
        pool.setJdbcUrl(Node.url(node));
        pool.setMaximumPoolSize(1);
        pool.setAutoCommit(false);
        pool.setConnectionInitSql(sql);
        var refusal = assertState("HY010", () -> Transactions.transact(pool, tx -> null));
        assertTrue(refusal.getMessage().contains("isolateInternalQueries=true"));
      }
    }
  }

  /** Like Spring's TransactionAwareDataSourceProxy, it lends a connection that is in use. */
  private static DataSource sharing(Connection connection) {
    ClassLoader loader = RetryIT.class.getClassLoader();
    Object lent =
        Proxy.newProxyInstance(
            loader,
            new Class<?>[] {Connection.class},
            (self, method, args) ->
                method.getName().equals("close") ? null : method.invoke(connection, args));
    return (DataSource)
        Proxy.newProxyInstance(
            loader, new Class<?>[] {DataSource.class}, (self, method, args) -> lent);
  }
}
