// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.text.NumberFormat;
import java.text.ParsePosition;
import java.text.SimpleDateFormat;
import java.util.Calendar;
import java.util.Date;
import java.util.GregorianCalendar;
import java.util.Locale;
import java.util.TimeZone;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A date_string_format. It writes sqlite-jdbc's text: Gregorian years, ASCII digits, and a colon in
 * the offset of ZZ.
 *
 * <p>Like sqlite-jdbc, it reads years in the calendar of the JVM's locale. If that is not
 * Gregorian, only ISO 8601 text reads back unchanged, so all other text is localized.
 */
final class DatePattern {
  private static final Pattern FIELD = Pattern.compile("'[^']*'|y+|Y+|Z+");
  private static final int LAST_ISO_YEAR = 9999;

  private final String pattern;
  private final boolean custom;

  /** Throws IllegalArgumentException for an invalid pattern. */
  DatePattern(String pattern, boolean custom) {
    this.pattern = pattern;
    this.custom = custom;
    if (custom) {
      localized(TimeZone.getDefault());
    }
  }

  static boolean localeIsGregorian() {
    return Calendar.getInstance().getCalendarType().equals("gregory");
  }

  String format(Date date, TimeZone zone) {
    boolean iso = !custom && gregorianYear(date, zone) <= LAST_ISO_YEAR;
    return iso || localeIsGregorian()
        ? portable(zone, zone.getOffset(date.getTime()) == 0).format(date)
        : localized(zone).format(date);
  }

  /** Returns null if the text does not match. */
  Date parse(String text, TimeZone zone) {
    Date date = localized(zone).parse(text, new ParsePosition(0));
    return date != null ? date : portable(zone, false).parse(text, new ParsePosition(0));
  }

  private static int gregorianYear(Date date, TimeZone zone) {
    Calendar fields = new GregorianCalendar(zone);
    fields.setTime(date);
    return fields.get(Calendar.YEAR);
  }

  private SimpleDateFormat localized(TimeZone zone) {
    SimpleDateFormat format = new SimpleDateFormat(pattern);
    format.setTimeZone(zone);
    return format;
  }

  private SimpleDateFormat portable(TimeZone zone, boolean zeroOffset) {
    SimpleDateFormat format =
        new SimpleDateFormat(
            FIELD
                .matcher(pattern)
                .replaceAll(
                    field -> Matcher.quoteReplacement(translate(field.group(), zone, zeroOffset))));
    NumberFormat digits = NumberFormat.getIntegerInstance(Locale.ROOT);
    digits.setGroupingUsed(false);
    format.setNumberFormat(digits);
    format.setCalendar(new GregorianCalendar(zone));
    return format;
  }

  /** Returns SimpleDateFormat's spelling of a field. Its XXX prints every zero offset as Z. */
  private static String translate(String field, TimeZone zone, boolean zeroOffset) {
    if (field.startsWith("ZZ")) {
      return zeroOffset && !(field.equals("ZZ") && zone.getID().equals("UTC")) ? "+00:00" : "XXX";
    }
    return field.equals("y") || field.equals("yyy") ? "yyyy" : field;
  }
}
