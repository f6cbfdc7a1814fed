// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import com.google.protobuf.ByteString;
import java.sql.JDBCType;
import java.sql.ParameterMetaData;
import java.sql.SQLException;
import java.sql.Types;
import rqlited.jdbc.client.Errors;

/** SQLite's parameters have no types, so this describes the values that are bound. */
public final class RqlitedParameterMetaData extends SelfWrapper implements ParameterMetaData {
  private final Object[] values;

  RqlitedParameterMetaData(Object[] values) {
    this.values = values;
  }

  @Override
  public int getParameterCount() {
    return values.length;
  }

  @Override
  public int getParameterType(int index) throws SQLException {
    Object value = values[Errors.checkIndex("parameter", index, values.length)];
    return switch (value) {
      case null -> Types.NULL;
      case Double _ -> Types.REAL;
      case ByteString _ -> Types.BLOB;
      default -> ColumnType.ofValue(value);
    };
  }

  @Override
  public String getParameterTypeName(int index) throws SQLException {
    return JDBCType.valueOf(getParameterType(index)).getName();
  }

  @Override
  public String getParameterClassName(int index) {
    return Object.class.getName();
  }

  @Override
  public int isNullable(int index) {
    return parameterNullable;
  }

  @Override
  public boolean isSigned(int index) {
    return true;
  }

  @Override
  public int getPrecision(int index) {
    return 0;
  }

  @Override
  public int getScale(int index) {
    return 0;
  }

  @Override
  public int getParameterMode(int index) {
    return parameterModeIn;
  }
}
