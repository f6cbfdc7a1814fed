// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.Reader;
import java.io.StringReader;
import java.lang.ref.Reference;
import java.math.BigDecimal;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.DateTimeException;
import java.time.LocalDateTime;
import java.time.ZonedDateTime;
import java.util.Calendar;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Function;
import javax.sql.rowset.serial.SerialBlob;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Rows;
import rqlited.jdbc.client.Sql;
import rqlited.v1.Column;

/** As in sqlite-jdbc, the first row can be read before next(), and a missing row reads as NULL. */
public final class RqlitedResultSet extends AbstractResultSet {
  /** Comparing this many labels costs less than indexing them. */
  private static final int SCANNED_LABELS = 24;

  private final RqlitedConnection connection;
  private final RqlitedStatement statement;
  private final Rows rows;
  private final List<Column> columns;
  private final ResultSetMetaData metaData;
  private Map<String, Integer> labels;
  private Object[] row; // null after the last
  private long position;
  private boolean wasNull;
  private int fetchSize;
  private boolean closed;

  RqlitedResultSet(RqlitedConnection connection, RqlitedStatement statement, Sql source, Rows rows)
      throws SQLException {
    this.connection = connection;
    this.statement = statement;
    this.rows = rows;
    columns = rows.columns();
    metaData = new RqlitedResultSetMetaData(connection.session, source, columns, () -> row);
    fetchSize = statement.getFetchSize();
    row = rows.next();
  }

  @Override
  public boolean next() throws SQLException {
    connection.session.checkOpen();
    if (row != null && position > 0) {
      row = rows.next();
      Reference.reachabilityFence(this); // the rows are closed once this is unreachable
    }
    if (row != null) {
      position++;
    }
    return row != null;
  }

  @Override
  public void close() {
    if (!closed) {
      closed = true;
      row = null;
      rows.close();
      statement.onClosed(this);
    }
  }

  @Override
  public boolean isClosed() {
    return closed || connection.isClosed();
  }

  @Override
  public int findColumn(String label) throws SQLException {
    for (int i = 0; labels == null && i < Math.min(columns.size(), SCANNED_LABELS); i++) {
      if (columns.get(i).getName().equalsIgnoreCase(label)) {
        return i + 1;
      }
    }
    if (labels == null) {
      labels = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
      for (int i = 0; i < columns.size(); i++) {
        labels.putIfAbsent(columns.get(i).getName(), i + 1);
      }
    }
    Integer index = label == null ? null : labels.get(label);
    if (index == null) {
      throw new SQLException("no such column: '" + label + "'", "42703");
    }
    return index;
  }

  @Override
  public ResultSetMetaData getMetaData() {
    return metaData;
  }

  @Override
  public Statement getStatement() {
    return statement;
  }

  @Override
  public boolean wasNull() {
    return wasNull;
  }

  @Override
  public int getRow() {
    return RqlitedStatement.narrow(position);
  }

  @Override
  public boolean isBeforeFirst() {
    return row != null && position == 0;
  }

  @Override
  public boolean isFirst() {
    return getRow() == 1;
  }

  @Override
  public boolean isAfterLast() {
    return row == null && position > 0;
  }

  @Override
  public int getFetchSize() {
    return fetchSize;
  }

  @Override
  public void setFetchSize(int size) throws SQLException {
    Errors.checkNotNegative("the fetch size", size);
    fetchSize = size;
  }

  @Override
  public String getString(int index) throws SQLException {
    return Values.toText(value(index));
  }

  @Override
  public String getNString(int index) throws SQLException {
    return getString(index);
  }

  @Override
  public boolean getBoolean(int index) throws SQLException {
    return getInt(index) != 0;
  }

  @Override
  public byte getByte(int index) throws SQLException {
    return (byte) getLong(index);
  }

  @Override
  public short getShort(int index) throws SQLException {
    return (short) getLong(index);
  }

  @Override
  public int getInt(int index) throws SQLException {
    return (int) getLong(index);
  }

  @Override
  public long getLong(int index) throws SQLException {
    return Values.toLong(value(index));
  }

  @Override
  public float getFloat(int index) throws SQLException {
    return (float) getDouble(index);
  }

  @Override
  public double getDouble(int index) throws SQLException {
    return Values.toDouble(value(index));
  }

  @Override
  public BigDecimal getBigDecimal(int index) throws SQLException {
    return Values.toDecimal(value(index));
  }

  @Override
  public byte[] getBytes(int index) throws SQLException {
    return Values.toBytes(value(index));
  }

  @Override
  public Date getDate(int index) throws SQLException {
    return getDate(index, null);
  }

