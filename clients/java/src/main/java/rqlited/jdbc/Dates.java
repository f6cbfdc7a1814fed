// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.SQLException;
import java.sql.Timestamp;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.Calendar;
import java.util.GregorianCalendar;
import java.util.Objects;
import java.util.TimeZone;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import rqlited.jdbc.client.Config;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Option;

/** Stores and reads java.sql dates in sqlite-jdbc's formats, which the date_* options select. */
final class Dates {
  private static final double DAY_MS = 86_400_000;
  private static final double UNIX_EPOCH_JULIAN_DAY = 2440587.5;
  private static final double YEAR_10000_JULIAN_DAY = 5373484.5;
  private static final Pattern ISO =
      Pattern.compile(
          "(\\d{4}-\\d\\d-\\d\\d)?[ T]?(\\d\\d:\\d\\d(?::\\d\\d(?:\\.\\d{1,9})?)?)? ?(Z|[+-]\\d\\d:?\\d\\d)?");

  private final String storageClass;
  private final long unitMs;
  private final DatePattern pattern;
  private final boolean customPattern;

  Dates(Config config) throws SQLException {
    storageClass = config.choice(Option.DATE_CLASS, "integer", "text", "real");
    unitMs =
        config.choice(Option.DATE_PRECISION, "milliseconds", "seconds").equals("seconds")
            ? 1000
            : 1;
    String format = config.get(Option.DATE_STRING_FORMAT);
    customPattern = !format.equals(Option.DATE_STRING_FORMAT.defaultValue);
    try {
      pattern = new DatePattern(format);
    } catch (IllegalArgumentException e) {
      throw Errors.configuration("invalid date_string_format: " + e.getMessage());
    }
  }

  /** Without a calendar, text is in the JVM's time zone. */
  Object encode(java.util.Date date, Calendar calendar) {
    if (date == null) {
      return null;
    }
    return switch (storageClass) {
      case "text" -> pattern.format(date, zone(calendar));
      case "real" -> date.getTime() / DAY_MS + UNIX_EPOCH_JULIAN_DAY;
      default -> date.getTime() / unitMs;
    };
  }

  /** Without a calendar, text and Julian days are in the JVM's time zone. */
  Timestamp decode(Object value, Calendar calendar) throws SQLException {
    if (value == null || "".equals(value)) {
      return null;
    }
    if (value instanceof Double day) {
      if (day < 0 || day >= YEAR_10000_JULIAN_DAY) {
        throw Errors.conversion("a date: it is not a Julian day", null);
      }
      double days = day - UNIX_EPOCH_JULIAN_DAY;
      double whole = Math.floor(days);
      long ms = (long) (whole * DAY_MS) + (long) ((days - whole) * DAY_MS);
      return inZone(LocalDateTime.ofInstant(Instant.ofEpochMilli(ms), ZoneOffset.UTC), calendar);
    }
    if (!(value instanceof String text)) {
      return new Timestamp(Values.toLong(value) * unitMs);
    }
    Timestamp iso = parseIso(text, calendar);
    java.util.Date parsed =
        iso == null || customPattern ? pattern.parse(text, zone(calendar)) : null;
    if (parsed == null && iso == null) {
      throw Errors.conversion("a date in ISO 8601 or date_string_format", null);
    }
    return parsed == null ? iso : new Timestamp(parsed.getTime());
  }

  /** ISO text is read without a time zone, in which some local times would not exist. */
  LocalDateTime decodeLocal(Object value) throws SQLException {
    Matcher parts = ISO.matcher(value instanceof String text && !customPattern ? text : "");
    LocalDateTime local = parseLocal(parts);
    if (local != null && parts.group(3) == null) {
      return local;
    }
    Timestamp time = decode(value, null);
    return time == null ? null : time.toLocalDateTime();
  }

  /** Keeps the offset of text that has one. */
  ZonedDateTime decodeZoned(Object value) throws SQLException {
    try {
      return ZonedDateTime.parse(Values.toText(value).replace(' ', 'T'));
    } catch (DateTimeException e) {
      Timestamp time = decode(value, null);
      return time == null ? null : time.toInstant().atZone(ZoneId.systemDefault());
    }
  }

  private static LocalDateTime parseLocal(Matcher parts) {
    if (!parts.matches() || (parts.group(1) == null && parts.group(2) == null)) {
      return null;
    }
    try {
      return LocalDateTime.parse(
          Objects.toString(parts.group(1), "1970-01-01")
              + "T"
              + Objects.toString(parts.group(2), "00:00"));
    } catch (DateTimeException e) {
      return null;
    }
  }

  private static Timestamp parseIso(String text, Calendar calendar) {
    Matcher parts = ISO.matcher(text);
    LocalDateTime local = parseLocal(parts);
    if (local == null) {
      return null;
    }
    String offset = parts.group(3);
    return inZone(
        local,
        offset == null
            ? calendar
            : new GregorianCalendar(TimeZone.getTimeZone("GMT" + offset.replace("Z", ""))));
  }

  private static Timestamp inZone(LocalDateTime local, Calendar calendar) {
    Calendar fields = new GregorianCalendar(zone(calendar));
    fields.clear();
    fields.set(
        local.getYear(),
        local.getMonthValue() - 1,
        local.getDayOfMonth(),
        local.getHour(),
        local.getMinute(),
        local.getSecond());
    Timestamp time = new Timestamp(fields.getTimeInMillis());
    time.setNanos(local.getNano());
    return time;
  }

  private static TimeZone zone(Calendar calendar) {
    return calendar == null ? TimeZone.getDefault() : calendar.getTimeZone();
  }
}
