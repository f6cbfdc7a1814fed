// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static rqlited.jdbc.Fixtures.assertState;

import java.sql.Timestamp;
import java.text.SimpleDateFormat;
import java.util.List;
import java.util.Locale;
import java.util.TimeZone;
import org.junit.jupiter.api.Test;

class DatePatternTest {
  @Test
  void readsItsOwnTextAndTheLocalizedTextOfEarlierReleases() throws Exception {
    Locale original = Locale.getDefault();
    TimeZone zone = TimeZone.getTimeZone("Europe/London");
    try {
      for (String tag :
          "en-US de-DE ru-RU th-TH th-TH-u-nu-thai ar-EG fa-IR ja-JP-u-ca-japanese".split(" ")) {
        Locale.setDefault(Locale.forLanguageTag(tag));
        for (String text :
            List.of(
                "dd.MM.yyyy HH:mm",
                "yyyy-MM-dd'T'HH:mm:ssZZ",
                "yyMMddHHmm",
                "EEE d MMMM yyyy G h:mm a ZZZ")) {
          DatePattern pattern = new DatePattern(text, true);
          SimpleDateFormat earlier = new SimpleDateFormat(text);
          earlier.setTimeZone(zone);
          for (String day :
              "1900-01-01 2019-06-01 2024-02-29 2024-07-05 2567-03-05 9999-12-30".split(" ")) {
            var date = java.util.Date.from(java.time.Instant.parse(day + "T06:07:00Z"));
            String stored = earlier.format(date);
            if (date.equals(earlier.parse(stored, new java.text.ParsePosition(0)))
                && !(tag.startsWith("ja") && day.compareTo("2100") > 0)) {
              assertEquals(date, pattern.parse(stored, zone), tag + " " + stored);
              assertEquals(date, pattern.parse(pattern.format(date, zone), zone), tag + " " + text);
            }
          }
        }
      }
    } finally {
      Locale.setDefault(original);
    }
  }

  @Test
  void sentinelYearsReadBackAndAmbiguousOnesAreRefused() throws Exception {
    Locale original = Locale.getDefault();
    TimeZone zone = TimeZone.getDefault();
    String text = "yyyy-MM-dd HH:mm:ss";
    DatePattern pattern = new DatePattern(text, true);
    try {
      for (String row :
          List.of(
              "th-TH 0001 1753 2999 9999",
              "th-TH-u-nu-thai 1601",
              "ja-JP-u-ca-japanese 2999 9999")) {
        List<String> words = List.of(row.split(" "));
        Locale.setDefault(Locale.forLanguageTag(words.get(0)));
        for (String year : words.subList(1, words.size())) {
          var date = newYear(year);
          assertEquals(date, pattern.parse(new SimpleDateFormat(text).format(date), zone), row);
          assertEquals(date, pattern.parse(pattern.format(date, zone), zone), row);
        }
      }
      assertEquals(newYear("0001"), pattern.parse(pattern.format(newYear("0001"), zone), zone));
      assertState("22018", () -> pattern.format(newYear("7981"), zone));
      Locale.setDefault(Locale.forLanguageTag("th-TH"));
      assertState("22018", () -> pattern.format(newYear("0544"), zone));
      assertState("22018", () -> pattern.format(newYear("9456"), zone));
    } finally {
      Locale.setDefault(original);
    }
  }

  private static java.util.Date newYear(String year) {
    return new java.util.Date(Timestamp.valueOf(year + "-01-01 00:00:00").getTime());
  }
}