  @Override
  public Date getDate(int index, Calendar calendar) throws SQLException {
    return map(connection.dates.decode(value(index), calendar), time -> new Date(time.getTime()));
  }

  @Override
  public Time getTime(int index) throws SQLException {
    return getTime(index, null);
  }

  @Override
  public Time getTime(int index, Calendar calendar) throws SQLException {
    return map(connection.dates.decode(value(index), calendar), time -> new Time(time.getTime()));
  }

  @Override
  public Timestamp getTimestamp(int index) throws SQLException {
    return getTimestamp(index, null);
  }

  @Override
  public Timestamp getTimestamp(int index, Calendar calendar) throws SQLException {
    // Only this getter of sqlite-jdbc ignores the calendar for a Julian day.
    return connection.dates.decode(value(index), value(index) instanceof Double ? null : calendar);
  }

  @Override
  public InputStream getBinaryStream(int index) throws SQLException {
    return map(getBytes(index), ByteArrayInputStream::new);
  }

  @Override
  public InputStream getAsciiStream(int index) throws SQLException {
    return map(getString(index), text -> new ByteArrayInputStream(text.getBytes(US_ASCII)));
  }

  @Override
  public Reader getCharacterStream(int index) throws SQLException {
    return map(getString(index), StringReader::new);
  }

  @Override
  public Reader getNCharacterStream(int index) throws SQLException {
    return getCharacterStream(index);
  }

  @Override
  public Blob getBlob(int index) throws SQLException {
    return value(index) == null ? null : new SerialBlob(getBytes(index));
  }

  @Override
  public Clob getClob(int index) throws SQLException {
    return value(index) == null ? null : new TextClob(getString(index));
  }

  @Override
  public Object getObject(int index) throws SQLException {
    return Values.toObject(value(index));
  }

  @Override
  public Object getObject(int index, Map<String, Class<?>> types) throws SQLException {
    connection.setTypeMap(types);
    return getObject(index);
  }

  @Override
  public <T> T getObject(int index, Class<T> type) throws SQLException {
    if (type == null) {
      throw Errors.misuse("the type is null");
    }
    try {
      return value(index) == null ? null : type.cast(convert(index, type));
    } catch (DateTimeException | IllegalArgumentException e) {
      throw Errors.conversion(type.getName(), e);
    }
  }

  private Object convert(int index, Class<?> type) throws SQLException {
    Object value = value(index);
    Dates dates = connection.dates;
    return switch (type.getTypeName()) {
      case "java.lang.Object" -> getObject(index);
      case "java.lang.String" -> getString(index);
      case "java.lang.Boolean" -> getBoolean(index);
      case "java.lang.Byte" -> (byte) number(value).longValue();
      case "java.lang.Short" -> (short) number(value).longValue();
      case "java.lang.Integer" -> (int) number(value).longValue();
      case "java.lang.Long" -> number(value).longValue();
      case "java.lang.Float" -> (float) number(value).doubleValue();
      case "java.lang.Double" -> number(value).doubleValue();
      case "java.math.BigDecimal" -> getBigDecimal(index);
      case "byte[]" -> getBytes(index);
      case "java.sql.Date" -> getDate(index);
      case "java.sql.Time" -> getTime(index);
      case "java.sql.Timestamp" -> getTimestamp(index);
      case "java.time.LocalDateTime" -> dates.decodeLocal(value);
      case "java.time.LocalDate" -> map(dates.decodeLocal(value), LocalDateTime::toLocalDate);
      case "java.time.LocalTime" -> map(dates.decodeLocal(value), LocalDateTime::toLocalTime);
      case "java.time.ZonedDateTime" -> dates.decodeZoned(value);
      case "java.time.OffsetDateTime" ->
          map(dates.decodeZoned(value), ZonedDateTime::toOffsetDateTime);
      case "java.time.Instant" -> map(dates.decodeZoned(value), ZonedDateTime::toInstant);
      case "java.util.UUID" -> UUID.fromString(getString(index));
      default -> throw Errors.unsupported("reading a value as " + type.getName());
    };
  }

  private static Number number(Object value) throws SQLException {
    if (value instanceof Number number) {
      return number;
    }
    throw Errors.conversion("a number", null);
  }

  private static <A, B> B map(A value, Function<A, B> function) {
    return value == null ? null : function.apply(value);
  }

  private Object value(int index) throws SQLException {
    checkOpen();
    int column = Errors.checkIndex("column", index, columns.size());
    wasNull = row == null || row[column] == null;
    return wasNull ? null : row[column];
  }

  private void checkOpen() throws SQLException {
    connection.session.checkOpen();
    if (closed) {
      throw Errors.misuse("the result set is closed");
    }
  }
}
