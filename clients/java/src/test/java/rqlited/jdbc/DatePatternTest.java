// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.text.ParsePosition;
import java.text.SimpleDateFormat;
import java.time.Instant;
import java.util.Date;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TimeZone;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DatePatternTest {
  private static final TimeZone ZONE = TimeZone.getTimeZone("Europe/London");
  private final Locale original = Locale.getDefault();

  @AfterEach
  void restoreLocale() {
    Locale.setDefault(original);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"en-US", "de-DE", "th-TH", "th-TH-u-nu-thai", "ar-EG", "ja-JP-u-ca-japanese"})
  void yearsAreGregorianInEveryLocale(String tag) {
    Locale.setDefault(Locale.forLanguageTag(tag));
    Date date = Date.from(Instant.parse("2024-03-05T06:07:00Z"));
    Map.of(
            "yyyy-MM-dd HH:mm", "2024-03-05 06:07",
            "dd.MM.yyyy HH:mm", "05.03.2024 06:07",
            "yyMMddHHmm", "2403050607",
            "yyyy-MM-dd'T'HH:mmZZ", "2024-03-05T06:07+00:00")
        .forEach((format, text) -> {
          assertEquals(text, new DatePattern(format).format(date, ZONE));
          assertEquals(date, new DatePattern(format).parse(text, ZONE), text);
        });
  }

  @ParameterizedTest
  @ValueSource(strings = {"en-US", "de-DE", "ru-RU", "ar-EG", "fa-IR"})
  void readsItsOwnTextAndThatWithTheDigitsOfTheLocale(String tag) throws Exception {
    Locale.setDefault(Locale.forLanguageTag(tag));
    for (String text :
        List.of(
            "dd.MM.yyyy HH:mm",
            "yyyy-MM-dd'T'HH:mm:ssZZ",
            "yyMMddHHmm",
            "EEE d MMMM yyyy G h:mm a ZZZ")) {
      DatePattern pattern = new DatePattern(text);
      SimpleDateFormat localized = new SimpleDateFormat(text);
      localized.setTimeZone(ZONE);
      for (String day :
          "0001-01-05 0544-01-01 1481-03-14 1900-01-01 2024-02-29 2024-07-05 4042-03-05 9999-12-30"
              .split(" ")) {
        Date date = Date.from(Instant.parse(day + "T06:07:00Z"));
        String stored = localized.format(date);
        if (date.equals(localized.parse(stored, new ParsePosition(0)))) {
          assertEquals(date, pattern.parse(stored, ZONE), stored);
          assertEquals(date, pattern.parse(pattern.format(date, ZONE), ZONE), text);
        }
      }
    }
  }
}
