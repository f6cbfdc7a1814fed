// SPDX-License-Identifier: MIT
package rqlited.jdbc.flyway;

import java.sql.SQLException;
import java.util.concurrent.Callable;
import org.flywaydb.core.api.FlywayException;
import org.flywaydb.core.internal.database.base.Connection;
import org.flywaydb.core.internal.database.base.Schema;
import org.flywaydb.core.internal.database.base.Table;
import org.flywaydb.core.internal.jdbc.ExecutionTemplateFactory;
import rqlited.jdbc.RqlitedConnection;

/** Holds the migration lock around Flyway's own transaction, which some migrations leave. */
@SuppressWarnings("rawtypes") // Flyway's signatures
final class LockingConnection extends Connection<LockingDatabase> {
  private MigrationLock held;

  LockingConnection(LockingDatabase database, java.sql.Connection connection) {
    super(database, connection);
  }

  @Override
  protected String getCurrentSchemaNameOrSearchPath() {
    return "main";
  }

  @Override
  public Schema getSchema(String name) {
    return new LockingSchema(jdbcTemplate, database, name);
  }

  @Override
  public <T> T lock(Table table, Callable<T> work) {

    if (held != null) {
      return inTransaction(work);
    }
    try (var lock =
        new MigrationLock(getJdbcConnection().unwrap(RqlitedConnection.class).openAnother())) {
      held = lock;
      return inTransaction(work);
    } catch (SQLException e) {
      throw new FlywayException("cannot take or release the migration lock: " + e.getMessage(), e);
    } finally {
      held = null;
    }
  }

  private <T> T inTransaction(Callable<T> work) {
    return ExecutionTemplateFactory.createExecutionTemplate(getJdbcConnection(), database)
        .execute(() -> {
          held.fence(getJdbcConnection());
          return work.call();
        });
  }
}
