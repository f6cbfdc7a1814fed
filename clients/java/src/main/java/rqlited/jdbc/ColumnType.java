// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Types;
import java.util.Arrays;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A declared type such as DECIMAL(10, 2), and the JDBC types that sqlite-jdbc reports for it. */
record ColumnType(String name, int precision, int scale) {
  private static final Pattern SIZE =
      Pattern.compile("\\(\\s*(\\d{1,9})\\s*(?:,\\s*(\\d{1,9})\\s*)?\\)");

  static ColumnType parse(String declared) {
    String name = declared.split("\\(", 2)[0].strip().toUpperCase(Locale.ROOT);
    Matcher size = SIZE.matcher(declared);
    return size.find()
        ? new ColumnType(
            name,
            Integer.parseInt(size.group(1)),
            Integer.parseInt(Objects.toString(size.group(2), "0")))
        : new ColumnType(name, 0, 0);
  }

  /** Returns the type of a table's column. */
  int inSchema() {
    return has("INT", "BOOL")
        ? Types.INTEGER
        : !isText() && has("REAL", "FLOA", "DOUB", "DEC", "NUM") ? Types.FLOAT : Types.VARCHAR;
  }

  int decimalDigits() {
    return precision > 0 || inSchema() == Types.INTEGER || isText() ? scale : 10;
  }

  /** Returns the type of a result's column: the declared one if the value fits it. */
  int inResult(Object value) {
    int declared = declared();
    boolean text = ofValue(value) == Types.VARCHAR;
    boolean fits =
        switch (declared) {
          case Types.BOOLEAN, Types.TINYINT, Types.SMALLINT, Types.BIGINT -> value instanceof Long;
          case Types.DATE, Types.TIMESTAMP -> value instanceof Long || text;
          case Types.DECIMAL, Types.DOUBLE, Types.NUMERIC, Types.REAL -> value instanceof Double;
          case Types.CHAR, Types.CLOB -> text;
          case Types.BINARY -> value instanceof byte[];
          default -> false;
        };
    return fits || (value == null && declared != Types.OTHER) ? declared : ofValue(value);
  }

  String nameInResult(Object value) {
    if (!name.isEmpty()) {
      return name;
    }
    return switch (ofValue(value)) {
      case Types.INTEGER, Types.BIGINT -> "INTEGER";
      case Types.FLOAT -> "FLOAT";
      case Types.VARCHAR -> "TEXT";
      case Types.BLOB -> "BLOB";
      default -> "NUMERIC";
    };
  }

  static int ofValue(Object value) {
    return switch (value) {
      case null -> Types.NUMERIC;
      case Long integer -> integer == integer.intValue() ? Types.INTEGER : Types.BIGINT;
      case Double _ -> Types.FLOAT;
      case byte[] _ -> Types.BLOB;
      default -> Types.VARCHAR;
    };
  }

  private int declared() {
    return switch (name) {
      case "BOOLEAN" -> Types.BOOLEAN;
      case "TINYINT" -> Types.TINYINT;
      case "SMALLINT", "INT2" -> Types.SMALLINT;
      case "INT", "INTEGER", "MEDIUMINT" -> Types.INTEGER;
      case "BIGINT", "INT8", "UNSIGNED BIG INT" -> Types.BIGINT;
      case "DATE" -> Types.DATE;
      case "DATETIME", "TIMESTAMP" -> Types.TIMESTAMP;
      case "DECIMAL" -> Types.DECIMAL;
      case "DOUBLE", "DOUBLE PRECISION" -> Types.DOUBLE;
      case "NUMERIC" -> Types.NUMERIC;
      case "REAL" -> Types.REAL;
      case "FLOAT" -> Types.FLOAT;
      case "CHAR", "CHARACTER", "NCHAR", "NATIVE CHARACTER" -> Types.CHAR;
      case "CLOB" -> Types.CLOB;
      case "VARCHAR", "VARYING CHARACTER", "NVARCHAR", "TEXT" -> Types.VARCHAR;
      case "BINARY" -> Types.BINARY;
      case "BLOB" -> Types.BLOB;
      default -> Types.OTHER;
    };
  }

  private boolean isText() {
    return has("CHAR", "CLOB", "TEXT", "BLOB");
  }

  private boolean has(String... parts) {
    return Arrays.stream(parts).anyMatch(name::contains);
  }
}
