// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import rqlited.jdbc.client.Command;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Lexer;
import rqlited.jdbc.client.Session;
import rqlited.jdbc.client.Sql;
import rqlited.v1.Column;

/**
 * Finds the result columns that are AUTOINCREMENT keys, for servers of version 1.5 and older.
 *
 * <p>It prepares, but never runs, the query under a WITH clause that turns each such key into an
 * expression. SQLite resolves joins and aliases, and exactly those columns lose their declared
 * type.
 */
final class AutoIncrementProbe {
  private static final String SCHEMA =
      """
      SELECT name, 'main', type, sql FROM sqlite_schema WHERE type IN ('table', 'view') UNION ALL
      SELECT name, 'temp', type, sql FROM sqlite_temp_schema WHERE type IN ('table', 'view')
      """;

  private final Session session;
  private final Map<String, Object[]> unvisited = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
  private final List<String> shadows = new ArrayList<>();
  private boolean hasKey;
  private boolean qualified;

  AutoIncrementProbe(Session session) {
    this.session = session;
  }

  /** Returns the columns, with an empty declared type for each AUTOINCREMENT key. */
  List<Column> untypeKeys(Sql sql, List<Column> columns) throws SQLException {
    session.query(SCHEMA).forEach(row -> unvisited.put(row[0].toString(), row));
    visit(sql.text);
    if (!hasKey) {
      return columns;
    }
    try {
      if (sql.isQuery() && !qualified) {
        List<Column> probed = session.describe(Command.of(withShadows(sql.text)));
        if (probed.size() == columns.size()) {
          return probed;
        }
      }
    } catch (SQLException e) {
      if (e.getErrorCode() != Errors.SQLITE_ERROR) {
        throw e;
      }
    }
    throw Errors.unsupported(
        "isAutoIncrement() for this statement; use one SELECT without rowid, INDEXED BY or a schema name");
  }

  private void visit(String text) throws SQLException {
    boolean afterSchema = false;
    for (Lexer tokens = new Lexer(text); tokens.next(); ) {
      String name = tokens.name();
      qualified |= afterSchema && tokens.is(".");
      afterSchema = name.equalsIgnoreCase("main") || name.equalsIgnoreCase("temp");
      Object[] object = unvisited.remove(name);
      if (object == null) {
        continue;
      }
      String definition = object[3].toString();
      if (object[2].equals("view")) {
        shadowView(definition);
      } else if (new TableDefinition(definition).autoIncrement) {
        shadowTable(object[1].toString(), Lexer.quote(name));
      }
    }
  }

  private void shadowTable(String schema, String table) throws SQLException {
    StringJoiner fields = new StringJoiner(", ");
    for (Object[] field : session.query("PRAGMA table_xinfo(" + table + ")")) {
      fields.add((field[5].equals(0L) ? "" : "0 AS ") + Lexer.quote(field[1].toString()));
    }
    shadows.add("%s AS (SELECT %s FROM %s.%s)".formatted(table, fields, schema, table));
    hasKey = true;
  }

  /** A WITH clause does not reach into a view, so it repeats the view's query. */
  private void shadowView(String definition) throws SQLException {
    StringJoiner head = new StringJoiner(" ");
    Lexer tokens = new Lexer(definition.substring("CREATE VIEW".length()));
    while (tokens.next() && !tokens.is("AS")) {
      head.add(tokens.text());
    }
    shadows.add(head + " AS (" + tokens.rest() + "\n)");
    visit(tokens.rest());
  }

  private String withShadows(String query) {
    String rest = query;
    for (Lexer tokens = new Lexer(query);
        tokens.next() && (tokens.is("WITH") || tokens.is("RECURSIVE")); ) {
      rest = "," + tokens.rest();
    }
    return "WITH RECURSIVE " + String.join(", ", shadows) + rest;
  }
}
