// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Instant;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Helpers that the tests share. */
final class Fixtures {
  static final Path CHECKOUT = Path.of("../..").toAbsolutePath().normalize();
  private static final int PATIENCE_SECONDS = 120;

  interface Worker {
    void run(int number) throws Exception;
  }

  private Fixtures() {}

  static void exec(Connection db, String sql) throws SQLException {
    try (Statement statement = db.createStatement()) {
      statement.executeUpdate(sql);
    }
  }

  static Object scalar(Connection db, String sql) throws SQLException {
    try (Statement statement = db.createStatement();
        ResultSet rows = statement.executeQuery(sql)) {
      return rows.next() ? rows.getObject(1) : null;
    }
  }

  static SQLException assertState(String state, org.junit.jupiter.api.function.Executable action) {
    SQLException e = assertThrows(SQLException.class, action);
    assertEquals(state, e.getSQLState(), e.toString());
    return e;
  }

  static void await(String what, Callable<Boolean> condition) throws Exception {
    for (Instant end = Instant.now().plusSeconds(PATIENCE_SECONDS);
        !condition.call();
        Thread.sleep(20)) {
      assertTrue(Instant.now().isBefore(end), "waiting for " + what);
    }
  }

  /** Starts the workers together, and fails as soon as one does. */
  static void inParallel(int threads, Worker worker) throws Exception {
    ExecutorService pool = Executors.newFixedThreadPool(threads);
    var finished = new java.util.concurrent.ExecutorCompletionService<Void>(pool);
    CyclicBarrier start = new CyclicBarrier(threads);
    try {
      for (int i = 0; i < threads; i++) {
        finished.submit(() -> {
          worker.run(start.await());
          return null;
        });
      }
      for (int i = 0; i < threads; i++) {
        finished.take().get();
      }
    } finally {
      pool.shutdownNow();
    }
  }

  /** Returns the output of a program, which must succeed. */
  static String run(Path directory, String... command) throws Exception {
    Process process =
        new ProcessBuilder(command).directory(directory.toFile()).redirectErrorStream(true).start();
    process.getOutputStream().close();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals(0, process.waitFor(), output);
    return output;
  }

  static Properties properties(String options) {
    Properties properties = new Properties();
    for (String option : options.split("&")) {
      if (!option.isEmpty()) {
        properties.put(option.split("=")[0], option.split("=")[1]);
      }
    }
    return properties;
  }
}
