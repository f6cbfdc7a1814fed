// SPDX-License-Identifier: MIT
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;

/** The JDBC counterpart of writer.py. The arguments are the hosts and the seconds to retry. */
class Writer {
  public static void main(String[] args) throws SQLException {
    Thread input = Thread.ofVirtual().start(IO::readln);
    String url = "jdbc:rqlited://" + args[0] + "&retry_timeout=" + args[1] + "s";
    try (Connection db = DriverManager.getConnection(url);
        PreparedStatement insert = db.prepareStatement("INSERT INTO t VALUES ('jdbc', ?)")) {
      int count = 0;
      while (input.isAlive()) {
        insert.setInt(1, count++);
        insert.executeUpdate();
      }
      IO.println("jdbc " + count);
    }
  }
}
