// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.inParallel;
import static rqlited.jdbc.Fixtures.scalar;

import com.zaxxer.hikari.HikariDataSource;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.List;
import java.util.logging.Logger;
import java.util.regex.Matcher;
import java.util.stream.Stream;
import liquibase.Liquibase;
import liquibase.database.jvm.JdbcConnection;
import liquibase.resource.DirectoryResourceAccessor;
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.FlywayException;
import org.flywaydb.core.api.configuration.FluentConfiguration;
import org.jooq.SQLDialect;
import org.jooq.impl.DSL;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import rqlited.jdbc.flyway.RqlitedDatabaseType;
import sqlline.SqlLine;

class FrameworkIT {
  private static final String SCHEMA =
      "SELECT group_concat(sql, ';' ORDER BY name) FROM sqlite_schema";

  @TempDir private Path dir;
  @AutoClose private Node node;
  @AutoClose private Connection db;

  @BeforeAll
  static void logOnlyWarnings() {
    Logger.getLogger("").setLevel(java.util.logging.Level.WARNING);
  }

  @BeforeEach
  void start() throws Exception {
    node = new Node();
    db = node.connect("");
  }

  private FluentConfiguration flyway() throws IOException {
    Files.writeString(
        dir.resolve("V1__create.sql"), "CREATE TABLE runs (n); INSERT INTO runs VALUES (1);");
    Files.writeString(
        dir.resolve("V2__outside_a_transaction.sql"),
        "PRAGMA foreign_keys = OFF;\nINSERT INTO runs VALUES (2);");
    Files.writeString(
        dir.resolve("V3__insert.sql"), "INSERT INTO runs VALUES (3); CREATE VIEW v AS SELECT 1;");
    return Flyway.configure()
        .locations("filesystem:" + dir)
        .mixed(true)
        .cleanDisabled(false)
        .dataSource(Node.url(node), null, null);
  }

  @Test
  void threeFlywayInstancesRunEachMigrationOnce() throws Exception {
    try (HikariDataSource pool = new HikariDataSource()) {
      pool.setDataSourceClassName(RqlitedDataSource.class.getName());
      pool.addDataSourceProperty("url", Node.url(node) + "?immediate=true");
      pool.setMaximumPoolSize(1);
      List<Flyway> instances =
          List.of(flyway().load(), flyway().load(), flyway().dataSource(pool).load());
      for (int round = 0; round < 5; round++) {
        inParallel(3, number -> instances.get(number).migrate());
        assertEquals("1,2,3", scalar(db, "SELECT group_concat(n) FROM runs"));
        instances.get(0).clean();
        assertNull(scalar(db, SCHEMA));
      }
    }
  }

  @Test
  void flywayTakesOverTheLockOfACrashedInstance() throws Exception {
    exec(db, "CREATE TABLE rqlited_flyway_lock AS SELECT 'crashed' AS owner, 0 AS beat");
    System.setProperty("rqlited.flyway.lockExpirySeconds", "1");
    try {
      assertEquals(3, flyway().load().migrate().migrationsExecuted);
    } finally {
      System.clearProperty("rqlited.flyway.lockExpirySeconds");
    }
  }

  @Test
  void failedFlywayMigrationIsUndoneAndReleasesTheLock() throws Exception {
    exec(db, "CREATE TABLE runs (n)");
    Files.writeString(
        dir.resolve("V4__fail.sql"),
        "INSERT INTO runs VALUES (4); INSERT INTO missing VALUES (1);");
    Flyway flyway = flyway().baselineOnMigrate(true).load();
    assertThrows(FlywayException.class, flyway::migrate);
    flyway.repair();
    assertEquals("2,3", scalar(db, "SELECT group_concat(n) FROM runs"));
    assertFalse(scalar(db, SCHEMA).toString().contains("_lock"));
  }

  @Test
  void flywayPluginHidesPasswordsAndLeavesFilesAlone() throws Exception {
    for (String url :
        List.of("jdbc:rqlited://u:secret@a:1", "jdbc:rqlited://a:1?password=secret&user=a@b")) {
      Matcher password = new RqlitedDatabaseType().getJDBCCredentialsPattern().matcher(url);
      assertTrue(password.find());
      assertEquals("secret", password.group(1));
    }
    assertEquals(
        3,
        flyway()
            .dataSource("jdbc:sqlite:" + dir + "/file", null, null)
            .load()
            .migrate()
            .migrationsExecuted);
  }

  @Test
  void liquibaseRebuildsATableAsOnAFile() throws Exception {
    System.setProperty("liquibase.analytics.enabled", "false");
    Files.writeString(
        dir.resolve("log.yaml"),
        """
        databaseChangeLog:
        - changeSet:
            id: 1
            author: test
            changes:
            - sql: {sql: "CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT, name VARCHAR(20) NOT NULL DEFAULT 'x', n INT, old TEXT)"}
            - createIndex: {tableName: p, indexName: by_name, columns: [column: {name: name}]}
            - insert: {tableName: p, columns: [column: {name: n, valueNumeric: 5}]}
            - dropColumn: {tableName: p, columnName: old}
        """);
    try (Connection file = DriverManager.getConnection("jdbc:sqlite:" + dir + "/file")) {
      for (Connection each : List.of(file, db, db)) {
        new Liquibase("log.yaml", new DirectoryResourceAccessor(dir), new JdbcConnection(each))
            .update("");
      }
      assertEquals(scalar(file, SCHEMA), scalar(db, SCHEMA));
      assertEquals("1x5", scalar(db, "SELECT id || name || n FROM p"));
    }
  }

  @Test
  void jooqDetectsSqliteAndNestsTransactions() throws Exception {
    var sql = DSL.using(db);
    assertEquals(SQLDialect.SQLITE, sql.dialect());
    var table = DSL.table("t");
    var v = DSL.field("v", Integer.class);
    sql.createTable(table).column(v).execute();
    sql.transaction(outer -> {
      outer.dsl().insertInto(table, v).values(1).execute();
      assertThrows(
          IllegalStateException.class,
          () ->
              outer
                  .dsl()
                  .transaction(inner -> {
                    inner.dsl().insertInto(table, v).values(2).execute();
                    throw new IllegalStateException();
                  }));
    });
    assertEquals(List.of(1), sql.selectFrom(table).fetch(v));
    assertEquals(1, sql.meta().getTables("t").get(0).fields().length);
  }

  @Test
  void sqlLineRunsAScript() throws Exception {
    Path script =
        Files.writeString(
            dir.resolve("script"),
            """
            CREATE TABLE pet (id INTEGER PRIMARY KEY, name TEXT);
            INSERT INTO pet (name) VALUES ('cat');
            !autocommit off
            DELETE FROM pet;
            !rollback
            SELECT * FROM pet;
            !tables
            !columns pet
            !primarykeys pet
            """);
    var output = new ByteArrayOutputStream();
    System.setProperty("x.sqlline.basedir", dir.toString());
    SqlLine shell = new SqlLine();
    shell.setOutputStream(output);
    shell.setErrorStream(output);
    var status =
        shell.begin(
            new String[] {
              "-u", Node.url(node), "-n", "", "-p", "", "--outputformat=csv", "--run=" + script
            },
            InputStream.nullInputStream(),
            false);
    String text = output.toString(UTF_8);
    assertEquals(SqlLine.Status.OK, status, text);
    assertTrue(
        Stream.of("'1','cat'", "'pet','TABLE'", "'name','12','TEXT'").allMatch(text::contains),
        text);
  }
}
