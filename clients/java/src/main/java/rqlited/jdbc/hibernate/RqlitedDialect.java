// SPDX-License-Identifier: MIT
package rqlited.jdbc.hibernate;

import org.hibernate.LockOptions;
import org.hibernate.Locking;
import org.hibernate.community.dialect.SQLiteDialect;
import org.hibernate.community.dialect.SQLiteSqlAstTranslator;
import org.hibernate.dialect.RowLockStrategy;
import org.hibernate.dialect.lock.internal.LockingSupportSimple;
import org.hibernate.dialect.lock.spi.LockingSupport;
import org.hibernate.engine.jdbc.dialect.spi.DialectResolutionInfo;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.sql.ast.SqlAstTranslator;
import org.hibernate.sql.ast.SqlAstTranslatorFactory;
import org.hibernate.sql.ast.internal.NonLockingClauseStrategy;
import org.hibernate.sql.ast.internal.PessimisticLockKind;
import org.hibernate.sql.ast.spi.LockingClauseStrategy;
import org.hibernate.sql.ast.spi.StandardSqlAstTranslatorFactory;
import org.hibernate.sql.ast.tree.Statement;
import org.hibernate.sql.ast.tree.select.QuerySpec;
import org.hibernate.sql.exec.spi.JdbcOperation;

/** Hibernate's SQLite dialect, except that pessimistic lock modes emit FOR UPDATE. */
@SuppressWarnings({"deprecation", "removal"}) // the methods that it overrides take LockOptions
public class RqlitedDialect extends SQLiteDialect {
  public RqlitedDialect(DialectResolutionInfo info) {
    super(info);
  }

  @Override
  public LockingSupport getLockingSupport() {
    return LockingSupportSimple.STANDARD_SUPPORT;
  }

  @Override
  public LockingClauseStrategy getLockingClauseStrategy(QuerySpec query, LockOptions options) {
    return options == null || !options.getLockMode().isPessimistic()
        ? NonLockingClauseStrategy.NON_CLAUSE_STRATEGY
        : buildLockingClauseStrategy(
            PessimisticLockKind.UPDATE,
            RowLockStrategy.NONE,
            options,
            query.getRootPathsForLocking());
  }

  @Override
  public String getForUpdateString() {
    return " for update";
  }

  @Override
  public String getForUpdateNowaitString() {
    return " for update nowait";
  }

  @Override
  public String getForUpdateSkipLockedString() {
    return " for update skip locked";
  }

  @Override
  public SqlAstTranslatorFactory getSqlAstTranslatorFactory() {
    return new StandardSqlAstTranslatorFactory() {
      @Override
      protected <T extends JdbcOperation> SqlAstTranslator<T> buildTranslator(
          SessionFactoryImplementor factory, Statement statement) {
        return new SQLiteSqlAstTranslator<>(factory, statement) {
          @Override
          protected LockStrategy determineLockingStrategy(
              QuerySpec query, Locking.FollowOn followOn) {
            return LockStrategy.CLAUSE;
          }
        };
      }
    };
  }
}
