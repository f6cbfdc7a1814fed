// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.await;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.inParallel;
import static rqlited.jdbc.Fixtures.scalar;

import java.io.ByteArrayInputStream;
import java.nio.file.Path;
import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import javax.sql.rowset.RowSetProvider;
import org.junit.jupiter.api.Test;

class StatementIT extends SingleNode {
  private static final String ENDLESS =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";

  @Test
  void batchIsOneRequestAndStopsAtItsFirstError() throws Exception {
    try (LossyRelay relay = new LossyRelay(node);
        Connection counted = DriverManager.getConnection(relay.url());
        PreparedStatement insert = counted.prepareStatement("INSERT INTO t (v) VALUES (?)")) {
      int before = relay.requests.get();
      for (int value : new int[] {7, 8, 7, 9}) {
        insert.setInt(1, value);
        insert.addBatch();
      }
      assertArrayEquals(
          new int[] {1, 1},
          ((BatchUpdateException) assertState("23505", insert::executeBatch)).getUpdateCounts());
      assertEquals(List.of(1, 2), column(insert.getGeneratedKeys(), "last_insert_rowid()"));
      assertEquals(before + 1, relay.requests.get());
      assertEquals("7,8", stored());
    }
  }

  private static PreparedStatement batch(PreparedStatement insert, int from, int to)
      throws SQLException {
    for (int value = from; value < to; value++) {
      insert.setInt(1, value);
      insert.addBatch();
    }
    return insert;
  }

  @Test
  void mergedBatchCountsOnlyTheRowsThatItStored() throws Exception {
    try (Connection own = node.connect("merge_inserts=true");
        PreparedStatement insert = own.prepareStatement("insert into t values (null, ?);")) {
      assertEquals(299, Arrays.stream(batch(insert, 1, 300).executeBatch()).sum());
      assertFalse(insert.getGeneratedKeys().next());
      assertEquals(299, scalar(other, "SELECT count(*) FROM t WHERE id = v"));
      SQLException failure = assertState("23505", batch(insert, -5, 2)::executeBatch);
      assertEquals(6, ((BatchUpdateException) failure).getUpdateCounts().length);
      failure = assertState("23505", batch(insert, -8, -4)::executeBatch);
      assertEquals(0, ((BatchUpdateException) failure).getUpdateCounts().length);
      assertEquals(305, scalar(other, "SELECT count(*) FROM t"));
    }
  }

