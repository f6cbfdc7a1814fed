// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.net.URL;
import java.sql.Array;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.ParameterMetaData;
import java.sql.PreparedStatement;
import java.sql.Ref;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.RowId;
import java.sql.SQLException;
import java.sql.SQLType;
import java.sql.SQLXML;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.Arrays;
import java.util.Calendar;
import java.util.Objects;
import rqlited.jdbc.client.Command;
import rqlited.jdbc.client.Errors;

/**
 * Preparing needs no request: each execution sends the SQL, and the server caches it by its text.
 */
public final class RqlitedPreparedStatement extends RqlitedStatement implements PreparedStatement {
  private static final long TO_END = Long.MAX_VALUE;

  private final Command command;

  RqlitedPreparedStatement(RqlitedConnection connection, Command command) {
    super(connection);
    this.command = command;
  }

  @Override
  Command commandOf(String sql) throws SQLException {
    throw Errors.misuse("a PreparedStatement cannot run other SQL");
  }

  @Override
  public boolean execute() throws SQLException {
    return execute(command);
  }

  @Override
  public ResultSet executeQuery() throws SQLException {
    return query(command);
  }

  @Override
  public int executeUpdate() throws SQLException {
    return narrow(executeLargeUpdate());
  }

  @Override
  public long executeLargeUpdate() throws SQLException {
    if (command.sql().isQuery()) {
      throw Errors.misuse("the statement is a query; use executeQuery()");
    }
    return update(command, false);
  }

  @Override
  public void addBatch() throws SQLException {
    checkOpen();
    batch.add(new Command(command.sql(), command.values().clone()));
  }

  /** As in sqlite-jdbc, a parameter that is not set again after a batch is NULL. */
  @Override
  public void clearBatch() {
    super.clearBatch();
    clearParameters();
  }

  @Override
  public void clearParameters() {
    Arrays.fill(command.values(), null);
  }

  @Override
  public ResultSetMetaData getMetaData() throws SQLException {
    checkOpen();
    return result != null && !result.isClosed()
        ? result.getMetaData()
        : new RqlitedResultSetMetaData(
            connection.session, command.sql(), connection.session.describe(command), () -> null);
  }

  @Override
  public ParameterMetaData getParameterMetaData() throws SQLException {
    checkOpen();
    return new RqlitedParameterMetaData(command.values());
  }

  private void bind(int index, Object value) throws SQLException {
    checkOpen();
    command.values()[Errors.checkIndex("parameter", index, command.values().length)] = value;
  }

  /** Stores what sqlite-jdbc stores. That includes text for a Byte and for java.time values. */
  @Override
  public void setObject(int index, Object value) throws SQLException {
    switch (value) {
      case null -> bind(index, null);
      case Long _, Double _ -> bind(index, value);
      case Integer _, Short _ -> bind(index, ((Number) value).longValue());
      case Float real -> setFloat(index, real);
      case Boolean flag -> setBoolean(index, flag);
      case byte[] bytes -> setBytes(index, bytes);
      case java.util.Date date -> bind(index, connection.dates.encode(date, null));
      case Blob blob -> setBlob(index, blob);
      case Clob clob -> setClob(index, clob);
      case InputStream in -> setBinaryStream(index, in);
      case Reader in -> setCharacterStream(index, in);
      default -> bind(index, value.toString());
    }
  }

  @Override
  public void setNull(int index, int type) throws SQLException {
    bind(index, null);
  }

  @Override
  public void setNull(int index, int type, String typeName) throws SQLException {
    bind(index, null);
  }

  @Override
  public void setBinaryStream(int index, InputStream in, long length) throws SQLException {
    setBytes(index, in == null ? null : read(in, length));
  }

  @Override
  public void setAsciiStream(int index, InputStream in, long length) throws SQLException {
    bind(index, in == null ? null : new String(read(in, length), UTF_8));
  }

  @Override
  public void setCharacterStream(int index, Reader in, long length) throws SQLException {
    bind(index, in == null ? null : read(in, length));
  }

  @Override
  public void setBoolean(int index, boolean value) throws SQLException {
    bind(index, value ? 1L : 0L);
  }

  @Override
  public void setByte(int index, byte value) throws SQLException {
    bind(index, (long) value);
  }

  @Override
  public void setShort(int index, short value) throws SQLException {
    bind(index, (long) value);
  }

  @Override
  public void setInt(int index, int value) throws SQLException {
    bind(index, (long) value);
  }

  @Override
  public void setLong(int index, long value) throws SQLException {
    bind(index, value);
  }

  @Override
  public void setFloat(int index, float value) throws SQLException {
    bind(index, (double) value);
  }

  @Override
  public void setDouble(int index, double value) throws SQLException {
    bind(index, value);
  }

  @Override
  public void setBigDecimal(int index, BigDecimal value) throws SQLException {
    bind(index, Objects.toString(value, null));
  }

  @Override
  public void setString(int index, String value) throws SQLException {
    bind(index, value);
  }

  @Override
  public void setBytes(int index, byte[] value) throws SQLException {
    bind(index, value == null ? null : ByteString.copyFrom(value));
  }

  @Override
  public void setDate(int index, Date value) throws SQLException {
    setDate(index, value, null);
  }

  @Override
  public void setTime(int index, Time value) throws SQLException {
    setTime(index, value, null);
  }

