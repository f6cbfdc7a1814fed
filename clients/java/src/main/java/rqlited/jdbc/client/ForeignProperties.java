// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.Locale;
import java.util.Set;

/** Classifies the properties of other drivers that are not options of this one. */
final class ForeignProperties {
  /** These of sqlite-jdbc tune a local file or process, or select what this driver always does. */
  private static final Set<String> HARMLESS =
      Set.of(
          "journal_mode",
          "journal_size_limit",
          "synchronous",
          "cache_size",
          "mmap_size",
          "page_size",
          "temp_store",
          "locking_mode",
          "default_cache_size",
          "shared_cache",
          "fullsync",
          "wal_autocheckpoint",
          "incremental_vacuum",
          "temp_store_directory",
          "legacy_file_format",
          "empty_result_callback",
          "read_uncommitted",
          "limit_worker_threads",
          "jdbc.explicit_readonly",
          "jdbc.get_generated_keys");

  private ForeignProperties() {}

  static boolean isHarmless(String key) {
    return HARMLESS.contains(key);
  }

  static boolean requiresTls(String key, String value) {
    if (normalize(key).matches("(ssl|tls)(ca|rootcert|cert|key)")) {
      return !value.isEmpty();
    }
    return normalize(key)
            .matches("(use|require|enable)?(ssl|tls)(mode|enabled|connection)?|encrypt|secure")
        && (isTrue(value)
            || normalize(value).matches("required?|verify.*|strict|mandatory")
            || (key.equals("ssl") && value.isEmpty())); // true in pgjdbc
  }

  static boolean requiresReadOnly(String key, String value) {
    return normalize(key).matches("readonly|queryonly|immutable")
        ? isTrue(value)
        : key.equals("mode") && value.equals("ro");
  }

  /** The JVM's user.name is no login, so the key is not normalized. */
  static boolean requiresOtherUser(String key, String value, String user) {
    return key.matches("(?i)user[-_]?name")
        && !value.isEmpty()
        && !user.isEmpty()
        && !value.equals(user);
  }

  static boolean isTrue(String value) {
    return normalize(value).matches("1|t|true|on|yes");
  }

  private static String normalize(String text) {
    return text.toLowerCase(Locale.ROOT).replaceAll("[-_.\\s]", "");
  }
}
