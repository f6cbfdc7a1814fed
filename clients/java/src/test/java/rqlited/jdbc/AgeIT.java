// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.await;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

/** One connection over many calls. A stalled call fails, because nothing is retried. */
class AgeIT {
  @Test
  void callsContinueAfterTheStreamIdsRunOut() throws Exception {
    try (Node node = new Node();
        Connection db = connect(node)) {
      exec(db, "CREATE TABLE t (v)");
      db.setAutoCommit(false);
      // Each call of these two transactions gets a turn as its channel's last.
      for (int left = 1; left <= 5; left++) {
        set(db, "session.transport.router.channel.stream", Integer.MAX_VALUE - 2 * left);
        assertEquals(left - 1, scalar(db, "SELECT count(*) FROM t"));
        db.commit();
        exec(db, "INSERT INTO t VALUES (1)");
        assertEquals(left, scalar(db, "SELECT count(*) FROM t"));
        db.commit();
        assertTrue(db.isValid(60));
      }
    }
  }

  @Test
  void streamIdsUseEveryByte() throws Exception {
    try (Node node = new Node();
        Connection db = connect(node)) {
      for (int bits : new int[] {8, 16, 24}) {
        set(db, "session.transport.router.channel.stream", (1 << bits) - 3);
        for (int i = 0; i < 5; i++) {
          assertEquals(i, scalar(db, "SELECT " + i));
        }
      }
    }
  }

  @Test
  void serialCrosses32Bits() throws Exception {
    try (Node node = new Node();
        Connection db = connect(node)) {
      exec(db, "CREATE TABLE t (v)");
      for (int bits : new int[] {24, 31, 32}) {
        set(db, "session.serial", (1L << bits) - 3);
        for (int i = 0; i < 5; i++) {
          exec(db, "INSERT INTO t VALUES (1)");
        }
      }
      assertEquals(15, scalar(db, "SELECT count(*) FROM t"));
    }
  }

  @Test
  @EnabledIfEnvironmentVariable(named = "SOAK", matches = "1")
  @Timeout(3600)
  void millionCallsAndFiveGigabytesEachWay() throws Exception {
    try (Node node = new Node();
        Connection db = connect(node);
        PreparedStatement echo = db.prepareStatement("SELECT ?")) {
      byte[] megabyte = new byte[1_000_000];
      for (int i = 0; i < 5000; i++) {
        megabyte[i]++;
        echo.setBytes(1, megabyte);
        assertArrayEquals(megabyte, (byte[]) last(echo));
      }
      for (int i = 0; i < 1_000_000; i++) {
        echo.setInt(1, i);
        assertEquals(i, last(echo));
      }
    }
  }

  /** Reads to the end, which keeps the call from being reset. */
  private static Object last(PreparedStatement query) throws SQLException {
    Object value = null;
    for (ResultSet rows = query.executeQuery(); rows.next(); ) {
      value = rows.getObject(1);
    }
    return value;
  }

  private static Connection connect(Node node) throws Exception {
    await("a leader", node::leads);
    Connection db = node.connect("retry_timeout=0");
    db.setNetworkTimeout(Runnable::run, 60_000);
    return db;
  }

  private static void set(Object owner, String path, Object value) throws Exception {
    String[] names = path.split("\\.", 2);
    var field = owner.getClass().getDeclaredField(names[0]);
    field.setAccessible(true);
    if (names.length == 1) {
      field.set(owner, value);
    } else {
      set(field.get(owner), names[1], value);
    }
  }
}
