// SPDX-License-Identifier: MIT
package rqlited.jdbc.flyway;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.regex.Pattern;
import org.flywaydb.core.api.FlywayException;
import org.flywaydb.core.api.configuration.Configuration;
import org.flywaydb.core.internal.database.base.Database;
import org.flywaydb.core.internal.database.sqlite.SQLiteDatabaseType;
import org.flywaydb.core.internal.jdbc.JdbcConnectionFactory;
import org.flywaydb.core.internal.jdbc.StatementInterceptor;
import rqlited.jdbc.RqlitedConnection;
import rqlited.jdbc.client.Config;

/**
 * A Flyway plugin: SQLite's dialect for this driver's URLs, plus the lock that Flyway lacks on
 * SQLite.
 */
public final class RqlitedDatabaseType extends SQLiteDatabaseType {
  private static final Pattern PASSWORD =
      Pattern.compile("(?i)(?://[^/:?]*:(?=[^?]*@)|password=)((?<=:)[^?]*(?=@)|[^&]*).*");

  @Override
  public int getPriority() {
    return super.getPriority() + 1;
  }

  @Override
  public boolean handlesJDBCUrl(String url) {
    return url.startsWith(Config.PREFIX);
  }

  @Override
  public String getDriverClass(String url, ClassLoader loader) {
    return rqlited.jdbc.Driver.class.getName();
  }

  /** Flyway hides the first group when it logs a URL. */
  @Override
  public Pattern getJDBCCredentialsPattern() {
    return PASSWORD;
  }

  @Override
  public boolean handlesDatabaseProductNameAndVersion(
      String name, String version, Connection connection) {
    try {
      return super.handlesDatabaseProductNameAndVersion(name, version, connection)
          && connection.isWrapperFor(RqlitedConnection.class);
    } catch (SQLException e) {
      throw new FlywayException("cannot identify the JDBC driver", e);
    }
  }

  @Override
  public Database<?> createDatabase(
      Configuration configuration,
      JdbcConnectionFactory connections,
      StatementInterceptor interceptor) {
    return new LockingDatabase(configuration, connections, interceptor);
  }
}
