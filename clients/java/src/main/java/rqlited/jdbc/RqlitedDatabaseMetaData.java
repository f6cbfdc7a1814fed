// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Types;
import java.util.List;
import java.util.stream.Stream;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Option;
import rqlited.jdbc.client.Rows;

/**
 * Describes the server and its schema. Catalog and schema arguments are ignored: there are none.
 */
public final class RqlitedDatabaseMetaData extends Capabilities {
  private final RqlitedConnection connection;
  private final SchemaReader reader;
  private String sqliteVersion;

  RqlitedDatabaseMetaData(RqlitedConnection connection) {
    this.connection = connection;
    reader = new SchemaReader(connection.session);
  }

  @Override
  public Connection getConnection() {
    return connection;
  }

  @Override
  public String getURL() {
    return connection.config.publicUrl();
  }

  @Override
  public String getUserName() {
    String user = connection.config.get(Option.USER);
    return user.isEmpty() ? null : user;
  }

  @Override
  public boolean isReadOnly() {
    return connection.isReadOnly();
  }

  @Override
  public int getDefaultTransactionIsolation() {
    return connection.defaultIsolation();
  }

  /** Frameworks select their dialect by this name. */
  @Override
  public String getDatabaseProductName() {
    return "SQLite";
  }

  @Override
  public String getDatabaseProductVersion() throws SQLException {
    if (sqliteVersion == null) {
      sqliteVersion = (String) connection.session.query("SELECT sqlite_version()").get(0)[0];
    }
    return sqliteVersion;
  }

  @Override
  public int getDatabaseMajorVersion() throws SQLException {
    return Driver.versionPart(getDatabaseProductVersion(), 0);
  }

  @Override
  public int getDatabaseMinorVersion() throws SQLException {
    return Driver.versionPart(getDatabaseProductVersion(), 1);
  }

  @Override
  public String getDriverName() {
    return "rqlited-jdbc";
  }

  @Override
  public String getDriverVersion() {
    return Driver.VERSION;
  }

  @Override
  public int getDriverMajorVersion() {
    return Driver.versionPart(Driver.VERSION, 0);
  }

  @Override
  public int getDriverMinorVersion() {
    return Driver.versionPart(Driver.VERSION, 1);
  }

  @Override
  public ResultSet getTables(String catalog, String schema, String pattern, String[] types)
      throws SQLException {
    return result(reader.tables(pattern, types));
  }

  @Override
  public ResultSet getColumns(
      String catalog, String schema, String tablePattern, String columnPattern)
      throws SQLException {
    return result(reader.columns(tablePattern, columnPattern));
  }

  @Override
  public ResultSet getPrimaryKeys(String catalog, String schema, String table) throws SQLException {
    return result(reader.primaryKeys(table));
  }

  @Override
  public ResultSet getImportedKeys(String catalog, String schema, String table)
      throws SQLException {
    return result(reader.foreignKeys(null, table));
  }

  @Override
  public ResultSet getExportedKeys(String catalog, String schema, String table)
      throws SQLException {
    return result(reader.foreignKeys(table, null));
  }

  @Override
  public ResultSet getCrossReference(
      String parentCatalog,
      String parentSchema,
      String parent,
      String childCatalog,
      String childSchema,
      String child)
      throws SQLException {
    return result(reader.foreignKeys(parent, child));
  }

  @Override
  public ResultSet getIndexInfo(
      String catalog, String schema, String table, boolean unique, boolean approximate)
      throws SQLException {
    return result(reader.indexes(table, unique));
  }

  @Override
  public ResultSet getTableTypes() throws SQLException {
    return result(
        Rows.of(
            "TABLE_TYPE",
            Stream.of("GLOBAL TEMPORARY", "SYSTEM TABLE", "TABLE", "VIEW")
                .map(SchemaReader::row)
                .toList()));
  }

  @Override
  public ResultSet getTypeInfo() throws SQLException {
    return result(
        Rows.of(
            "TYPE_NAME DATA_TYPE PRECISION LITERAL_PREFIX LITERAL_SUFFIX CREATE_PARAMS NULLABLE"
                + " CASE_SENSITIVE SEARCHABLE UNSIGNED_ATTRIBUTE FIXED_PREC_SCALE AUTO_INCREMENT"
                + " LOCAL_TYPE_NAME MINIMUM_SCALE MAXIMUM_SCALE SQL_DATA_TYPE SQL_DATETIME_SUB"
                + " NUM_PREC_RADIX",
            List.of(
                type("NULL", Types.NULL),
                type("INTEGER", Types.INTEGER),
                type("REAL", Types.REAL),
                type("TEXT", Types.VARCHAR),
                type("BLOB", Types.BLOB))));
  }

  @Override
  public ResultSet getSchemas(String catalog, String pattern) throws SQLException {
    return getSchemas();
  }

  @Override
  public ResultSet getProcedures(String catalog, String schema, String name) throws SQLException {
    return empty(
        "PROCEDURE_CAT PROCEDURE_SCHEM PROCEDURE_NAME UNDEF1 UNDEF2 UNDEF3 REMARKS "
            + "PROCEDURE_TYPE");
  }

