// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashSet;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;

/** What the driver must know about SQL without a round trip. The text is sent unchanged. */
public final class Sql {
  /** The kind of a statement. END covers all that can end a transaction. */
  public enum Verb {
    QUERY,
    INSERT,
    CHANGE,
    BEGIN,
    END,
    PRAGMA,
    OTHER
  }

  private static final int MAX_PARAMETERS = 250_000;
  private static final Pattern FOR_UPDATE = Pattern.compile("(?i)FOR\\s+UPDATE");

  public final String text;
  private final byte[] encoded;
  private Verb verb = Verb.OTHER;
  private int statements;
  private int parameters;
  private boolean writes;
  private boolean begins;
  private boolean ends;
  private boolean modifies;
  private boolean rollsBack;
  private boolean returning;
  private boolean upsert;
  private String target;

  public Sql(String text) {
    this.text = text;
    encoded = (text.isEmpty() ? " " : text).getBytes(UTF_8);
    for (Lexer tokens = new Lexer(text); tokens.next(); ) {
      if (tokens.first() != ';') {
        scanStatement(tokens);
      }
    }
  }

  /** Returns the text for a request, in which an empty one has another meaning. */
  byte[] encoded() {
    return encoded;
  }

  /** Returns the kind of the last statement, which gives the result. */
  public Verb verb() {
    return verb;
  }

  public int parameterCount() {
    return parameters;
  }

  public boolean changesRows() {
    return verb == Verb.INSERT || verb == Verb.CHANGE;
  }

  public boolean mayReturnRows() {
    return verb == Verb.QUERY || verb == Verb.PRAGMA || returning;
  }

  public boolean isQuery() {
    return verb == Verb.QUERY && statements == 1;
  }

  public boolean isUpsert() {
    return upsert;
  }

  /** Returns the table of an INSERT, as it was written. */
  public String target() {
    return target;
  }

  /** Whether a statement is neither a query nor transaction control. */
  boolean mayModify() {
    return modifies;
  }

  /** Whether the last statement other than a query is the ROLLBACK of a whole transaction. */
  boolean rollsBack() {
    return rollsBack;
  }

  boolean isSingle() {
    return statements == 1;
  }

  /** Whether it may have FOR UPDATE, as a clause or in a comment. */
  boolean mayLockRows() {
    return FOR_UPDATE.matcher(text).find();
  }

  boolean mayBegin() {
    return begins;
  }

  /**
   * Without a response, only the text can show that nothing was applied. This errs towards true.
   */
  boolean mayCommit(boolean inTransaction) {
    return inTransaction ? ends : writes;
  }

  private void scanStatement(Lexer tokens) {
    boolean inWith = tokens.is("WITH");
    boolean rollback = tokens.is("ROLLBACK");
    verb = verbOf(tokens);
    returning = false;
    upsert = false;
    target = null;
    Set<String> names = new HashSet<>();
    int count = 0;
    int depth = 0;
    boolean afterParenthesis = false;
    boolean afterDo = false;
    while (tokens.next() && tokens.first() != ';') {
      if (inWith && depth == 0 && afterParenthesis && !tokens.is(",") && !tokens.is("AS")) {
        verb = verbOf(tokens);
        inWith = false;
      }
      if (tokens.is("INTO")) {
        scanTarget(tokens);
      }
      switch (tokens.first()) {
        case '(' -> depth++;
        case ')' -> depth--;
        case '?' -> count = tokens.is("?") ? count + 1 : Math.max(count, number(tokens));
        case ':', '@', '$', '#' -> count += names.add(tokens.text()) ? 1 : 0;
        default -> {
          returning |= tokens.is("RETURNING");
          rollback = rollback && !tokens.is("TO");
          upsert |= afterDo && tokens.is("UPDATE");
        }
      }
      afterParenthesis = tokens.first() == ')';
      afterDo = tokens.is("DO");
    }
    statements++;
    parameters += count;
    begins |= verb == Verb.BEGIN;
    ends |= verb == Verb.END;
    modifies |= verb != Verb.QUERY && verb != Verb.BEGIN && verb != Verb.END;
    rollsBack = verb == Verb.QUERY ? rollsBack : rollback;
    writes |= verb != Verb.QUERY && verb != Verb.BEGIN;
  }

  /** Stops at the token after the name. */
  private void scanTarget(Lexer tokens) {
    if (verb != Verb.INSERT) {
      return;
    }
    tokens.next();
    target = tokens.text();
    if (tokens.next() && tokens.is(".") && tokens.next()) {
      target += "." + tokens.text();
      tokens.next();
    }
  }

  /** The server reports a number that is too large. */
  private static int number(Lexer tokens) {
    return (int) Math.min(Double.parseDouble(tokens.text().substring(1)), MAX_PARAMETERS);
  }

  private static Verb verbOf(Lexer tokens) {
    return switch (tokens.text().toUpperCase(Locale.ROOT)) {
      case "SELECT", "VALUES", "EXPLAIN" -> Verb.QUERY;
      case "INSERT", "REPLACE" -> Verb.INSERT;
      case "UPDATE", "DELETE" -> Verb.CHANGE;
      case "BEGIN", "SAVEPOINT" -> Verb.BEGIN;
      case "COMMIT", "END", "RELEASE", "ROLLBACK" -> Verb.END;
      case "PRAGMA" -> Verb.PRAGMA;
      default -> Verb.OTHER;
    };
  }
}
