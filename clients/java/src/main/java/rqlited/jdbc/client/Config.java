// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import rqlited.v1.Level;
import rqlited.v1.RunRequest;

/**
 * A validated URL and its properties. Errors never quote a value, which may be part of a password.
 */
public final class Config {
  public static final String PREFIX = "jdbc:rqlited:";

  private static final int DEFAULT_PORT = 4001;
  private static final Pattern URL_PARTS =
      Pattern.compile("(?i)" + PREFIX + "(?:sqlite:)?//(?:([^?]*)@)?([^/?]+)/?(?:\\?(.*))?");
  private static final Pattern HOST =
      Pattern.compile("(?:([\\w.-]+)|\\[([\\w:.%]+)])(?::(\\d{1,5}))?");
  private static final Pattern DURATION_PART = Pattern.compile("\\G(\\d*\\.?\\d+)(ns|us|ms|s|m|h)");
  private static final Map<String, Double> UNIT_MS =
      Map.of("ns", 1e-6, "us", 1e-3, "ms", 1.0, "s", 1e3, "m", 6e4, "h", 3.6e6);

  private static final int SQLITE_OPEN_READONLY = 1;

  final List<InetSocketAddress> hosts = new ArrayList<>();
  final Tls tls; // null for clear text
  final boolean readOnly;
  final boolean immediate;
  final boolean locking;

  /** The options for the kinds of serializable transaction win over the level. */
  public final boolean readCommitted;

  public final boolean mergeInserts;
  final boolean localReads;
  final boolean anyCluster;
  final int connectTimeoutMs;
  final int retryTimeoutMs;
  final String settings;

  /** The fields that are the same in every request. */
  final RunRequest template;

  private final Map<Option, String> values = new HashMap<>();
  private final Map<String, String> unknownProperties = new LinkedHashMap<>();
  private final Map<Option, Integer> initialPragmas = new LinkedHashMap<>();
  private final String publicUrl;

  /** An option in the URL overrides the property of the same name, except for the user. */
  public Config(String url, Properties properties) throws SQLException {
    Matcher parts = URL_PARTS.matcher(url == null ? "" : url.strip());
    if (!parts.matches()) {
      throw invalidUrl();
    }
    readProperties(properties);
    String user = get(Option.USER);
    String password = get(Option.PASSWORD);
    readLogin(parts.group(1));
    for (String host : parts.group(2).split(",", -1)) {
      InetSocketAddress address = parseHost(host.strip());
      if (address == null) {
        throw invalidUrl();
      }
      hosts.add(address);
    }
    // jOOQ selects its dialect by ":sqlite:".
    publicUrl = PREFIX + "sqlite://" + parts.group(2) + readQuery(parts.group(3));
    if (!user.isEmpty() && !user.equals(get(Option.USER))) {
      values.put(Option.USER, user);
      values.put(Option.PASSWORD, password);
    }
    readOnly = readReadOnly();
    immediate =
        flag(Option.IMMEDIATE)
            | !choice(Option.TRANSACTION_MODE, "deferred", "immediate", "exclusive")
                .equals("deferred");
    locking = flag(Option.LOCKING) && !immediate;
    values.computeIfPresent(Option.ISOLATION_LEVEL, (_, level) -> level.replace(' ', '_'));
    readCommitted =
        choice(Option.ISOLATION_LEVEL, "serializable", "repeatable_read", "read_committed")
                .equals("read_committed")
            && !(immediate || locking || flagOrEnvironment(Option.CONCURRENT));
    mergeInserts = flag(Option.MERGE_INSERTS);
    localReads = flag(Option.LOCAL_READS);
    anyCluster = flagOrEnvironment(Option.ANY_CLUSTER);
    connectTimeoutMs = millis(Option.CONNECT_TIMEOUT);
    if (connectTimeoutMs == 0) {
      throw invalid(Option.CONNECT_TIMEOUT.key, "a duration above 0");
    }
    retryTimeoutMs = millis(Option.RETRY_TIMEOUT);
    settings = readSettings();
    readInitialPragmas();
    template = buildTemplate();
    tls =
        flag(Option.TLS) || values.keySet().stream().anyMatch(Option::enablesTls)
            ? new Tls(this)
            : null;
    for (var property : unknownProperties.entrySet()) {
      if (tls == null && ForeignProperties.requiresTls(property.getKey(), property.getValue())) {
        throw Errors.configuration(
            "the property " + property.getKey() + " does not enable encryption; set tls=true");
      }
      if (ForeignProperties.requiresOtherUser(
          property.getKey(), property.getValue(), get(Option.USER))) {
        throw Errors.configuration(
            "the property " + property.getKey() + " does not override the user; set user instead");
      }
    }
  }

