// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static rqlited.jdbc.Fixtures.inParallel;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;

/**
 * Alternates the same workloads between OUR_URL and PEER_URL. Run it with {@code make bench-jdbc}.
 */
public final class Benchmark {
  private static final int ACCOUNTS = 100_000;
  private static final int BATCH_ROWS = 100;
  private static final int MANY = 16;
  private static final int STALL_SECONDS = 10;
  private static final int WARM_UP_ROUNDS = 2;
  private static final int WARM_UP_READS = 30_000;
  private static final String INSERT = "INSERT INTO event (account, note) VALUES (?, ?)";
  private static final String NOTE = "a note of ordinary length";

  private interface Operation {
    void run(Connection db) throws SQLException;
  }

  private record Workload(String name, Operation operation, int threads, List<double[]> rates) {}

  private Benchmark() {}

  public static void main(String[] args) throws Exception {
    int rounds = args.length > 0 ? Integer.parseInt(args[0]) : 7;
    int sliceMs = args.length > 1 ? Integer.parseInt(args[1]) : 500;
    var systems =
        List.of(
            open(System.getenv("OUR_URL"), "INTEGER"),
            open(System.getenv("PEER_URL"), "BIGSERIAL"));
    List<Workload> workloads = new ArrayList<>();
    for (int threads : new int[] {1, MANY}) {
      workloads.add(
          new Workload("Point read", db -> read(db, anyAccount()), threads, new ArrayList<>()));
      workloads.add(new Workload("Insert", Benchmark::insert, threads, new ArrayList<>()));
      workloads.add(
          new Workload(
              "Batch of " + BATCH_ROWS + " inserts",
              db -> transact(db, Benchmark::batch),
              threads,
              new ArrayList<>()));
      workloads.add(
          new Workload(
              "Read, update and insert",
              db -> transact(db, Benchmark::deposit),
              threads,
              new ArrayList<>()));
    }
    for (List<Connection> system : systems) { // the JIT compiler counts calls, not time
      inParallel(
          MANY,
          number -> {
            for (int i = 0; i < WARM_UP_READS / MANY; i++) {
              runWithoutStall(db -> read(db, anyAccount()), system.get(number));
            }
          });
    }
    for (int round = -WARM_UP_ROUNDS; round < rounds; round++) {
      for (Workload workload : workloads) {
        double[] rates = new double[2];
        for (int system : new int[] {round & 1, 1 - (round & 1)}) {
          rates[system] = measure(systems.get(system), workload, sliceMs);
        }
        if (round >= 0) {
          workload.rates.add(rates);
        }
      }
    }
    report(workloads);
  }

  private static void report(List<Workload> workloads) {
    System.out.println(
        "| Workload | Threads | rqlited | PostgreSQL | Ratio |\n| --- | --- | --- | --- | --- |");
    double product = 1;
    for (Workload w : workloads) {
      double ratio = median(w, rates -> rates[0] / rates[1]);
      product *= ratio;
      System.out.printf(
          "| %s | %d | %,.0f | %,.0f | %.2f |%n",
          w.name, w.threads, median(w, rates -> rates[0]), median(w, rates -> rates[1]), ratio);
    }
    System.out.printf(
        "| Geometric mean | | | | %.2f |%n", Math.pow(product, 1.0 / workloads.size()));
  }

  private static double median(Workload workload, Function<double[], Double> figure) {
    return workload.rates.stream().map(figure).sorted().toList().get(workload.rates.size() / 2);
  }

  private static List<Connection> open(String url, String keyType) throws SQLException {
    List<Connection> connections = new ArrayList<>();
    while (connections.size() < MANY) {
      connections.add(DriverManager.getConnection(url));
    }
    try (Statement setup = connections.get(0).createStatement()) {
      setup.execute("CREATE TABLE account (id INTEGER PRIMARY KEY, name TEXT, balance BIGINT)");
      setup.execute(
          "CREATE TABLE event (id " + keyType + " PRIMARY KEY, account INTEGER, note TEXT)");
      setup.execute(
          "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < "
              + ACCOUNTS
              + ") INSERT INTO account SELECT i, 'owner ' || i, 0 FROM n");
      setup.execute("ANALYZE");
    }
    return connections;
  }

  private static double measure(List<Connection> connections, Workload workload, int sliceMs)
      throws Exception {
    AtomicLong operations = new AtomicLong();
    long start = System.nanoTime();
    inParallel(
        workload.threads,
        number -> {
          do {
            runWithoutStall(workload.operation, connections.get(number));
            operations.incrementAndGet();
          } while (System.nanoTime() - start < sliceMs * 1_000_000L);
        });
    return operations.get() * 1e9 / (System.nanoTime() - start);
  }

  /** A median would hide a single stall. */
  private static void runWithoutStall(Operation operation, Connection db) throws SQLException {
    long start = System.nanoTime();
    operation.run(db);
    double seconds = (System.nanoTime() - start) / 1e9;
    if (seconds > STALL_SECONDS) {
      throw new IllegalStateException("one operation stalled for " + seconds + " s");
    }
  }

  private static int anyAccount() {
    return 1 + ThreadLocalRandom.current().nextInt(ACCOUNTS);
  }

  private static long read(Connection db, int id) throws SQLException {
    try (PreparedStatement query =
        db.prepareStatement("SELECT name, balance FROM account WHERE id = ?")) {
      query.setInt(1, id);
      ResultSet row = query.executeQuery();
      check(row.next() && row.getString(1).startsWith("owner"));
      return row.getLong(2);
    }
  }

  private static void insert(Connection db) throws SQLException {
    try (PreparedStatement insert = db.prepareStatement(INSERT)) {
      insert.setInt(1, anyAccount());
      insert.setString(2, NOTE);
      check(insert.executeUpdate() == 1);
    }
  }

  static void batch(Connection db) throws SQLException {
    try (PreparedStatement insert = db.prepareStatement(INSERT)) {
      for (int i = 0; i < BATCH_ROWS; i++) {
        insert.setInt(1, anyAccount());
        insert.setString(2, NOTE);
        insert.addBatch();
      }
      check(insert.executeBatch().length == BATCH_ROWS);
    }
  }

  private static void deposit(Connection db) throws SQLException {
    int id = anyAccount();
    try (PreparedStatement update =
        db.prepareStatement("UPDATE account SET balance = ? WHERE id = ?")) {
      update.setLong(1, read(db, id) + 1);
      update.setInt(2, id);
      check(update.executeUpdate() == 1);
    }
    insert(db);
  }

  private static void transact(Connection db, Operation work) throws SQLException {
    db.setAutoCommit(false);
    while (!db.getAutoCommit()) {
      try {
        work.run(db);
        db.commit();
        db.setAutoCommit(true);
      } catch (SQLTransactionRollbackException e) {
        db.rollback();
      }
    }
  }

  static void check(boolean right) {
    if (!right) {
      throw new IllegalStateException("wrong result");
    }
  }
}
