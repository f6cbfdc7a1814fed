// SPDX-License-Identifier: MIT
package rqlited.jdbc.hibernate;

import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.SQLException;
import java.util.Map;
import org.hibernate.HibernateException;
import org.hibernate.boot.registry.StandardServiceInitiator;
import org.hibernate.boot.registry.StandardServiceRegistryBuilder;
import org.hibernate.dialect.Dialect;
import org.hibernate.engine.jdbc.dialect.internal.DialectFactoryImpl;
import org.hibernate.engine.jdbc.dialect.spi.DialectFactory;
import org.hibernate.engine.jdbc.dialect.spi.DialectResolutionInfo;
import org.hibernate.engine.jdbc.dialect.spi.DialectResolutionInfoSource;
import org.hibernate.service.spi.ServiceContributor;
import org.hibernate.service.spi.ServiceRegistryImplementor;

/**
 * Gives Hibernate a dialect that locks rows, if its connections are at READ COMMITTED. There, one
 * that drops FOR UPDATE would lose updates.
 *
 * <p>A DialectResolver would not do: a configured dialect wins over it, and so does the SQLite
 * dialect's own resolver if that comes first in the class path. Every version of Hibernate loads
 * this class, also for other databases, so it refers to RqlitedDialect only when that is needed.
 */
public final class RqlitedServiceContributor implements ServiceContributor {
  private static final String SQLITE_DIALECT = "org.hibernate.community.dialect.SQLiteDialect";

  /** For the service loader. */
  public RqlitedServiceContributor() {}

  @Override
  public void contribute(StandardServiceRegistryBuilder builder) {
    builder.addInitiator(new Initiator());
  }

  private static final class Initiator implements StandardServiceInitiator<DialectFactory> {
    @Override
    public Class<DialectFactory> getServiceInitiated() {
      return DialectFactory.class;
    }

    @Override
    public DialectFactory initiateService(
        Map<String, Object> settings, ServiceRegistryImplementor registry) {
      return new Factory();
    }
  }

  @SuppressWarnings("serial")
  private static final class Factory extends DialectFactoryImpl {
    /** Hibernate logs the first failure, and calls again without the connection's metadata. */
    private HibernateException refusal;

    @Override
    public Dialect buildDialect(Map<String, Object> settings, DialectResolutionInfoSource source) {
      if (refusal != null) {
        throw refusal;
      }
      Dialect dialect = super.buildDialect(settings, source);
      DialectResolutionInfo info = source == null ? null : source.getDialectResolutionInfo();
      if (info == null || !"rqlited-jdbc".equals(info.getDriverName()) || !readsCommitted(info)) {
        return dialect;
      }
      try {
        if (!dialect.getForUpdateString().isEmpty()) {
          return dialect;
        }
        if (dialect.getClass().getName().equals(SQLITE_DIALECT)) {
          return Locking.dialect(info);
        }
        refusal = refusal(dialect, null);
      } catch (LinkageError e) {
        refusal = refusal(dialect, e);
      }
      throw refusal;
    }
  }

  /** The verifier would otherwise load RqlitedDialect together with Factory. */
  private static final class Locking {
    static Dialect dialect(DialectResolutionInfo info) {
      return new RqlitedDialect(info);
    }
  }

  private static boolean readsCommitted(DialectResolutionInfo info) {
    try {
      DatabaseMetaData metadata = info.getDatabaseMetadata();
      return metadata != null
          && metadata.getDefaultTransactionIsolation() == Connection.TRANSACTION_READ_COMMITTED;
    } catch (NoSuchMethodError e) {
      return false; // an old Hibernate, which must still work at the default level
    } catch (SQLException e) {
      throw new HibernateException("cannot read the connection's isolation level", e);
    }
  }

  private static HibernateException refusal(Dialect dialect, Throwable cause) {
    return new HibernateException(
        dialect.getClass().getName()
            + " drops FOR UPDATE, which loses updates at READ COMMITTED; use Hibernate 7.4 with"
            + " rqlited.jdbc.hibernate.RqlitedDialect or a subclass of it, or remove the option"
            + " isolation_level=read_committed",
        cause);
  }
}
