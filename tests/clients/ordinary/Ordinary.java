// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;

import java.math.BigDecimal;
import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import java.util.UUID;

/** Runs the lines of ordinary_sql.py, then uses the driver's options and provokes its SQLStates. */
public final class Ordinary {
  private static final long MILLIS = 1709212455678L;
  private static final String OPTIONS =
      "tls=false level=strong level=linearizable freshness=1s&freshness_strict=true"
          + " local_reads=true any_cluster=true immediate=true concurrent=true"
          + " transaction_temp=true busy_timeout=2000 statement_timeout=1m connect_timeout=1m"
          + " retry_timeout=1m foreign_keys=on recursive_triggers=true case_sensitive_like=true"
          + " legacy_alter_table=true reverse_unordered_selects=true transaction_mode=exclusive"
          + " date_class=text date_class=real date_precision=seconds journal_mode=WAL"
          + " date_class=text&date_string_format=yyyyMMdd level=other immediate tls_key=k";

  private interface Step {
    Object run() throws SQLException;
  }

  private static String outcome(Step step) {
    try {
      Object value = step.run();
      return value instanceof byte[] bytes ? HexFormat.of().formatHex(bytes) : "" + value;
    } catch (SQLException e) {
      int[] counts = e instanceof BatchUpdateException batch ? batch.getUpdateCounts() : null;
      return List.of("SQLState " + e.getSQLState(), e.getErrorCode(), e) + Arrays.toString(counts);
    }
  }

  private static void print(String label, Step step) {
    System.out.writeBytes(
        (label + "\t" + outcome(step).replace("\n", "\\n") + "\n").getBytes(UTF_8));
  }

  private static Object parse(String field) {
    String text = field.substring(1);
    return switch (field.charAt(0)) {
      case 'i' -> Long.valueOf(text);
      case 'r' -> Double.valueOf(text);
      case 't' -> new String(HexFormat.of().parseHex(text), UTF_8);
      case 'b' -> HexFormat.of().parseHex(text);
      default -> null;
    };
  }

  private static List<Object> rows(ResultSet rows) throws SQLException {
    List<Object> seen = new ArrayList<>();
    var meta = rows.getMetaData();
    for (int i = 1; i <= meta.getColumnCount(); i++) {
      seen.add(List.of(meta.getColumnLabel(i), meta.getColumnTypeName(i), meta.getColumnType(i)));
      seen.add(List.of(meta.getPrecision(i), meta.getScale(i)));
    }
    while (rows.next()) {
      for (int i = 1; i <= meta.getColumnCount(); i++) {
        Object value = rows.getObject(i);
        seen.add(rows.wasNull() ? null : value.getClass().getSimpleName() + outcome(() -> value));
      }
    }
    return seen;
  }

  private static Object run(Connection db, String sql, Object... values) throws SQLException {
    try (PreparedStatement s = db.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
      for (int i = 0; i < values.length; i++) {
        s.setObject(i + 1, values[i]);
      }
      return s.execute()
          ? rows(s.getResultSet())
          : List.of(s.getUpdateCount(), outcome(() -> rows(s.getGeneratedKeys())));
    }
  }

  private static void setters(Connection db) throws SQLException {
    PreparedStatement s = db.prepareStatement("INSERT INTO log VALUES(?)" + ", (?)".repeat(11));
    s.setBoolean(1, true);
    s.setShort(2, (short) -2);
    s.setInt(3, Integer.MIN_VALUE);
    s.setLong(4, Long.MAX_VALUE);
    s.setFloat(5, 0.1f);
    s.setDouble(6, 0.1);
    s.setBigDecimal(7, new BigDecimal("1.10"));
    s.setString(8, " x'01' ");
    s.setBytes(9, new byte[] {0, -1});
    s.setDate(10, new Date(MILLIS));
    s.setTime(11, new Time(MILLIS));
    s.setTimestamp(12, new Timestamp(MILLIS));
    print("setters", s::executeUpdate);
    for (Object value :
        List.of(false, new UUID(1, 2), LocalDate.of(2024, 2, 29), LocalDateTime.of(1, 2, 3, 4, 5))) {
      s.setObject(1, value);
      s.setNull(2, java.sql.Types.INTEGER);
      s.addBatch();
    }
    print("batch", () -> Arrays.toString(s.executeBatch()) + rows(s.getGeneratedKeys()));
  }

