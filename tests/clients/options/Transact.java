// SPDX-License-Identifier: MIT
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Scanner;

/** Runs one transaction for each URL on standard input, and prints "ok" or the error. */
public final class Transact {
  public static void main(String[] arguments) {
    for (Scanner urls = new Scanner(System.in); urls.hasNextLine(); ) {
      try (Connection db = DriverManager.getConnection("jdbc:" + urls.nextLine())) {
        db.setAutoCommit(false);
        db.createStatement().executeUpdate("DELETE FROM t");
        db.commit();
        System.out.println("ok");
      } catch (SQLException e) {
        System.out.println(e.toString().replace('\n', ' '));
      }
    }
  }
}