  /** Returns the values of the PRAGMAs that a new connection runs. */
  public Map<Option, Integer> initialPragmas() {
    return initialPragmas;
  }

  private boolean readReadOnly() throws SQLException {
    Integer mode = integer(Option.OPEN_MODE);
    if (mode == null) {
      throw invalid(
          Option.OPEN_MODE.key, "SQLite's open flags as a number, such as 1 for read-only");
    }
    return unknownProperties
            .entrySet()
            .removeIf(each -> ForeignProperties.requiresReadOnly(each.getKey(), each.getValue()))
        || (mode & SQLITE_OPEN_READONLY) != 0;
  }

  private void readInitialPragmas() {
    for (Option option : List.of(Option.USER_VERSION, Option.APPLICATION_ID)) {
      initialPragmas.computeIfAbsent(option, this::integer);
    }
    for (Option option : List.of(Option.DEFER_FOREIGN_KEYS, Option.SECURE_DELETE)) {
      if (ForeignProperties.isTrue(get(option))) {
        initialPragmas.put(option, 1);
      }
    }
  }

  /** Returns null if the option is not set. A malformed value counts as an unknown property. */
  private Integer integer(Option option) {
    String text = get(option).strip();
    try {
      return text.isEmpty()
          ? null
          : text.startsWith("0x") ? Integer.decode(text) : Integer.valueOf(text);
    } catch (NumberFormatException e) {
      unknownProperties.put(option.key, text);
      return null;
    }
  }

  /** Encodes a limit as RunRequest does. */
  private int limit(Option option) {
    Integer value = integer(option);
    return value == null || value < 0 || value == Integer.MAX_VALUE ? 0 : value + 1;
  }

  /** Returns the URL without credentials. */
  public String publicUrl() {
    return publicUrl;
  }

  /** Frameworks add properties of their own, so these cause only a warning. */
  public List<String> unknownProperties() {
    return List.copyOf(unknownProperties.keySet());
  }

  public String get(Option option) {
    return values.getOrDefault(option, option.defaultValue);
  }

  /** Returns the option's value in lower case, which must be one of the choices. */
  public String choice(Option option, String... choices) throws SQLException {
    String value = get(option).toLowerCase(Locale.ROOT);
    if (!List.of(choices).contains(value)) {
      throw invalid(option.key, "one of " + String.join(", ", choices));
    }
    return value;
  }

  /** Returns an unresolved address, or null if the text is not HOST[:PORT]. */
  static InetSocketAddress parseHost(String text) {
    Matcher host = HOST.matcher(text);
    if (!host.matches()) {
      return null;
    }
    int port = host.group(3) == null ? DEFAULT_PORT : Integer.parseInt(host.group(3));
    String name = host.group(1) == null ? host.group(2) : host.group(1);
    return port < 1 || port > 65535 ? null : InetSocketAddress.createUnresolved(name, port);
  }

  private void readProperties(Properties properties) {
    Map<Object, Object> all = new HashMap<>(properties);
    properties
        .stringPropertyNames()
        .forEach(key -> all.putIfAbsent(key, properties.getProperty(key)));
    all.forEach((key, value) -> {
      Option option = Option.find(key.toString());
      // An empty path may come from a variable that is not set, and must not turn TLS off.
      if (option != null && (!value.toString().isEmpty() || option.enablesTls())) {
        values.put(option, value.toString());
      } else if (option == null && !ForeignProperties.isHarmless(key.toString())) {
        unknownProperties.put(key.toString(), value.toString());
      }
    });
  }

  private void readLogin(String login) throws SQLException {
    if (login == null) {
      return;
    }
    String[] pair = login.replace("+", "%2B").split(":", 2);
    values.put(Option.USER, decode(pair[0]));
    if (pair.length == 2) {
      values.put(Option.PASSWORD, decode(pair[1]));
    }
  }

