// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;

/**
 * TPC-C's tables, initial rows and consistency conditions. Money is in cents and rates are in basis
 * points, so that sums are exact in every system. Customers are counted per district.
 */
record TpccDatabase(int warehouses, int items, int customers) {
  static final int DISTRICTS = 10;
  private static final String[] SYLLABLES =
      "BAR OUGHT ABLE PRI PRES ESE ANTI CALLY ATION EING".split(" ");
  private static final String ADDRESS_COLUMNS =
      "street_1 TEXT, street_2 TEXT, city TEXT, state TEXT, zip TEXT";
  private static final String ADDRESS =
      "'12 Harbour Road', 'Second building', 'Northern Springs', 'NS', '123411111'";

  private static final String SCHEMA =
      """
      CREATE TABLE warehouse (w INTEGER PRIMARY KEY, name TEXT, %1$s, tax INT, ytd BIGINT);
      CREATE TABLE district (w INT, d INT, name TEXT, %1$s, tax INT, ytd BIGINT, next_o INT,
        PRIMARY KEY (w, d));
      CREATE TABLE customer (w INT, d INT, c INT, first_name TEXT, middle_name TEXT, last_name TEXT,
        %1$s, phone TEXT, since BIGINT, credit TEXT, credit_limit BIGINT, discount INT,
        balance BIGINT, ytd BIGINT, payments INT, deliveries INT, data TEXT, PRIMARY KEY (w, d, c));
      CREATE INDEX customer_name ON customer (w, d, last_name, first_name);
      CREATE TABLE history (c_w INT, c_d INT, c INT, w INT, d INT, paid BIGINT, amount BIGINT,
        data TEXT);
      CREATE TABLE orders (w INT, d INT, o INT, c INT, entered BIGINT, carrier INT, lines INT,
        all_local INT, PRIMARY KEY (w, d, o));
      CREATE INDEX orders_customer ON orders (w, d, c, o);
      CREATE TABLE new_order (w INT, d INT, o INT, PRIMARY KEY (w, d, o));
      CREATE TABLE order_line (w INT, d INT, o INT, number INT, i INT, supplier INT,
        delivered BIGINT, quantity INT, amount BIGINT, info TEXT, PRIMARY KEY (w, d, o, number));
      CREATE TABLE item (i INTEGER PRIMARY KEY, image INT, name TEXT, price INT, data TEXT);
      CREATE TABLE stock (w INT, i INT, quantity INT, ytd INT, order_count INT, remote_count INT,
        data TEXT, info_1 TEXT, info_2 TEXT, info_3 TEXT, info_4 TEXT, info_5 TEXT, info_6 TEXT,
        info_7 TEXT, info_8 TEXT, info_9 TEXT, info_10 TEXT, PRIMARY KEY (w, i));
      CREATE TABLE last_names (k INTEGER PRIMARY KEY, name TEXT)\
      """;

  /** In the specification's order. Each selects the rows that violate it. */
  private static final List<String> CONDITIONS =
      List.of(
          balanced("w", "ytd FROM warehouse", "-ytd FROM district"),
          """
          SELECT 1 FROM district x
          WHERE next_o - 1 <> (SELECT max(o) FROM orders WHERE w = x.w AND d = x.d)
          OR next_o - 1 <> (SELECT max(o) FROM new_order WHERE w = x.w AND d = x.d)\
          """,
          "SELECT 1 FROM new_order GROUP BY w, d HAVING max(o) - min(o) + 1 <> count(*)",
          balanced("w, d", "lines FROM orders", "-count(*) FROM order_line GROUP BY w, d"),
          balanced("w, d, o", "1 FROM orders WHERE carrier IS NULL", "-1 FROM new_order"),
          balanced("w, d, o", "lines FROM orders", "-count(*) FROM order_line GROUP BY w, d, o"),
          """
          SELECT 1 FROM orders JOIN order_line USING (w, d, o)
          WHERE (carrier IS NULL) <> (delivered IS NULL)\
          """,
          balanced("w", "ytd FROM warehouse", "-amount FROM history"),
          balanced("w, d", "ytd FROM district", "-amount FROM history"),
          balanced(
              "w, d, c",
              "balance FROM customer",
              minusDelivered(),
              "amount FROM (SELECT c_w AS w, c_d AS d, c, amount FROM history) h"),
          // The specification's constant holds only until the first delivery.
          balanced(
              "w, d",
              "1 FROM orders",
              "-1 FROM new_order",
              "-sum(deliveries) - count(*) * 7 / 10 FROM customer GROUP BY w, d"),
          balanced("w, d, c", "balance + ytd FROM customer", minusDelivered()));

  private static String minusDelivered() {
    return "-amount FROM orders JOIN order_line USING (w, d, o) WHERE delivered IS NOT NULL AND amount <> 0";
  }

  /** Selects the keys whose terms do not add up to zero. */
  private static String balanced(String key, String... terms) {
    return "WITH t(%1$s, term) AS (SELECT %1$s, %2$s) SELECT 1 FROM t GROUP BY %1$s HAVING sum(term) <> 0"
        .formatted(key, String.join(" UNION ALL SELECT " + key + ", ", terms));
  }