  @Override
  public ResultSet getProcedureColumns(String catalog, String schema, String name, String column)
      throws SQLException {
    return empty(
        "PROCEDURE_CAT PROCEDURE_SCHEM PROCEDURE_NAME COLUMN_NAME COLUMN_TYPE DATA_TYPE"
            + " TYPE_NAME PRECISION LENGTH SCALE RADIX NULLABLE REMARKS");
  }

  @Override
  public ResultSet getSchemas() throws SQLException {
    return empty("TABLE_SCHEM TABLE_CATALOG");
  }

  @Override
  public ResultSet getCatalogs() throws SQLException {
    return empty("TABLE_CAT");
  }

  @Override
  public ResultSet getColumnPrivileges(String catalog, String schema, String name, String column)
      throws SQLException {
    return empty(
        "TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME GRANTOR GRANTEE PRIVILEGE " + "IS_GRANTABLE");
  }

  @Override
  public ResultSet getTablePrivileges(String catalog, String schema, String name)
      throws SQLException {
    return empty("TABLE_CAT TABLE_SCHEM TABLE_NAME GRANTOR GRANTEE PRIVILEGE IS_GRANTABLE");
  }

  @Override
  public ResultSet getBestRowIdentifier(
      String catalog, String schema, String name, int scope, boolean nullable) throws SQLException {
    return empty(
        "SCOPE COLUMN_NAME DATA_TYPE TYPE_NAME COLUMN_SIZE BUFFER_LENGTH DECIMAL_DIGITS"
            + " PSEUDO_COLUMN");
  }

  @Override
  public ResultSet getVersionColumns(String catalog, String schema, String name)
      throws SQLException {
    return empty(
        "SCOPE COLUMN_NAME DATA_TYPE TYPE_NAME COLUMN_SIZE BUFFER_LENGTH DECIMAL_DIGITS"
            + " PSEUDO_COLUMN");
  }

  @Override
  public ResultSet getUDTs(String catalog, String schema, String name, int[] types)
      throws SQLException {
    return empty("TYPE_CAT TYPE_SCHEM TYPE_NAME CLASS_NAME DATA_TYPE REMARKS BASE_TYPE");
  }

  @Override
  public ResultSet getSuperTypes(String catalog, String schema, String name) throws SQLException {
    return empty("TYPE_CAT TYPE_SCHEM TYPE_NAME SUPERTYPE_CAT SUPERTYPE_SCHEM SUPERTYPE_NAME");
  }

  @Override
  public ResultSet getSuperTables(String catalog, String schema, String name) throws SQLException {
    return empty("TABLE_CAT TABLE_SCHEM TABLE_NAME SUPERTABLE_NAME");
  }

  @Override
  public ResultSet getAttributes(String catalog, String schema, String name, String column)
      throws SQLException {
    return empty(
        "TYPE_CAT TYPE_SCHEM TYPE_NAME ATTR_NAME DATA_TYPE ATTR_TYPE_NAME ATTR_SIZE "
            + "DECIMAL_DIGITS NUM_PREC_RADIX NULLABLE REMARKS ATTR_DEF SQL_DATA_TYPE "
            + "SQL_DATETIME_SUB CHAR_OCTET_LENGTH ORDINAL_POSITION IS_NULLABLE SCOPE_CATALOG "
            + "SCOPE_SCHEMA SCOPE_TABLE SOURCE_DATA_TYPE");
  }

  @Override
  public ResultSet getClientInfoProperties() throws SQLException {
    return empty("NAME MAX_LEN DEFAULT_VALUE DESCRIPTION");
  }

  @Override
  public ResultSet getFunctions(String catalog, String schema, String name) throws SQLException {
    throw Errors.unsupported("getFunctions()");
  }

  @Override
  public ResultSet getFunctionColumns(String catalog, String schema, String name, String column)
      throws SQLException {
    throw Errors.unsupported("getFunctionColumns()");
  }

  @Override
  public ResultSet getPseudoColumns(String catalog, String schema, String name, String column)
      throws SQLException {
    throw Errors.unsupported("getPseudoColumns()");
  }

  private static Object[] type(String name, int type) {
    int caseSensitive = type == Types.VARCHAR ? 1 : 0;
    int unsigned = type == Types.INTEGER || type == Types.REAL ? 0 : 1;
    int autoIncrement = type == Types.INTEGER ? 1 : 0;
    return SchemaReader.row(
        name,
        type,
        0,
        null,
        null,
        null,
        typeNullable,
        caseSensitive,
        typeSearchable,
        unsigned,
        0,
        autoIncrement,
        null,
        0,
        0,
        0,
        0,
        10);
  }

  private ResultSet empty(String columns) throws SQLException {
    return result(Rows.of(columns, List.of()));
  }

  /** Liquibase closes the statement of such a result, so it needs one. */
  private ResultSet result(Rows rows) throws SQLException {
    return new RqlitedResultSet(connection, new RqlitedStatement(connection), null, rows);
  }
}
