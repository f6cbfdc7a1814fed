// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
import java.sql.Wrapper;
import rqlited.jdbc.client.Errors;

/** A JDBC object that wraps nothing but itself. */
public abstract class SelfWrapper implements Wrapper {
  SelfWrapper() {}

  @Override
  public <T> T unwrap(Class<T> type) throws SQLException {
    if (!isWrapperFor(type)) {
      throw Errors.misuse("not a wrapper for " + type.getName());
    }
    return type.cast(this);
  }

  @Override
  public boolean isWrapperFor(Class<?> type) {
    return type.isInstance(this);
  }
}
