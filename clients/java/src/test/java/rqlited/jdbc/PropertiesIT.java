// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import java.nio.file.Files;
import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;
import org.sqlite.SQLiteConfig;

class PropertiesIT extends SingleNode {
  @Test
  void readOnlyConnectionCannotWrite() throws Exception {
    insert(db, 1);
    for (String options :
        List.of(
            "open_mode=1",
            "open_mode=65&immediate=true&user_version=3",
            "readOnly=true",
            "immutable=1",
            "query_only=1")) {
      try (Connection reader = node.connectWith(options)) {
        reader.setReadOnly(false); // as pools do
        assertTrue(reader.isReadOnly());
        exec(reader, "PRAGMA query_only = 0; PRAGMA foreign_keys = 1; PRAGMA cache_size = 99");
        assertState("25006", () -> exec(reader, "DELETE FROM t"));
        exec(reader, "CREATE TEMP TABLE s (v)");
        for (String sql :
            List.of(
                "DELETE FROM s; DELETE FROM t",
                "DROP TABLE t",
                "VACUUM",
                "ANALYZE",
                "PRAGMA user_version = 1",
                "WITH c AS (SELECT 1) DELETE FROM t")) {
          assertState("25006", () -> exec(reader, sql));
        }
        reader.setAutoCommit(false);
        exec(reader, "INSERT INTO s VALUES (1)");
        assertState("25006", () -> exec(reader, "DELETE FROM t"));
        assertEquals(1, scalar(reader, "SELECT v FROM t"));
        reader.commit();
        assertEquals(1, scalar(reader, "SELECT v FROM s"));
      }
    }
    assertEquals(0, scalar(db, "PRAGMA user_version"));
  }

  @Test
  void readOnlyConnectionWritesTempObjectsInScriptsAndBatches() throws Exception {
    insert(db, 1);
    for (boolean autoCommit : List.of(true, false)) {
      try (Connection reader = node.connectWith("open_mode=1");
          var batch = reader.createStatement();
          var script =
              reader.prepareStatement("INSERT INTO s VALUES (?);; INSERT INTO s VALUES (?)")) {
        reader.setAutoCommit(autoCommit);
        exec(
            reader,
            "CREATE TEMP TABLE s (v); CREATE TEMP TABLE log (v); SELECT * FROM t;"
                + " CREATE TEMP TRIGGER r AFTER INSERT ON s BEGIN"
                + " INSERT INTO log SELECT CASE WHEN 1 THEN new.v END; SELECT '; END;'; END;"
                + " INSERT INTO s VALUES (1) -- last");
        script.setInt(1, 20);
        script.setInt(2, 300);
        script.execute();
        assertEquals(321, scalar(reader, "SELECT sum(v) FROM log"));
        for (String failing : List.of("DELETE FROM t", "DELETE FROM missing")) {
          batch.addBatch("UPDATE s SET v = v");
          batch.addBatch("UPDATE s SET v = v; UPDATE log SET v = v WHERE v > 1");
          batch.addBatch(failing);
          batch.addBatch("DELETE FROM s");
          var failure = assertThrows(BatchUpdateException.class, batch::executeBatch);
          assertArrayEquals(new int[] {3, 2}, failure.getUpdateCounts());
        }
        for (String sql :
            List.of(
                "CREATE TEMP TABLE t (v); DROP TABLE t; DELETE FROM t",
                "CREATE TRIGGER m AFTER INSERT ON t BEGIN SELECT 1; END",
                "CREATE TEMP TRIGGER d AFTER DELETE ON s BEGIN DELETE FROM t; END; DELETE FROM s")) {
          assertState("25006", () -> exec(reader, sql));
        }
        assertEquals(1, scalar(reader, "SELECT count(*) FROM t"));
      }
    }
  }

