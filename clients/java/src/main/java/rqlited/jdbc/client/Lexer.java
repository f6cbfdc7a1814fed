// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.ArrayList;
import java.util.List;

/** Splits SQL into words, quoted texts, parameters and single characters, and skips comments. */
public final class Lexer {
  private final String sql;
  private int start;
  private int end;

  public Lexer(String sql) {
    this.sql = sql;
  }

  /** Returns a lexer for the tokens after this one. */
  public Lexer copy() {
    Lexer copy = new Lexer(sql);
    copy.end = end;
    return copy;
  }

  /** Moves to the next token. Returns false at the end. */
  public boolean next() {
    for (start = end; start < sql.length(); start = end) {
      char c = sql.charAt(end++);
      if (c == '-' && at(end) == '-') {
        skipPast("\n");
      } else if (c == '/' && at(end) == '*') {
        end++;
        skipPast("*/");
      } else if (c > ' ' && c != '\ufeff') {
        finishToken(c);
        return true;
      }
    }
    return false;
  }

  public boolean is(String word) {
    return end - start == word.length() && sql.regionMatches(true, start, word, 0, word.length());
  }

  public char first() {
    return at(start);
  }

  public String text() {
    return sql.substring(start, end);
  }

  /** Returns the token without its quotes. */
  public String name() {
    if ("'\"`[".indexOf(first()) < 0 || end - start < 2) {
      return text();
    }
    String inner = sql.substring(start + 1, end - 1);
    String quote = String.valueOf(first());
    return first() == '[' ? inner : inner.replace(quote + quote, quote);
  }

  public static String quote(String name) {
    return '"' + name.replace("\"", "\"\"") + '"';
  }

  /** Returns the statements of a script. */
  public static List<String> split(String script) {
    List<String> statements = new ArrayList<>();
    for (Lexer tokens = new Lexer(script); tokens.next(); ) {
      if (!tokens.is(";")) {
        int first = tokens.start;
        tokens.skipStatement();
        statements.add(script.substring(first, tokens.end));
      }
    }
    return statements;
  }

  /** Stops at the final semicolon. The body of a trigger ends with a semicolon and END. */
  private void skipStatement() {
    boolean inTrigger = skip("CREATE");
    if (!skip("TEMP")) {
      skip("TEMPORARY");
    }
    inTrigger &= is("TRIGGER");
    while (start < sql.length() && (inTrigger || !is(";"))) {
      boolean afterSemicolon = is(";");
      next();
      inTrigger &= !(afterSemicolon && is("END"));
    }
  }

  private boolean skip(String word) {
    return is(word) && next();
  }

  private void finishToken(char c) {
    switch (c) {
      case '\'', '"', '`' -> {
        skipPast(String.valueOf(c));
        while (at(end) == c) {
          end++;
          skipPast(String.valueOf(c));
        }
      }
      case '[' -> skipPast("]");
      case '?' -> {
        while (at(end) >= '0' && at(end) <= '9') {
          end++;
        }
      }
      case ':', '@', '$', '#' -> {
        while (isWordPart(at(end)) || sql.startsWith("::", end)) {
          end += at(end) == ':' ? 2 : 1;
        }
        if (at(end) == '(') {
          skipPast(")");
        }
      }
      default -> {
        if (isWordPart(c)) {
          while (isWordPart(at(end))) {
            end++;
          }
        }
      }
    }
  }

  private void skipPast(String terminator) {
    int found = sql.indexOf(terminator, end);
    end = found < 0 ? sql.length() : found + terminator.length();
  }

  private char at(int index) {
    return index < sql.length() ? sql.charAt(index) : 0;
  }

  private static boolean isWordPart(char c) {
    return (c >= 'a' && c <= 'z')
        || (c >= 'A' && c <= 'Z')
        || (c >= '0' && c <= '9')
        || c >= 0x80
        || c == '_'
        || c == '$';
  }
}