  @Override
  public void setTimestamp(int index, Timestamp value) throws SQLException {
    setTimestamp(index, value, null);
  }

  @Override
  public void setAsciiStream(int index, InputStream value, int length) throws SQLException {
    setAsciiStream(index, value, (long) length);
  }

  @Deprecated
  @Override
  public void setUnicodeStream(int index, InputStream value, int length) throws SQLException {
    setAsciiStream(index, value, (long) length);
  }

  @Override
  public void setBinaryStream(int index, InputStream value, int length) throws SQLException {
    setBinaryStream(index, value, (long) length);
  }

  @Override
  public void setObject(int index, Object value, int type) throws SQLException {
    setObject(index, value);
  }

  @Override
  public void setCharacterStream(int index, Reader value, int length) throws SQLException {
    setCharacterStream(index, value, (long) length);
  }

  @Override
  public void setBlob(int index, Blob value) throws SQLException {
    setBinaryStream(index, value == null ? null : value.getBinaryStream());
  }

  @Override
  public void setClob(int index, Clob value) throws SQLException {
    setCharacterStream(index, value == null ? null : value.getCharacterStream());
  }

  @Override
  public void setDate(int index, Date value, Calendar calendar) throws SQLException {
    bind(index, connection.dates.encode(value, calendar));
  }

  @Override
  public void setTime(int index, Time value, Calendar calendar) throws SQLException {
    bind(index, connection.dates.encode(value, calendar));
  }

  @Override
  public void setTimestamp(int index, Timestamp value, Calendar calendar) throws SQLException {
    bind(index, connection.dates.encode(value, calendar));
  }

  @Override
  public void setNString(int index, String value) throws SQLException {
    bind(index, value);
  }

  @Override
  public void setNCharacterStream(int index, Reader value, long length) throws SQLException {
    setCharacterStream(index, value, length);
  }

  @Override
  public void setNClob(int index, NClob value) throws SQLException {
    setCharacterStream(index, value == null ? null : value.getCharacterStream());
  }

  @Override
  public void setClob(int index, Reader value, long length) throws SQLException {
    setCharacterStream(index, value, length);
  }

  @Override
  public void setBlob(int index, InputStream value, long length) throws SQLException {
    setBinaryStream(index, value, length);
  }

  @Override
  public void setNClob(int index, Reader value, long length) throws SQLException {
    setCharacterStream(index, value, length);
  }

  @Override
  public void setObject(int index, Object value, int type, int scale) throws SQLException {
    setObject(index, value);
  }

  @Override
  public void setAsciiStream(int index, InputStream value) throws SQLException {
    setAsciiStream(index, value, TO_END);
  }

  @Override
  public void setBinaryStream(int index, InputStream value) throws SQLException {
    setBinaryStream(index, value, TO_END);
  }

  @Override
  public void setCharacterStream(int index, Reader value) throws SQLException {
    setCharacterStream(index, value, TO_END);
  }

  @Override
  public void setNCharacterStream(int index, Reader value) throws SQLException {
    setCharacterStream(index, value, TO_END);
  }

  @Override
  public void setClob(int index, Reader value) throws SQLException {
    setCharacterStream(index, value, TO_END);
  }

  @Override
  public void setBlob(int index, InputStream value) throws SQLException {
    setBinaryStream(index, value, TO_END);
  }

  @Override
  public void setNClob(int index, Reader value) throws SQLException {
    setCharacterStream(index, value, TO_END);
  }

  @Override
  public void setObject(int index, Object value, SQLType type) throws SQLException {
    setObject(index, value);
  }

  @Override
  public void setObject(int index, Object value, SQLType type, int scale) throws SQLException {
    setObject(index, value);
  }

  @Override
  public void setRef(int index, Ref value) throws SQLException {
    throw Errors.unsupported("setRef()");
  }

  @Override
  public void setArray(int index, Array value) throws SQLException {
    throw Errors.unsupported("setArray()");
  }

  @Override
  public void setURL(int index, URL value) throws SQLException {
    throw Errors.unsupported("setURL()");
  }

  @Override
  public void setRowId(int index, RowId value) throws SQLException {
    throw Errors.unsupported("setRowId()");
  }

  @Override
  public void setSQLXML(int index, SQLXML value) throws SQLException {
    throw Errors.unsupported("setSQLXML()");
  }

  private static byte[] read(InputStream in, long length) throws SQLException {
    Errors.checkNotNegative("the length", length);
    try {
      byte[] bytes = in.readNBytes(narrow(length));
      if (length != TO_END && bytes.length < length) {
        throw new EOFException("the stream has only " + bytes.length + " of " + length + " bytes");
      }
      return bytes;
    } catch (IOException e) {
      throw Errors.conversion("bytes", e);
    }
  }

  private static String read(Reader in, long length) throws SQLException {
    Errors.checkNotNegative("the length", length);
    StringBuilder text = new StringBuilder();
    char[] chunk = new char[4096];
    try {
      for (int n;
          (n = in.read(chunk, 0, (int) Math.min(chunk.length, length - text.length()))) > 0; ) {
        text.append(chunk, 0, n);
      }
      return text.toString();
    } catch (IOException e) {
      throw Errors.conversion("text", e);
    }
  }
}
