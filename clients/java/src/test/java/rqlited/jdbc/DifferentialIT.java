// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Calendar;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.TimeZone;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Compares with sqlite-jdbc, apart from the differences in docs/reference/sqlite-jdbc.md. SEED and
 * ROUNDS vary the inputs.
 */
class DifferentialIT {
  private static final long SEED = Long.parseLong(System.getenv().getOrDefault("SEED", "1"));
  private static final int ROUNDS = Integer.parseInt(System.getenv().getOrDefault("ROUNDS", "150"));
  private static final String[] TYPES =
      ",INTEGER,bigint,BOOLEAN,SMALLINT,REAL,DOUBLE,NUMERIC(5),TEXT,varchar(20),CHAR(3),CLOB,BLOB,DATE,DATETIME,TIMESTAMP,UUID"
          .split(",");
  private static final String FAILED = "failed ";

  private interface Probe<T> {
    Object apply(T subject) throws Exception;
  }

  @AutoClose private Node node;
  @AutoClose private Connection ours;
  @AutoClose private Connection reference;
  @TempDir private Path directory;
  private final Locale originalLocale = Locale.getDefault();
  private final Random random = new Random(SEED);
  private final TimeZone originalZone = TimeZone.getDefault();
  private final Map<String, String> differences = new TreeMap<>();

  private void open(String options) throws Exception {
    TimeZone.setDefault(TimeZone.getTimeZone("America/New_York"));
    node = new Node();
    reconnect(options);
  }

  private void reconnect(String options) throws Exception {
    if (ours != null) {
      ours.close();
      reference.close();
    }
    ours = node.connectWith(options);
    reference =
        DriverManager.getConnection(
            "jdbc:sqlite:" + directory.resolve("db"),
            Fixtures.properties(options + "&synchronous=off"));
  }

