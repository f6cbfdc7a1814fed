// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.Arrays;
import java.util.Locale;

/** The connection options and their defaults. The manual describes them. */
public enum Option {
  USER(""),
  PASSWORD(""),
  TLS("false"),
  TLS_CA(""),
  TLS_CERT(""),
  TLS_KEY(""),
  TLS_SERVER_NAME(""),
  LEVEL("weak"),
  FRESHNESS("0"),
  FRESHNESS_STRICT("false"),
  LOCAL_READS("false"),
  ANY_CLUSTER("false"),
  ISOLATION_LEVEL("serializable"),
  IMMEDIATE("false"),
  CONCURRENT("false"),
  LOCKING("false"),
  MERGE_INSERTS("false"),
  TRANSACTION_TEMP("false"),
  BUSY_TIMEOUT(""),
  STATEMENT_TIMEOUT("0"),
  CONNECT_TIMEOUT("5s"),
  RETRY_TIMEOUT("30s"),
  FOREIGN_KEYS(""),
  RECURSIVE_TRIGGERS(""),
  CASE_SENSITIVE_LIKE(""),
  LEGACY_ALTER_TABLE(""),
  REVERSE_UNORDERED_SELECTS(""),
  TRANSACTION_MODE("deferred"),
  DATE_CLASS("integer"),
  DATE_PRECISION("milliseconds"),
  DATE_STRING_FORMAT("yyyy-MM-dd HH:mm:ss.SSS"),
  OPEN_MODE("6"),
  USER_VERSION(""),
  APPLICATION_ID(""),
  DEFER_FOREIGN_KEYS(""),
  SECURE_DELETE(""),
  LIMIT_LIKE_PATTERN_LENGTH(""),
  LIMIT_TRIGGER_DEPTH("");

  public final String key = name().toLowerCase(Locale.ROOT);
  public final String defaultValue;

  Option(String defaultValue) {
    this.defaultValue = defaultValue;
  }

  /** Whether setting this option enables TLS, even with an empty value. */
  public boolean enablesTls() {
    return key.startsWith("tls_");
  }

  /** Returns null for an unknown key. */
  static Option find(String key) {
    return Arrays.stream(values()).filter(o -> o.key.equalsIgnoreCase(key)).findAny().orElse(null);
  }
}
