// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import java.sql.SQLException;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Rows;

/** Converts a stored value to what a getter returns, with the results of sqlite3_column_*(). */
final class Values {
  private static final Pattern INTEGER = Pattern.compile("\\s*([+-]?\\d+)");
  private static final Pattern REAL =
      Pattern.compile("\\s*[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?");
  private static final MathContext SHORT_DIGITS = new MathContext(14);
  private static final MathContext REAL_DIGITS = new MathContext(17);

  private Values() {}

  static Object toObject(Object value) {
    if (value instanceof Long integer && integer == integer.intValue()) {
      return integer.intValue();
    }
    return value instanceof Rows.RawText ? value.toString() : value;
  }

  static String toText(Object value) {
    if (value instanceof byte[] bytes) {
      return new String(bytes, UTF_8);
    }
    return value instanceof Double real ? format(real) : Objects.toString(value, null);
  }

  static byte[] toBytes(Object value) {
    if (value == null || value instanceof byte[]) {
      return (byte[]) value;
    }
    return value instanceof Rows.RawText raw ? raw.bytes() : toText(value).getBytes(UTF_8);
  }

  static long toLong(Object value) {
    if (value instanceof Number number) {
      return number.longValue();
    }
    Matcher digits = INTEGER.matcher(value == null ? "" : toText(value));
    try {
      return digits.lookingAt() ? Long.parseLong(digits.group(1)) : 0;
    } catch (NumberFormatException e) {
      return digits.group(1).startsWith("-") ? Long.MIN_VALUE : Long.MAX_VALUE;
    }
  }

  static double toDouble(Object value) {
    if (value instanceof Number number) {
      return number.doubleValue();
    }
    Matcher digits = REAL.matcher(value == null ? "" : toText(value));
    return digits.lookingAt() ? Double.parseDouble(digits.group()) : 0;
  }

  static BigDecimal toDecimal(Object value) throws SQLException {
    try {
      return value == null ? null : new BigDecimal(toText(value));
    } catch (NumberFormatException e) {
      throw Errors.conversion("BigDecimal", e);
    }
  }

  private static String format(double real) {
    if (Double.isInfinite(real)) {
      return real > 0 ? "Inf" : "-Inf";
    }
    if (real == 0) {
      return "0.0";
    }
    // SQLite first rounds to 18 or 19 digits, as it estimates the magnitude from the power of two.
    double powerOfTwo =
        Math.abs(real) < Double.MIN_NORMAL
            ? Double.longBitsToDouble(Long.highestOneBit(Double.doubleToLongBits(Math.abs(real))))
            : Math.scalb(1.0, Math.getExponent(real));
    int scale = REAL_DIGITS.getPrecision() - (int) Math.floor(Math.log10(powerOfTwo));
    BigDecimal exact = new BigDecimal(real).setScale(scale, RoundingMode.HALF_UP);
    // 17 digits, unless they end in a run of nines or zeros that the value does not need.
    BigDecimal shorter = exact.round(SHORT_DIGITS).stripTrailingZeros();
    boolean hasRun =
        shorter.precision() < SHORT_DIGITS.getPrecision()
            || shorter.abs().compareTo(exact.abs()) > 0;
    BigDecimal rounded =
        hasRun && shorter.doubleValue() == real
            ? shorter
            : exact.round(REAL_DIGITS).stripTrailingZeros();
    int exponent = rounded.precision() - rounded.scale() - 1;
    boolean plain = exponent >= -4 && exponent < REAL_DIGITS.getPrecision();
    String digits = (plain ? rounded : rounded.scaleByPowerOfTen(-exponent)).toPlainString();
    return digits
        + (digits.contains(".") ? "" : ".0")
        + (plain ? "" : String.format(Locale.ROOT, "e%+03d", exponent));
  }
}
