// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.sql.SQLException;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import rqlited.v1.Column;

/** A forward-only source of rows. A value is null, Long, Double, String, RawText or byte[]. */
public interface Rows extends AutoCloseable {
  /** TEXT that is not valid UTF-8. */
  record RawText(byte[] bytes) {

    @Override
    public String toString() {
      return new String(bytes, UTF_8);
    }
  }

  List<Column> columns();

  /** Returns null after the last row. */
  Object[] next() throws SQLException;

  @Override
  default void close() {}

  /** Returns rows that the driver has computed. Spaces separate the column names. */
  static Rows of(String names, List<Object[]> rows) {
    List<Column> columns =
        Arrays.stream(names.split(" "))
            .map(name -> Column.newBuilder().setName(name).build())
            .toList();
    return of(columns, rows);
  }

  static Rows of(List<Column> columns, List<Object[]> rows) {
    Iterator<Object[]> rest = rows.iterator();
    return new Rows() {

      @Override
      public List<Column> columns() {
        return columns;
      }

      @Override
      public Object[] next() {
        return rest.hasNext()
            ? Arrays.stream(Arrays.copyOf(rest.next(), columns.size()))
                .map(value -> value instanceof Integer small ? (Object) small.longValue() : value)
                .toArray()
            : null;
      }
    };
  }
}
