// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static rqlited.jdbc.TpccDatabase.DISTRICTS;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;

/** One client that runs TPC-C's five transactions, without think time. */
final class TpccTerminal {
  private static final String ADDRESS = "street_1, street_2, city, state, zip";
  private static final String DISTRICT = " WHERE w = ? AND d = ?";
  private static final String CUSTOMER = DISTRICT + " AND c = ?";
  private static final String ORDER = DISTRICT + " AND o = ?";
  private static final String LOCK = " FOR UPDATE";
  private static final long FIRST_BACKOFF_NS = 1_000_000;
  private static final int BACKOFF_DOUBLINGS = 6;

  private enum Kind {
    NEW_ORDER(45),
    PAYMENT(43),
    ORDER_STATUS(4),
    DELIVERY(4),
    STOCK_LEVEL(4);

    final int percent;

    Kind(int percent) {
      this.percent = percent;
    }
  }

  final Connection db;
  long orders;
  long payments;
  private final TpccDatabase size;
  private final boolean locksRows;
  private final int home;
  private final int homeDistrict;
  private final String[] stockQueries = new String[DISTRICTS];
  private final Map<String, PreparedStatement> statements = new HashMap<>();
  private final List<Kind> deck = new ArrayList<>();
  private final Random seeds;
  private final Random inputs = new Random();

  TpccTerminal(Connection db, TpccDatabase size, int number, long seed) throws SQLException {
    this.db = db;
    this.size = size;
    locksRows = db.getMetaData().supportsSelectForUpdate();
    home = 1 + number % size.warehouses();
    homeDistrict = 1 + number / size.warehouses() % DISTRICTS;
    seeds = new Random(seed);
    for (int d = 1; d <= DISTRICTS; d++) {
      stockQueries[d - 1] =
          "SELECT quantity, data, info_" + d + " AS info FROM stock WHERE w = ? AND i = ?" + LOCK;
    }
    db.setAutoCommit(false);
  }

