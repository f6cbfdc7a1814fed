// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static jakarta.persistence.LockModeType.PESSIMISTIC_READ;
import static jakarta.persistence.LockModeType.PESSIMISTIC_WRITE;
import static java.sql.Connection.TRANSACTION_READ_COMMITTED;
import static java.sql.Connection.TRANSACTION_REPEATABLE_READ;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import jakarta.persistence.EntityManager;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.hibernate.HibernateException;
import org.hibernate.Timeouts;
import org.hibernate.community.dialect.SQLiteDialect;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.junit.jupiter.api.Test;
import rqlited.jdbc.HibernateCounter.Counter;
import rqlited.jdbc.hibernate.RqlitedDialect;

class IsolationIT extends SingleNode {
  private static final String READ_COMMITTED = "isolation_level=read_committed";

  private boolean seesLaterCommit(Connection connection) throws SQLException {
    Object before = scalar(connection, "SELECT count(*) FROM t");
    exec(other, "INSERT INTO t DEFAULT VALUES");
    return !before.equals(scalar(connection, "SELECT count(*) FROM t"));
  }

  @Test
  void onlyTheOptionLetsARequestWeakenTheLevel() throws Exception {
    db.setAutoCommit(false);
    db.setTransactionIsolation(TRANSACTION_READ_COMMITTED);
    assertFalse(seesLaterCommit(db));
    try (Connection weak = node.connect(READ_COMMITTED)) {
      assertEquals(TRANSACTION_READ_COMMITTED, weak.getTransactionIsolation());
      assertTrue(Transactions.transact(weak, this::seesLaterCommit));
      weak.setAutoCommit(false);
      assertTrue(seesLaterCommit(weak));
      assertState("HY010", () -> weak.setTransactionIsolation(TRANSACTION_REPEATABLE_READ));
      weak.commit();
      weak.setTransactionIsolation(TRANSACTION_REPEATABLE_READ);
      assertFalse(seesLaterCommit(weak));
      weak.commit();
      weak.setTransactionIsolation(TRANSACTION_READ_COMMITTED);
      assertTrue(seesLaterCommit(weak));
    }
  }

  @Test
  void autoCommitWriteFailsInsteadOfOverwritingALockedRow() throws Exception {
    insert(db, 1);
    db.setAutoCommit(false);
    scalar(db, "SELECT v FROM t FOR UPDATE");
    try (Connection writer = node.connect(READ_COMMITTED + "&busy_timeout=1")) {
      assertState("40001", () -> exec(writer, "UPDATE t SET v = 2"));
      db.commit();
      exec(writer, "UPDATE t SET v = 3");
    }
    assertEquals("3", stored());
  }

  public static final class OwnDialect extends SQLiteDialect {
    public OwnDialect() {}
  }

  private Class<?> dialect(String options, Class<?> configured) {
    Map<String, ?> settings =
        configured == null ? Map.of() : Map.of("hibernate.dialect", configured.getName());
    try (var factory = HibernateCounter.open(Node.url(node) + "?" + options, settings)) {
      return factory
          .unwrap(SessionFactoryImplementor.class)
          .getJdbcServices()
          .getDialect()
          .getClass();
    }
  }

  @Test
  void hibernateNeverReadsCommittedWithADialectThatDropsLocks() {
    assertEquals(RqlitedDialect.class, dialect(READ_COMMITTED, SQLiteDialect.class));
    assertEquals(SQLiteDialect.class, dialect("immediate=true", null));
    assertEquals(OwnDialect.class, dialect("immediate=true", OwnDialect.class));
    var refusal =
        assertThrows(HibernateException.class, () -> dialect(READ_COMMITTED, OwnDialect.class));
    String text = refusal + " " + refusal.getCause();
    assertTrue(text.contains("drops FOR UPDATE"), text);
  }

  @Test
  void hibernateLocksAndSkipsRows() throws Exception {
    exec(db, "CREATE TABLE counters (id INTEGER PRIMARY KEY, n)");
    exec(db, "INSERT INTO counters VALUES (1, 0), (2, 0)");
    List<Consumer<EntityManager>> ways =
        List.of(
            entities -> entities.find(Counter.class, 1, PESSIMISTIC_WRITE),
            entities -> entities.find(Counter.class, 1, PESSIMISTIC_READ),
            entities -> entities.lock(entities.find(Counter.class, 1), PESSIMISTIC_WRITE),
            entities -> entities.refresh(entities.find(Counter.class, 1), PESSIMISTIC_WRITE));
    try (var factory = HibernateCounter.open(Node.url(node) + "?" + READ_COMMITTED, Map.of())) {
      for (var lockFirst : ways) {
        factory.runInTransaction(holder -> {
          lockFirst.accept(holder);
          factory.runInTransaction(entities -> {
            Counter free =
                entities
                    .createQuery("from counters order by id", Counter.class)
                    .setLockMode(PESSIMISTIC_WRITE)
                    .setHint("jakarta.persistence.lock.timeout", Timeouts.SKIP_LOCKED_MILLI)
                    .setMaxResults(1)
                    .getSingleResult();
            assertEquals(2, free.id);
          });
        });
      }
    }
  }
}
