// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.await;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.inParallel;
import static rqlited.jdbc.Fixtures.scalar;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.SQLTransientException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ClusterIT {
  private static final int THREADS = 16;
  private static final int ACCOUNTS = 8;

  @AutoClose private Node a;
  @AutoClose private Node b;
  @AutoClose private Node c;

  @BeforeEach
  void start() throws Exception {
    a = new Node();
    await("a leader", a::leads);
    b = a.addMember();
    c = a.addMember();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void transfersSurviveKilledAndFrozenLeaders(boolean immediate) throws Exception {
    try (HikariDataSource pool = new HikariDataSource()) {
      pool.setJdbcUrl(Node.url(a, b, c) + "?immediate=" + immediate);
      pool.setMaximumPoolSize(THREADS);
      try (Connection db = pool.getConnection()) {
        exec(
            db,
            "CREATE TABLE account (id INTEGER PRIMARY KEY, balance); CREATE TABLE transfer (id, source, target)");
        for (int id = 0; id < ACCOUNTS; id++) {
          exec(db, "INSERT INTO account VALUES (" + id + ", 500)");
        }
      }
      Set<Integer> acknowledged = ConcurrentHashMap.newKeySet();
      AtomicInteger ids = new AtomicInteger();
      AtomicBoolean done = new AtomicBoolean();
      inParallel(
          THREADS + 1,
          number -> {
            if (number == THREADS) {
              try {
                disturbLeaders(acknowledged);
              } finally {
                done.set(true);
              }
            }
            while (!done.get()) {
              int id = ids.incrementAndGet();
              try (Connection db = pool.getConnection()) {
                transfer(db, id);
                acknowledged.add(id);
              } catch (SQLTransientException e) {
                Thread.sleep(10); // the audit checks that nothing was applied
              }
            }
          });
      try (Connection db = a.connect("level=linearizable")) {
        assertEquals(500 * ACCOUNTS, scalar(db, "SELECT sum(balance) FROM account"));
        assertEquals(
            new TreeSet<>(acknowledged).toString(),
            "[" + scalar(db, "SELECT group_concat(id, ', ' ORDER BY id) FROM transfer") + "]");
        assertNull(
            scalar(
                db,
                "SELECT id FROM account a WHERE balance != 500 + (SELECT sum((target = a.id) - (source = a.id)) FROM transfer)"));
      }
    }
  }

  private void disturbLeaders(Set<Integer> acknowledged) throws Exception {
    awaitProgress(acknowledged);
    Node killed = leader();
    killed.kill();
    awaitProgress(acknowledged);
    killed.start();
    await("the restart", () -> killed.get("/readyz").contains("leader ok"));
    Node frozen = leader();
    frozen.signal("STOP");
    awaitProgress(acknowledged);
    frozen.signal("CONT");
    awaitProgress(acknowledged);
  }

  private static void awaitProgress(Set<Integer> acknowledged) throws Exception {
    int before = acknowledged.size();
    await("transfers", () -> acknowledged.size() > before + 100);
  }

  private static void transfer(Connection db, int id) throws SQLException {
    int[] accounts = ThreadLocalRandom.current().ints(2, 0, ACCOUNTS).toArray();
    db.setAutoCommit(false);
    for (int i = 0; i < 2; i++) {
      int balance = (Integer) scalar(db, "SELECT balance FROM account WHERE id = " + accounts[i]);
      exec(
          db,
          "UPDATE account SET balance = "
              + (balance + (i == 0 ? -1 : 1))
              + " WHERE id = "
              + accounts[i]);
    }
    exec(db, "INSERT INTO transfer VALUES (%d, %d, %d)".formatted(id, accounts[0], accounts[1]));
    db.commit();
  }

  private Node leader() throws Exception {
    List<Node> leaders = new ArrayList<>();
    await("a leader", () -> leaders.addAll(Stream.of(a, b, c).filter(Node::leads).toList()));
    return leaders.get(0);
  }

  @Test
  void writesMoveToTheLeaderAndLocalReadsStay() throws Exception {
    Node follower = leader() == b ? c : b;
    try (LossyRelay first = new LossyRelay(follower);
        Connection db =
            DriverManager.getConnection(
                Node.url(a, b, c).replace("jdbc:rqlited://", first.url() + ",")
                    + "?local_reads=true")) {
      await(
          "the move",
          () -> {
            int before = first.requests.get();
            exec(db, "PRAGMA user_version = 1");
            return first.requests.get() == before;
          });
      first.loseAfter = "SELECT";
      assertEquals(1, scalar(db, "SELECT 1"));
      assertEquals(1, first.lost.get());
      first.loseAfter = "SELECT 2";
      await("local reads again", () -> scalar(db, "SELECT 2").equals(2) && first.lost.get() == 2);
    }
  }

  @Test
  void neverReturnsToTheClusterFromBeforeARecovery() throws Exception {
    String url = Node.url(a, b, c);
    try (Connection db = DriverManager.getConnection(url)) {
      exec(db, "CREATE TABLE t (v)");
      a.kill();
      b.kill();
      c.kill();
      c.recover();
      assertEquals(1, scalar(db, "SELECT 1"));
      c.kill();
      a.start();
      b.start();
      leader();
      assertTrue(
          assertState("08001", () -> DriverManager.getConnection(url))
              .getMessage()
              .contains("replaced by a recovery"));
      DriverManager.getConnection(url + "?any_cluster=true").close();
    }
  }

  @Test
  void ignoresANodeThatWasRecoveredBesideAMajority() throws Exception {
    c.kill();
    leader();
    c.recover();
    try (Connection db = DriverManager.getConnection(Node.url(c, a, b));
        Connection majority = a.connect("")) {
      exec(db, "CREATE TABLE t AS SELECT 7");
      assertEquals(7, scalar(majority, "SELECT * FROM t"));
    }
  }
}