  /** Completes one transaction, and returns how many attempts were aborted. */
  int transact() throws SQLException {
    if (deck.isEmpty()) {
      for (Kind kind : Kind.values()) {
        deck.addAll(Collections.nCopies(kind.percent, kind));
      }
      Collections.shuffle(deck, seeds);
    }
    Kind kind = deck.removeLast();
    db.setReadOnly(kind == Kind.ORDER_STATUS || kind == Kind.STOCK_LEVEL);
    long seed = seeds.nextLong();
    for (int aborts = 0; ; aborts++) {
      inputs.setSeed(seed); // a retry has the same inputs
      try {
        switch (kind) {
          case NEW_ORDER -> newOrder();
          case PAYMENT -> payment();
          case ORDER_STATUS -> orderStatus();
          case DELIVERY -> delivery();
          case STOCK_LEVEL -> stockLevel();
        }
        return aborts;
      } catch (SQLException e) {
        if (!"40001".equals(e.getSQLState()) && !"40P01".equals(e.getSQLState())) {
          throw e;
        }
        db.rollback();
        long limitNs = FIRST_BACKOFF_NS << Math.min(aborts, BACKOFF_DOUBLINGS);
        LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(limitNs));
      }
    }
  }

  private void newOrder() throws SQLException {
    int d = uniform(1, DISTRICTS);
    int c = skewed(1023, size.customers());
    int[] suppliers = new int[uniform(5, 15)];
    TreeSet<Integer> items = new TreeSet<>(); // sorted, so that row locks cannot deadlock
    if (chance(1)) {
      items.add(size.items() + 1);
    }
    while (items.size() < suppliers.length) {
      items.add(skewed(8191, size.items()));
    }
    boolean local = true;
    for (int n = 0; n < suppliers.length; n++) {
      suppliers[n] = chance(1) ? remoteWarehouse() : home;
      local &= suppliers[n] == home;
    }
    display(row("SELECT tax FROM warehouse WHERE w = ?", home));
    display(row("SELECT discount, last_name, credit FROM customer" + CUSTOMER, home, d, c));
    int o = row("SELECT tax, next_o FROM district" + DISTRICT + LOCK, home, d).getInt("next_o");
    write("UPDATE district SET next_o = ?" + DISTRICT, o + 1, home, d);
    write(
        "INSERT INTO orders VALUES (?, ?, ?, ?, ?, NULL, ?, ?)",
        home,
        d,
        o,
        c,
        now(),
        suppliers.length,
        local ? 1 : 0);
    write("INSERT INTO new_order VALUES (?, ?, ?)", home, d, o);
    List<Object[]> stocks = new ArrayList<>();
    List<Object[]> lines = new ArrayList<>();
    for (int supplier : suppliers) {
      int i = items.pollFirst();
      ResultSet item = bind("SELECT price, name, data FROM item WHERE i = ?", i).executeQuery();
      if (!item.next()) {
        Benchmark.check(i > size.items());
        db.rollback();
        return;
      }
      display(item);
      int quantity = uniform(1, 10);
      long amount = quantity * item.getLong("price");
      ResultSet stock = row(stockQueries[d - 1], supplier, i);
      int left = stock.getInt("quantity") - quantity;
      stocks.add(
          new Object[] {
            left < 10 ? left + 91 : left, quantity, supplier == home ? 0 : 1, supplier, i
          });
      lines.add(
          new Object[] {
            home, d, o, lines.size() + 1, i, supplier, quantity, amount, stock.getString("info")
          });
    }
    batch(
        """
        UPDATE stock SET quantity = ?, ytd = ytd + ?, order_count = order_count + 1,
        remote_count = remote_count + ? WHERE w = ? AND i = ?\
        """,
        stocks);
    batch("INSERT INTO order_line VALUES (?, ?, ?, ?, ?, ?, NULL, ?, ?, ?)", lines);
    db.commit();
    orders++;
  }

  private void payment() throws SQLException {
    int d = uniform(1, DISTRICTS);
    boolean remote = chance(15);
    int cw = remote ? remoteWarehouse() : home;
    int cd = remote ? uniform(1, DISTRICTS) : d;
    long amount = uniform(100, 500_000);
    String warehouse =
        row(
                "UPDATE warehouse SET ytd = ytd + ? WHERE w = ? RETURNING name, " + ADDRESS,
                amount,
                home)
            .getString("name");
    String district =
        row(
                "UPDATE district SET ytd = ytd + ?" + DISTRICT + " RETURNING name, " + ADDRESS,
                amount,
                home,
                d)
            .getString("name");
    int c = chooseCustomer(cw, cd);
    ResultSet customer =
        row(
            "SELECT first_name, middle_name, last_name, phone, since, credit, credit_limit, discount, balance, "
                + ADDRESS
                + " FROM customer"
                + CUSTOMER
                + LOCK,
            cw,
            cd,
            c);
    display(customer);
    write(
        "UPDATE customer SET balance = ?, ytd = ytd + ?, payments = payments + 1" + CUSTOMER,
        customer.getLong("balance") - amount,
        amount,
        cw,
        cd,
        c);
    if (customer.getString("credit").equals("BC")) {
      String note = List.of(c, cd, cw, d, home, amount).toString();
      display(
          row(
              "UPDATE customer SET data = substr(? || data, 1, 500)"
                  + CUSTOMER
                  + " RETURNING substr(data, 1, 200)",
              note,
              cw,
              cd,
              c));
    }
    write(
        "INSERT INTO history VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        cw,
        cd,
        c,
        home,
        d,
        now(),
        amount,
        warehouse + "    " + district);
    db.commit();
    payments++;
  }

  private void orderStatus() throws SQLException {
    int d = uniform(1, DISTRICTS);
    int c = chooseCustomer(home, d);
    display(
        row(
            "SELECT balance, first_name, middle_name, last_name FROM customer" + CUSTOMER,
            home,
            d,
            c));
    int o =
        row(
                "SELECT o, entered, carrier FROM orders" + CUSTOMER + " ORDER BY o DESC LIMIT 1",
                home,
                d,
                c)
            .getInt("o");
    ResultSet line =
        row("SELECT i, supplier, quantity, amount, delivered FROM order_line" + ORDER, home, d, o);
    do {
      display(line);
    } while (line.next());
    db.commit();
  }

  private void delivery() throws SQLException {
    int carrier = uniform(1, 10);
    for (int d = 1; d <= DISTRICTS; d++) {
      ResultSet oldest =
          bind("SELECT o FROM new_order" + DISTRICT + " ORDER BY o LIMIT 1" + LOCK, home, d)
              .executeQuery();
      if (!oldest.next()) {
        continue;
      }
      int o = oldest.getInt("o");
      write("DELETE FROM new_order" + ORDER, home, d, o);
      int c =
          row("UPDATE orders SET carrier = ?" + ORDER + " RETURNING c", carrier, home, d, o)
              .getInt("c");
      write("UPDATE order_line SET delivered = ?" + ORDER, now(), home, d, o);
      long total = row("SELECT sum(amount) FROM order_line" + ORDER, home, d, o).getLong(1);
      write(
          "UPDATE customer SET balance = balance + ?, deliveries = deliveries + 1" + CUSTOMER,
          total,
          home,
          d,
          c);
    }
    db.commit();
  }

  private void stockLevel() throws SQLException {
    int next = row("SELECT next_o FROM district" + DISTRICT, home, homeDistrict).getInt("next_o");
    display(
        row(
            """
            SELECT count(*) FROM stock WHERE w = ? AND quantity < ?
            AND i IN (SELECT i FROM order_line WHERE w = ? AND d = ? AND o >= ? AND o < ?)\
            """,
            home,
            uniform(10, 20),
            home,
            homeDistrict,
            next - 20,
            next));
    db.commit();
  }

  /** By number, or the middle one of those with a last name. */
  private int chooseCustomer(int w, int d) throws SQLException {
    if (chance(40)) {
      return skewed(1023, size.customers());
    }
    String name = TpccDatabase.lastName(skewed(255, size.lastNames()) - 1);
    ResultSet match =
        row(
            "SELECT c FROM customer" + DISTRICT + " AND last_name = ? ORDER BY first_name",
            w,
            d,
            name);
    List<Integer> matches = new ArrayList<>();
    do {
      matches.add(match.getInt("c"));
    } while (match.next());
    return matches.get((matches.size() - 1) / 2);
  }

  private int remoteWarehouse() {
    int all = size.warehouses();
    return all == 1 ? home : 1 + (home - 1 + uniform(1, all - 1)) % all;
  }

  private int uniform(int low, int high) {
    return inputs.nextInt(low, high + 1);
  }

  private boolean chance(int percent) {
    return uniform(1, 100) <= percent;
  }

  /** NURand(mask, 1, high), with C = 0. */
  private int skewed(int mask, int high) {
    return 1 + (uniform(0, mask) | uniform(1, high)) % high;
  }

  private static long now() {
    return System.currentTimeMillis();
  }

  private PreparedStatement bind(String sql, Object... values) throws SQLException {
    PreparedStatement statement = statements.get(sql);
    if (statement == null) {
      statement = db.prepareStatement(locksRows ? sql : sql.replace(LOCK, " /* FOR UPDATE */"));
      statements.put(sql, statement);
    }
    for (int i = 0; i < values.length; i++) {
      statement.setObject(i + 1, values[i]);
    }
    return statement;
  }

  private ResultSet row(String sql, Object... values) throws SQLException {
    ResultSet rows = bind(sql, values).executeQuery();
    Benchmark.check(rows.next());
    return rows;
  }

  private void write(String sql, Object... values) throws SQLException {
    Benchmark.check(bind(sql, values).executeUpdate() > 0);
  }

  private void batch(String sql, List<Object[]> rows) throws SQLException {
    for (Object[] values : rows) {
      bind(sql, values).addBatch();
    }
    Benchmark.check(bind(sql).executeBatch().length == rows.size());
  }

  /** Decodes the values that a terminal would show. */
  private static void display(ResultSet row) throws SQLException {
    for (int column = row.getMetaData().getColumnCount(); column > 0; column--) {
      row.getObject(column);
    }
  }
}
