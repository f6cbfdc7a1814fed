// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.DatabaseMetaData;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import rqlited.jdbc.client.Lexer;

/** The facts of a CREATE TABLE statement that no PRAGMA reports. */
final class TableDefinition {
  record ForeignKey(String name, int deferrability) {}

  boolean autoIncrement;
  String primaryKeyName;

  /** Indexed by the ID in PRAGMA foreign_key_list, which counts from the last. */
  final List<ForeignKey> foreignKeys = new ArrayList<>();

  TableDefinition(String sql) {
    String foreignName = null;
    boolean afterNot = false;
    for (Lexer tokens = new Lexer(sql); tokens.next(); afterNot = tokens.is("NOT")) {
      String name = null;
      if (tokens.is("CONSTRAINT") && tokens.next()) {
        name = tokens.name();
        tokens.next();
      }
      if (tokens.is("AUTOINCREMENT")) {
        autoIncrement = true;
      } else if (tokens.is("PRIMARY")) {
        primaryKeyName = name;
      } else if (tokens.is("FOREIGN")) {
        foreignName = name;
      } else if (tokens.is("REFERENCES")) {
        foreignKeys.add(
            0,
            new ForeignKey(
                Objects.toString(name == null ? foreignName : name, ""),
                DatabaseMetaData.importedKeyNotDeferrable));
        foreignName = null;
      } else if (tokens.is("DEFERRABLE") && !afterNot && !foreignKeys.isEmpty()) {
        Lexer ahead = tokens.copy();
        boolean deferred =
            ahead.next() && ahead.is("INITIALLY") && ahead.next() && ahead.is("DEFERRED");
        foreignKeys.set(
            0,
            new ForeignKey(
                foreignKeys.get(0).name,
                deferred
                    ? DatabaseMetaData.importedKeyInitiallyDeferred
                    : DatabaseMetaData.importedKeyInitiallyImmediate));
      }
    }
  }
}
