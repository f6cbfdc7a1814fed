// SPDX-License-Identifier: MIT
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;

/** Inserts rows in one transaction. The arguments are the hosts and the number of rows. */
class BulkInsert {
  public static void main(String[] args) throws SQLException {
    try (Connection db = DriverManager.getConnection("jdbc:rqlited://" + args[0]);
        PreparedStatement insert = db.prepareStatement("INSERT INTO bulk VALUES (?, ?, ?)")) {
      db.setAutoCommit(false);
      for (int i = 0; i < Integer.parseInt(args[1]); i++) {
        insert.setInt(1, i);
        insert.setString(2, "name " + i);
        insert.setInt(3, i);
        insert.addBatch();
        if (i % 1000 == 999) {
          insert.executeBatch();
        }
      }
      db.commit();
    }
  }
}