  @Test
  void readOnlyConnectionChecksAgainAfterASchemaChange() throws Exception {
    for (boolean autoCommit : List.of(true, false)) {
      try (LossyRelay relay = new LossyRelay(node);
          Connection reader = DriverManager.getConnection(relay.url() + "?open_mode=1")) {
        exec(reader, "CREATE TEMP TABLE s (v)");
        reader.setAutoCommit(autoCommit);
        relay.interlude =
            new LossyRelay.Interlude(
                "EXPLAIN", () -> db.createStatement().execute("CREATE TABLE u (v); DROP TABLE u"));
        exec(reader, "INSERT INTO s VALUES (1)");
        reader.setAutoCommit(true);
        assertEquals(1, scalar(reader, "SELECT count(*) FROM s"));
      }
    }
  }

  @Test
  void requestForAnotherUserIsNeverIgnored() throws Exception {
    String url = Node.url(node) + "?user=admin";
    assertState(
        "08001", () -> DriverManager.getConnection(url, Fixtures.properties("username=reader")));
    DriverManager.getConnection(url, Fixtures.properties("username=admin&user.name=root")).close();
  }

  @Test
  void secureDeleteReachesTheCluster() throws Exception {
    try (Connection connected = node.connectWith("secure_delete=true")) {
      assertEquals(null, connected.getWarnings());
    }
    assertEquals(1, scalar(db, "PRAGMA secure_delete"));
  }

  @Test
  void loginTimeoutLimitsOnlyTheInitialPragmas() throws Exception {
    var source = new RqlitedDataSource(Node.url(node) + "?user_version=7");
    source.setLoginTimeout(1);
    db.setAutoCommit(false);
    insert(db, 1);
    assertState("08001", source::getConnection);
    db.rollback();
    source.setLoginTimeout(60);
    try (Connection connected = source.getConnection()) {
      assertEquals(0, connected.getNetworkTimeout());
      assertEquals(7, scalar(connected, "PRAGMA user_version"));
    }
  }

  @Test
  void requestForTlsIsNeverIgnored() throws Exception {
    for (String option :
        List.of(
            "ssl=true",
            "useSSL=TRUE",
            "sslmode=verify-full",
            "encrypt=true",
            "secure=true",
            "tlsCa=f",
            "tls-ca=f",
            "ssl_ca=f",
            "sslrootcert=f",
            "sslkey=f")) {
      assertTrue(
          assertState("08001", () -> node.connectWith(option)).getMessage().contains("tls=true"));
    }
    try (Connection plain =
        node.connectWith("ssl=false&sslmode=prefer&framework=x&user_version=x")) {
      assertTrue(plain.getWarnings().getMessage().contains("framework"));
    }
  }

  @Test
  void manualClassifiesEveryPropertyOfSqliteJdbc() throws Exception {
    String manual = Files.readString(Fixtures.CHECKOUT.resolve("docs/reference/sqlite-jdbc.md"));
    for (var pragma : SQLiteConfig.Pragma.values()) {
      String name = pragma.pragmaName;
      String row =
          manual
              .lines()
              .filter(line -> line.startsWith("|") && line.contains("`" + name + "`"))
              .findFirst()
              .orElse("");
      if (row.startsWith("| Honoured")) {
        assertEquals(name, rqlited.jdbc.client.Option.valueOf(name.toUpperCase(Locale.ROOT)).key);
      } else if (row.startsWith("| Ignored")) {
        node.connect(name + "=1").close();
      } else {
        assertTrue(row.startsWith("| Unsupported"), name);
        assertState("08001", () -> node.connect(name + "=1"));
        try (Connection warned = node.connectWith(name + "=1")) {
          assertTrue(warned.getWarnings().getMessage().contains(name));
        }
      }
    }
  }

  @Test
  void frozenFirstHostLeavesTimeForTheOthers() throws Exception {
    try (LossyRelay frozen = new LossyRelay(node)) {
      frozen.silent = true;
      var source =
          new RqlitedDataSource(frozen.url() + ",127.0.0.1:" + node.http + "?connect_timeout=1h");
      source.setLoginTimeout(30);
      try (Connection connected = source.getConnection()) {
        assertEquals(1, scalar(connected, "SELECT 1"));
      }
    }
  }
}
