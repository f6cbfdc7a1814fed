// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import com.google.protobuf.ByteString;
import java.util.Arrays;
import rqlited.v1.Value;

/** SQL with one value for each parameter: null, Long, Double, String or ByteString. */
public record Command(Sql sql, Object[] values) {
  static final Command PING = of("SELECT 1 FROM sqlite_schema LIMIT 0");

  /** Parameters without a value are NULL. */
  public static Command of(String text, Object... values) {
    Sql sql = new Sql(text);
    return new Command(sql, Arrays.copyOf(values, sql.parameterCount()));
  }

  /** Omits the text if it is that of the request's previous statement. */
  rqlited.v1.Statement encode(Sql previous) {
    var statement = rqlited.v1.Statement.newBuilder();
    if (sql != previous || values.length == 0) {
      statement.setSql(sql.text.isEmpty() ? " " : sql.text);
    }
    for (Object value : values) {
      Value.Builder encoded = Value.newBuilder();
      if (value instanceof Long integer) {
        encoded.setInteger(integer);
      } else if (value instanceof Double real) {
        encoded.setReal(real);
      } else if (value instanceof String text) {
        encoded.setText(text);
      } else if (value != null) {
        encoded.setBlob((ByteString) value);
      }
      statement.addParameters(encoded);
    }
    return statement.build();
  }
}
