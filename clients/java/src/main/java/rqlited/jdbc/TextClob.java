// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.sql.SQLException;
import javax.sql.rowset.serial.SerialClob;
import javax.sql.rowset.serial.SerialException;

/** A copy of a text value. Unlike SerialClob, it allows reads that reach beyond its end. */
final class TextClob extends SerialClob {
  private static final long serialVersionUID = 1;

  TextClob(String text) throws SQLException {
    super(text.toCharArray());
  }

  @Override
  public String getSubString(long position, int length) throws SerialException {
    long rest = length() - position + 1;
    return rest == 0 ? "" : super.getSubString(position, (int) Math.min(length, rest));
  }

  @Override
  public InputStream getAsciiStream() throws SerialException {
    return new ByteArrayInputStream(getSubString(1, Integer.MAX_VALUE).getBytes(US_ASCII));
  }
}
