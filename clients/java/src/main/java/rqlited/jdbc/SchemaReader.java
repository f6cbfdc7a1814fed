// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.DatabaseMetaData;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import rqlited.jdbc.client.Lexer;
import rqlited.jdbc.client.Rows;
import rqlited.jdbc.client.Session;

/**
 * Computes the rows of DatabaseMetaData from the schema.
 *
 * <p>It uses PRAGMA statements, because a query of PRAGMA tables can make a transaction conflict
 * with unrelated writes.
 */
final class SchemaReader {
  private static final int UNLIMITED_SIZE = 2_000_000_000;
  private static final String TABLES =
      """
      SELECT name, kind, ifnull(sql, '') FROM (
        SELECT name, iif(name GLOB 'sqlite_*', 'SYSTEM TABLE', upper(type)) AS kind, sql
        FROM sqlite_schema WHERE type IN ('table', 'view') OR name GLOB 'sqlite_*'
        UNION ALL SELECT 'sqlite_schema', 'SYSTEM TABLE', NULL
        UNION ALL SELECT name, 'GLOBAL TEMPORARY', sql
        FROM sqlite_temp_schema WHERE type IN ('table', 'view'))
      """;
  private static final Map<String, Integer> ACTIONS =
      Map.of(
          "CASCADE",
          DatabaseMetaData.importedKeyCascade,
          "RESTRICT",
          DatabaseMetaData.importedKeyRestrict,
          "SET NULL",
          DatabaseMetaData.importedKeySetNull,
          "SET DEFAULT",
          DatabaseMetaData.importedKeySetDefault,
          "NO ACTION",
          DatabaseMetaData.importedKeyNoAction);

  private record Table(String name, String kind, TableDefinition definition) {}

  /**
   * A row of PRAGMA table_xinfo. Hidden is 1 in virtual tables, and higher for generated columns.
   */
  private record Field(
      long position,
      String name,
      ColumnType type,
      boolean notNull,
      Object defaultValue,
      long keyPosition,
      long hidden) {}

  /** A row of PRAGMA foreign_key_list. The parent's column is null if it is the primary key. */
  private record Reference(
      int id, int position, String parent, String from, String to, int onUpdate, int onDelete) {}

  private final Session session;

  SchemaReader(Session session) {
    this.session = session;
  }

  Rows tables(String pattern, String[] kinds) throws SQLException {
    List<Object[]> rows = new ArrayList<>();
    for (Table table : matching(pattern, "kind, name")) {
      if (kinds == null
          || kinds.length == 0
          || Arrays.stream(kinds).anyMatch(table.kind::equalsIgnoreCase)) {
        rows.add(row(null, null, table.name, table.kind));
      }
    }
    return Rows.of(
        "TABLE_CAT TABLE_SCHEM TABLE_NAME TABLE_TYPE REMARKS TYPE_CAT TYPE_SCHEM TYPE_NAME"
            + " SELF_REFERENCING_COL_NAME REF_GENERATION",
        rows);
  }

  Rows columns(String tablePattern, String columnPattern) throws SQLException {
    List<Object[]> rows = new ArrayList<>();
    Predicate<String> wanted = like(columnPattern);
    for (Table table : matching(tablePattern, "name")) {
      for (Field field : fields(table.name)) {
        if (wanted.test(field.name)) {
          rows.add(column(table, field));
        }
      }
    }
    return Rows.of(
        "TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME DATA_TYPE TYPE_NAME COLUMN_SIZE"
            + " BUFFER_LENGTH DECIMAL_DIGITS NUM_PREC_RADIX NULLABLE REMARKS COLUMN_DEF"
            + " SQL_DATA_TYPE SQL_DATETIME_SUB CHAR_OCTET_LENGTH ORDINAL_POSITION IS_NULLABLE"
            + " SCOPE_CATALOG SCOPE_SCHEMA SCOPE_TABLE SOURCE_DATA_TYPE IS_AUTOINCREMENT"
            + " IS_GENERATEDCOLUMN",
        rows);
  }

  Rows primaryKeys(String name) throws SQLException {
    List<Object[]> rows = new ArrayList<>();
    for (Table table : named(name)) {
      for (Field field : keyFields(table.name)) {
        rows.add(
            row(
                null,
                null,
                table.name,
                field.name,
                field.keyPosition,
                table.definition.primaryKeyName));
      }
    }
    rows.sort(Comparator.comparing(row -> (String) row[3]));
    return Rows.of("TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME KEY_SEQ PK_NAME", rows);
  }

  /** A null name matches every table. The columns of one key are adjacent. */
  Rows foreignKeys(String parentName, String childName) throws SQLException {
    List<Object[]> rows = new ArrayList<>();
    for (Table child : named(childName)) {
      for (Reference reference : references(child)) {
        if (parentName == null || parentName.equalsIgnoreCase(reference.parent)) {
          rows.add(foreignKey(child, reference));
        }
      }
    }
    rows.sort(Comparator.comparing(row -> (String) row[2]));
    return Rows.of(
        "PKTABLE_CAT PKTABLE_SCHEM PKTABLE_NAME PKCOLUMN_NAME FKTABLE_CAT FKTABLE_SCHEM"
            + " FKTABLE_NAME FKCOLUMN_NAME KEY_SEQ UPDATE_RULE DELETE_RULE FK_NAME PK_NAME"
            + " DEFERRABILITY",
        rows);
  }