  static String lastName(int number) {
    return SYLLABLES[number / 100] + SYLLABLES[number / 10 % 10] + SYLLABLES[number % 10];
  }

  int lastNames() {
    return customers / 3;
  }

  /** The server computes the rows. Multiples of primes replace the random values. */
  void load(Connection db) throws SQLException {
    try (Statement sql = db.createStatement()) {
      for (String definition : SCHEMA.formatted(ADDRESS_COLUMNS).split(";")) {
        sql.execute(definition);
      }
      try (PreparedStatement insert = db.prepareStatement("INSERT INTO last_names VALUES (?, ?)")) {
        for (int k = 0; k < lastNames(); k++) {
          insert.setInt(1, k);
          insert.setString(2, lastName(k));
          insert.addBatch();
        }
        insert.executeBatch();
      }
      fill(
          sql,
          "item",
          items,
          "n, n %% 10000, %s, 100 + n * 7919 %% 9901, %s FROM s",
          text(19),
          text(38));
      for (int w = 1; w <= warehouses; w++) {
        fill(
            sql,
            "warehouse",
            1,
            "%d, %s, %s, 900, %d FROM s",
            w,
            text(8),
            ADDRESS,
            DISTRICTS * customers * 1000);
        fill(
            sql,
            "district",
            DISTRICTS,
            "%d, n, %s, %s, n * 190, %d, %d FROM s",
            w,
            text(8),
            ADDRESS,
            customers * 1000,
            customers + 1);
        fill(
            sql,
            "stock",
            items,
            "%d, n, 10 + n * 7919 %% 91, 0, 0, 0, %s FROM s",
            w,
            text(38) + (", " + text(24)).repeat(DISTRICTS));
        for (int d = 1; d <= DISTRICTS; d++) {
          loadDistrict(sql, w, d);
        }
      }
      sql.execute("DROP TABLE last_names");
      sql.execute("ANALYZE");
    }
  }

  private void loadDistrict(Statement sql, int w, int d) throws SQLException {
    String key = w + ", " + d;
    int delivered = customers * 7 / 10;
    fill(
        sql,
        "customer",
        customers,
        """
        %s, n, %s, 'OE', (SELECT name FROM last_names WHERE k = n %% %d), %s, %s, 0,
        CASE WHEN n %% 10 = 3 THEN 'BC' ELSE 'GC' END, 5000000, n * 7919 %% 5001, -1000, 1000, 1, 0,
        %s FROM s\
        """,
        key,
        text(12),
        lastNames(),
        ADDRESS,
        text(16),
        text(400));
    fill(sql, "history", customers, "%s, n, %s, 0, 1000, %s FROM s", key, key, text(18));
    fill(
        sql,
        "orders",
        customers,
        "%s, n, 1 + n * 7919 %% %d, 0, CASE WHEN n <= %d THEN 1 + n %% 10 END, 5 + n %% 11, 1 FROM s",
        key,
        customers,
        delivered);
    fill(sql, "new_order", customers, "%s, n FROM s WHERE n > %d", key, delivered);
    fill(
        sql,
        "order_line",
        15,
        """
        w, d, o, n, 1 + (o * 15 + n + d) * 7919 %% %d, w, CASE WHEN carrier > 0 THEN 0 END, 5,
        CASE WHEN carrier > 0 THEN 0 ELSE 1 + o * n * 7919 %% 999999 END, %s
        FROM orders CROSS JOIN s WHERE w = %d AND d = %d AND n <= lines ORDER BY o, n\
        """,
        items,
        text(24),
        w,
        d);
  }

  /** The query can read the numbers from 1 to count in s(n). */
  private static void fill(Statement sql, String table, int count, String query, Object... values)
      throws SQLException {
    sql.execute(
        "WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < %d) INSERT INTO %s SELECT %s"
            .formatted(count, table, query.formatted(values)));
  }

  private static String text(int length) {
    return "substr(n || '%s', 1, %d)".formatted("x".repeat(length), length);
  }

  /** Also checks that the database holds as many orders and payments as the clients committed. */
  void check(Connection db, long orders, long payments) throws SQLException {
    for (int i = 0; i < CONDITIONS.size(); i++) {
      expectRows(db, "violations of condition " + (i + 1), CONDITIONS.get(i), 0);
    }
    long initial = (long) warehouses * DISTRICTS * customers;
    expectRows(db, "orders", "SELECT 1 FROM orders", initial + orders);
    expectRows(db, "payments", "SELECT 1 FROM history", initial + payments);
  }

  private static void expectRows(Connection db, String what, String query, long expected)
      throws SQLException {
    try (Statement sql = db.createStatement();
        ResultSet count = sql.executeQuery("SELECT count(*) FROM (" + query + ") q")) {
      count.next();
      if (count.getLong(1) != expected) {
        throw new IllegalStateException(count.getLong(1) + " " + what + ", expected " + expected);
      }
    }
  }
}
