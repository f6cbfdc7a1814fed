// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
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
import rqlited.jdbc.client.Errors;

/**
 * A date_string_format. It writes sqlite-jdbc's text: Gregorian years, ASCII digits, and a colon in
 * the offset of ZZ.
 *
 * <p>It also reads localized text, which has the calendar and digits of the JVM's locale, because
 * version 1.5 stored that. The year shows which calendar a text uses. Where it cannot, dates are
 * still written as localized text, so that they read back unchanged.
 */
final class DatePattern {
  private static final Pattern FIELD = Pattern.compile("'[^']*'|y+|Y+|Z+");
  // Programs use the years 1, 1753 and 9999 for the beginning and the end of time.
  private static final int BUDDHIST_YEAR_1 = 544;
  private static final int BUDDHIST_YEAR_1753 = 2296;
  private static final int IMPERIAL_YEAR_9999 = 7981;
  private static final int END_OF_TIME_YEAR = 9999;

  private final String pattern;
  private final boolean custom;
  private final boolean twoDigitYear;

  /** Throws IllegalArgumentException for an invalid pattern. */
  DatePattern(String pattern, boolean custom) {
    this.pattern = pattern;
    this.custom = custom;
    twoDigitYear =
        FIELD.matcher(pattern).results().anyMatch(field -> field.group().equalsIgnoreCase("yy"));
    if (custom) {
      localized(TimeZone.getDefault());
    }
  }

  String format(Date date, TimeZone zone) throws SQLException {
    // The default pattern is read as ISO 8601, whatever the year.
    if (!custom || !readsAsLocalYear(gregorianYear(date, zone))) {
      return portableText(date, zone);
    }
    SimpleDateFormat local = localized(zone);
    String text = local.format(date);
    if (!readsAsLocalYear(local.getCalendar().get(Calendar.YEAR))) {
      throw Errors.conversion(
          "date_string_format: in this locale, it would read back as another year", null);
    }
    return text;
  }

  /** Returns null if the text does not match. */
  Date parse(String text, TimeZone zone) {
    Date local = localized(zone).parse(text, new ParsePosition(0));
    if (local != null && calendarType().equals("gregory")) {
      return local;
    }
    Date date = portable(zone, false).parse(text, new ParsePosition(0));
    return date == null || (local != null && isLocalized(text, date, zone)) ? local : date;
  }

  /** The date is the text's Gregorian reading. Only a Gregorian year is padded to four digits. */
  private boolean isLocalized(String text, Date date, TimeZone zone) {
    int year = gregorianYear(date, zone);
    return text.chars().anyMatch(c -> c > '9' && Character.isDigit(c))
        || readsAsLocalYear(year)
        || (calendarType().equals("japanese")
            && year < 1000
            && !text.equals(portableText(date, zone)));
  }

  /** Whether this number in a text is always taken for a year of the locale's calendar. */
  private boolean readsAsLocalYear(int year) {
    return switch (calendarType()) {
      case "buddhist" ->
          twoDigitYear
              || year == BUDDHIST_YEAR_1
              || (year >= BUDDHIST_YEAR_1753 && year != END_OF_TIME_YEAR);
      case "japanese" -> twoDigitYear || year == IMPERIAL_YEAR_9999;
      default -> false;
    };
  }

  private static int gregorianYear(Date date, TimeZone zone) {
    Calendar fields = new GregorianCalendar(zone);
    fields.setTime(date);
    return fields.get(Calendar.YEAR);
  }

  private String portableText(Date date, TimeZone zone) {
    return portable(zone, zone.getOffset(date.getTime()) == 0).format(date);
  }

  private static String calendarType() {
    return Calendar.getInstance().getCalendarType();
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
