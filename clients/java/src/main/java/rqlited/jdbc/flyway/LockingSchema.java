// SPDX-License-Identifier: MIT
package rqlited.jdbc.flyway;

import java.sql.SQLException;
import java.util.List;
import org.flywaydb.core.internal.database.base.Schema;
import org.flywaydb.core.internal.database.base.Table;
import org.flywaydb.core.internal.jdbc.JdbcTemplate;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Lexer;

/** The database as Flyway sees it, which excludes the lock's table. */
final class LockingSchema extends Schema<LockingDatabase, LockingSchema.UserTable> {
  LockingSchema(JdbcTemplate template, LockingDatabase database, String name) {
    super(template, database, name);
  }

  @Override
  protected boolean doExists() {
    return name.equalsIgnoreCase("main");
  }

  @Override
  protected boolean doEmpty() throws SQLException {
    return doAllTables().length == 0;
  }

  @Override
  protected void doCreate() throws SQLException {
    throw Errors.unsupported("schemas other than main");
  }

  @Override
  protected void doDrop() throws SQLException {
    throw Errors.unsupported("dropping a schema");
  }

  @Override
  protected void doClean() throws SQLException {
    jdbcTemplate.execute("PRAGMA defer_foreign_keys = ON");
    for (String view : names("view")) {
      jdbcTemplate.execute("DROP VIEW " + Lexer.quote(view));
    }
    for (UserTable table : doAllTables()) {
      table.drop();
    }
  }

  @Override
  protected UserTable[] doAllTables() throws SQLException {
    return names("table").stream().map(this::getTable).toArray(UserTable[]::new);
  }

  @Override
  public UserTable getTable(String table) {
    return new UserTable(this, table);
  }

  /** Virtual tables come before their shadow tables. */
  private List<String> names(String type) throws SQLException {
    return jdbcTemplate.queryForStringList(
        "SELECT name FROM sqlite_schema WHERE type = ? AND name NOT GLOB 'sqlite_*'"
            + " AND name NOT IN (?, 'android_metadata') ORDER BY rootpage > 0, rowid DESC",
        type,
        MigrationLock.TABLE);
  }

  static final class UserTable extends Table<LockingDatabase, LockingSchema> {
    UserTable(LockingSchema schema, String name) {
      super(schema.jdbcTemplate, schema.database, schema, name);
    }

    @Override
    protected boolean doExists() throws SQLException {
      return schema.names("table").contains(name);
    }

    /** LockingConnection holds the lock. */
    @Override
    protected void doLock() {}

    @Override
    protected void doDrop() throws SQLException {
      jdbcTemplate.execute("DROP TABLE IF EXISTS " + Lexer.quote(name));
    }
  }
}
