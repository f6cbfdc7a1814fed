// SPDX-License-Identifier: MIT
package rqlited.jdbc.flyway;

import java.sql.Connection;
import org.flywaydb.core.api.configuration.Configuration;
import org.flywaydb.core.internal.database.base.Database;
import org.flywaydb.core.internal.database.base.Table;
import org.flywaydb.core.internal.jdbc.JdbcConnectionFactory;
import org.flywaydb.core.internal.jdbc.StatementInterceptor;
import rqlited.jdbc.client.Lexer;

/** Replaces Flyway's SQLiteDatabase, whose connection class cannot be extended with a lock. */
@SuppressWarnings("rawtypes") // Flyway's signatures
final class LockingDatabase extends Database<LockingConnection> {
  LockingDatabase(
      Configuration configuration,
      JdbcConnectionFactory connections,
      StatementInterceptor interceptor) {
    super(configuration, connections, interceptor);
  }

  @Override
  protected LockingConnection doGetConnection(Connection connection) {
    return new LockingConnection(this, connection);
  }

  /** Every server has a recent SQLite. */
  @Override
  public void ensureSupported(Configuration configuration) {}

  /** The same method in Flyway 8 and 9. */
  public void ensureSupported() {}

  /** Abstract in Flyway 8. */
  public boolean supportsChangingCurrentSchema() {
    return false;
  }

  @Override
  public String doQuote(String name) {
    return Lexer.quote(name);
  }

  /**
   * The history table has the same columns as on a file, so a database can move in both directions.
   */
  @Override
  public String getRawCreateScript(Table table, boolean baseline) {
    return """
    CREATE TABLE %s (
      installed_rank INT NOT NULL PRIMARY KEY, version VARCHAR(50),
      description VARCHAR(200) NOT NULL, type VARCHAR(20) NOT NULL,
      script VARCHAR(1000) NOT NULL, checksum INT, installed_by VARCHAR(100) NOT NULL,
      installed_on TEXT NOT NULL DEFAULT (strftime('%%Y-%%m-%%d %%H:%%M:%%f','now')),
      execution_time INT NOT NULL, success BOOLEAN NOT NULL);
    CREATE INDEX %s ON %s (success);
    """
            .formatted(table, quote(table.getName() + "_s_idx"), quote(table.getName()))
        + (baseline ? getBaselineStatement(table) + ";\n" : "");
  }

  @Override
  protected String doGetCurrentUser() {
    return "";
  }

  @Override
  public boolean supportsDdlTransactions() {
    return true;
  }

  @Override
  public String getBooleanTrue() {
    return "1";
  }

  @Override
  public String getBooleanFalse() {
    return "0";
  }

  @Override
  public boolean catalogIsSchema() {
    return true;
  }

  @Override
  public boolean useSingleConnection() {
    return true;
  }
}
