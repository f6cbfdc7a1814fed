// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import java.sql.Connection;
import java.sql.SQLException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** Gives each test a node, and two connections to a database with an empty table t. */
abstract class SingleNode {
  Node node;
  Connection db;
  Connection other;

  @BeforeEach
  void start() throws Exception {
    node = new Node();
    db = node.connect("foreign_keys=true");
    other = node.connect("");
    exec(db, "CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)");
  }

  @AfterEach
  void stop() throws Exception {
    db.close();
    other.close();
    node.close();
  }

  /** Returns the committed values. */
  Object stored() throws SQLException {
    return scalar(other, "SELECT group_concat(v ORDER BY v) FROM t");
  }

  void insert(Connection connection, int value) throws SQLException {
    exec(connection, "INSERT INTO t (v) VALUES (" + value + ")");
  }
}
