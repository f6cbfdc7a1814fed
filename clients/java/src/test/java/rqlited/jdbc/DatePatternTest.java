// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.text.SimpleDateFormat;
import java.util.Calendar;
import java.util.GregorianCalendar;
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
              "0001-01-05 0544-01-01 1481-03-14 1900-01-01 2024-02-29 2024-07-05 4042-03-05 9999-12-30"
                  .split(" ")) {
            var date = java.util.Date.from(java.time.Instant.parse(day + "T06:07:00Z"));
            String stored = earlier.format(date);
            if (date.equals(earlier.parse(stored, new java.text.ParsePosition(0)))) {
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
  void textThatIsReadInAnotherCalendarIsWrittenInIt() {
    Locale original = Locale.getDefault();
    TimeZone zone = TimeZone.getDefault();
    DatePattern custom = new DatePattern("dd.MM.yyyy", true);
    DatePattern iso = new DatePattern("yyyy-MM-dd", false);
    try {
      Locale.setDefault(Locale.forLanguageTag("th-TH"));
      assertEquals("01.01.2567", custom.format(newYear(2024), zone));
      assertEquals("2024-01-01", iso.format(newYear(2024), zone));
      assertEquals(newYear(10000), iso.parse(iso.format(newYear(10000), zone), zone));
      Locale.setDefault(Locale.forLanguageTag("th-TH-u-ca-gregory"));
      assertEquals("01.01.2024", custom.format(newYear(2024), zone));
      assertEquals(newYear(2024), custom.parse("01.01.2024", zone));
    } finally {
      Locale.setDefault(original);
    }
  }

  private static java.util.Date newYear(int year) {
    return new GregorianCalendar(year, Calendar.JANUARY, 1).getTime();
  }
}
