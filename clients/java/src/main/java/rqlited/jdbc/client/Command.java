// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.Arrays;

/** SQL with one value for each parameter: null, Long, Double, String or ByteString. */
public record Command(Sql sql, Object[] values) {
  static final Command PING = of("SELECT 1 FROM sqlite_schema LIMIT 0");

  /** Parameters without a value are NULL. */
  public static Command of(String text, Object... values) {
    Sql sql = new Sql(text);
    return new Command(sql, Arrays.copyOf(values, sql.parameterCount()));
  }
}
