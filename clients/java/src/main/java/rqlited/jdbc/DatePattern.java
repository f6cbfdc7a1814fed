// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.text.NumberFormat;
import java.text.ParsePosition;
import java.text.SimpleDateFormat;
import java.util.Date;
import java.util.GregorianCalendar;
import java.util.Locale;
import java.util.TimeZone;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A date_string_format. It writes sqlite-jdbc's text: Gregorian years, ASCII digits, and a colon in
 * the offset of ZZ. It also reads Gregorian years, whatever the calendar of the JVM's locale.
 */
final class DatePattern {
  private static final Pattern FIELD = Pattern.compile("'[^']*'|y+|Y+|Z+");

  private final String pattern;

  /** Throws IllegalArgumentException for an invalid pattern. */
  DatePattern(String pattern) {
    this.pattern = pattern;
    gregorian(pattern, TimeZone.getDefault());
  }

  String format(Date date, TimeZone zone) {
    return gregorian(translated(zone, zone.getOffset(date.getTime()) == 0), zone).format(date);
  }

  /** Returns null if the text does not match. An offset may have a colon or not. */
  Date parse(String text, TimeZone zone) {
    Date date = gregorian(pattern, zone).parse(text, new ParsePosition(0));
    return date != null
        ? date
        : gregorian(translated(zone, false), zone).parse(text, new ParsePosition(0));
  }

  private static SimpleDateFormat gregorian(String pattern, TimeZone zone) {
    SimpleDateFormat format = new SimpleDateFormat(pattern);
    NumberFormat digits = NumberFormat.getIntegerInstance(Locale.ROOT);
    digits.setGroupingUsed(false);
    format.setNumberFormat(digits);
    format.setCalendar(new GregorianCalendar(zone));
    format.set2DigitYearStart(format.get2DigitYearStart()); // its century was the other calendar's
    return format;
  }

  private String translated(TimeZone zone, boolean zeroOffset) {
    return FIELD
        .matcher(pattern)
        .replaceAll(field -> Matcher.quoteReplacement(translate(field.group(), zone, zeroOffset)));
  }

  /** Returns SimpleDateFormat's spelling of a field. Its XXX prints every zero offset as Z. */
  private static String translate(String field, TimeZone zone, boolean zeroOffset) {
    if (field.startsWith("ZZ")) {
      return zeroOffset && !(field.equals("ZZ") && zone.getID().equals("UTC")) ? "+00:00" : "XXX";
    }
    return field.equals("y") || field.equals("yyy") ? "yyyy" : field;
  }
}