  @Test
  void batchWithKeysOrFurtherClausesIsNotMerged() throws Exception {
    String sql = "INSERT INTO t (v) VALUES (?)";
    try (Connection own = node.connect("merge_inserts=true");
        PreparedStatement keyed = own.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS);
        PreparedStatement upsert = own.prepareStatement(sql + " ON CONFLICT DO NOTHING")) {
      batch(keyed, 1, 3).executeBatch();
      assertEquals(List.of(1, 2), column(keyed.getGeneratedKeys(), "last_insert_rowid()"));
      assertArrayEquals(new int[] {0, 1}, batch(upsert, 2, 4).executeBatch());
    }
  }

  @Test
  void rowLocksFailOnlyTheStatementAtNowaitAndTheTransactionAtATimeout() throws Exception {
    exec(db, "INSERT INTO t VALUES (1, 1), (2, 2)");
    try (Connection holder = node.connect("locking=true");
        Connection own = node.connect("locking=true&busy_timeout=1")) {
      holder.setAutoCommit(false);
      own.setAutoCommit(false);
      scalar(holder, "SELECT v FROM t WHERE id = 1 /* FOR UPDATE */");
      exec(own, "UPDATE t SET v = 20 WHERE id = 2");
      assertState(
          "40001", () -> scalar(own, "SELECT v FROM t WHERE id = 1 /* FOR UPDATE NOWAIT */"));
      own.commit();
      exec(own, "UPDATE t SET v = 30 WHERE id = 2");
      assertState("40001", () -> exec(own, "UPDATE t SET v = 10 WHERE id = 1"));
      assertThrows(SQLException.class, () -> insert(own, 40));
      assertThrows(SQLException.class, own::commit);
      assertEquals("1,20", stored());
    }
  }

  @Test
  void notNullColumnOfAnOuterJoinMayBeNull() throws Exception {
    exec(db, "CREATE TABLE o (id INTEGER PRIMARY KEY, total INT NOT NULL)");
    exec(db, "INSERT INTO t (v) VALUES (1)");
    try (Statement query = db.createStatement();
        ResultSet rows = query.executeQuery("SELECT total, v FROM t LEFT JOIN o ON o.id = v")) {
      assertEquals(ResultSetMetaData.columnNullableUnknown, rows.getMetaData().isNullable(1));
      assertEquals(ResultSetMetaData.columnNullable, rows.getMetaData().isNullable(2));
      assertTrue(rows.next());
      assertNull(rows.getObject(1));
    }
  }

  @Test
  void generatedKeysAreNeverStale() throws Exception {
    exec(db, "CREATE TABLE u (v UNIQUE); CREATE TABLE w (v PRIMARY KEY) WITHOUT ROWID");
    String upsert = " ON CONFLICT DO UPDATE SET v = v";
    assertEquals(List.of(1), keys("INSERT INTO t (v) VALUES (1)"));
    assertEquals(List.of(1), keys("INSERT INTO u VALUES (1)" + upsert));
    assertEquals(List.of(2), keys("INSERT INTO t (v) VALUES (2)" + upsert));
    assertEquals(List.of(2), keys("INSERT INTO main.\"u\" VALUES (2)"));
    assertEquals(List.of(), keys("INSERT OR IGNORE INTO t (v) VALUES (1)"));
    assertEquals(List.of(), keys("INSERT INTO t (v) VALUES (1)" + upsert));
    assertEquals(List.of(), keys("INSERT INTO w VALUES (1)"));
    assertEquals(List.of(1), keys("INSERT INTO t (v) VALUES (1)" + upsert + " RETURNING id"));
    assertEquals(0, db.prepareStatement("DROP TABLE w").executeUpdate());
  }

  @Test
  void upsertThatRepeatsThePreviousRowidGivesItsKeyOrAnError() throws Exception {
    exec(db, "CREATE TABLE u (v UNIQUE); CREATE TABLE w (v PRIMARY KEY) WITHOUT ROWID");
    String upsert = "INSERT INTO %s VALUES (%d) ON CONFLICT DO UPDATE SET v = v";
    db.setAutoCommit(false);
    for (int id = 1; id <= 3; id++) {
      insert(db, id);
      assertEquals(List.of(id), keys(upsert.formatted("u", id)));
      assertEquals(List.of(), keys(upsert.formatted("w", id)));
    }
    insert(db, 4);
    assertEquals(List.of(), keys(upsert.formatted("u", 1)));
    db.setAutoCommit(true);
    assertState("58030", () -> keys(upsert.formatted("u", 4)));
    assertEquals(4, scalar(other, "SELECT count(*) FROM u"));
  }

  @Test
  void upsertInABatchOrWithoutRequestedKeysNeverOmitsAKey() throws Exception {
    exec(db, "CREATE TABLE u (v UNIQUE)");
    String upsert = "INSERT INTO u VALUES (?) ON CONFLICT DO UPDATE SET v = v";
    assertEquals(List.of(1, 2), batchKeys(upsert, 1, 1, 2, 1));
    assertEquals(List.of(3), batchKeys(upsert, 1, 2, 3));
    exec(db, "INSERT INTO t (id) VALUES (100)");
    assertEquals(List.of(4), batchKeys(upsert, 1, 2, 4));
    exec(db, "INSERT INTO t (id) VALUES (5)");
    assertState("58030", () -> batchKeys(upsert, 5, 6));
    exec(db, "INSERT INTO t (id) VALUES (7)");
    try (Statement plain = db.createStatement()) {
      assertEquals(1, plain.executeUpdate(upsert.replace("?", "7")));
      assertState("58030", plain::getGeneratedKeys);
    }
    assertEquals(7, scalar(other, "SELECT count(*) FROM u"));
  }

  @Test
  void autoIncrementKeyIsNotGuessedFromItsName() throws Exception {
    exec(db, "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    try (LossyRelay relay = new LossyRelay(node);
        Connection old = DriverManager.getConnection(relay.url())) {
      relay.hidesOrigins = true;
      var aliased = db.prepareStatement("SELECT a.id AS k, t.id FROM a, t").getMetaData();
      assertTrue(aliased.isAutoIncrement(1));
      assertFalse(aliased.isAutoIncrement(2));
      assertEquals("t", aliased.getTableName(2));
      for (String sql : List.of("SELECT id FROM a", "SELECT rowid FROM a")) {
        assertTrue(db.prepareStatement(sql).getMetaData().isAutoIncrement(1));
        assertState("HYC00", () -> old.prepareStatement(sql).getMetaData().isAutoIncrement(1));
      }
    }
    exec(db, "INSERT INTO a VALUES (7)");
    var cached = RowSetProvider.newFactory().createCachedRowSet();
    cached.populate(db.createStatement().executeQuery("SELECT id FROM a ORDER BY rowid"));
    assertEquals(List.of(7), column(cached, "id"));
  }

  @Test
  void scriptThatWritesHasTheOriginsOfItsLastStatement() throws Exception {
    exec(db, "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    for (String last :
        List.of("SELECT id FROM a; -- end", "INSERT INTO a VALUES (NULL) RETURNING id")) {
      var columns = db.createStatement().executeQuery("DELETE FROM t; " + last).getMetaData();
      assertEquals("a", columns.getTableName(1));
      assertTrue(columns.isAutoIncrement(1));
    }
  }

  @Test
  void misuseRunsNothing() throws Exception {
    Statement statement = db.createStatement();
    assertState("HY010", () -> statement.executeQuery("INSERT INTO t (v) VALUES (1)"));
    assertState("07009", () -> db.prepareStatement("SELECT ?").setInt(2, 0));
    assertThrows(SQLFeatureNotSupportedException.class, () -> db.prepareCall("x"));
    assertFalse(statement.execute(""));
    assertFalse(statement.execute("-- nothing"));
    db.close();
    assertState("08003", () -> statement.execute("INSERT INTO t (v) VALUES (1)"));
    assertNull(stored());
  }

  @Test
  void timeoutStopsQueriesWritesAndWaits() throws Exception {
    Statement statement = db.createStatement();
    statement.setQueryTimeout(1);
    assertState("57014", () -> statement.execute(ENDLESS + "SELECT max(i) FROM n"));
    assertState(
        "57014", () -> statement.execute(ENDLESS + "INSERT INTO t (v) SELECT max(i) FROM n"));
    exec(other, "BEGIN IMMEDIATE");
    assertState("57014", () -> statement.execute("INSERT INTO t (v) VALUES (1)"));
    db.setAutoCommit(false);
    assertState("57014", () -> statement.execute("INSERT INTO t (v) VALUES (2)"));
    db.rollback();
    exec(other, "COMMIT");
    insert(db, 3);
    db.commit();
    assertEquals("3", stored());
  }

  @Test
  void cancelledQueryKeepsItsTransaction() throws Exception {
    db.setAutoCommit(false);
    insert(db, 1);
    Statement statement = db.createStatement();
    inParallel(
        2,
        number -> {
          if (number == 0) {
            assertState("57014", () -> statement.execute(ENDLESS + "SELECT max(i) FROM n"));
          } else {
            await("the query", () -> node.get("/db/activity").contains("RECURSIVE"));
            statement.cancel();
          }
        });
    db.commit();
    assertEquals("1", stored());
  }

  @Test
  void statementsRunWhileAnEndlessResultIsOpen() throws Exception {
    for (int round = 0; round < 3; round++) {
      try (Statement statement = db.createStatement();
          ResultSet rows = statement.executeQuery(ENDLESS + "SELECT i FROM n")) {
        for (int i = 1; i < 100_000; i++) {
          assertTrue(rows.next());
          assertEquals(i, rows.getInt(1));
          if (round == 1 && i % 40_000 == 0) {
            insert(db, i);
          }
        }
      }
    }
    assertEquals("40000,80000", stored());
  }

  @Test
  void brokenStreamIsAnErrorAndNotAnEnd() throws Exception {
    ResultSet rows = db.createStatement().executeQuery(ENDLESS + "SELECT i FROM n");
    node.kill();
    assertState("08006", () -> column(rows, "i"));
  }

  @Test
  void largeResultsFitASmallHeap() throws Exception {
    Fixtures.run(
        Path.of("."),
        System.getProperty("java.home") + "/bin/java",
        "-Xmx64m",
        "-XX:TieredStopAtLevel=1",
        "-XX:+UseSerialGC",
        "-cp",
        System.getProperty("java.class.path"),
        StatementIT.class.getName(),
        Node.url(node));
  }

  /** The process with the small heap. */
  public static void main(String[] args) throws SQLException {
    try (Connection db = DriverManager.getConnection(args[0])) {
      for (boolean autoCommit : new boolean[] {true, false}) {
        db.setAutoCommit(autoCommit);
        int count = 0;
        try (ResultSet rows =
            db.createStatement()
                .executeQuery(ENDLESS + "SELECT i, printf('%1000d', i) FROM n LIMIT 100000")) {
          while (rows.next()) {
            assertEquals(++count, rows.getInt(1));
            assertEquals(1000, rows.getString(2).length());
          }
        }
        assertEquals(100_000, count);
        assertEquals(16 << 20, ((byte[]) scalar(db, "SELECT zeroblob(16 << 20)")).length);
      }
    }
  }

  @Test
  void rowOf16MiBIsStoredWhole() throws Exception {
    byte[] blob = new byte[16 << 20];
    new Random(1).nextBytes(blob);
    exec(db, "CREATE TABLE big (b)");
    PreparedStatement insert = db.prepareStatement("INSERT INTO big VALUES (?)");
    insert.setBinaryStream(1, new ByteArrayInputStream(blob));
    insert.executeUpdate();
    assertArrayEquals(blob, (byte[]) scalar(other, "SELECT b FROM big"));
  }

  @Test
  void metadataFollowsTheDeclaration() throws Exception {
    exec(
        db,
        "CREATE TABLE \"it's\" (k INTEGER PRIMARY KEY /* AUTOINCREMENT */, d DECIMAL(10, 2),"
            + " a CONSTRAINT [first] REFERENCES T DEFERRABLE INITIALLY DEFERRED, b REFERENCES t (v))");
    DatabaseMetaData meta = db.getMetaData();
    assertEquals(List.of(10), column(meta.getColumns(null, null, "it's", "d"), "COLUMN_SIZE"));
    assertEquals(
        List.of("NO"), column(meta.getColumns(null, null, "it's", "k"), "IS_AUTOINCREMENT"));
    assertEquals(List.of("", "first"), column(meta.getImportedKeys(null, null, "it's"), "FK_NAME"));
    assertEquals(
        List.of("v", "id"), column(meta.getExportedKeys(null, null, "t"), "PKCOLUMN_NAME"));
    assertEquals(
        List.of(7, 5),
        column(meta.getCrossReference(null, null, "t", null, null, "it's"), "DEFERRABILITY"));
    assertEquals(
        "DECIMAL",
        db.prepareStatement("SELECT d FROM \"it's\" WHERE k = ?")
            .getMetaData()
            .getColumnTypeName(1));
  }

  private List<Object> keys(String sql) throws SQLException {
    try (PreparedStatement insert = db.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
      insert.executeUpdate();
      ResultSet keys = insert.getGeneratedKeys();
      return column(keys, keys.getMetaData().getColumnName(1));
    }
  }

  private List<Object> batchKeys(String sql, int... values) throws SQLException {
    try (PreparedStatement insert = db.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
      for (int value : values) {
        insert.setInt(1, value);
        insert.addBatch();
      }
      insert.executeBatch();
      return column(insert.getGeneratedKeys(), "last_insert_rowid()");
    }
  }

  private static List<Object> column(ResultSet rows, String name) throws SQLException {
    List<Object> values = new ArrayList<>();
    while (rows.next()) {
      values.add(rows.getObject(name));
    }
    return values;
  }

  @Test
  void unreachableResultsAreReleased() throws Exception {
    Statement kept = db.createStatement();
    kept.execute(ENDLESS + "SELECT i FROM n");
    for (int i = 0; i < 3; i++) {
      db.createStatement().executeQuery(ENDLESS + "SELECT zeroblob(9999) AS leaked FROM n").next();
    }
    await(
        "the release",
        () -> {
          System.gc();
          return !node.get("/db/activity").contains("leaked");
        });
    for (int i = 1; i < 100_000; i++) {
      assertTrue(kept.getResultSet().next());
    }
  }
}