  private static void getters(Connection db) throws SQLException {
    ResultSet r = db.createStatement().executeQuery("SELECT c0 FROM typed");
    while (r.next()) {
      print("getString", () -> r.getString("C0"));
      print("getBoolean", () -> r.getBoolean(1));
      print("numeric getters", () -> List.of(r.getInt(1), r.getLong(1), r.getDouble(1)));
      print("getBigDecimal", () -> r.getBigDecimal(1));
      print("getBytes", () -> r.getBytes(1));
      print("date getters", () -> Arrays.asList(r.getTimestamp(1), r.getDate(1), r.getTime(1)));
      print("missing column", () -> r.getInt(2));
    }
    print("tables", () -> rows(db.getMetaData().getTables(null, null, "%", null)));
    print("columns", () -> rows(db.getMetaData().getColumns(null, null, "people", "%")));
    print("primary keys", () -> rows(db.getMetaData().getPrimaryKeys(null, null, "people")));
    print("foreign keys", () -> rows(db.getMetaData().getImportedKeys(null, null, "pets")));
    print("indexes", () -> rows(db.getMetaData().getIndexInfo(null, null, "people", false, false)));
  }

  private static Object runOnce(String url, String sql, Object... values) throws SQLException {
    try (Connection db = DriverManager.getConnection(url)) {
      return run(db, sql, values);
    }
  }

  private static void options(String url) throws SQLException {
    for (var option : DriverManager.getDriver(url).getPropertyInfo(url, new Properties())) {
      print("default of " + option.name, () -> option.value);
    }
    String sql =
        "SELECT ?, 'a' LIKE 'A', * FROM pragma_foreign_keys, pragma_recursive_triggers,"
            + " pragma_legacy_alter_table, pragma_reverse_unordered_selects";
    for (String option : OPTIONS.split(" ")) {
      print(option, () -> runOnce(url + "&" + option, sql, new Timestamp(MILLIS)));
    }
  }

  private static Object commit(Connection db) throws SQLException {
    db.commit();
    return "committed";
  }

  private static void failures(Connection db, String url) throws SQLException {
    String insert = "INSERT INTO log VALUES(1)";
    String endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    print("wrong password", () -> runOnce(url + "wrong", insert));
    print("no permission", () -> runOnce(url.replace("=all", "=query"), insert));
    print("timeout", () -> runOnce(url + "&statement_timeout=10ms", endless));
    print("unsupported", () -> db.prepareCall("CALL p"));
    print("commit in auto-commit mode", () -> commit(db));
    Statement batch = db.createStatement();
    batch.addBatch(insert);
    batch.addBatch("UPDATE people SET name = NULL");
    print("failed batch", batch::executeBatch);
    db.setReadOnly(true);
    print("read-only", () -> run(db, insert));
    db.setReadOnly(false);
    db.setAutoCommit(false);
    print("commit", () -> List.of(run(db, insert), commit(db)));
    run(db, "SELECT count(*) FROM log");
    runOnce(url, insert);
    print("conflict", () -> List.of(run(db, insert), commit(db)));
    db.rollback();
    print("abort", () -> run(db, "UPDATE OR ROLLBACK people SET name = NULL"));
    print("aborted", () -> run(db, insert));
    db.close();
    print("closed", () -> run(db, insert));
  }

  public static void main(String[] args) throws Exception {
    String url = "jdbc:rqlited://" + args[0] + "?user=all&password=p%3Ass";
    Connection db = DriverManager.getConnection(url);
    for (String line : new String(System.in.readAllBytes(), UTF_8).split("\n")) {
      String[] fields = line.split("\t");
      Object[] values = Arrays.stream(fields).skip(2).map(Ordinary::parse).toArray();
      print(fields[1], () -> run(db, fields[1], values));
    }
    setters(db);
    getters(db);
    options(url);
    failures(db, url);
    System.out.flush();
  }
}
