// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.lang.Integer.parseInt;

import java.lang.management.ManagementFactory;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Executes the commands of tests/bench/compare/tpcc.py, and prints a line for each. The arguments
 * are those of {@link TpccDatabase}.
 */
public final class TpccClient {
  private final TpccDatabase database;
  private final Map<String, List<TpccTerminal>> byUrl = new HashMap<>();
  private List<TpccTerminal> terminals; // of the latest "connect"
  private long orders;
  private long payments;
  private long seed;

  private TpccClient(TpccDatabase database) {
    this.database = database;
  }

  public static void main(String[] args) throws Exception {
    var client =
        new TpccClient(new TpccDatabase(parseInt(args[0]), parseInt(args[1]), parseInt(args[2])));
    for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
      client.execute(in.nextLine().split("\t"));
      System.out.println();
    }
  }

  private void execute(String[] words) throws Exception {
    switch (words[0]) {
      case "load" -> {
        try (Connection db = DriverManager.getConnection(words[1])) {
          database.load(db);
        }
      }
      case "connect" -> {
        terminals = byUrl.computeIfAbsent(words[1], url -> new ArrayList<>());
        for (int number = terminals.size(); number < parseInt(words[2]); number++) {
          terminals.add(
              new TpccTerminal(DriverManager.getConnection(words[1]), database, number, seed++));
        }
      }
      case "disconnect" -> disconnect();
      case "run" -> run(parseInt(words[1]) * 1_000_000L);
      case "transactions" -> {
        for (int i = parseInt(words[1]); i > 0; i--) {
          terminals.get(0).transact();
        }
      }
      case "batches" -> {
        Connection db = terminals.get(0).db;
        db.setReadOnly(false);
        for (int i = parseInt(words[1]); i > 0; i--) {
          Benchmark.batch(db);
          db.commit();
        }
      }
      case "check" -> {
        disconnect();
        try (Connection db = DriverManager.getConnection(words[1])) {
          database.check(db, orders, payments);
        }
      }
      default -> throw new IllegalArgumentException("unknown command: " + words[0]);
    }
  }

  private void disconnect() throws SQLException {
    for (TpccTerminal terminal : byUrl.values().stream().flatMap(List::stream).toList()) {
      orders += terminal.orders;
      payments += terminal.payments;
      terminal.db.close();
    }
    byUrl.clear();
  }

  /**
   * Prints the transactions completed in time, all completed ones, the aborted attempts, and the
   * CPU nanoseconds of the terminals.
   */
  private void run(long durationNs) throws Exception {
    AtomicLong inTime = new AtomicLong();
    AtomicLong cpuNs = new AtomicLong();
    AtomicLong aborts = new AtomicLong();
    Fixtures.inParallel(
        terminals.size(),
        number -> {
          TpccTerminal terminal = terminals.get(number);
          long start = System.nanoTime();
          while (true) {
            aborts.addAndGet(terminal.transact());
            if (System.nanoTime() - start > durationNs) {
              cpuNs.addAndGet(ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime());
              return;
            }
            inTime.incrementAndGet();
          }
        });
    System.out.print(inTime + " " + (inTime.get() + terminals.size()) + " " + aborts + " " + cpuNs);
  }
}