  /** Returns the query without credentials. */
  private String readQuery(String query) throws SQLException {
    List<String> shown = new ArrayList<>();
    boolean afterPassword = false;
    for (String entry : query == null || query.isEmpty() ? new String[0] : query.split("&")) {
      String[] pair = entry.split("=", 2);
      if (pair.length != 2 || !pair[0].matches("[\\w.-]+")) {
        throw invalidUrl();
      }
      Option option = Option.find(pair[0]);
      if (option != null) {
        values.put(option, decode(pair[1]));
      } else if (!ForeignProperties.isHarmless(pair[0])) {
        // With an unescaped & or ?, the name is the rest of a password.
        String name = afterPassword || query.contains("@") ? "in the URL" : pair[0];
        throw Errors.configuration(
            "unknown option "
                + name
                + "; expected one of "
                + Arrays.stream(Option.values()).map(o -> o.key).toList());
      }
      afterPassword |= option == Option.PASSWORD;
      if (option != Option.USER && option != Option.PASSWORD) {
        shown.add(entry);
      }
    }
    return shown.isEmpty() ? "" : "?" + String.join("&", shown);
  }

  private String readSettings() throws SQLException {
    List<String> pragmas = new ArrayList<>();
    for (Option option :
        List.of(
            Option.FOREIGN_KEYS,
            Option.RECURSIVE_TRIGGERS,
            Option.CASE_SENSITIVE_LIKE,
            Option.LEGACY_ALTER_TABLE,
            Option.REVERSE_UNORDERED_SELECTS)) {
      if (values.containsKey(option)) {
        pragmas.add(option.key + (flag(option) ? "=1" : "=0"));
      }
    }
    return String.join(",", pragmas);
  }

  private RunRequest buildTemplate() throws SQLException {
    String level = choice(Option.LEVEL, "weak", "none", "linearizable", "strong", "auto");
    RunRequest.Builder request =
        RunRequest.newBuilder()
            .setPacked(true)
            .setColumnOrigins(true)
            .setLikePatternLimit(limit(Option.LIMIT_LIKE_PATTERN_LENGTH))
            .setTriggerDepthLimit(limit(Option.LIMIT_TRIGGER_DEPTH))
            .setBinding(RunRequest.Binding.COMPLETE)
            .setManyParameters(true)
            .setLevel(Level.valueOf(level.toUpperCase(Locale.ROOT)))
            .setFreshnessMs(millis(Option.FRESHNESS))
            .setFreshnessStrict(flag(Option.FRESHNESS_STRICT))
            .setDbTimeoutMs(millis(Option.STATEMENT_TIMEOUT))
            .setConcurrent(flagOrEnvironment(Option.CONCURRENT))
            .setTransactionTemp(flagOrEnvironment(Option.TRANSACTION_TEMP));
    if (values.containsKey(Option.BUSY_TIMEOUT)) {
      int waitMs = millis(Option.BUSY_TIMEOUT);
      request.setBusyTimeoutMs(waitMs == 0 ? -1 : waitMs);
    }
    return request.build();
  }

  private boolean flag(Option option) throws SQLException {
    return parseFlag(option.key, get(option));
  }

  private boolean flagOrEnvironment(Option option) throws SQLException {
    String variable = "RQLITE_" + option.name();
    String value = System.getenv(variable);
    boolean byDefault = value != null && !value.isEmpty() && parseFlag(variable, value);
    return values.containsKey(option) ? flag(option) : byDefault;
  }

  private static boolean parseFlag(String name, String value) throws SQLException {
    return switch (value.toLowerCase(Locale.ROOT)) {
      case "1", "t", "true", "on", "yes" -> true;
      case "0", "f", "false", "off", "no" -> false;
      default -> throw invalid(name, "true or false");
    };
  }

  private int millis(Option option) throws SQLException {
    String text = get(option);
    if (text.equals("0") || (option == Option.BUSY_TIMEOUT && text.matches("\\d+"))) {
      text += "ms"; // sqlite-jdbc's busy_timeout has no unit
    }
    double total = 0;
    int end = -1;
    for (Matcher part = DURATION_PART.matcher(text); part.find(); end = part.end()) {
      total += Double.parseDouble(part.group(1)) * UNIT_MS.get(part.group(2));
    }
    if (end != text.length()) {
      throw invalid(option.key, "a duration such as 500ms or 2s");
    }
    return (int) Math.ceil(total);
  }

  private static String decode(String text) throws SQLException {
    try {
      return URLDecoder.decode(text, UTF_8);
    } catch (IllegalArgumentException e) {
      throw invalidUrl();
    }
  }

  private static SQLException invalid(String name, String expected) {
    return Errors.configuration("invalid " + name + ": expected " + expected);
  }

  private static SQLException invalidUrl() {
    return Errors.configuration(
        "invalid URL: expected jdbc:rqlited://[user:password@]host[:port][,host[:port]...]"
            + "[?option=value&...], with special characters percent-encoded");
  }
}
