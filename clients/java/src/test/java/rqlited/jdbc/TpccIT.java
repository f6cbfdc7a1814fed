// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class TpccIT {
  /** By the first condition that each violates. */
  private static final Map<Integer, String> CORRUPTIONS =
      Map.of(
          1, "UPDATE warehouse SET ytd = ytd + 1",
          2, "UPDATE district SET next_o = next_o + 1",
          3, "INSERT INTO new_order VALUES (1, 1, 1)",
          4, "DELETE FROM order_line WHERE o = 1",
          5, "UPDATE orders SET carrier = NULL WHERE o = 1",
          7, "UPDATE order_line SET delivered = NULL WHERE o = 1",
          8, "UPDATE history SET amount = 0",
          10, "UPDATE customer SET balance = balance + 1",
          11, "UPDATE customer SET deliveries = deliveries + 1",
          12, "UPDATE customer SET ytd = 0");

  private static final List<String> OPTIONS =
      List.of("", "", "concurrent=true", "concurrent=true", "locking=true&merge_inserts=true");

  @Test
  void concurrentTransactionsKeepTheConsistencyConditions() throws Exception {
    TpccDatabase database = new TpccDatabase(2, 200, 30);
    AtomicLong orders = new AtomicLong();
    AtomicLong payments = new AtomicLong();
    try (Node node = new Node();
        Connection db = node.connect("")) {
      database.load(db);
      Fixtures.inParallel(
          OPTIONS.size(),
          number -> {
            try (Connection own = node.connect(OPTIONS.get(number))) {
              TpccTerminal terminal = new TpccTerminal(own, database, number, number);
              for (int i = 0; i < 40; i++) {
                terminal.transact();
              }
              orders.addAndGet(terminal.orders);
              payments.addAndGet(terminal.payments);
            }
          });
      database.check(db, orders.get(), payments.get());
      db.setAutoCommit(false);
      for (var corruption : CORRUPTIONS.entrySet()) {
        db.createStatement().execute(corruption.getValue());
        String report =
            assertThrows(
                    IllegalStateException.class,
                    () -> database.check(db, orders.get(), payments.get()))
                .getMessage();
        assertTrue(report.contains("condition " + corruption.getKey() + ","), report);
        db.rollback();
      }
    }
  }
}
