// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.inParallel;
import static rqlited.jdbc.Fixtures.scalar;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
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
}