  @AfterEach
  void nothingDiffers() {
    TimeZone.setDefault(originalZone);
    Locale.setDefault(originalLocale);
    assertTrue(
        differences.isEmpty(), "SEED=" + SEED + "\n" + String.join("\n", differences.values()));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "date_class=text",
        "date_class=real",
        "date_precision=seconds",
        "date_class=text&date_string_format=dd.MM.yyyy"
      })
  void valuesAreStoredAndReadAlike(String options) throws Exception {
    open(options);
    for (int i = 0; i < TYPES.length; i++) {
      update("CREATE TABLE t" + i + " (v " + TYPES[i] + ")");
    }
    ours.setAutoCommit(false);
    for (int round = 0; round < ROUNDS; round++) {
      String table = "t" + random.nextInt(TYPES.length);
      Object value = randomValue();
      boolean typed = random.nextBoolean();
      same(
          "insert",
          db -> {
            try (var insert =
                db.prepareStatement("REPLACE INTO " + table + " (rowid, v) VALUES (1, ?)")) {
              bind(insert, value, typed);
              return insert.executeUpdate();
            }
          });
      same(
          "stored " + show(value),
          db -> scalar(db, "SELECT typeof(v) || quote(v) || hex(v) FROM " + table));
      compareGetters("SELECT v FROM " + table, value);
    }
  }

  private Object randomValue() {
    long ms = random.nextLong(4_000_000_000_000L);
    LocalDateTime time = new Timestamp(ms).toLocalDateTime();
    byte[] bytes = new byte[random.nextInt(5)];
    random.nextBytes(bytes);
    return pick(
        null,
        random.nextBoolean(),
        (byte) random.nextInt(),
        (short) random.nextInt(),
        random.nextInt(),
        random.nextLong(),
        random.nextFloat(),
        random.nextInt(100_000) / 100.0,
        random.nextGaussian() * Math.pow(10, random.nextInt(-30, 30)),
        pick(Long.MIN_VALUE, Double.NaN, Double.NEGATIVE_INFINITY, 0.0, 1e15, 1e17, 1e-5, 1e300),
        pick("", " 12abc", "-1.5e3x", "99999999999999999999", "true", "a\0b", "é😀'", 'c'),
        pick("2024-02-29 12:30:45", "2024-07-01 01:02:03.456"),
        bytes,
        BigDecimal.valueOf(random.nextInt(), random.nextInt(-3, 12)),
        BigInteger.valueOf(ms),
        new UUID(ms, random.nextLong()),
        new Timestamp(ms),
        new Date(ms),
        new Time(ms),
        new java.util.Date(ms),
        time,
        time.toLocalDate(),
        time.toLocalTime(),
        Instant.ofEpochMilli(ms));
  }

  private static void bind(PreparedStatement statement, Object value, boolean typed)
      throws Exception {
    Class<?> type =
        value == null
            ? void.class
            : java.lang.invoke.MethodType.methodType(value.getClass()).unwrap().returnType();
    for (Method setter : PreparedStatement.class.getDeclaredMethods()) {
      if (typed
          && !setter.getName().startsWith("setN")
          && List.of(setter.getParameterTypes()).equals(List.of(int.class, type))) {
        setter.invoke(statement, 1, value);
        return;
      }
    }
    statement.setObject(1, value);
  }

  private void compareGetters(String query, Object bound) throws Exception {
    Map<String, Probe<ResultSet>> getters = new TreeMap<>();
    boolean date =
        bound instanceof java.util.Date
            || bound instanceof java.time.temporal.Temporal
            || String.valueOf(bound).startsWith("2024-");
    // A REAL column turns Unix time into a Julian day that is out of range.
    date &= !(scalar(reference, query) instanceof Double day && day > 5e6);
    for (String name :
        ("Object String Boolean Byte Short Int Long Float Double BigDecimal Bytes"
                + (date ? " Date Time Timestamp" : ""))
            .split(" ")) {
      getters.put(
          name,
          rows ->
              Arrays.asList(
                  ResultSet.class.getMethod("get" + name, String.class).invoke(rows, "V"),
                  rows.wasNull()));
    }
    for (Class<?> type :
        date
            ? List.of(LocalDate.class, LocalDateTime.class)
            : List.of(Integer.class, Long.class, Double.class, Boolean.class)) {
      getters.put("as " + type, rows -> rows.getObject(1) == null ? null : rows.getObject(1, type));
    }
    if (date) {
      getters.put("as LocalTime", rows -> rows.getObject(1, LocalTime.class).withNano(0));
      getters.put(
          "in zone",
          rows -> rows.getTimestamp(1, Calendar.getInstance(TimeZone.getTimeZone("Asia/Tokyo"))));
    }
    for (String name :
        "getColumnName getColumnType getColumnTypeName getColumnClassName getPrecision getScale isSigned"
            .split(" ")) {
      getters.put(
          name,
          rows -> ResultSetMetaData.class.getMethod(name, int.class).invoke(rows.getMetaData(), 1));
    }
    try (Statement a = reference.createStatement();
        Statement b = ours.createStatement()) {
      ResultSet actual = b.executeQuery(query);
      assertTrue(actual.next());
      for (var getter : getters.entrySet()) {
        ResultSet fresh = a.executeQuery(query); // its getters convert the value in place
        fresh.next();
        String expected = outcome(getter.getValue(), fresh);
        if (!expected.startsWith(FAILED)) { // this driver converts more
          compare(
              getter.getKey(),
              show(actual.getObject(1)),
              expected,
              outcome(getter.getValue(), actual));
        }
      }
    }
  }

  @Test
  void statementsAndTransactionsBehaveAlike() throws Exception {
    open("foreign_keys=true");
    update(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, k UNIQUE, n NOT NULL CHECK (n < 18)); CREATE TABLE log (k)");
    update("CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO log VALUES (old.k); END");
    Map<Connection, Savepoint> savepoints = new HashMap<>();
    for (int round = 0; round < 4 * ROUNDS && differences.isEmpty(); round++) {
      int k = random.nextInt(20);
      int n = random.nextInt(20);
      String sql =
          (String)
              pick(
                  "INSERT INTO t VALUES (?1, ?2, ?2)",
                  "INSERT OR IGNORE INTO t VALUES (:a, :b, :a)",
                  "REPLACE INTO t VALUES ($1, $2, length('?;')) -- ?",
                  "UPDATE t SET n = ? WHERE k < ?;",
                  "WITH c(x) AS (SELECT ?) DELETE FROM t WHERE k IN c OR n = ?",
                  "INSERT INTO t VALUES (?1, ?2, ?3)",
                  "INSERT INTO t VALUES (?, ?, 1) ON CONFLICT DO UPDATE SET n = n + 1");
      int action = random.nextInt(12);
      same(
          round + ": action " + action + ", " + sql,
          db -> {
            try (PreparedStatement prepared = db.prepareStatement(sql);
                Statement plain = db.createStatement()) {
              prepared.setInt(1, k);
              prepared.setInt(2, n);
              switch (action) {
                case 0 -> db.setAutoCommit(k < 10);
                case 1 -> db.commit();
                case 2 -> db.rollback();
                case 3 -> savepoints.put(db, db.setSavepoint());
                case 4 -> {
                  if (savepoints.containsKey(db)) {
                    db.rollback(savepoints.get(db));
                  }
                }
                case 5 -> {
                  return plain.executeUpdate(
                      "DELETE FROM t WHERE k = " + k + "; UPDATE t SET n = 0 WHERE id = " + n);
                }
                case 6 -> {
                  prepared.addBatch();
                  prepared.setInt(2, k);
                  prepared.addBatch();
                  return Arrays.toString(prepared.executeBatch());
                }
                case 7 -> {
                  return List.of(
                      prepared.execute(),
                      prepared.getUpdateCount(),
                      prepared.getMoreResults(),
                      prepared.getUpdateCount());
                }
                case 8 -> {
                  plain.setMaxRows(k);
                  return dump(plain.executeQuery("SELECT *, n / 2.0 FROM t ORDER BY id"));
                }
                case 9 -> {
                  plain.executeUpdate("REPLACE INTO t VALUES (" + k + ", " + n + ", 0)");
                  return dump(plain.getGeneratedKeys());
                }
                default -> {
                  return List.of(
                      prepared.executeUpdate(),
                      prepared.getParameterMetaData().getParameterCount());
                }
              }
              return db.getAutoCommit();
            }
          });
      same(
          round + ": contents",
          db ->
              scalar(
                  db,
                  "SELECT json_group_array(json_array(id, k, n)) || (SELECT count(*) FROM log) FROM t"));
    }
  }

  @Test
  void schemasAreDescribedAlike() throws Exception {
    open("");
    update(
        "CREATE TABLE pair (a TEXT, b INT, CONSTRAINT pair_key PRIMARY KEY (b, a)); CREATE VIEW v AS SELECT a, b + 1 AS e FROM pair; CREATE TEMP TABLE scratch (x)");
    List<String> tables = new ArrayList<>(List.of("pair"));
    for (int i = 0; i < 12; i++) {
      StringBuilder sql =
          new StringBuilder(
              "CREATE TABLE t_" + i + " (id INTEGER PRIMARY KEY" + pick("", " AUTOINCREMENT"));
      for (int column = 0; column < 4; column++) {
        sql.append(
            ", c"
                + column
                + " "
                + pick((Object[]) TYPES)
                + pick("", " NOT NULL", " DEFAULT 'x'", " UNIQUE", " AS (id + 1)"));
      }
      sql.append(
          pick(
              "",
              ", CONSTRAINT fk"
                  + i
                  + " FOREIGN KEY (c0, c1) REFERENCES pair (b, a) ON DELETE CASCADE",
              ", p REFERENCES t_0 (id) ON UPDATE SET NULL"));
      update(
          sql
              + "); CREATE "
              + pick("", "UNIQUE")
              + " INDEX i"
              + i
              + " ON t_"
              + i
              + " (c2, c1 DESC)");
      tables.add("t_" + i);
    }
    for (String pattern : Arrays.asList(null, "%", "T\\_1%", "pai_", "missing")) {
      same("tables " + pattern, db -> dump(db.getMetaData().getTables(null, null, pattern, null)));
      same(
          "views " + pattern,
          db -> dump(db.getMetaData().getTables(null, null, pattern, new String[] {"VIEW"})));
      same(
          "columns " + pattern,
          db ->
              dump(db.getMetaData().getColumns(null, null, pattern, pattern == null ? "C_" : "%")));
    }
    for (String table : tables) {
      same("key " + table, db -> dump(db.getMetaData().getPrimaryKeys(null, null, table)));
      same("imported " + table, db -> dump(db.getMetaData().getImportedKeys(null, null, table)));
      same("exported " + table, db -> dump(db.getMetaData().getExportedKeys(null, null, table)));
      same(
          "indexes " + table,
          db -> dump(db.getMetaData().getIndexInfo(null, null, table, false, false)));
    }
    for (Method method : DatabaseMetaData.class.getMethods()) {
      Probe<Connection> call =
          db -> {
            Object result = method.invoke(db.getMetaData());
            return result instanceof ResultSet rows ? dump(rows) : result;
          };
      boolean identity =
          method
              .getName()
              .matches(
                  "getDriver.*|getDatabase.*Version|getURL|getConnection|usesLocalFiles|getProcedureTerm");
      if (method.getParameterCount() == 0
          && !identity
          && !outcome(call, reference).startsWith(FAILED)) {
        same(method.getName(), call);
      }
    }
  }

  @Test
  void columnOriginsAreReportedAlike() throws Exception {
    open("");
    update(
        """
        CREATE TABLE a (id integer PRIMARY KEY AUTOINCREMENT, n INTEGER);
        CREATE TABLE b (id INTEGER PRIMARY KEY, s TEXT NOT NULL);
        CREATE TEMP TABLE "c c" (n INTEGER, k INTEGER PRIMARY KEY AUTOINCREMENT);
        create view if not exists v (x, id) AS SELECT n, id FROM a\
        """);
    for (String sql :
        List.of(
            "SELECT * FROM A;",
            "SELECT rowid, * FROM main.b",
            "SELECT n, id, id + 1 FROM a WHERE id = ?",
            "SELECT b.id, z.id, k FROM b JOIN a z USING (id), [c c] ORDER BY s",
            "SELECT * FROM v",
            "SELECT s AS x, s AS S, (SELECT s FROM b) FROM a LEFT JOIN b",
            "SELECT s AS x FROM b UNION ALL SELECT NULL",
            "SELECT id FROM a ORDER BY rowid",
            "SELECT s, value FROM a LEFT JOIN b, json_each(s)",
            "INSERT INTO b (s) VALUES (1) RETURNING id, s, 1",
            "PRAGMA table_info(a)",
            "/**/ WITH q AS (SELECT * FROM v) SELECT x, (SELECT id FROM q) AS id FROM q",
            "SELECT id, n FROM a UNION SELECT n, id FROM a")) {
      for (boolean autoCommit : List.of(true, false)) {
        ours.setAutoCommit(autoCommit);
        same(
            sql,
            db -> {
              try (PreparedStatement query = db.prepareStatement(sql)) {
                ResultSetMetaData columns = query.executeQuery().getMetaData();
                List<Object> flags = new ArrayList<>();
                for (int i = 1; i <= columns.getColumnCount(); i++) {
                  flags.add(
                      List.of(
                          columns.getTableName(i),
                          // For NOT NULL, only sqlite-jdbc reports columnNoNulls.
                          columns.isNullable(i) == ResultSetMetaData.columnNullable,
                          columns.isAutoIncrement(i)));
                }
                return flags;
              }
            });
      }
    }
  }

  @Test
  void realsBecomeTheSameText() throws Exception {
    open("");
    String query = "VALUES (?)" + ", (?)".repeat(399);
    for (int round = 0; round < ROUNDS / 10; round++) {
      Object[] reals = new Object[400];
      Arrays.setAll(
          reals,
          i ->
              pick(
                  Math.pow(10, random.nextDouble(-9, 17)),
                  random.nextDouble(),
                  random.nextInt(100_000) / 100.0 * 1.19,
                  random.nextInt(1000) / 7.0,
                  (double) random.nextFloat()));
      same(
          "reals " + round,
          db -> {
            try (PreparedStatement select = db.prepareStatement(query)) {
              for (int i = 0; i < reals.length; i++) {
                select.setObject(i + 1, reals[i]);
              }
              List<String> texts = new ArrayList<>();
              for (ResultSet rows = select.executeQuery(); rows.next(); ) {
                texts.add(rows.getString(1));
              }
              return texts;
            }
          });
    }
  }

  @Test
  void reusedStatementsKeepTheSameState() throws Exception {
    open("");
    update("CREATE TABLE t (v)");
    for (Connection db : List.of(reference, ours)) {
      PreparedStatement insert = db.prepareStatement("INSERT INTO t VALUES (?)");
      insert.setInt(1, 1);
      insert.executeBatch();
      insert.addBatch();
      insert.addBatch();
      insert.executeBatch();
      insert.executeUpdate();
      insert.setInt(1, 2);
      insert.clearBatch();
      insert.executeUpdate();
    }
    same("parameters", db -> scalar(db, "SELECT json_group_array(v) FROM t"));
    same(
        "key after a query",
        db -> {
          Statement statement = db.createStatement();
          statement.executeUpdate("INSERT INTO t VALUES (3)");
          statement.executeQuery("SELECT 1").close();
          return dump(statement.getGeneratedKeys());
        });
  }

  @Test
  void connectionCallsStoreTheSameRows() throws Exception {
    open("");
    update("CREATE TABLE t (v)");
    for (int round = 0; round < ROUNDS / 2 && differences.isEmpty(); round++) {
      List<String> calls = new ArrayList<>();
      Map<Connection, List<Savepoint>> marks =
          Map.of(ours, new ArrayList<>(), reference, new ArrayList<>());
      for (int step = 0; step < 10; step++) {
        String call =
            (String)
                pick(
                    (Object[])
                        "insert insert insert mark mark release release undo commit rollback on off COMMIT ROLLBACK"
                            .split(" "));
        // Once SQL or a release has ended the transaction, sqlite-jdbc never begins another.
        if (call.matches("commit|rollback|on|off")
            && !reference.getAutoCommit()
            && referenceIsIdle()) {
          continue;
        }
        int value = random.nextInt(1000);
        calls.add(call);
        same(
            calls.toString(),
            db -> {
              List<Savepoint> own = marks.get(db);
              switch (own.isEmpty() && call.matches("release|undo") ? "mark" : call) {
                case "insert" -> exec(db, "INSERT INTO t VALUES (" + value + ")");
                case "mark" ->
                    own.add(value % 2 == 0 ? db.setSavepoint() : db.setSavepoint("s" + value % 3));
                case "release" -> db.releaseSavepoint(own.get(value % own.size()));
                case "undo" -> db.rollback(own.get(value % own.size()));
                case "commit" -> db.commit();
                case "rollback" -> db.rollback();
                case "on", "off" -> db.setAutoCommit(call.equals("on"));
                default -> exec(db, call);
              }
              return db.getAutoCommit();
            });
      }
      reconnect((String) pick("", "transaction_mode=immediate"));
      same("after " + calls, db -> scalar(db, "SELECT group_concat(v) FROM t"));
    }
  }

  private boolean referenceIsIdle() {
    try {
      exec(reference, "BEGIN; COMMIT");
      return true;
    } catch (SQLException e) {
      return false;
    }
  }

  @Test
  void propertiesHaveTheSameEffect() throws Exception {
    open("");
    update(
        """
        CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p); CREATE TABLE r (n);
        CREATE TRIGGER g AFTER INSERT ON r WHEN new.n < 4 BEGIN INSERT INTO r VALUES (new.n + 1); END\
        """);
    for (int round = 0; round < ROUNDS / 8; round++) {
      String options =
          (String)
              pick(
                  "open_mode=1",
                  "open_mode=2",
                  "user_version=" + random.nextInt(),
                  "application_id=" + round);
      for (String flag :
          "foreign_keys recursive_triggers case_sensitive_like reverse_unordered_selects read_uncommitted fullsync"
              .split(" ")) {
        options += pick("", "&" + flag + "=true", "&" + flag + "=false");
      }
      options +=
          pick(
              "",
              "&limit_trigger_depth=2",
              "&limit_like_pattern_length=2",
              "&defer_foreign_keys=true");
      reconnect(options);
      same(options, Connection::isReadOnly);
      for (String sql :
          List.of(
              "CREATE TABLE IF NOT EXISTS r (n)",
              "CREATE TEMP TABLE s AS SELECT 1 AS n",
              "BEGIN",
              "INSERT INTO s SELECT count(*) FROM r",
              "COMMIT",
              "DELETE FROM r",
              "INSERT INTO c VALUES (1)",
              "INSERT INTO r VALUES (0)")) {
        same(options + ": " + sql, db -> db.createStatement().execute(sql));
      }
      for (String sql :
          List.of(
              "PRAGMA user_version",
              "PRAGMA application_id",
              "SELECT 'abc' LIKE 'ABC'",
              "SELECT n FROM r",
              "SELECT sum(n) FROM s")) {
        same(options + ": " + sql, db -> scalar(db, sql));
      }
    }
  }

  @Test
  void datesBecomeTheSameTextInEveryLocale() throws Exception {
    open("");
    for (int round = 0; round < ROUNDS / 2; round++) {
      String tag =
          (String)
              pick(
                  (Object[])
                      "en-US de-DE tr-TR ru-RU th-TH th-TH-u-nu-thai ar-EG fa-IR mr-IN ja-JP-u-ca-japanese"
                          .split(" "));
      Locale.setDefault(Locale.forLanguageTag(tag));
      String pattern =
          (String)
              pick(
                  "yyyy-MM-dd HH:mm:ss.SSS",
                  "yyyy-MM-dd'T'HH:mm:ss" + pick("Z", "ZZ", "ZZZ", "'ZZ'"),
                  "EEE, d MMM y h:mm a",
                  "d MMMM yyy G D w k K");
      Calendar zone =
          Calendar.getInstance(
              TimeZone.getTimeZone(
                  (String) pick("UTC", "Europe/London", "Europe/Berlin", "America/St_Johns")));
      Timestamp time = new Timestamp(random.nextLong(4_000_000_000_000L));
      reconnect("date_class=TEXT&date_precision=MILLISECONDS&date_string_format=" + pattern);
      same(
          tag + " " + pattern,
          db -> {
            try (PreparedStatement select = db.prepareStatement("SELECT ?")) {
              select.setTimestamp(1, time, zone);
              return select.executeQuery().getString(1);
            }
          });
    }
  }

  private Object pick(Object... choices) {
    return choices[random.nextInt(choices.length)];
  }

  private void update(String sql) throws SQLException {
    exec(reference, sql);
    exec(ours, sql);
  }

  private void same(String what, Probe<Connection> probe) throws Exception {
    compare(what, "", outcome(probe, reference), outcome(probe, ours));
  }

  private void compare(String what, String input, String expected, String actual) {
    if (!expected.equals(actual)) {
      int from = Math.max(0, Arrays.mismatch(expected.toCharArray(), actual.toCharArray()) - 60);
      differences.putIfAbsent(
          what,
          "%s %s: expected %.120s, got %.120s"
              .formatted(what, input, expected.substring(from), actual.substring(from)));
    }
  }

  private static <T> String outcome(Probe<T> probe, T subject) throws Exception {
    try {
      return show(probe.apply(subject));
    } catch (SQLException e) {
      return FAILED
          + e.getErrorCode()
          + (e.getErrorCode() == 0 ? "" : e.getMessage().split(" ")[0]);
    } catch (InvocationTargetException | DateTimeException e) {
      return FAILED + e.getCause();
    }
  }

  @SuppressWarnings("try") // also observes the closed result
  private static List<Object> dump(ResultSet rows) throws SQLException {
    try (rows) {
      List<Object> all = new ArrayList<>();
      List<String> names = new ArrayList<>();
      for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) {
        names.add(rows.getMetaData().getColumnLabel(i));
      }
      all.addAll(names);
      names.remove("DEFERRABILITY");
      all.add(rows.isBeforeFirst());
      while (rows.next()) {
        for (String name : names) {
          all.add(rows.getObject(name));
        }
      }
      all.add(rows.getRow());
      rows.close();
      all.add(rows.next());
      return all;
    }
  }

  private static String show(Object value) {
    if (value instanceof List<?> list) {
      return list.stream().map(DifferentialIT::show).toList().toString();
    }
    Object text =
        value instanceof byte[] bytes
            ? HexFormat.of().formatHex(bytes)
            : value instanceof java.util.Date date ? date.getTime() : value;
    return value == null ? "null" : value.getClass().getSimpleName() + ":" + text;
  }
}