  Rows indexes(String name, boolean onlyUnique) throws SQLException {
    List<Object[]> rows = new ArrayList<>();
    for (Table table : named(name)) {
      for (Object[] index : pragma("index_list", table.name)) {
        boolean unique = index[2].equals(1L);
        if (unique || !onlyUnique) {
          for (Object[] part : pragma("index_info", (String) index[1])) {
            rows.add(
                row(
                    null,
                    null,
                    table.name,
                    unique ? 0 : 1,
                    null,
                    index[1],
                    (int) DatabaseMetaData.tableIndexOther,
                    (Long) part[0] + 1,
                    part[2],
                    null,
                    0,
                    0));
          }
        }
      }
    }
    return Rows.of(
        "TABLE_CAT TABLE_SCHEM TABLE_NAME NON_UNIQUE INDEX_QUALIFIER INDEX_NAME TYPE"
            + " ORDINAL_POSITION COLUMN_NAME ASC_OR_DESC CARDINALITY PAGES FILTER_CONDITION",
        rows);
  }

  static Object[] row(Object... values) {
    return values;
  }

  private static Object[] column(Table table, Field field) {
    ColumnType type = field.type;
    return row(
        null,
        null,
        table.name,
        field.name,
        type.inSchema(),
        type.name(),
        type.precision() > 0 ? type.precision() : UNLIMITED_SIZE,
        UNLIMITED_SIZE,
        type.decimalDigits(),
        10,
        field.notNull ? 0 : 1,
        null,
        field.defaultValue,
        0,
        0,
        UNLIMITED_SIZE,
        field.position + 1,
        field.notNull ? "NO" : "YES",
        null,
        null,
        null,
        null,
        table.definition.autoIncrement && field.keyPosition > 0 ? "YES" : "NO",
        field.hidden > 1 ? "YES" : "NO");
  }

  private Object[] foreignKey(Table child, Reference reference) throws SQLException {
    Table parent =
        named(reference.parent).stream()
            .findFirst()
            .orElse(new Table(reference.parent, "TABLE", new TableDefinition("")));
    List<String> key = keyFields(parent.name).stream().map(Field::name).toList();
    String to =
        reference.to == null && reference.position < key.size()
            ? key.get(reference.position)
            : reference.to;
    String keyName =
        key.stream().anyMatch(column -> column.equalsIgnoreCase(to))
            ? parent.definition.primaryKeyName
            : null;
    TableDefinition.ForeignKey declared = child.definition.foreignKeys.get(reference.id);
    return row(
        null,
        null,
        parent.name,
        to,
        null,
        null,
        child.name,
        reference.from,
        reference.position + 1,
        reference.onUpdate,
        reference.onDelete,
        declared.name(),
        Objects.toString(keyName, ""),
        declared.deferrability());
  }

  private List<Table> matching(String pattern, String order) throws SQLException {
    return tablesWhere(
        "upper(name) LIKE upper(?) ESCAPE '\\' ORDER BY " + order,
        pattern == null || pattern.isEmpty() ? "%" : pattern);
  }

  /** A TEMP table hides another of the same name. */
  private List<Table> named(String name) throws SQLException {
    return name == null
        ? matching(null, "name")
        : tablesWhere("name = ? COLLATE NOCASE ORDER BY kind LIMIT 1", name);
  }

  private List<Table> tablesWhere(String condition, String value) throws SQLException {
    return session.query(TABLES + "WHERE " + condition, value).stream()
        .map(r -> new Table(r[0].toString(), r[1].toString(), new TableDefinition(r[2].toString())))
        .toList();
  }

  private List<Field> fields(String table) throws SQLException {
    return pragma("table_xinfo", table).stream()
        .map(r ->
            new Field(
                (Long) r[0],
                r[1].toString(),
                ColumnType.parse(r[2].toString()),
                r[3].equals(1L),
                r[4],
                (Long) r[5],
                (Long) r[6]))
        .toList();
  }

  private List<Field> keyFields(String table) throws SQLException {
    return fields(table).stream()
        .filter(field -> field.keyPosition > 0)
        .sorted(Comparator.comparing(Field::keyPosition))
        .toList();
  }

  private List<Reference> references(Table table) throws SQLException {
    if (table.definition.foreignKeys.isEmpty()) {
      return List.of();
    }
    return pragma("foreign_key_list", table.name).stream()
        .map(r ->
            new Reference(
                ((Long) r[0]).intValue(),
                ((Long) r[1]).intValue(),
                (String) r[2],
                (String) r[3],
                (String) r[4],
                ACTIONS.get(r[5]),
                ACTIONS.get(r[6])))
        .filter(reference -> reference.id < table.definition.foreignKeys.size())
        .toList();
  }

  private List<Object[]> pragma(String name, String argument) throws SQLException {
    return session.query("PRAGMA " + name + "(" + Lexer.quote(argument) + ")");
  }

  private static Predicate<String> like(String pattern) {
    String regex =
        Pattern.compile("(?s)\\\\?(.)")
            .matcher(pattern == null ? "%" : pattern)
            .results()
            .map(part ->
                switch (part.group()) {
                  case "%" -> ".*";
                  case "_" -> ".";
                  default -> Pattern.quote(part.group(1));
                })
            .collect(Collectors.joining());
    return Pattern.compile("(?is)" + regex).asMatchPredicate();
  }
}
